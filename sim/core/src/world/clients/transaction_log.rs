//! The transactions that the clients of a run have sent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use synod_adapter::ids::{Client, Node};
use synod_adapter::time::Instant;
use synod_adapter::workload::OperationKind;
use synod_adapter::workload::transactions::{Transaction, TransactionShape};
use synod_check::trace::event::Stamp;
use synod_check::trace::schedule::SentTransaction;

/// The most keys that one transaction of an audit reads.
const AUDIT_KEYS_MAX: usize = 32;
/// The most transactions that are kept for shrinking. A longer run keeps its first.
const KEPT_MAX: usize = 10_000;

#[derive(Clone)]
pub(crate) struct TransactionLog {
    pub shape: TransactionShape,
    written_keys: BTreeSet<u32>,
    /// The transactions that have ended, without those of audits.
    pub ended: Vec<Arc<SentTransaction>>,
    /// The times of the statements of each open request, if its replica reports them.
    times: BTreeMap<(Client, u64), Vec<(Instant, u64)>>,
    statements: u64,
    /// The number of transactions that each replica has answered.
    pub answered: BTreeMap<Node, u64>,
}

impl TransactionLog {
    pub const fn new(shape: TransactionShape) -> Self {
        Self {
            shape,
            written_keys: BTreeSet::new(),
            ended: Vec::new(),
            times: BTreeMap::new(),
            statements: 0,
            answered: BTreeMap::new(),
        }
    }

    pub fn on_drawn(&mut self, transaction: &Transaction) {
        (self.written_keys).extend(transaction.appends().map(|it| it.0));
    }

    /// Returns operations that together read every key that may have been written.
    pub fn audit_reads(&self) -> Vec<Vec<u8>> {
        let mut keys = Vec::from_iter(self.written_keys.iter().copied());
        keys.extend(keys.is_empty().then_some(0));
        let audit = |keys: &[u32]| Transaction::audit(keys.iter().copied()).encode();
        keys.chunks(AUDIT_KEYS_MAX).map(audit).collect()
    }

    /// Notes that a replica has begun `request` at its server, or has sent its statement number `index`.
    pub fn on_statement(&mut self, request: (Client, u64), index: usize, now: Instant) {
        self.statements += 1;
        let times = self.times.entry(request).or_default();
        times.truncate(index);
        times.push((now, self.statements));
    }

    pub fn on_end(
        &mut self,
        (kind, transaction): (OperationKind, Transaction),
        (request, replica): ((Client, u64), Node),
        (invoked, now): (Stamp, Instant),
    ) {
        // Without reports, the statements are taken to follow their pauses.
        let times = self.times.remove(&request).unwrap_or_else(|| {
            let times = transaction
                .statements
                .iter()
                .scan(invoked.time, |time, it| {
                    *time = now.min(*time + it.0);
                    Some((*time, invoked.number))
                });
            [(invoked.time, invoked.number)]
                .into_iter()
                .chain(times)
                .collect()
        });
        if !transaction.is_audit && self.ended.len() < KEPT_MAX {
            self.ended.push(Arc::new(SentTransaction {
                transaction,
                kind,
                client: request.0,
                replica,
                event: invoked.number,
                times,
            }));
        }
    }
}
