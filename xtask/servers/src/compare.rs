//! Durable writes on `synod-kv`, etcd and Valkey. Each round measures every row once, so that a
//! change in the machine's speed affects all of them.

use std::process::Command;
use std::time::Duration;

use crate::Result;
use crate::etcd::Etcd;
use crate::process::{Daemon, output, retry};
use crate::synod::{Cluster, NODES};

pub const KEYS: usize = 100_000;
pub const VALUE_BYTES: usize = 16;
/// The writes in a transaction, in the rows that have transactions.
const BATCH: usize = 16;

pub struct Measurement {
    pub rate: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    /// The fsyncs and the written bytes per operation, over all nodes.
    pub disk: Option<[f64; 2]>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum System {
    EtcdPut,
    EtcdTransaction,
    Valkey,
    Leader,
    Follower,
    NativeUnmerged,
    NativeMerged,
    NativeTransaction,
}

/// Each system, and its numbers of writes in flight.
const ROWS: [(System, &[usize]); 8] = [
    (System::EtcdPut, &[1, 1024]),
    (System::NativeUnmerged, &[1024]),
    (System::NativeMerged, &[1, 1024, 4096]),
    (System::EtcdTransaction, &[1024, 4096]),
    (System::NativeTransaction, &[1024, 4096]),
    (System::Valkey, &[1, 1024, 4096]),
    (System::Leader, &[1, 1024, 4096]),
    (System::Follower, &[1, 1024]),
];

/// The pairs of rows that do the same work for their callers, at these writes in flight.
const RATIOS: [(System, System, usize); 9] = [
    (System::NativeMerged, System::EtcdPut, 1),
    (System::NativeUnmerged, System::EtcdPut, 1024),
    (System::NativeMerged, System::EtcdPut, 1024),
    (System::NativeTransaction, System::EtcdTransaction, 1024),
    (System::NativeTransaction, System::EtcdTransaction, 4096),
    (System::NativeMerged, System::NativeTransaction, 1024),
    (System::NativeMerged, System::NativeTransaction, 4096),
    (System::Leader, System::Valkey, 1024),
    (System::Follower, System::Valkey, 1024),
];

impl System {
    fn name(self) -> String {
        match self {
            Self::EtcdPut => "etcd, one `Put` per call".to_owned(),
            Self::EtcdTransaction => format!("etcd, `Txn` of {BATCH}"),
            Self::Valkey => "Valkey, one node".to_owned(),
            Self::Leader => "synod-kv, RESP at the leader".to_owned(),
            Self::Follower => "synod-kv, RESP at a follower".to_owned(),
            Self::NativeUnmerged => "synod-kv, one `Set` per call, not merged".to_owned(),
            Self::NativeMerged => "synod-kv, one `Set` per call, merged".to_owned(),
            Self::NativeTransaction => format!("synod-kv, transaction of {BATCH}"),
        }
    }
}

pub fn run(cluster: &Cluster, rounds: usize, seconds: u64) -> Result {
    for program in ["etcd", "valkey-server"] {
        println!(
            "{}",
            output(Command::new(program).arg("--version"))?
                .lines()
                .next()
                .unwrap_or_default()
        );
    }
    let (folder, valkey_port) = (&cluster.folder, cluster.first_port + 40);
    let etcd = Etcd::start(folder, cluster.first_port + 20)?;
    let flags = format!(
        "--bind 127.0.0.1 --port {valkey_port} --appendonly yes --appendfsync always --save"
    );
    let _valkey = Daemon::spawn_quietly(
        Command::new("valkey-server")
            .current_dir(folder)
            .args(flags.split(' '))
            .arg(""),
    )?;
    retry(|| Ok(std::net::TcpStream::connect(("127.0.0.1", valkey_port))?))?;

    let cells = ROWS
        .iter()
        .flat_map(|(system, depths)| depths.iter().map(|depth| (*system, *depth, Vec::new())));
    let mut cells: Vec<_> = cells.collect();
    for round in 1..=rounds {
        eprintln!("round {round} of {rounds}");
        for (system, in_flight, results) in &mut cells {
            let (writes, duration) = (*in_flight, Duration::from_secs(seconds));
            results.push(match *system {
                System::EtcdPut => etcd.load(writes, 1, duration)?,
                System::EtcdTransaction => etcd.load(writes / BATCH, BATCH, duration)?,
                System::Valkey => resp(valkey_port, writes, seconds)?,
                System::Leader => synod_resp(cluster, cluster.leader()?, writes, seconds)?,
                System::Follower => {
                    synod_resp(cluster, (cluster.leader()? + 1) % NODES, writes, seconds)?
                }
                System::NativeUnmerged => native(cluster, writes, "--no-merge", seconds)?,
                System::NativeMerged => native(cluster, writes, "", seconds)?,
                System::NativeTransaction => native(
                    cluster,
                    writes / BATCH,
                    &format!("--batch {BATCH}"),
                    seconds,
                )?,
            });
        }
    }

    println!(
        "\n| system | writes in flight | writes/s | p50 ms | p99 ms | fsyncs per write | bytes per write |\n|---|--:|--:|--:|--:|--:|--:|"
    );
    for (system, in_flight, results) in &cells {
        let [rate, p50, p99] = [
            |it: &Measurement| it.rate,
            |it: &Measurement| it.p50_ms,
            |it: &Measurement| it.p99_ms,
        ]
        .map(|of| median(results, of));
        let [syncs, bytes] =
            [0, 1].map(|at| median(results, |it| it.disk.map_or(0.0, |disk| disk[at])));
        let disk = if syncs > 0.0 {
            format!("{syncs:.4} | {bytes:.0}")
        } else {
            "|".to_owned()
        };
        println!(
            "| {} | {in_flight} | {rate:.0} | {p50:.2} | {p99:.2} | {disk} |",
            system.name()
        );
    }
    println!();
    for (system, other, in_flight) in RATIOS {
        let [rate, other_rate] = [system, other].map(|system| {
            let cell = cells.iter().find(|it| (it.0, it.1) == (system, in_flight));
            cell.map_or(f64::NAN, |cell| median(&cell.2, |it| it.rate))
        });
        let (name, other, ratio) = (system.name(), other.name(), rate / other_rate);
        println!("{in_flight:>4} in flight: {ratio:>5.2} = ({name}) / ({other})");
    }
    Ok(())
}

fn median(results: &[Measurement], figure: impl Fn(&Measurement) -> f64) -> f64 {
    let mut values: Vec<_> = results.iter().map(figure).collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// `valkey-benchmark` takes a number of requests, and no duration.
const fn resp_requests(in_flight: usize, seconds: u64) -> u64 {
    seconds * if in_flight == 1 { 1000 } else { 175_000 }
}

fn resp(port: u16, in_flight: usize, seconds: u64) -> Result<Measurement> {
    let (connections, requests) = (in_flight.min(64), resp_requests(in_flight, seconds));
    let flags = format!(
        "-p {port} -t set -d {VALUE_BYTES} -r {KEYS} -c {connections} -P {} -n {requests} --csv",
        in_flight / connections
    );
    let csv = output(Command::new("valkey-benchmark").args(flags.split(' ')))?.replace('"', "");
    let (names, values) = csv
        .trim()
        .split_once('\n')
        .ok_or("valkey-benchmark printed no result")?;
    let field = |wanted: &str| -> Result<f64> {
        let found = names
            .split(',')
            .zip(values.split(','))
            .find(|(name, _)| *name == wanted);
        Ok(found
            .ok_or_else(|| format!("valkey-benchmark printed no {wanted}"))?
            .1
            .parse()?)
    };
    Ok(Measurement {
        rate: field("rps")?,
        p50_ms: field("p50_latency_ms")?,
        p99_ms: field("p99_latency_ms")?,
        disk: None,
    })
}

fn synod_resp(
    cluster: &Cluster,
    node: usize,
    in_flight: usize,
    seconds: u64,
) -> Result<Measurement> {
    let before = cluster.disk_totals()?;
    let measured = resp(cluster.resp_port(node), in_flight, seconds)?;
    let after = cluster.disk_totals()?;
    Ok(Measurement {
        disk: Some(
            [0, 1].map(|at| (after[at] - before[at]) / resp_requests(in_flight, seconds) as f64),
        ),
        ..measured
    })
}

fn native(cluster: &Cluster, calls: usize, flags: &str, seconds: u64) -> Result<Measurement> {
    let result = cluster.run(&format!("bench --in-flight {calls} {flags} --duration {seconds}s --keys {KEYS} --value-bytes {VALUE_BYTES}"))?;
    let field = |name: &str| {
        result[name]
            .as_f64()
            .ok_or_else(|| format!("`bench` printed no {name}"))
    };
    let disk = Some([field("syncs_per_operation")?, field("bytes_per_operation")?]);
    Ok(Measurement {
        rate: field("operations_per_second")?,
        p50_ms: field("p50_ms")?,
        p99_ms: field("p99_ms")?,
        disk,
    })
}
