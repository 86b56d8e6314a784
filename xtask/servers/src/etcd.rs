//! A local cluster of three etcd processes, and a closed-loop load of gRPC puts.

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

/// The puts in flight on one connection.
const STREAMS_PER_CONNECTION: usize = 64;

pub struct Etcd(#[expect(dead_code, reason = "dropping them stops the servers")] Vec<Daemon>);

fn client_address(node: u16) -> String {
    format!("127.0.0.1:{}", 17_020 + node)
}

impl Etcd {
    pub fn start(folder: &Path) -> Result<Self> {
        let peer = |node: u16| format!("http://127.0.0.1:{}", 17_030 + node);
        let members = [0, 1, 2]
            .map(|node| format!("n{node}={}", peer(node)))
            .join(",");
        let start = |node: u16| {
            let client = format!("http://{}", client_address(node));
            let mut command = Command::new("etcd");
            command.current_dir(folder).args([
                "--name",
                &format!("n{node}"),
                "--initial-cluster",
                &members,
            ]);
            command.args([
                "--listen-peer-urls",
                &peer(node),
                "--initial-advertise-peer-urls",
                &peer(node),
            ]);
            Daemon::spawn(command.args([
                "--listen-client-urls",
                &client,
                "--advertise-client-urls",
                &client,
            ]))
        };
        Ok(Self((0..3).map(start).collect::<Result<_>>()?))
    }

    /// Keeps `in_flight` puts running at the leader for `duration`.
    pub fn load(&self, in_flight: usize, duration: Duration) -> Result<Measurement> {
        let leader = retry(leader)?;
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
                            put(
                                sender.clone(),
                                (lane + latencies.len() * in_flight) * 7919 % KEYS,
                            )
                            .await?;
                            latencies.push(u64::try_from(since.elapsed().as_micros())?);
                        }
                        Result::Ok(latencies)
                    });
                }
                let mut latencies = Histogram::<u64>::new(3)?;
                for lane in lanes.join_all().await {
                    lane?
                        .into_iter()
                        .try_for_each(|latency| latencies.record(latency))?;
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

fn leader() -> Result<String> {
    let endpoints = [0, 1, 2].map(client_address).join(",");
    let status = output(Command::new("etcdctl").args([
        "endpoint",
        "status",
        "-w",
        "json",
        "--endpoints",
        &endpoints,
    ]))?;
    let nodes: Vec<serde_json::Value> = serde_json::from_str(&status)?;
    let leader = nodes
        .iter()
        .find(|it| it["Status"]["leader"] == it["Status"]["header"]["member_id"]);
    Ok(leader
        .and_then(|it| it["Endpoint"].as_str())
        .ok_or("etcd has no leader")?
        .to_owned())
}

async fn put(sender: SendRequest<Bytes>, key: usize) -> Result {
    // A `PutRequest` has the key in field 1 and the value in field 2. gRPC adds a flag and a length.
    let key = format!("key:{key:012}");
    let message = [
        &[0x0a, key.len() as u8],
        key.as_bytes(),
        &[0x12, VALUE_BYTES as u8],
        &[b'x'; VALUE_BYTES],
    ]
    .concat();
    let body = [&[0, 0, 0, 0, message.len() as u8], &message[..]].concat();
    let request = http::Request::post("http://etcd/etcdserverpb.KV/Put")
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
        _ => Err(format!("etcd refused a put: {trailers:?}").into()),
    }
}
