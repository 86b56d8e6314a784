//! A local cluster of three etcd processes, and a closed-loop load of gRPC calls.

use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use bytes::Bytes;
use h2::client::SendRequest;
use hdrhistogram::Histogram;
use tokio::task::JoinSet;

use crate::Result;
use crate::compare::{KEYS, Measurement, VALUE_BYTES};
use crate::process::{Daemon, output, retry};

/// The calls in flight on one connection.
const STREAMS_PER_CONNECTION: usize = 64;

pub struct Etcd {
    /// The client address of each node.
    addresses: [String; 3],
    #[expect(dead_code, reason = "dropping them stops the servers")]
    nodes: Vec<Daemon>,
}

impl Etcd {
    /// Starts the nodes on ports from `first_port` to `first_port + 12`.
    pub fn start(folder: &Path, first_port: u16) -> Result<Self> {
        let addresses = [0, 1, 2].map(|node| format!("127.0.0.1:{}", first_port + node));
        let peer = |node: u16| format!("http://127.0.0.1:{}", first_port + 10 + node);
        let members = [0, 1, 2]
            .map(|node| format!("n{node}={}", peer(node)))
            .join(",");
        let start = |node: u16| {
            let client = format!("http://{}", addresses[usize::from(node)]);
            let peer = peer(node);
            let flags = format!(
                "--name n{node} --initial-cluster {members} \
                 --listen-peer-urls {peer} --initial-advertise-peer-urls {peer} \
                 --listen-client-urls {client} --advertise-client-urls {client}"
            );
            let mut command = Command::new("etcd");
            Daemon::spawn_quietly(command.current_dir(folder).args(flags.split(' ')))
        };
        let nodes = (0..3).map(start).collect::<Result<_>>()?;
        Ok(Self { addresses, nodes })
    }

    /// Keeps `in_flight` calls running at the leader for `duration`. Each has `batch` puts.
    pub fn load(&self, in_flight: usize, batch: usize, duration: Duration) -> Result<Measurement> {
        let leader = retry(|| leader(&self.addresses.join(",")))?;
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?
            .block_on(async {
                let mut connections = Vec::new();
                for _ in 0..in_flight.div_ceil(STREAMS_PER_CONNECTION) {
                    let socket = tokio::net::TcpStream::connect(&leader).await?;
                    socket.set_nodelay(true)?;
                    let (sender, connection) = h2::client::handshake(socket).await?;
                    tokio::spawn(connection);
                    connections.push(sender);
                }
                let (started, mut lanes) = (Instant::now(), JoinSet::new());
                for lane in 0..in_flight {
                    let sender = connections[lane / STREAMS_PER_CONNECTION].clone();
                    lanes.spawn(async move {
                        let mut latencies = Vec::new();
                        while started.elapsed() < duration {
                            let since = Instant::now();
                            let first = (lane + latencies.len() * in_flight) * batch;
                            call(sender.clone(), request(first..first + batch)).await?;
                            latencies.push(u64::try_from(since.elapsed().as_micros())?);
                        }
                        Result::Ok(latencies)
                    });
                }
                let mut latencies = Histogram::<u64>::new(3)?;
                for lane in lanes.join_all().await {
                    lane?
                        .into_iter()
                        .try_for_each(|latency| latencies.record_n(latency, batch as u64))?;
                }
                let [p50_ms, p99_ms] =
                    [0.5, 0.99].map(|it| latencies.value_at_quantile(it) as f64 / 1000.0);
                Ok(Measurement {
                    rate: latencies.len() as f64 / started.elapsed().as_secs_f64(),
                    p50_ms,
                    p99_ms,
                    disk: None,
                })
            })
    }
}

fn leader(endpoints: &str) -> Result<String> {
    let arguments = format!("endpoint status -w json --endpoints {endpoints}");
    let status = output(Command::new("etcdctl").args(arguments.split(' ')))?;
    let nodes: Vec<serde_json::Value> = serde_json::from_str(&status)?;
    let leader = nodes
        .iter()
        .find(|it| it["Status"]["leader"] == it["Status"]["header"]["member_id"]);
    Ok(leader
        .and_then(|it| it["Endpoint"].as_str())
        .ok_or("etcd has no leader")?
        .to_owned())
}

/// Returns the method and the message that make the writes with these numbers: a `Put` for one,
/// and otherwise a `Txn` without conditions.
fn request(writes: Range<usize>) -> (&'static str, Vec<u8>) {
    let put = |number: usize| {
        // A transaction must not write a key twice. Consecutive numbers give distinct keys.
        let key = format!("key:{:012}", number * 7919 % KEYS);
        [field(1, key.as_bytes()), field(2, &[b'x'; VALUE_BYTES])].concat()
    };
    if writes.len() == 1 {
        return ("Put", put(writes.start));
    }
    // `TxnRequest.success` and `RequestOp.request_put` are both field 2.
    let operations = writes.flat_map(|number| field(2, &field(2, &put(number))));
    ("Txn", operations.collect())
}

/// Encodes a protobuf field of fewer than 128 bytes.
fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, bytes.len() as u8], bytes].concat()
}

async fn call(sender: SendRequest<Bytes>, (method, message): (&str, Vec<u8>)) -> Result {
    // gRPC adds a flag and a length.
    let body = [
        &[0][..],
        &u32::try_from(message.len())?.to_be_bytes(),
        &message,
    ]
    .concat();
    let request = http::Request::post(format!("http://etcd/etcdserverpb.KV/{method}"))
        .header("content-type", "application/grpc");
    let (response, mut stream) = sender
        .ready()
        .await?
        .send_request(request.header("te", "trailers").body(())?, false)?;
    stream.send_data(body.into(), true)?;
    let (head, mut body) = response.await?.into_parts();
    while let Some(data) = body.data().await {
        body.flow_control().release_capacity(data?.len())?;
    }
    let trailers = body.trailers().await?.unwrap_or(head.headers);
    match trailers.get("grpc-status") {
        Some(status) if status == "0" => Ok(()),
        _ => Err(format!("etcd refused a {method}: {trailers:?}").into()),
    }
}
