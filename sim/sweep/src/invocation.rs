//! The engine with which a process was started.

use std::time::Duration;

use synod_adapter::internal::{Platform, Runner};
use synod_adapter::{Subject, catalog};

use crate::resource_usage::{cpu_time_with_children, own_cpu_time};

/// One invocation of Synod. `main` builds it once the engine is in the catalog, and passes it down.
#[derive(Clone, Copy)]
pub struct Invocation {
    /// The engine that the process was started with, or `None` if the program links none.
    ///
    /// A run may have another. With `--server etcd --subject abd`, this is etcd, whose binary is a part
    /// of the build's identity, but every run is of ABD.
    pub engine: Option<&'static dyn Subject>,
}

impl Invocation {
    /// Returns an invocation of the catalog's default engine.
    pub fn of_catalog() -> Self {
        Self {
            engine: catalog::all().next(),
        }
    }

    /// Returns the engine's runner, if its replicas are other processes.
    pub fn runner(&self) -> Option<Box<dyn Runner>> {
        self.engine?.runner()
    }

    /// Returns the engine's platform.
    pub fn platform(&self) -> Platform {
        self.engine
            .map(Subject::declared_platform)
            .unwrap_or_default()
    }

    /// Returns the CPU time of this process and of the replicas that it has run as children. Call this
    /// between runs.
    pub fn cpu_time_of_runs(&self) -> Option<Duration> {
        self.runner().map_or_else(own_cpu_time, |_| self.cpu_time())
    }

    /// Returns [`cpu_time_with_children`], plus the time of replicas that are idle or were orphaned.
    pub(crate) fn cpu_time(&self) -> Option<Duration> {
        let unreaped = self.runner().map(|runner| runner.unreaped_cpu_time());
        Some(cpu_time_with_children()? + unreaped.unwrap_or_default())
    }
}
