//! The client requests with which liveness checks and audits probe the cluster.

use synod_adapter::ids::Client;
use synod_adapter::time::Span;
use synod_adapter::workload::OperationKind;
use synod_check::trace::event::Outcome;

use super::client::{Finished, Purpose, RequestParameters};
use crate::world::cluster::DynCluster;
use crate::world::consumers::drain;
use crate::world::simulation::DynSimulation;

/// A round of reads gets its time again if it has read this many keys in that time. A healed cluster must
/// complete as many writes in a row.
pub(crate) const READS_PER_PERIOD: usize = 5;

/// The clients that are reserved for checks, and the results of the current round of requests.
#[derive(Clone)]
pub(crate) struct ClientChecks {
    /// The number of clients that the plan uses. The reserved clients follow them.
    planned_clients: u16,
    /// The number of requests of the current round that have succeeded.
    successes: usize,
    /// The requests of the current round that timed out or were refused.
    failures: Vec<Finished>,
    /// Whether the drain of the current round has succeeded. It counts as one request.
    pub is_drained: bool,
    /// The number of successes when the round's deadline was last extended.
    pub succeeded_earlier: usize,
}

impl ClientChecks {
    pub const fn new(planned_clients: u16) -> Self {
        Self {
            planned_clients,
            successes: 0,
            failures: Vec::new(),
            is_drained: false,
            succeeded_earlier: 0,
        }
    }

    /// Returns the state for an audit fork: the same clients, and no results.
    pub const fn for_audit(&self) -> Self {
        Self::new(self.planned_clients)
    }

    /// Returns the number of clients, including the two reserved ones.
    pub const fn total_clients(&self) -> u16 {
        self.planned_clients + 2
    }

    /// Returns the client that reads keys for the script's value expectations.
    pub const fn script_reader(&self) -> Client {
        Client(self.planned_clients)
    }

    /// Returns the client that reads keys for audits.
    pub const fn audit_reader(&self) -> Client {
        Client(self.planned_clients + 1)
    }

    /// Records a request of this round that has ended.
    pub fn on_finished(&mut self, request: Finished) {
        match request.outcome {
            Outcome::Ok { .. } => self.successes += 1,
            Outcome::Fail | Outcome::Unknown => self.failures.push(request),
        }
    }

    /// Returns the number of requests of this round that have ended, without the drain.
    pub const fn finished(&self) -> usize {
        self.successes + self.failures.len()
    }

    /// Returns the number of requests of this round that succeeded.
    pub fn succeeded(&self) -> usize {
        self.successes + usize::from(self.is_drained)
    }

    /// Returns the number of requests of this round that timed out or were refused.
    pub const fn unsuccessful(&self) -> usize {
        self.failures.len()
    }
}

impl DynSimulation<'_> {
    /// Starts a round in which each active client writes once. Returns the number of open writes.
    pub fn start_writes(&mut self, timeout: Span) -> usize {
        self.client_checks = self.client_checks.for_audit();
        for client in self.cluster.clients.workers() {
            submit_write(&mut self.cluster, client, timeout);
        }
        self.cluster.clients.open_for(Purpose::Progress)
    }

    /// Starts a round in which a reserved client reads every key. Returns the number of keys.
    pub fn start_reads(&mut self, timeout: Span) -> usize {
        self.client_checks = self.client_checks.for_audit();
        let (cluster, reader) = (&mut self.cluster, self.client_checks.audit_reader());
        cluster.clients.each[usize::from(reader.0)].reads_since = cluster.ctx.now;
        let keys = cluster.clients.audit_keys();
        for key in &keys {
            let read = RequestParameters::read(reader, key.clone(), Purpose::Audit, timeout);
            cluster.submit(read);
        }
        keys.len()
    }

    /// Starts one read for each key, and a drain if the run has a feed. Returns the number of these.
    pub fn start_full_read(&mut self, timeout: Span) -> usize {
        self.start_reads(timeout) + usize::from(drain::start(&mut self.cluster, timeout))
    }

    /// Starts a round in which the client of [`Self::start_reads`] writes once.
    pub fn start_audit_write(&mut self, timeout: Span) {
        self.client_checks = self.client_checks.for_audit();
        let client = self.client_checks.audit_reader();
        submit_write(&mut self.cluster, client, timeout);
    }

    /// Repeats the requests of this round that ended without success, as after a lost session.
    pub fn retry_check_requests(&mut self, timeout: Span) {
        for request in self.client_checks.failures.drain(..) {
            let (client, key) = (request.client, request.call.key);
            match request.purpose {
                Purpose::Progress => submit_write(&mut self.cluster, client, timeout),
                Purpose::Audit => {
                    let read = RequestParameters::read(client, key, Purpose::Audit, timeout);
                    self.cluster.submit(read);
                }
                Purpose::Workload
                | Purpose::Script(_)
                | Purpose::Marker(_)
                | Purpose::Value
                | Purpose::Probe(_) => {}
            }
        }
    }
}

/// Starts a write that tests whether the cluster makes progress.
fn submit_write(cluster: &mut DynCluster<'_>, client: Client, timeout: Span) {
    let (ctx, network, clients) = (&mut cluster.ctx, &mut cluster.network, &mut cluster.clients);
    let kind = OperationKind::Write;
    clients.submit_any(ctx, network, client, kind, Purpose::Progress, timeout);
}
