//! `bench`: a closed-loop load through the native client.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::value_parser;
use hdrhistogram::Histogram;
use serde_json::json;
use synod_host::{Admin, Call, Client, ClientSettings};

use super::Result;
use super::output::{Output, Reported};
use super::target::Target;
use crate::store::{Command, CommandMerger, Condition, MAX_VALUE_BYTES, Operation};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The number of calls in flight
    #[arg(long, default_value_t = 1024, value_parser = value_parser!(u32).range(1..=16_384), value_name = "N")]
    in_flight: u32,
    /// The number of commands in each call. An operation in the results is one command
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u64).range(1..=1024), value_name = "N")]
    batch: u64,
    /// Send each call as its own request. By default, concurrent calls with one command share one
    #[arg(long)]
    no_merge: bool,
    /// How long to start new calls
    #[arg(long, default_value = "10s", value_parser = humantime::parse_duration, value_name = "TIME")]
    duration: Duration,
    /// The length of each value
    #[arg(long, default_value_t = 16, value_parser = value_parser!(u32).range(..=MAX_VALUE_BYTES as i64), value_name = "N")]
    value_bytes: u32,
    /// The number of distinct keys
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u32).range(1..), value_name = "N")]
    keys: u32,
    /// The share of calls that are linearizable reads
    #[arg(long, default_value_t = 0, value_parser = value_parser!(u8).range(..=100), value_name = "PERCENT")]
    reads: u8,
    #[command(flatten)]
    target: Target,
}

/// The results of the load.
struct Load {
    /// The latencies of the successful operations, in microseconds.
    latencies: Histogram<u64>,
    errors: u64,
    seconds: f64,
}

impl Arguments {
    pub(super) fn run(self, output: Output) -> Result {
        let (settings, mut admin) = (self.target.settings()?, self.target.admin()?);
        let mut client = ClientSettings::new(settings.cluster, [admin.leader()?.0]);
        (client.password, client.transport) = (Some(settings.secret), settings.transport);
        client.options.max_sessions = 128;
        if !self.no_merge {
            client.merger = Some(Arc::new(CommandMerger));
        }

        let before = disk_totals(&mut admin);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let Load {
            latencies,
            errors,
            seconds,
        } = runtime.block_on(self.load(client))?;
        let after = disk_totals(&mut admin);

        let operations = latencies.len();
        let [syncs, bytes] =
            [0, 1].map(|at| after[at].saturating_sub(before[at]) as f64 / operations.max(1) as f64);
        let [p50, p99, max] =
            [0.5, 0.99, 1.0].map(|it| latencies.value_at_quantile(it) as f64 / 1000.0);
        let rate = operations as f64 / seconds;
        let text = format!(
            "{rate:.0} operations/s with {} calls in flight; {operations} succeeded and {errors} did not\n\
             latency: p50 {p50:.2} ms, p99 {p99:.2} ms, max {max:.2} ms\n\
             per operation, over all nodes: {syncs:.4} fsyncs, {bytes:.0} bytes written",
            self.in_flight
        );
        let json = json!({
            "in_flight": self.in_flight, "batch": self.batch, "operations": operations, "errors": errors, "seconds": seconds,
            "operations_per_second": rate, "p50_ms": p50, "p99_ms": p99, "max_ms": max,
            "syncs_per_operation": syncs, "bytes_per_operation": bytes,
        });
        output.print(&text, &json);
        if errors == 0 {
            Ok(())
        } else {
            Err(Reported(format!("{errors} operations did not succeed")).into())
        }
    }

    async fn load(&self, settings: ClientSettings) -> Result<Load> {
        let client = Client::connect(settings).await?;
        let (mut latencies, mut errors) = (Histogram::new(3)?, 0);
        let (mut pending, mut numbers) = (VecDeque::new(), 0..);
        let (mut operation, value) = (
            Operation::transaction(),
            vec![b'x'; self.value_bytes as usize],
        );
        let started = Instant::now();
        let mut now = started;
        loop {
            while pending.len() < self.in_flight as usize && now - started < self.duration {
                let call = self.call(numbers.next().unwrap_or(0), &value, &mut operation);
                pending.push_back((client.call(call), now));
            }
            let Some((call, since)) = pending.pop_front() else {
                return Ok(Load {
                    latencies,
                    errors,
                    seconds: started.elapsed().as_secs_f64(),
                });
            };
            let result = call.await;
            now = Instant::now();
            match result {
                Ok(_) => {
                    latencies.record_n(u64::try_from((now - since).as_micros())?, self.batch)?
                }
                Err(_) => errors += self.batch,
            }
        }
    }

    /// Returns the call with this number. `operation` is scratch space.
    fn call(&self, number: u64, value: &[u8], operation: &mut Operation) -> Call {
        operation.advance(operation.len());
        for command in number * self.batch..(number + 1) * self.batch {
            let scattered = command.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
            let (mut key, mut digits) = (*b"bench:0000000000", scattered % u64::from(self.keys));
            for digit in key[6..].iter_mut().rev() {
                (*digit, digits) = (b'0' + (digits % 10) as u8, digits / 10);
            }
            operation.push(&if number % 100 < u64::from(self.reads) {
                Command::Get { key: &key }
            } else {
                Command::Set {
                    key: &key,
                    value,
                    condition: Condition::Always,
                }
            });
        }
        operation.to_call()
    }
}

/// Returns the fsyncs and the written bytes of all nodes that answer, with their preallocation.
fn disk_totals(admin: &mut Admin) -> [u64; 2] {
    let nodes = admin
        .survey()
        .into_iter()
        .filter_map(|(_, status)| status.ok());
    let nodes: std::collections::BTreeMap<_, _> =
        nodes.map(|it| (it.member, it.counters)).collect();
    nodes.values().fold([0, 0], |[syncs, bytes], it| {
        [
            syncs + it.syncs,
            bytes + it.bytes_written + it.bytes_preallocated,
        ]
    })
}
