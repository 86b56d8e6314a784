//! What the workers of this process have said about their runs, beyond the results. Only a server has such news.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use synod_adapter::internal::{CpuCosts, HostManifest, RunStatus};

/// One message of a worker.
#[derive(Serialize, Deserialize)]
pub(crate) struct News {
    pub running: Vec<RunStatus>,
    /// The costs since the last message.
    pub costs: CpuCosts,
    /// The lookups since the last message.
    pub host_files: HostManifest,
}

struct Collected {
    /// By the process id of the worker.
    running: BTreeMap<u32, Vec<RunStatus>>,
    costs: CpuCosts,
    host_files: Option<HostManifest>,
}

fn collected() -> MutexGuard<'static, Collected> {
    static COLLECTED: Mutex<Collected> = Mutex::new(Collected {
        running: BTreeMap::new(),
        costs: CpuCosts::NONE,
        host_files: None,
    });
    COLLECTED.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) fn on_news(worker: u32, news: News) {
    let mut collected = collected();
    collected.running.insert(worker, news.running);
    collected.costs.add(news.costs);
    collected
        .host_files
        .get_or_insert_default()
        .absorb(news.host_files);
}

pub(crate) fn on_exit(worker: u32) {
    collected().running.remove(&worker);
}

/// Describes the workers' runs, as they were up to a second ago.
pub fn running() -> Vec<RunStatus> {
    collected().running.values().flatten().cloned().collect()
}

/// Takes the costs of the workers' runs.
pub fn take_cpu_costs() -> CpuCosts {
    std::mem::take(&mut collected().costs)
}

pub(crate) fn take_host_files() -> HostManifest {
    collected().host_files.take().unwrap_or_default()
}
