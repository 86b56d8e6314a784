//! Describes anomalies in plain words.

use super::{Anomaly, Dependency, DependencyKind, ReadAnomaly, StepKind, Transactions, Workload};
use crate::checker::explanation::text;
use crate::history::recorded::{Outcome, RecordedHistory};
use crate::history::values::ValueId;

/// The most characters of a key or a value.
const VALUE_CHARS: usize = 40;
/// The most elements that are shown of a list. The last ones are kept.
const ELEMENTS_MAX: usize = 12;

/// Names the parts of one history. Transactions are `T1`, `T2` and so on, in the order of their calls.
#[derive(Clone, Copy)]
pub struct Narrator<'h> {
    history: &'h RecordedHistory,
    transactions: &'h Transactions,
}

impl<'h> Narrator<'h> {
    /// Creates the narrator of a history.
    #[must_use]
    pub const fn new(history: &'h RecordedHistory, transactions: &'h Transactions) -> Self {
        Self {
            history,
            transactions,
        }
    }

    /// Returns the transactions that `anomaly` involves, in ascending order.
    #[must_use]
    pub fn involved(&self, anomaly: &Anomaly) -> Vec<u32> {
        let owner = |step: &u32| self.transactions.owner(*step);
        let mut all = match anomaly {
            Anomaly::Read(_, steps) | Anomaly::LostUpdate(steps) | Anomaly::NoOrder(steps, _) => {
                steps.iter().map(owner).collect()
            }
            Anomaly::Cycle(_) => Vec::new(),
        };
        for edge in anomaly.cycles().iter().flatten() {
            all.push(edge.from);
            if let DependencyKind::Visible(read) = edge.kind {
                all.push(owner(&read));
            }
        }
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Returns the name, process, line and outcome of `transaction`.
    #[must_use]
    pub fn heading(&self, transaction: u32) -> String {
        let operation = &self.history.operations[transaction as usize];
        let outcome = match operation.outcome {
            Outcome::Ok(_) => "committed",
            Outcome::Unknown => "outcome unknown",
            _ => "aborted",
        };
        let process = self.history.process_name(operation.process);
        match (transaction + 1, operation.lines[0]) {
            (number, 0) => format!("T{number} ({process}, {outcome})"),
            (number, line) => format!("T{number} (process {process}, line {line}, {outcome})"),
        }
    }

    /// Returns the heading and the steps of `transaction` as one line.
    #[must_use]
    pub fn transaction(&self, transaction: u32) -> String {
        let steps = Vec::from_iter(self.steps(transaction)).join("; ");
        format!("{}: {steps}", self.heading(transaction))
    }

    /// Returns the summary of `anomaly`, and an indented line for each edge of its cycles.
    #[must_use]
    pub fn explanation(&self, anomaly: &Anomaly) -> String {
        let mut text = self.summary(anomaly);
        for (index, cycle) in anomaly.cycles().iter().enumerate() {
            let condition = self.condition(anomaly, index);
            let indent = if condition.is_some() { "    " } else { "  " };
            text.extend(condition.map(|it| format!("\n  {it}:")));
            text.extend((cycle.iter()).map(|it| format!("\n{indent}{}", self.dependency(it))));
        }
        text
    }

    /// Returns a text such as `read x = [1, 2]` for each step of `transaction`.
    pub fn steps(&self, transaction: u32) -> impl Iterator<Item = String> {
        self.transactions.steps_of(transaction).map(|step| {
            let (key, value) = (self.key(step), self.value(step));
            match self.transactions.steps()[step as usize].kind {
                StepKind::Write(_) if self.has_lists() => format!("append {value} to {key}"),
                StepKind::Write(_) => format!("write {key} = {value}"),
                StepKind::Read | StepKind::Returned(..) => format!("read {key} = {value}"),
            }
        })
    }

    /// Returns one sentence that states `anomaly`. Those of its cycles follow from [`dependency`](Self::dependency).
    #[must_use]
    pub fn summary(&self, anomaly: &Anomaly) -> String {
        match anomaly {
            Anomaly::Read(kind, [read, other]) => self.read_anomaly(*kind, *read, *other),
            Anomaly::LostUpdate([first, second]) => format!(
                "{}, {}, and both wrote that key without seeing the other's write",
                self.step(*first),
                self.step(*second)
            ),
            Anomaly::Cycle(_) => {
                "each of these transactions must precede the next, and the last the first"
                    .to_owned()
            }
            Anomaly::NoOrder([first, second], _) => format!(
                "{}, and {}; whichever write came first, a cycle follows",
                self.step(*first),
                self.step(*second)
            ),
        }
    }

    /// Returns the condition under which the cycle at `index` of `anomaly` holds, if it has one.
    #[must_use]
    pub fn condition(&self, anomaly: &Anomaly, index: usize) -> Option<String> {
        let Anomaly::NoOrder(writes, _) = anomaly else {
            return None;
        };
        Some(format!("if {} wrote first", self.owner(writes[index])))
    }

    /// Returns why one transaction precedes another.
    #[must_use]
    pub fn dependency(&self, edge: &Dependency) -> String {
        let (from, to) = (edge.from + 1, edge.to + 1);
        let reason = match edge.kind {
            DependencyKind::WriteWrite(write) => format!(
                "{}, and then {}",
                self.step(write),
                self.write_of(edge.to, write)
            ),
            DependencyKind::WriteRead(read) => format!(
                "{}, after {}",
                self.step(read),
                self.write_of(edge.from, read)
            ),
            DependencyKind::ReadWrite(read) => format!(
                "{}, before {}",
                self.step(read),
                self.write_of(edge.to, read)
            ),
            DependencyKind::Visible(read) => format!(
                "{} from T{to}, although it had seen or followed T{from}, and {}",
                self.step(read),
                self.write_of(edge.from, read)
            ),
            DependencyKind::Process => format!("one process ran T{from} and then T{to}"),
            DependencyKind::RealTime => format!("T{from} ended before T{to} began"),
        };
        let remark = if edge.is_assumed {
            " (in the order of writes that this case requires)"
        } else {
            ""
        };
        format!("T{from} < T{to}: {reason}{remark}")
    }

    /// Returns a sentence such as `T1 read x = 1`.
    #[must_use]
    pub fn step(&self, step: u32) -> String {
        let (owner, key, value) = (self.owner(step), self.key(step), self.value(step));
        match self.transactions.steps()[step as usize].kind {
            StepKind::Write(_) if self.has_lists() => format!("{owner} appended {value} to {key}"),
            StepKind::Write(_) => format!("{owner} wrote {key} = {value}"),
            StepKind::Read | StepKind::Returned(..) => format!("{owner} read {key} = {value}"),
        }
    }

    fn read_anomaly(&self, kind: ReadAnomaly, read: u32, other: u32) -> String {
        let (read, step) = (self.step(read), self.step(other));
        match kind {
            ReadAnomaly::Garbage => {
                format!("{read}, with a value that no transaction wrote to that key")
            }
            ReadAnomaly::Duplicate => format!("{read}, although {step} only once"),
            ReadAnomaly::Aborted => format!("{read}, although {step} and aborted"),
            ReadAnomaly::Intermediate => {
                format!("{read}, although {step} and then wrote that key again")
            }
            ReadAnomaly::Future => format!("{read}, before {step}"),
            ReadAnomaly::MissesOwnWrite => format!("{read}, just after {step}"),
            ReadAnomaly::NonRepeatable => format!("{step}, and then {read}"),
            ReadAnomaly::IncompatibleOrder => {
                format!("{read} and {step}, and neither list is a prefix of the other")
            }
            ReadAnomaly::MissesEarlierAppend => {
                format!("{read}, although {step} before its other append in that list")
            }
        }
    }

    /// Describes the last write of `transaction` to the key of `step`.
    fn write_of(&self, transaction: u32, step: u32) -> String {
        let all = self.transactions.steps();
        let is_write = |it: &u32| {
            all[*it as usize].key == all[step as usize].key
                && matches!(all[*it as usize].kind, StepKind::Write(_))
        };
        let write = self.transactions.steps_of(transaction).rfind(is_write);
        self.step(write.expect("a dependency on a key has a write to it"))
    }

    fn has_lists(&self) -> bool {
        self.transactions.workload == Workload::ListAppend
    }

    fn owner(&self, step: u32) -> String {
        format!("T{}", self.transactions.owner(step) + 1)
    }

    fn key(&self, step: u32) -> String {
        format!(
            "key {}",
            self.text(self.transactions.steps()[step as usize].key)
        )
    }

    fn text(&self, value: ValueId) -> String {
        text::value(self.history, value, VALUE_CHARS)
    }

    /// Returns what `step` writes or has read.
    fn value(&self, step: u32) -> String {
        match (
            self.transactions.steps()[step as usize].kind,
            self.transactions.result(step),
        ) {
            (StepKind::Write(value), _) => self.text(value),
            (_, None) => "?".to_owned(),
            (_, Some([value])) if !self.has_lists() => self.text(*value),
            (_, Some(list)) => {
                let omitted = list.len().saturating_sub(ELEMENTS_MAX);
                let start = (omitted > 0).then(|| format!("{omitted} more"));
                let shown = start
                    .into_iter()
                    .chain(list[omitted..].iter().map(|it| self.text(*it)));
                format!("[{}]", Vec::from_iter(shown).join(", "))
            }
        }
    }
}
