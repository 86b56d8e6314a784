//! The state machine behind a [`ReplicatedLog`](crate::ReplicatedLog): a key-value store or the
//! machine of a user's workload, and a reply cache.
//!
//! A client's retry becomes a new proposal of the same request, and is answered from the cache. If
//! the log holds the same proposal twice, the engine has duplicated it. The state machine then
//! executes it twice on purpose, so that the checkers see the engine's bug.

use std::collections::BTreeSet;

use synod_linearizability::history::operation::{Action, Call, Return, Text};

use crate::ids::Client;
use crate::kit::client_codec::{read_call, write_call};
use crate::kit::frame::{Packed, pack, unpack};
use crate::kit::key_value::KeyValue;
use crate::kit::reply_cache::{DedupStatus, ReplyCache};
use crate::workload::{OpaqueCall, SNAPSHOT_KEY, SimulatedMachine};

/// A client request as a log entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proposal {
    /// The unique id of this proposal. A retry of the request gets a new id.
    pub number: u64,
    /// The client.
    pub client: Client,
    /// The request's sequence number, which stays the same in a retry.
    pub sequence: u64,
    /// The sequence number below which the client needs no more replies.
    pub answered_below: u64,
    /// The operation.
    pub call: Call,
}

/// The replicated state of one replica.
///
/// It keeps the id of every applied proposal, which is affordable because runs are short.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReplicatedState {
    store: KeyValue,
    machine: SimulatedMachine,
    reply_cache: ReplyCache,
    applied_proposals: BTreeSet<u64>,
}

/// The result of applying a proposal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ApplyResult {
    /// The request was executed for the first time.
    Done(Return),
    /// The request was executed again, because of a duplicate log entry or an injected bug.
    Again(Return),
    /// An earlier proposal executed the request. This is the cached result.
    Before(Return),
    /// The proposal is a late retry whose client needs no reply. It was not executed.
    Past,
}

impl Proposal {
    /// Encodes the proposal as a log entry.
    #[must_use]
    pub fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        let client = u64::from(self.client.0);
        let words = [self.number, client, self.sequence, self.answered_below];
        pack(&words, &[], &mut bytes);
        write_call(&self.call, &mut bytes);
        bytes
    }

    /// Decodes a log entry. Returns `None` if it is not a proposal, such as an engine's no-op.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let Packed {
            words: [number, client, sequence, answered_below],
            rest,
            ..
        } = unpack::<4, 0>(bytes)?;
        Some(Self {
            number,
            client: Client(u16::try_from(client).ok()?),
            sequence,
            answered_below,
            call: read_call(rest)?,
        })
    }
}

impl ReplicatedState {
    /// Applies a proposal. `skip_dedup` injects the `applies-twice` bug: a request is executed even
    /// if an earlier proposal has executed it.
    pub fn apply(&mut self, proposal: &Proposal, skip_dedup: bool) -> ApplyResult {
        let Proposal {
            sequence, client, ..
        } = *proposal;
        let client = u64::from(client.0);
        let status = self
            .reply_cache
            .lookup(client, sequence, proposal.answered_below);
        let is_new = status == DedupStatus::New;
        if self.applied_proposals.insert(proposal.number) && !skip_dedup {
            match status {
                DedupStatus::Past => return ApplyResult::Past,
                DedupStatus::Done(result) => return ApplyResult::Before(result),
                DedupStatus::New => {}
            }
        }
        let result = match OpaqueCall::of(&proposal.call) {
            // The number of earlier writes stands for the position, which a proposal does not have.
            Some(OpaqueCall::Write(id, operation)) => {
                let position = (self.machine.count() as u64, 0);
                Return::Value(Some(self.machine.apply(id, position, operation)))
            }
            Some(_) => self.read_key(&proposal.call.key),
            None => self.store.apply(&proposal.call),
        };
        self.reply_cache.record(client, sequence, result.clone());
        if is_new {
            ApplyResult::Done(result)
        } else {
            ApplyResult::Again(result)
        }
    }

    /// Returns the value of a key.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Text> {
        self.store.get(key)
    }

    /// Returns the result of a get, which may be a read of a user's workload.
    pub(super) fn read_key(&self, key: &[u8]) -> Return {
        Return::Value(match OpaqueCall::decode(key, &[]) {
            Some(OpaqueCall::Read(operation)) => Some(self.machine.read(operation)),
            _ => self.store.get(key).cloned(),
        })
    }

    /// Returns a hash of the state, without the reply cache.
    #[must_use]
    pub const fn digest(&self) -> u64 {
        self.store.digest() ^ self.machine.digest()
    }

    /// Encodes the whole state, for a snapshot.
    #[must_use]
    pub fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        match self.machine.snapshot() {
            None => self.store.write(&mut bytes),
            Some(snapshot) => {
                let mut store = self.store.clone();
                store.apply(&on_snapshot_key(Action::Put(snapshot.into())));
                store.write(&mut bytes);
            }
        }
        self.reply_cache.write(&mut bytes);
        let seen: Vec<u64> = self.applied_proposals.iter().copied().collect();
        pack(&seen, &[], &mut bytes);
        bytes
    }

    /// Decodes the output of [`ReplicatedState::bytes`], or returns `None` if the input is malformed.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let (mut store, rest) = KeyValue::read(bytes)?;
        let mut machine = SimulatedMachine::default();
        if let Some(snapshot) = store.get(SNAPSHOT_KEY) {
            machine = machine.load(snapshot)?;
            store.apply(&on_snapshot_key(Action::Delete));
        }
        let (answered, rest) = ReplyCache::read(rest)?;
        let (seen, []) = rest.as_chunks() else {
            return None;
        };
        let seen = seen.iter().map(|seen| u64::from_le_bytes(*seen)).collect();
        Some(Self {
            store,
            machine,
            reply_cache: answered,
            applied_proposals: seen,
        })
    }
}

fn on_snapshot_key(action: Action) -> Call {
    let key = SNAPSHOT_KEY.into();
    Call { key, action }
}
