//! Draws the operations of a user's workload, in place of those of the key-value store.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::ids::Client;
use synod_adapter::process::MISUSE_PREFIX;
use synod_adapter::workload::transactions::{Transaction, TransactionShape};
use synod_adapter::workload::{DynWorkload, OpaqueCall, OperationKind, OperationSource, Payloads};
use synod_check::trace::event::Outcome;
use synod_linearizability::history::operation::{Call, Return, Text};
use synod_scenario::choices::{DecisionSource, StreamKey, Topic};
use synod_scenario::plan::Workload;

use super::transaction_log::TransactionLog;

/// The state of a user's workload in one run.
#[derive(Clone)]
pub(super) struct OwnOperations {
    workload: &'static dyn DynWorkload,
    payloads: Option<Payloads>,
    /// The number of operations so far.
    count: u32,
    pub permanent_refusals: u64,
    /// The last acknowledged write of each client, and its result.
    last_writes: BTreeMap<Client, (Text, Text)>,
    /// Set if the operations are transactions.
    pub transactions: Option<TransactionLog>,
}

impl OwnOperations {
    pub fn new(
        workload: &'static dyn DynWorkload,
        payloads: Option<Payloads>,
        settings: &Workload,
    ) -> Self {
        let shape = TransactionShape {
            keys: settings.keys,
            key_lifetime: settings.key_lifetime,
            statements: settings.statements,
            pause: settings.statement_pause,
        };
        Self {
            transactions: workload.transactions().map(|_| TransactionLog::new(shape)),
            workload,
            payloads,
            count: 0,
            permanent_refusals: 0,
            last_writes: BTreeMap::new(),
        }
    }

    /// Draws an operation of `client`. `choices` must be about the request.
    pub fn draw(
        &mut self,
        kind: OperationKind,
        client: Client,
        choices: &mut dyn DecisionSource,
    ) -> Call {
        let seed = choices.draw(StreamKey::link(Topic::Value, client.0, 1), 1 << 62);
        let last_write = self.last_writes.get(&client);
        let last_write = last_write.map(|(operation, result)| (&operation[..], &result[..]));
        let mut source = OperationSource::new(seed, self.count, client, last_write);
        let bytes = match &self.transactions {
            Some(log) => Transaction::draw_with(log.shape, kind, &mut source).encode(),
            None => self.workload.next(kind, &mut source),
        };
        self.call(kind, &bytes)
    }

    /// Replaces the text of a script's operation with the operation.
    pub fn parse(&mut self, call: &mut Call) {
        let Some(OpaqueCall::Script(kind, text)) = OpaqueCall::of(call) else {
            return;
        };
        match self.workload.parse(kind, text) {
            Ok(bytes) => *call = self.call(kind, &bytes),
            Err(problem) => panic!("{MISUSE_PREFIX}the workload cannot parse `{text}`: {problem}"),
        }
    }

    fn call(&mut self, kind: OperationKind, bytes: &[u8]) -> Call {
        self.count += 1;
        if let Some(log) = &mut self.transactions {
            log.on_drawn(&Transaction::decode(bytes).unwrap_or_default());
        }
        let bytes = &self.shorten(bytes);
        match kind {
            OperationKind::Write => OpaqueCall::Write(self.count, bytes).to_call(),
            OperationKind::Read => OpaqueCall::Read(bytes).to_call(),
        }
    }

    fn shorten(&self, bytes: &[u8]) -> Text {
        self.payloads
            .iter()
            .fold(bytes.into(), |bytes, it| it.shorten(bytes))
    }

    /// Returns the keys of the gets that carry the audit reads.
    pub fn audit_keys(&self) -> Vec<Text> {
        let reads = BTreeSet::from_iter(match &self.transactions {
            Some(log) => log.audit_reads(),
            None => self.workload.audit_reads(),
        });
        let key = |read: &Vec<u8>| OpaqueCall::Read(&self.shorten(read)).to_call().key;
        reads.iter().map(key).collect()
    }

    /// Notes that `call` of `client` has succeeded with `result`.
    pub fn on_result(&mut self, client: Client, call: &Call, result: &Return) {
        if let (Some(OpaqueCall::Write(_, bytes)), Return::Value(Some(result))) =
            (OpaqueCall::of(call), result)
        {
            self.last_writes
                .insert(client, (Payloads::expand(bytes), Payloads::expand(result)));
        }
    }

    /// Replaces the result in `outcome` with its description, which is what a script expects.
    pub fn describe(&self, call: &Call, outcome: &mut Outcome) {
        if let Some(call) = OpaqueCall::of(call)
            && let Outcome::Ok {
                result: Return::Value(Some(result)),
                ..
            } = outcome
        {
            let text = self.workload.whole_result(call.operation(), result);
            *result = text.as_bytes().into();
        }
    }
}
