//! A bank with model-written bugs, as a plain and as a persistent machine.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "hash order and the clock are bugs under test"
)]

use std::cell::RefCell;
use std::collections::{BTreeMap, HashSet};
use std::rc::Rc;
use std::time::SystemTime;

use synod_adapter::fact::value_hash;
use synod_sim::linearizability::Model;
use synod_sim::prelude::Bytes;
use synod_sim::workload::{
    CommandPosition, ModelChecker, Operation, OperationKind, OperationSource, Persistence,
    PersistentStateMachine, StateMachine, Storage, StreamingStateMachine, Workload,
};

pub struct Bug;

impl Bug {
    pub const NONE: usize = 0;
    pub const OMITS_FIELD: usize = 1;
    pub const MERGES: usize = 2;
    pub const HASH_ORDER: usize = 3;
    pub const CLOCK: usize = 4;
    pub const SHARES: usize = 5;
    pub const MINTS: usize = 6;
    pub const PANICS: usize = 7;
    pub const OVERPAYS: usize = 8;
    pub const TORN_COMMIT: usize = 9;
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Ledger {
    balances: BTreeMap<String, u64>,
    reserves: u64,
    receipts: u64,
}

impl Ledger {
    fn execute(&mut self, operation: &[u8], bug: usize) -> Vec<u8> {
        let words: Vec<&str> = str::from_utf8(operation).unwrap().split(' ').collect();
        self.try_execute(&words, bug)
            .unwrap_or("refused".to_owned())
            .into()
    }

    fn try_execute(&mut self, words: &[&str], bug: usize) -> Option<String> {
        Some(match *words {
            ["accounts"] => {
                let mut accounts: Vec<String> = self
                    .balances
                    .iter()
                    .map(|(name, balance)| format!("{name}={balance}"))
                    .collect();
                if bug == Bug::HASH_ORDER {
                    accounts = HashSet::<String>::from_iter(accounts).into_iter().collect();
                }
                accounts.join(" ")
            }
            ["open", name] => {
                self.balances.entry(name.to_owned()).or_default();
                let now = SystemTime::now()
                    .duration_since(SystemTime::UNIX_EPOCH)
                    .ok();
                let since = now.filter(|_| bug == Bug::CLOCK).unwrap_or_default();
                format!("open since {}", since.as_secs())
            }
            ["close", name] => {
                let balance = self.balances.remove(name);
                assert!(balance.is_some() || bug != Bug::PANICS, "no such account");
                self.reserves -= balance?;
                format!("paid out {}", balance? + u64::from(bug == Bug::OVERPAYS))
            }
            ["deposit", name] => {
                *self.balances.get_mut(name)? += 5;
                self.reserves += 5;
                "deposited".to_owned()
            }
            ["transfer", from, to] => {
                let before = *self.balances.get(to)?;
                let balance = self.balances.get_mut(from)?;
                *balance = balance.checked_sub(2)?;
                let balance = self.balances.get_mut(to)?;
                *balance = 2 + if bug == Bug::MINTS { before } else { *balance };
                self.receipts += 1;
                format!("receipt {}", self.receipts)
            }
            _ => return None,
        })
    }

    fn to_bytes(&self, receipts: u64) -> Vec<u8> {
        serde_json::to_vec(&(&self.balances, self.reserves, receipts)).unwrap()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (balances, reserves, receipts) = serde_json::from_slice(bytes).ok()?;
        Some(Self {
            balances,
            reserves,
            receipts,
        })
    }
}

#[derive(Default)]
pub struct Bank<const BUG: usize>(Rc<RefCell<Ledger>>);

impl<const BUG: usize> Clone for Bank<BUG> {
    fn clone(&self) -> Self {
        match BUG {
            Bug::SHARES => Self(self.0.clone()),
            _ => Self(Rc::new((*self.0).clone())),
        }
    }
}

impl<const BUG: usize> StateMachine for Bank<BUG> {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        result.extend(self.0.borrow_mut().execute(operation, BUG));
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        result.extend(self.0.borrow_mut().execute(operation, BUG));
    }

    fn digest(&self) -> u64 {
        value_hash(&self.0.borrow().to_bytes(0))
    }

    fn save(&self, _: u64, out: &mut Vec<u8>) -> bool {
        let ledger = self.0.borrow();
        out.extend(ledger.to_bytes(ledger.receipts * u64::from(BUG != Bug::OMITS_FIELD)));
        false
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        Some(Self(Rc::new(Ledger::from_bytes(bytes)?.into())))
    }

    fn load_piece(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        if !is_last {
            return Some(0);
        }
        let loaded = partial.insert(StateMachine::load(bytes)?);
        for (name, balance) in self
            .0
            .borrow()
            .balances
            .iter()
            .filter(|_| BUG == Bug::MERGES)
        {
            loaded
                .0
                .borrow_mut()
                .balances
                .entry(name.clone())
                .or_insert(*balance);
        }
        Some(bytes.len())
    }
}

/// A streaming machine that commits by appending a line to its storage, and opens in the last intact one.
pub struct StoredBank<const BUG: usize> {
    ledger: Ledger,
    storage: Storage,
    recovered: Option<Bytes>,
}

/// The size of each of the two parts of a commit: the record, and the state.
const PART: usize = 512;

impl<const BUG: usize> StoredBank<BUG> {
    fn open(storage: Storage) -> Self {
        let part = |index: usize| -> Option<Vec<u8>> {
            serde_json::from_slice(storage.read(index * PART, PART).trim_ascii_end()).ok()
        };
        let commit = |index: usize| {
            let state = storage.read((2 * index + 1) * PART, PART);
            Some((
                Ledger::from_bytes(state.trim_ascii_end())?,
                part(2 * index)?,
            ))
        };
        let last = (0..storage.len() / (2 * PART)).rev().find_map(commit);
        let (ledger, record) = last.unzip();
        Self {
            ledger: ledger.unwrap_or_default(),
            recovered: record.map(Bytes::from),
            storage,
        }
    }
}

impl<const BUG: usize> StreamingStateMachine for StoredBank<BUG> {
    type Checkpoint = Vec<u8>;

    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        result.extend(self.ledger.execute(operation, BUG));
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        result.extend(self.ledger.clone().execute(operation, BUG));
    }

    fn digest(&self) -> u64 {
        value_hash(&self.checkpoint())
    }

    fn checkpoint(&self) -> Vec<u8> {
        self.ledger.to_bytes(self.ledger.receipts)
    }

    fn save(checkpoint: &mut Vec<u8>, piece: u64, out: &mut Vec<u8>) -> bool {
        let piece = checkpoint.chunks(8).nth(usize::try_from(piece).unwrap());
        piece.map(|piece| out.extend(piece)).is_some()
    }

    fn load(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        if !is_last {
            return Some(0);
        }
        *partial = Some(Self {
            ledger: Ledger::from_bytes(bytes)?,
            storage: self.storage.clone(),
            recovered: None,
        });
        Some(bytes.len())
    }
}

impl<const BUG: usize> PersistentStateMachine for StoredBank<BUG> {
    fn recovered_record(&self) -> Option<Bytes> {
        self.recovered.clone()
    }

    fn commit(&mut self, checkpoint: Vec<u8>, record: Bytes) {
        let end = self.storage.len().next_multiple_of(2 * PART);
        let start = if BUG == Bug::TORN_COMMIT { 0 } else { end };
        let record = serde_json::to_vec(&record[..]).unwrap();
        for (mut part, offset) in [(record, 0), (checkpoint, PART)] {
            part.resize(PART, b' ');
            self.storage.write(start + offset, &part);
        }
        self.storage.sync();
    }

    fn is_committing(&self) -> bool {
        false
    }

    fn reset(&mut self) {
        self.ledger = Ledger::default();
    }
}

fn next_write(source: &mut OperationSource<'_>) -> Vec<u8> {
    let [from, to] = [(); 2].map(|()| source.pick(&["ann", "bob", "eve"]));
    match source.range(0..10) {
        0 => format!("close {from}"),
        1..3 => format!("open {from}"),
        3..6 => format!("deposit {from}"),
        _ => format!("transfer {from} {to}"),
    }
    .into()
}

/// Defines a workload of the bank, with a name for each bug.
macro_rules! workload {
    ($workload:ident, $name:literal, $machine:ty, $($methods:item)+) => {
        pub struct $workload<const BUG: usize>;

        impl<const BUG: usize> Workload for $workload<BUG> {
            type Machine = $machine;
            const NAME: &str = concat!($name, "-bank-bank-bank-bank-bank").split_at(6 + BUG).0;

            fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
                next_write(source)
            }

            fn soak_writes(&self) -> u32 {
                500
            }

            fn audit_reads(&self) -> Vec<Vec<u8>> {
                vec![b"accounts".to_vec()]
            }

            $($methods)+
        }
    };
}

workload! {
    Customers, "plain", Bank<BUG>,

    fn machine(&self) -> Bank<BUG> {
        Bank::default()
    }

    fn invariant(&self, bank: &Bank<BUG>) -> Result<(), String> {
        let ledger = bank.0.borrow();
        let total: u64 = ledger.balances.values().sum();
        (total == ledger.reserves).then_some(()).ok_or(format!("accounts hold {total}"))
    }

    fn parse(&self, _: OperationKind, text: &str) -> Result<Vec<u8>, String> {
        (!text.starts_with("rob")).then(|| text.into()).ok_or("that is a crime".to_owned())
    }
}

workload! {
    Modelled, "model", Bank<BUG>,

    fn machine(&self) -> Bank<BUG> {
        Bank::default()
    }

    fn model(&self) -> Option<ModelChecker> {
        let input = |operation: Operation<'_>| operation.bytes.to_vec();
        Some(ModelChecker::new(Ledger::default(), input, |_, result| result.to_vec()))
    }
}

workload! {
    Persistent, "stored", StoredBank<BUG>,

    fn machine(&self) -> StoredBank<BUG> {
        StoredBank::open(Storage::default())
    }

    fn persistence(&self) -> Option<Persistence<StoredBank<BUG>>> {
        Some(Persistence::new(StoredBank::open))
    }
}

impl Model for Ledger {
    type State = Self;
    type Input = Vec<u8>;
    type Output = Vec<u8>;

    fn initial_state(&self) -> Self {
        self.clone()
    }

    fn step(&self, state: &Self, input: &Vec<u8>, output: Option<&Vec<u8>>) -> Option<Self> {
        let mut next = state.clone();
        let result = next.execute(input, Bug::NONE);
        output
            .is_none_or(|output| *output == result)
            .then_some(next)
    }
}
