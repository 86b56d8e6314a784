//! Finds the version that each read returns, and the part of each key's version order that reads show.
//!
//! A *version* is the index of a write among the steps. The initial version of a key follows all steps.

use super::{Anomaly, Guarantee, NONE, ReadAnomaly, StepKind, Transactions, Workload};
use crate::history::recorded::{Outcome, RecordedHistory};
use crate::history::table::{IndexTable, mix};
use crate::history::values::ValueId;

/// The versions of one key.
#[derive(Default)]
pub(super) struct Key {
    /// The appends that reads show, in order.
    pub ordered: Vec<u32>,
    /// The final writes of committed transactions that follow those, in an unknown order.
    pub unordered: Vec<u32>,
    /// The read of the longest list.
    longest: Option<u32>,
    /// Whether `ordered` has a write for each element of that list.
    is_resolved: bool,
}

/// What is known about a step.
#[derive(Clone, Copy)]
pub(super) struct StepInfo {
    pub owner: u32,
    /// An index into [`Versions::keys`].
    pub key: u32,
    /// The transaction's previous write to the key.
    previous: u32,
    /// For a read, the version of another transaction that it returns.
    pub source: u32,
    /// Whether the transaction writes the key after this step.
    is_followed: bool,
    /// Whether another write has the same key and value.
    is_repeated: bool,
    is_observed: bool,
}

/// The versions of a history, with their readers.
pub(super) struct Versions<'h> {
    pub history: &'h RecordedHistory,
    pub transactions: &'h Transactions,
    pub steps: Vec<StepInfo>,
    pub keys: Vec<Key>,
    /// An indeterminate transaction counts as committed if a read shows it. Leaving out the others only removes
    /// constraints.
    pub is_committed: Vec<bool>,
    pub ambiguous_read: Option<u32>,
    /// The reads of each version are `reads[read_starts[version]..read_starts[version + 1]]`.
    reads: Vec<u32>,
    read_starts: Vec<u32>,
    writes: IndexTable,
    guarantee: Guarantee,
    anomalies: Vec<Anomaly>,
}

impl<'h> Versions<'h> {
    /// Also returns one example of each anomaly that needs no cycle. Such a read adds no dependency.
    pub fn new(
        history: &'h RecordedHistory,
        transactions: &'h Transactions,
        guarantee: Guarantee,
    ) -> (Self, Vec<Anomaly>) {
        let is_ok = history
            .operations
            .iter()
            .map(|it| matches!(it.outcome, Outcome::Ok(_)));
        let mut this = Self {
            history,
            transactions,
            steps: Vec::with_capacity(transactions.steps().len()),
            keys: Vec::new(),
            is_committed: is_ok.collect(),
            ambiguous_read: None,
            reads: Vec::new(),
            read_starts: Vec::new(),
            writes: IndexTable::default(),
            guarantee,
            anomalies: Vec::new(),
        };
        this.index_steps();
        this.index_writes();
        if transactions.workload == Workload::ListAppend {
            this.order_appends();
        }
        this.resolve_reads();
        this.index_reads();
        let anomalies = std::mem::take(&mut this.anomalies);
        (this, anomalies)
    }

    pub fn initial(&self, key: u32) -> u32 {
        self.steps.len() as u32 + key
    }

    /// Returns the transaction that has written `version`, unless that is an initial one.
    pub fn writer(&self, version: u32) -> Option<u32> {
        self.steps.get(version as usize).map(|it| it.owner)
    }

    pub fn owner(&self, step: u32) -> u32 {
        self.steps[step as usize].owner
    }

    pub fn reads_of(&self, version: u32) -> &[u32] {
        let [start, end] = [0, 1].map(|it| self.read_starts[version as usize + it] as usize);
        &self.reads[start..end]
    }

    /// Whether `step` is its transaction's last write to a key.
    pub fn is_final_write(&self, step: u32) -> bool {
        self.written(step).is_some() && !self.steps[step as usize].is_followed
    }

    /// Returns the reads of `version` whose transaction also writes the key.
    pub fn updates_of(&self, version: u32) -> impl Iterator<Item = u32> {
        self.reads_of(version).iter().copied().filter(|read| {
            let read = self.steps[*read as usize];
            read.is_followed || read.previous != NONE
        })
    }

    fn written(&self, step: u32) -> Option<ValueId> {
        match self.transactions.steps()[step as usize].kind {
            StepKind::Write(value) => Some(value),
            StepKind::Read | StepKind::Returned(..) => None,
        }
    }

    fn outcome(&self, step: u32) -> Outcome {
        self.history.operations[self.owner(step) as usize].outcome
    }

    /// Returns the result of a read of a transaction that is known to have committed.
    fn result(&self, step: u32) -> Option<&'h [ValueId]> {
        (self.transactions.result(step)).filter(|_| matches!(self.outcome(step), Outcome::Ok(_)))
    }

    fn report(&mut self, kind: ReadAnomaly, read: u32, other: u32) {
        let weakest = match kind {
            ReadAnomaly::Aborted | ReadAnomaly::Intermediate => Guarantee::ReadCommitted,
            ReadAnomaly::NonRepeatable => Guarantee::ReadAtomic,
            _ => Guarantee::ReadUncommitted,
        };
        let is_known = |it: &Anomaly| matches!(it, Anomaly::Read(known, _) if *known == kind);
        if self.guarantee >= weakest && !self.anomalies.iter().any(is_known) {
            self.anomalies.push(Anomaly::Read(kind, [read, other]));
        }
    }

    fn index_steps(&mut self) {
        let (mut numbers, mut last_writes) = (vec![NONE; self.history.values.len()], Vec::new());
        for owner in 0..self.history.operations.len() as u32 {
            let own = self.transactions.steps_of(owner);
            for step in own.clone() {
                let key = &mut numbers[self.transactions.steps()[step as usize].key.0 as usize];
                if *key == NONE {
                    *key = self.keys.len() as u32;
                    self.keys.push(Key::default());
                    last_writes.push(NONE);
                }
                let last = &mut last_writes[*key as usize];
                self.steps.push(StepInfo {
                    owner,
                    key: *key,
                    previous: if own.contains(last) { *last } else { NONE },
                    source: NONE,
                    is_followed: false,
                    is_repeated: false,
                    is_observed: false,
                });
                if self.written(step).is_some() {
                    *last = step;
                }
            }
            for (step, info) in own.clone().zip(&mut self.steps[own.start as usize..]) {
                info.is_followed = (step + 1..own.end).contains(&last_writes[info.key as usize]);
            }
        }
    }

    fn find_write(&self, key: u32, value: ValueId) -> Option<u32> {
        let is_same =
            |it: u32| self.steps[it as usize].key == key && self.written(it) == Some(value);
        self.writes.find(hash(key, value), is_same)
    }

    /// Indexes the aborted writes last, because a client may write their values again.
    fn index_writes(&mut self) {
        for is_aborted in [false, true] {
            for step in 0..self.steps.len() as u32 {
                let is_due = (self.outcome(step) == Outcome::Fail) == is_aborted;
                let Some(value) = self.written(step).filter(|_| is_due) else {
                    continue;
                };
                let key = self.steps[step as usize].key;
                match self.find_write(key, value) {
                    Some(first) => self.steps[first as usize].is_repeated |= !is_aborted,
                    None => self.writes.insert(hash(key, value), step),
                }
            }
        }
    }

    /// Returns the write of a `value` that `read` has returned, if exactly one transaction may have committed it.
    fn resolve(&mut self, read: u32, value: ValueId) -> Option<u32> {
        match self.find_write(self.steps[read as usize].key, value) {
            None => self.report(ReadAnomaly::Garbage, read, read),
            Some(write) if self.outcome(write) == Outcome::Fail => {
                self.report(ReadAnomaly::Aborted, read, write)
            }
            Some(write) if self.steps[write as usize].is_repeated => {
                _ = self.ambiguous_read.get_or_insert(read)
            }
            Some(write) => return Some(write),
        }
        None
    }

    /// Returns the list that `read` has returned. Under read uncommitted, it lacks the elements that may have
    /// been rolled back.
    fn list(&self, read: u32) -> Option<std::borrow::Cow<'h, [ValueId]>> {
        let (list, key) = (self.result(read)?, self.steps[read as usize].key);
        if self.guarantee > Guarantee::ReadUncommitted {
            return Some(list.into());
        }
        let stays = |it: &ValueId| {
            self.find_write(key, *it)
                .is_none_or(|it| matches!(self.outcome(it), Outcome::Ok(_)))
        };
        Some(list.iter().copied().filter(stays).collect())
    }

    /// Takes the order of each key's appends from its longest read.
    fn order_appends(&mut self) {
        let mut lengths = vec![0; self.keys.len()];
        for read in 0..self.steps.len() as u32 {
            let (key, length) = (
                self.steps[read as usize].key as usize,
                self.list(read).map_or(0, |it| it.len()),
            );
            if length > lengths[key] {
                (lengths[key], self.keys[key].longest) = (length, Some(read));
            }
        }
        for (key, length) in lengths.into_iter().enumerate() {
            let mut ordered = Vec::with_capacity(length);
            if let Some(read) = self.keys[key].longest {
                for value in self.list(read).unwrap_or_default().iter() {
                    let Some(write) = self.resolve(read, *value) else {
                        continue;
                    };
                    let StepInfo {
                        owner,
                        previous,
                        is_observed,
                        ..
                    } = self.steps[write as usize];
                    if is_observed {
                        self.report(ReadAnomaly::Duplicate, read, write);
                        continue;
                    }
                    if (self.steps.get(previous as usize)).is_some_and(|it| !it.is_observed)
                        && self.ambiguous_read.is_none()
                    {
                        self.report(ReadAnomaly::MissesEarlierAppend, read, previous);
                    }
                    (
                        self.steps[write as usize].is_observed,
                        self.is_committed[owner as usize],
                    ) = (true, true);
                    ordered.push(write);
                }
            }
            (self.keys[key].is_resolved, self.keys[key].ordered) =
                (ordered.len() == length, ordered);
        }
    }

    /// Returns the last append of another transaction in the list that `read` has returned.
    fn source_of_list(&mut self, read: u32) -> Option<u32> {
        let (list, StepInfo { key, previous, .. }) = (self.list(read)?, self.steps[read as usize]);
        let longest = self.keys[key as usize].longest;
        if let Some(longest) =
            longest.filter(|it| !self.list(*it).is_some_and(|it| it.starts_with(&list)))
        {
            if list
                .iter()
                .all(|value| self.resolve(read, *value).is_some())
            {
                self.report(ReadAnomaly::IncompatibleOrder, read, longest);
            }
            return None;
        }
        let (mut others, mut own) = (&list[..], previous);
        while own != NONE {
            match others.split_last() {
                Some((last, rest)) if Some(*last) == self.written(own) => {
                    (others, own) = (rest, self.steps[own as usize].previous)
                }
                _ => {
                    self.report(ReadAnomaly::MissesOwnWrite, read, own);
                    return None;
                }
            }
        }
        let Key {
            ordered,
            is_resolved,
            ..
        } = &self.keys[key as usize];
        is_resolved.then(|| {
            ordered[..others.len()]
                .last()
                .copied()
                .unwrap_or(self.initial(key))
        })
    }

    /// Returns the write of another transaction that `read` has returned.
    fn source_of_register(&mut self, read: u32) -> Option<u32> {
        let (&value, StepInfo { key, previous, .. }) =
            (self.result(read)?.first()?, self.steps[read as usize]);
        if previous != NONE {
            if self.written(previous) != Some(value) {
                self.report(ReadAnomaly::MissesOwnWrite, read, previous);
            }
            return None;
        }
        if value != self.history.initial {
            return self.resolve(read, value);
        }
        if self
            .find_write(key, value)
            .is_some_and(|it| self.outcome(it) != Outcome::Fail)
        {
            self.ambiguous_read.get_or_insert(read);
            return None;
        }
        Some(self.initial(key))
    }

    fn resolve_reads(&mut self) {
        let mut last_reads = vec![NONE; self.keys.len()];
        for read in 0..self.steps.len() as u32 {
            let source = match self.transactions.workload {
                Workload::ListAppend => self.source_of_list(read),
                Workload::Register => self.source_of_register(read),
            };
            let (Some(source), StepInfo { owner, key, .. }) = (source, self.steps[read as usize])
            else {
                continue;
            };
            if self.writer(source) == Some(owner) {
                self.report(ReadAnomaly::Future, read, source);
            } else if self.writer(source).is_some() && !self.is_final_write(source) {
                self.report(ReadAnomaly::Intermediate, read, source);
            } else if self.guarantee > Guarantee::ReadUncommitted {
                self.writer(source)
                    .inspect(|it| self.is_committed[*it as usize] = true);
                let last = std::mem::replace(&mut last_reads[key as usize], read);
                let earlier = self.steps.get(last as usize).filter(|it| it.owner == owner);
                if earlier.is_some_and(|it| it.source != source) {
                    self.report(ReadAnomaly::NonRepeatable, read, last);
                }
                self.steps[read as usize].source = source;
            }
        }
    }

    fn index_reads(&mut self) {
        let mut starts = vec![0; self.steps.len() + self.keys.len() + 1];
        let reads = || {
            (0..self.steps.len() as u32)
                .zip(&self.steps)
                .filter(|(_, it)| it.source != NONE)
        };
        reads().for_each(|(_, it)| starts[it.source as usize] += 1);
        let mut total = 0;
        for start in &mut starts {
            total += *start;
            *start = total;
        }
        let mut sorted = vec![0; total as usize];
        for (read, info) in reads().rev() {
            starts[info.source as usize] -= 1;
            sorted[starts[info.source as usize] as usize] = read;
        }
        (self.reads, self.read_starts) = (sorted, starts);
        for write in 0..self.steps.len() as u32 {
            let StepInfo {
                owner,
                key,
                is_observed,
                ..
            } = self.steps[write as usize];
            // An unresolved list may hold this append under a value that was appended twice.
            let is_placed = self.transactions.workload == Workload::Register
                || self.keys[key as usize].is_resolved;
            if self.is_final_write(write)
                && self.is_committed[owner as usize]
                && !is_observed
                && is_placed
            {
                self.keys[key as usize].unordered.push(write);
            }
        }
        if self.guarantee.orders_overwrites() {
            let lost = (0..self.read_starts.len() as u32 - 1).find_map(|version| {
                let mut updates = self.updates_of(version);
                let first = updates.next()?;
                Some([
                    first,
                    updates.find(|it| self.owner(*it) != self.owner(first))?,
                ])
            });
            self.anomalies.extend(lost.map(Anomaly::LostUpdate));
        }
    }
}

const fn hash(key: u32, value: ValueId) -> u64 {
    mix(mix(0, key as u64), value.0 as u64)
}
