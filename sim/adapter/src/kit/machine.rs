//! The replicated state around an engine that only orders commands: a key-value store, and what was
//! answered to whom.
//!
//! A client's retry is another proposal of the same request, which the state answers from memory.
//! One proposal that the log holds twice is the engine's doing: it is done twice, for all to see.

use std::collections::BTreeSet;

use synod_linearizability::history::operation::{Call, Return, Text};

use crate::ids::Client;
use crate::kit::answered::{Answered, Before};
use crate::kit::dialect::{read_call, write_call};
use crate::kit::frame::{Packed, pack, unpack};
use crate::kit::key_value::KeyValue;

/// A client's request as a command of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proposal {
    /// No other proposal has this number.
    pub number: u64,
    /// The client.
    pub client: Client,
    /// The request's number; a retry has the same.
    pub sequence: u64,
    /// The client has all answers below.
    pub answered_below: u64,
    /// What is to be done.
    pub call: Call,
}

/// The state of a replica. It remembers every proposal: a run is short.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Machine {
    store: KeyValue,
    answered: Answered,
    seen: BTreeSet<u64>,
}

/// What came of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Came {
    /// It was done now.
    Done(Return),
    /// It was done now, and not for the first time.
    Again(Return),
    /// Another proposal of the request was done before.
    Before(Return),
    /// Its client has its answer.
    Past,
}

impl Proposal {
    /// The command's bytes.
    #[must_use]
    pub fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        let client = u64::from(self.client.0);
        let words = [self.number, client, self.sequence, self.answered_below];
        pack(&words, &[], &mut bytes);
        write_call(&self.call, &mut bytes);
        bytes
    }

    /// Reads a command; none when the bytes are none, as those of entries that an engine makes for
    /// itself.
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

impl Machine {
    /// Does a command of the log. `forgetful`, a bug to plant: even if another proposal did it before.
    pub fn apply(&mut self, proposal: &Proposal, forgetful: bool) -> Came {
        let Proposal {
            sequence, client, ..
        } = *proposal;
        let who = u64::from(client.0);
        let before = self.answered.before(who, sequence, proposal.answered_below);
        let is_new = before == Before::New;
        if self.seen.insert(proposal.number) && !forgetful {
            match before {
                Before::Past => return Came::Past,
                Before::Done(result) => return Came::Before(result),
                Before::New => {}
            }
        }
        let result = self.store.apply(&proposal.call);
        self.answered.done(who, sequence, result.clone());
        if is_new {
            Came::Done(result)
        } else {
            Came::Again(result)
        }
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Text> {
        self.store.get(key)
    }

    /// A digest of all values.
    #[must_use]
    pub const fn digest(&self) -> u64 {
        self.store.digest()
    }

    /// All of it, for a snapshot.
    #[must_use]
    pub fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.store.write(&mut bytes);
        self.answered.write(&mut bytes);
        let seen: Vec<u64> = self.seen.iter().copied().collect();
        pack(&seen, &[], &mut bytes);
        bytes
    }

    /// Reads what [`Machine::bytes`] wrote; none when it is not that.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let (store, rest) = KeyValue::read(bytes)?;
        let (answered, rest) = Answered::read(rest)?;
        let (seen, []) = rest.as_chunks() else {
            return None;
        };
        let seen = seen.iter().map(|seen| u64::from_le_bytes(*seen)).collect();
        Some(Self {
            store,
            answered,
            seen,
        })
    }
}
