//! A background load whose writes are all accounted for: a native client that merges its calls,
//! and a pipelining RESP client at each node, which makes some of its writes in scripts.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use synod_host::{CallError, Client, ClientSettings};
use synod_kv::{Command, CommandMerger, Operation, Response};

use crate::Result;
use crate::ledger::{Ledger, Outcome, write_of};
use crate::process::retry;
use crate::resp::Connection;
use crate::synod::{Cluster, NODES};

/// The writes that a client sends together.
const BURST: usize = 32;
/// The pause between two bursts of a client. It bounds the growth of the state.
const PAUSE: Duration = Duration::from_millis(5);

/// Every this many writes, a RESP client uses this script in place of `APPEND`.
const SCRIPT_EVERY: usize = 8;
const SCRIPT: &str = "EVAL return(redis.call([[append]],KEYS[1],ARGV[1])) 1";

#[derive(Default)]
struct Shared {
    ledger: Mutex<Ledger>,
    is_over: AtomicBool,
}

impl Shared {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub struct Load {
    shared: Arc<Shared>,
    client: Client,
    writers: Vec<JoinHandle<Result>>,
}

impl Load {
    pub fn start(cluster: &Cluster) -> Result<Self> {
        let file = synod_host::Cluster::load(&cluster.folder.join("cluster.toml"))?;
        let mut settings = ClientSettings::of(&file);
        settings.merger = Some(Arc::new(CommandMerger));
        let mut load = Self {
            shared: Arc::default(),
            client: Client::connect_blocking(settings)?,
            writers: Vec::new(),
        };
        let client = load.client.clone();
        load.spawn(move |shared| native_burst(shared, &client));
        let has_scripts = Connection::open(cluster.resp_port(0))?.call("EVAL return(1) 0")? == ":1";
        for node in 0..NODES {
            let (port, mut connection) = (cluster.resp_port(node), None);
            load.spawn(move |shared| resp_burst(shared, port, has_scripts, &mut connection));
        }
        Ok(load)
    }

    /// Waits until the cluster has acknowledged writes that started after this call.
    pub fn await_progress(&self) -> Result {
        let first = self.shared.ledger().len();
        retry(
            || match self.shared.ledger().count(first, Outcome::Acknowledged) {
                0 => Err("the cluster acknowledges no writes".into()),
                _ => Ok(()),
            },
        )
    }

    /// Stops the load, and checks that no write was lost or repeated.
    pub fn check(self) -> Result {
        self.shared.is_over.store(true, Relaxed);
        for writer in self.writers {
            writer.join().map_err(|_| "a writer panicked")??;
        }
        let ledger = self.shared.ledger();
        ledger.check(|key| {
            let get = Operation::of(&Command::Get {
                key: key.as_bytes(),
            });
            match Response::first(&self.client.call(get.to_call()).wait()?.result) {
                Some(Response::Value(value)) => Ok(value.to_vec()),
                Some(Response::Nil) => Ok(Vec::new()),
                other => Err(format!("GET {key} returned {other:?}").into()),
            }
        })?;
        let [acknowledged, failed, unknown] =
            [Outcome::Acknowledged, Outcome::Failed, Outcome::Unknown]
                .map(|it| ledger.count(0, it));
        println!(
            "no write was lost or repeated: {acknowledged} acknowledged, {failed} failed, {unknown} unknown"
        );
        Ok(())
    }

    fn spawn(&mut self, mut burst: impl FnMut(&Shared) -> Result + Send + 'static) {
        let shared = self.shared.clone();
        self.writers.push(std::thread::spawn(move || {
            while !shared.is_over.load(Relaxed) {
                burst(&shared)?;
                std::thread::sleep(PAUSE);
            }
            Ok(())
        }));
    }
}

fn native_burst(shared: &Shared, client: &Client) -> Result {
    let numbers = shared.ledger().start(BURST);
    let calls = numbers.clone().map(write_of).map(|(key, entry)| {
        let (key, suffix) = (key.as_bytes(), entry.as_bytes());
        client.call(Operation::of(&Command::Append { key, suffix }).to_call())
    });
    for (number, call) in numbers.zip(calls.collect::<Vec<_>>()) {
        let outcome = match call.wait() {
            Ok(answer) => match Response::first(&answer.result) {
                Some(Response::Integer(_)) => Outcome::Acknowledged,
                other => return Err(format!("write {number} returned {other:?}").into()),
            },
            Err(CallError::Failed(_)) => Outcome::Failed,
            Err(CallError::Unknown(_)) => Outcome::Unknown,
        };
        shared.ledger().record(number, outcome);
    }
    Ok(())
}

/// Leaves `kept` empty if the connection breaks. The outcomes without a reply then stay unknown.
fn resp_burst(
    shared: &Shared,
    port: u16,
    has_scripts: bool,
    kept: &mut Option<Connection>,
) -> Result {
    let Some(mut connection) = kept.take().or_else(|| Connection::open(port).ok()) else {
        return Ok(());
    };
    let numbers = shared.ledger().start(BURST);
    let commands = numbers.clone().map(|number| {
        let ((key, entry), is_script) =
            (write_of(number), has_scripts && number % SCRIPT_EVERY == 0);
        format!(
            "{} {key} {entry}\r\n",
            if is_script { SCRIPT } else { "APPEND" }
        )
    });
    if connection.send(&commands.collect::<String>()).is_err() {
        return Ok(());
    }
    for number in numbers {
        let outcome = match connection.reply() {
            Ok(reply) if reply.starts_with(':') => Outcome::Acknowledged,
            Ok(reply) if reply.starts_with("-TRYAGAIN") => Outcome::Failed,
            Ok(reply) => return Err(format!("write {number} returned {reply}").into()),
            Err(_) => return Ok(()),
        };
        shared.ledger().record(number, outcome);
    }
    *kept = Some(connection);
    Ok(())
}
