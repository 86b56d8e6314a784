//! What the runs of a slow engine are doing, and where their CPU time goes. None of it affects a run.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The part of a run to which a step belongs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Activity {
    /// The commands that prepare the files run, or a replica is tried on its own.
    #[default]
    Setup,
    /// The replicas form their cluster.
    Startup,
    /// The plan's faults and its workload act.
    Faults,
    /// The faults have ended.
    Healed,
    /// The step is in the fork of an audit.
    Audit,
}

/// A run that has not ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunStatus {
    /// Its scenario and its seed.
    pub name: String,
    /// The wall time since its start.
    pub elapsed: Duration,
    /// Its phase and its simulated time, and then indented lines about each replica.
    pub text: String,
}

/// A purpose of CPU time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum CostPart {
    /// The setup, the startup, and each boot until its replica is ready.
    Boot,
    /// The rest of the run itself.
    Workload,
    /// The forks of audits, with their boots.
    Audits,
}

/// The CPU time of some runs, divided in two ways.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct CpuCosts {
    /// By the name of the executable.
    pub by_program: BTreeMap<String, Duration>,
    /// By purpose.
    pub by_part: BTreeMap<CostPart, Duration>,
    /// The share that has passed in spin loops which only `--step-timeout` has revealed.
    pub spinning: Duration,
}

impl CpuCosts {
    /// No costs.
    pub const NONE: Self = Self {
        by_program: BTreeMap::new(),
        by_part: BTreeMap::new(),
        spinning: Duration::ZERO,
    };

    /// Adds the costs of further runs.
    pub fn add(&mut self, other: Self) {
        for (program, time) in other.by_program {
            *self.by_program.entry(program).or_default() += time;
        }
        for (part, time) in other.by_part {
            *self.by_part.entry(part).or_default() += time;
        }
        self.spinning += other.spinning;
    }
}
