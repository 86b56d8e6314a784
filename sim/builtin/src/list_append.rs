//! A multi-version store of lists, which runs the built-in transactions on any engine that runs workloads.
//!
//! A transaction is one log entry. It reads the state of some commits earlier, one for every 3 ms of its pauses, as
//! if it had begun then. It aborts if a later commit has changed a key that its level protects.

use std::collections::BTreeMap;

use synod_adapter::workload::transactions::{ABORTED, Level, Statement, Transaction};
use synod_linearizability::isolation::Guarantee;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::workload::{CommandPosition, OperationKind, OperationSource, StateMachine, Workload};

/// The read of the whole state.
const EVERYTHING: &[u8] = b"digest";
/// The most commits that a snapshot lacks.
const LAG_MAX: u64 = 8;

/// An injected bug of the store, with the anomaly that it causes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum IsolationBug {
    /// An append to an odd key goes before those that its snapshot lacks (`incompatible-order`, or `G0`).
    ReordersAppends,
    /// The appends of an aborted transaction stay (`G1a`).
    KeepsAbortedAppends,
    /// A snapshot has only the first append of the commit that follows it (`G1b`).
    ShowsPartOfACommit,
    /// Each read takes a newer snapshot (`G-single-item`).
    RenewsSnapshot,
    /// A commit does not check the keys that it has read (`G2-item`).
    SkipsReadValidation,
    /// A commit does not check the keys that it writes (`lost-update`).
    SkipsWriteValidation,
    /// A read operation uses an old snapshot, and is not validated (`G-single-item-realtime`).
    ReadsOldSnapshot,
    /// A read lacks the appends of its own transaction (`internal`).
    HidesOwnAppends,
    /// An append to a long list takes effect twice (`duplicate-elements`).
    RepeatsAppend,
    /// An append to a long list has no effect (`lost-append`).
    DropsAppend,
}

/// The workload of transactions on a [`ListStore`].
///
/// ```
/// use synod_builtin::list_append::ListAppend;
/// use synod_builtin::workload::Simulated;
///
/// let subject: &dyn synod_adapter::Subject = &Simulated::new(ListAppend::STRICT_SERIALIZABLE);
/// assert_eq!(subject.name(), "list-append");
/// ```
#[derive(Clone, Copy, Debug)]
pub struct ListAppend {
    level: Level,
    bug: Option<IsolationBug>,
}

impl ListAppend {
    /// The store at its strongest level.
    pub const STRICT_SERIALIZABLE: Self = Self::new(Level::STRICT_SERIALIZABLE);

    /// Returns the store for `level`. Below serializability, it provides snapshot isolation without session guarantees.
    #[must_use]
    pub const fn new(level: Level) -> Self {
        Self { level, bug: None }
    }

    /// Injects `bug`.
    #[must_use]
    pub const fn with_bug(self, bug: IsolationBug) -> Self {
        let bug = Some(bug);
        Self { bug, ..self }
    }
}

/// The state machine of [`ListAppend`].
#[derive(Clone, Default, Debug)]
pub struct ListStore {
    /// The number of commits with an append.
    version: u32,
    /// The elements of each key, each after the version that has added it.
    lists: BTreeMap<u32, Vec<(u32, u32)>>,
    /// The sum of the hashes of all elements.
    digest: u64,
    validates_reads: bool,
    bug: Option<IsolationBug>,
}

impl ListStore {
    fn has(&self, bug: IsolationBug) -> bool {
        self.bug == Some(bug)
    }

    fn list(&self, key: u32) -> &[(u32, u32)] {
        self.lists.get(&key).map_or(&[], Vec::as_slice)
    }

    /// Returns the version at which `transaction` counts as having begun.
    fn snapshot_of(&self, transaction: &Transaction) -> u32 {
        let pauses: u64 = transaction.statements.iter().map(|it| it.0.0).sum();
        (self.version).saturating_sub((pauses / 3_000_000).min(LAG_MAX) as u32)
    }

    /// Writes the lists that the reads of `transaction` return in the version `snapshot`.
    fn execute(&self, transaction: &Transaction, mut snapshot: u32, result: &mut Vec<u8>) {
        let (mut own, mut lists) = (Vec::new(), Vec::new());
        for (_, statement) in &transaction.statements {
            match *statement {
                Statement::Append(key, value) if !self.has(IsolationBug::HidesOwnAppends) => {
                    own.push((key, value));
                }
                Statement::Read(key) => {
                    let all = self.list(key);
                    let mut length = all.iter().take_while(|it| it.0 <= snapshot).count();
                    let is_part =
                        matches!(all[length..], [first, second, ..] if first.0 == second.0);
                    length += usize::from(is_part && self.has(IsolationBug::ShowsPartOfACommit));
                    let own = own.iter().filter(|it| it.0 == key);
                    lists.push(Vec::from_iter(
                        all[..length].iter().chain(own).map(|it| it.1),
                    ));
                    snapshot += u32::from(self.has(IsolationBug::RenewsSnapshot));
                }
                _ => {}
            }
        }
        result.extend(format!("{lists:?}").bytes().filter(|it| *it != b' '));
    }

    /// Returns whether no commit after `snapshot` conflicts with `transaction`.
    fn may_commit(&self, transaction: &Transaction, snapshot: u32) -> bool {
        use IsolationBug as Bug;
        let checks_reads = self.validates_reads && !self.has(Bug::SkipsReadValidation);
        let checks_writes = !self.has(Bug::SkipsWriteValidation) && !self.has(Bug::ReordersAppends);
        let is_unchanged = |key| self.list(key).iter().all(|it| it.0 <= snapshot);
        transaction.statements.iter().all(|it| match it.1 {
            Statement::Read(key) => !checks_reads || is_unchanged(key),
            Statement::Append(key, _) => !checks_writes || is_unchanged(key),
            _ => true,
        })
    }

    fn commit(&mut self, transaction: &Transaction, snapshot: u32) {
        self.version += u32::from(transaction.appends().count() > 0);
        let version = self.version;
        for (key, value) in transaction.appends() {
            let list = self.list(key);
            let is_seen = |it: &&(u32, u32)| it.0 <= snapshot || it.0 == version;
            let (at, copies) = match self.bug {
                Some(IsolationBug::ReordersAppends) if key % 2 == 1 => {
                    (list.iter().take_while(is_seen).count(), 1)
                }
                Some(IsolationBug::RepeatsAppend) if list.len() > 2 => (list.len(), 2),
                Some(IsolationBug::DropsAppend) if list.len() > 2 => (list.len(), 0),
                _ => (list.len(), 1),
            };
            (0..copies).for_each(|_| self.insert(key, at, (version, value)));
        }
    }

    fn insert(&mut self, key: u32, at: usize, (version, value): (u32, u32)) {
        self.lists
            .entry(key)
            .or_default()
            .insert(at, (version, value));
        let hash = xxh3_64_with_seed(
            &key.to_le_bytes(),
            u64::from(version) << 32 | u64::from(value),
        );
        self.digest = self.digest.wrapping_add(hash);
    }
}

impl StateMachine for ListStore {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        let transaction = &Transaction::decode(operation).unwrap_or_default();
        let snapshot = self.snapshot_of(transaction);
        let may_commit = self.may_commit(transaction, snapshot);
        match may_commit {
            true => self.execute(transaction, snapshot, result),
            false => result.extend(ABORTED),
        }
        if may_commit || self.has(IsolationBug::KeepsAbortedAppends) {
            self.commit(transaction, snapshot);
        }
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        match Transaction::decode(operation) {
            Some(transaction) if self.has(IsolationBug::ReadsOldSnapshot) => {
                self.execute(&transaction, self.snapshot_of(&transaction), result);
            }
            Some(transaction) => self.execute(&transaction, self.version, result),
            None => result.extend(self.digest().to_string().bytes()),
        }
    }

    fn digest(&self) -> u64 {
        self.digest.wrapping_add(self.version.into())
    }

    fn save(&self, _: u64, out: &mut Vec<u8>) -> bool {
        let bug = BUGS
            .iter()
            .position(|it| self.has(*it))
            .unwrap_or(BUGS.len());
        let head = [self.version, self.validates_reads.into(), bug as u32];
        let elements =
            (self.lists.iter()).flat_map(|(key, list)| list.iter().map(|it| [*key, it.0, it.1]));
        out.extend(
            [head]
                .into_iter()
                .chain(elements)
                .flatten()
                .flat_map(u32::to_le_bytes),
        );
        false
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        let (words, []) = bytes.as_chunks() else {
            return None;
        };
        let words = Vec::from_iter(words.iter().map(|it| u32::from_le_bytes(*it)));
        let ([[version, validates_reads, bug], elements @ ..], []) = words.as_chunks() else {
            return None;
        };
        let mut store = Self {
            version: *version,
            validates_reads: *validates_reads == 1,
            bug: BUGS.get(*bug as usize).copied(),
            ..Self::default()
        };
        for [key, version, value] in elements {
            store.insert(*key, store.list(*key).len(), (*version, *value));
        }
        Some(store)
    }
}

/// A snapshot stores a bug as its index.
const BUGS: [IsolationBug; 10] = {
    use IsolationBug::*;
    [
        ReordersAppends,
        KeepsAbortedAppends,
        ShowsPartOfACommit,
        RenewsSnapshot,
        SkipsReadValidation,
        SkipsWriteValidation,
        ReadsOldSnapshot,
        HidesOwnAppends,
        RepeatsAppend,
        DropsAppend,
    ]
};

impl Workload for ListAppend {
    type Machine = ListStore;
    const NAME: &'static str = "list-append";

    fn machine(&self) -> ListStore {
        ListStore {
            validates_reads: self.level.guarantee == Guarantee::Serializable,
            bug: self.bug,
            ..ListStore::default()
        }
    }

    fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
        Transaction::draw(OperationKind::Write, source).encode()
    }

    fn next_read(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
        Transaction::draw(OperationKind::Read, source).encode()
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        vec![EVERYTHING.to_vec()]
    }

    fn isolation(&self) -> Option<Level> {
        Some(self.level)
    }

    fn soak_writes(&self) -> u32 {
        1_000
    }
}
