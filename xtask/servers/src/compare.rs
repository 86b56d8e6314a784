//! Durable writes on `synod-kv`, etcd and Valkey. Each round measures every row once, so that a
//! change in the machine's speed affects all of them.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::Result;
use crate::etcd::Etcd;
use crate::process::{Daemon, output, retry};
use crate::synod::{Cluster, NODES, resp_port};

pub const KEYS: usize = 100_000;
pub const VALUE_BYTES: usize = 16;
const SECONDS: u64 = 4;
const VALKEY_PORT: u16 = 17_040;

pub struct Measurement {
    pub rate: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    /// The fsyncs and the written bytes per operation, over all nodes.
    pub disk: Option<[f64; 2]>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum System {
    Etcd,
    Valkey,
    Leader,
    Follower,
    /// The native client, with this many commands in a call.
    Native(usize),
}

const ROWS: [(System, &[usize]); 6] = [
    (System::Etcd, &[1, 1024]),
    (System::Valkey, &[1, 1024, 4096]),
    (System::Leader, &[1, 1024, 4096]),
    (System::Follower, &[1, 1024]),
    (System::Native(1), &[1, 1024, 4096]),
    (System::Native(16), &[4096]),
];

impl System {
    fn name(self) -> String {
        match self {
            Self::Etcd => "etcd, gRPC at the leader".to_owned(),
            Self::Valkey => "Valkey, one node".to_owned(),
            Self::Leader => "synod-kv, RESP at the leader".to_owned(),
            Self::Follower => "synod-kv, RESP at a follower".to_owned(),
            Self::Native(1) => "synod-kv, native".to_owned(),
            Self::Native(batch) => format!("synod-kv, native, {batch} commands per call"),
        }
    }
}

pub fn run(cluster: &Cluster, folder: &Path, rounds: usize) -> Result {
    for program in ["etcd", "valkey-server"] {
        println!(
            "{}",
            output(Command::new(program).arg("--version"))?
                .lines()
                .next()
                .unwrap_or_default()
        );
    }
    let etcd = Etcd::start(folder)?;
    let flags = format!(
        "--bind 127.0.0.1 --port {VALKEY_PORT} --appendonly yes --appendfsync always --save"
    );
    let _valkey = Daemon::spawn(
        Command::new("valkey-server")
            .current_dir(folder)
            .args(flags.split(' '))
            .arg(""),
    )?;
    retry(|| Ok(std::net::TcpStream::connect(("127.0.0.1", VALKEY_PORT))?))?;

    let cells = ROWS
        .iter()
        .flat_map(|(system, depths)| depths.iter().map(|depth| (*system, *depth, Vec::new())));
    let mut cells: Vec<_> = cells.collect();
    for round in 1..=rounds {
        eprintln!("round {round} of {rounds}");
        for (system, in_flight, results) in &mut cells {
            results.push(match *system {
                System::Etcd => etcd.load(*in_flight, Duration::from_secs(SECONDS))?,
                System::Valkey => resp(VALKEY_PORT, *in_flight)?,
                System::Leader => synod_resp(cluster, cluster.leader()?, *in_flight)?,
                System::Follower => {
                    synod_resp(cluster, (cluster.leader()? + 1) % NODES, *in_flight)?
                }
                System::Native(batch) => native(cluster, *in_flight / batch, batch)?,
            });
        }
    }

    println!(
        "\n| system | in flight | writes/s | p50 ms | p99 ms | fsyncs per write | bytes per write |\n|---|--:|--:|--:|--:|--:|--:|"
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
    let of = |system, in_flight, figure: fn(&Measurement) -> f64| {
        let cell = cells
            .iter()
            .find(|cell| (cell.0, cell.1) == (system, in_flight));
        cell.map_or(f64::NAN, |cell| median(&cell.2, figure))
    };
    for system in [System::Leader, System::Follower] {
        let [etcd, valkey] = [System::Etcd, System::Valkey]
            .map(|other| of(system, 1024, |it| it.rate) / of(other, 1024, |it| it.rate));
        let latency = of(system, 1, |it| it.p50_ms) / of(System::Etcd, 1, |it| it.p50_ms);
        println!(
            "\n{}, at 1,024 in flight: {etcd:.1} times etcd (goal 15), {valkey:.2} times Valkey (goal 0.5)",
            system.name()
        );
        println!("  p50 at 1 in flight: {latency:.2} times etcd's (goal at most 1)");
    }
    Ok(())
}

fn median(results: &[Measurement], figure: impl Fn(&Measurement) -> f64) -> f64 {
    let mut values: Vec<_> = results.iter().map(figure).collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

const fn resp_requests(in_flight: usize) -> usize {
    if in_flight == 1 { 4000 } else { 700_000 }
}

fn resp(port: u16, in_flight: usize) -> Result<Measurement> {
    let (connections, requests) = (in_flight.min(64), resp_requests(in_flight));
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

fn synod_resp(cluster: &Cluster, node: usize, in_flight: usize) -> Result<Measurement> {
    let before = cluster.disk_totals()?;
    let measured = resp(resp_port(node), in_flight)?;
    let after = cluster.disk_totals()?;
    Ok(Measurement {
        disk: Some([0, 1].map(|at| (after[at] - before[at]) / resp_requests(in_flight) as f64)),
        ..measured
    })
}

fn native(cluster: &Cluster, calls: usize, batch: usize) -> Result<Measurement> {
    let result = cluster.run(&format!("bench --in-flight {calls} --batch {batch} --duration {SECONDS}s --keys {KEYS} --value-bytes {VALUE_BYTES}"))?;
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
