//! Locates a linearizability violation in the event log.

use synod_check::reason::Involved;
use synod_check::trace::event_record::{EventKind, value_label};
use synod_check::trace::excerpt::Focus;
use synod_check::verdict::linearizability::LINEARIZABILITY;
use synod_linearizability::checker::explanation::Explanation;
use synod_linearizability::checker::explanation::text::Summary;
use synod_linearizability::history::recorded::{
    Invocation, Outcome, RecordedHistory, RecordedOperation,
};
use synod_linearizability::history::values::ValueId;
use synod_sweep::job::JobReport;
use synod_sweep::page::run::{counterexample_for, parse_history};
use synod_sweep::witnesses;

use super::lines::Entry;

/// The operation that cannot be linearized.
pub(super) struct Counterexample {
    /// The position of the operation's completion in the event log.
    pub(super) position: usize,
    /// The anomaly in one sentence, such as `c3 saw p0.1, after p1.2 was acknowledged at #4`.
    pub(super) description: String,
    /// The workload value in the result of the operation.
    pub(super) observed: Option<String>,
    /// The workload value of each read of the key that began after the last such result, with the event number of its completion.
    pub(super) read_later: Vec<(String, u64)>,
    /// The workload values in the description.
    pub(super) values: Vec<String>,
    /// The number of an event of each operation that the violation depends on.
    pub(super) events: Vec<u64>,
}

/// A history that is not linearizable, and the reason.
pub(super) struct Violation {
    history: RecordedHistory,
    explanation: Explanation,
}

impl Violation {
    /// Returns the violation if the run, or an audit of it, violated linearizability.
    pub(super) fn find(report: &JobReport, failure: &Involved) -> Option<Self> {
        let is_direct = report.line.record.check.as_deref() == Some(LINEARIZABILITY);
        if !is_direct
            && !failure
                .kinds
                .iter()
                .any(|kind| kind == "history_not_linearizable")
        {
            return None;
        }
        let history = parse_history(report.history.as_ref()?)?;
        let explanation = counterexample_for(failure, &history)?;
        Some(Self {
            history,
            explanation,
        })
    }

    fn label(&self, value: ValueId) -> Option<String> {
        let (_, bytes) = self.history.values.get(value)?;
        Some(value_label(str::from_utf8(bytes).ok()?)?.to_owned())
    }

    /// Ends `focus` at the violation, and adds the operations and the values that it involves.
    pub(super) fn add_to(&self, focus: &mut Focus) {
        let (history, explanation) = (&self.history, &self.explanation);
        focus.until = Some(history.operations[explanation.operation as usize].ret);
        let mut involved = witnesses(history, explanation);
        involved.push(explanation.operation);
        involved.extend(
            explanation
                .contradiction
                .iter()
                .flat_map(|it| it.operations()),
        );
        let operations = involved.iter().map(|it| &history.operations[*it as usize]);
        focus
            .events
            .extend(operations.flat_map(|it| [it.call, it.ret]));
        let values = Summary::of(history, explanation, &|_| String::new()).values;
        focus
            .values
            .extend(values.into_iter().filter_map(|it| self.label(it)));
    }

    /// Finds the violation in `log`.
    pub(super) fn locate(&self, log: &[Entry]) -> Option<Counterexample> {
        let (history, explanation) = (&self.history, &self.explanation);
        // Two events can share a number where a run forks, so the process must match too.
        let position_of = |operation: &RecordedOperation, event: u64| {
            let name = history.processes.get(operation.process as usize)?;
            log.iter().position(|line| {
                line.number == event
                    && matches!(
                        line.kind(),
                        EventKind::Invocation(process) | EventKind::Completion { process, .. }
                            if process.to_string() == name.to_string()
                    )
            })
        };
        let client_of = |operation: &RecordedOperation| {
            // A second reply to a read has no invocation of its own.
            let invocation = position_of(operation, operation.call)
                .or_else(|| position_of(operation, operation.ret));
            let client = invocation.and_then(|position| log[position].about.nodes.first());
            client.cloned().unwrap_or_default()
        };
        let operation = &history.operations[explanation.operation as usize];
        let summary = Summary::of(history, explanation, &client_of);
        let label = |value| self.label(value);
        let witnesses = Vec::from_iter(
            witnesses(history, explanation)
                .iter()
                .map(|index| &history.operations[*index as usize]),
        );
        let earlier = witnesses
            .iter()
            .filter(|witness| witness.ret < operation.call);
        let description = match earlier
            .filter_map(|witness| position_of(witness, witness.ret))
            .max()
        {
            Some(last) if explanation.contradiction.is_none() => format!(
                "{} after #{} {}",
                summary.text, log[last].number, log[last].text
            ),
            _ => summary.text,
        };
        let invocations = witnesses.iter().map(|witness| witness.call);
        let observed_by = |operation: &RecordedOperation| match operation.outcome {
            Outcome::Ok(value) | Outcome::Saw(value) => label(value),
            _ => None,
        };
        let later_reads = history.operations.iter().filter(|it| {
            it.key == operation.key && it.asked == Invocation::Read && it.call > operation.ret
        });
        // A replica that still has a lost write can answer beside those that lack it.
        let repeats = later_reads.clone().filter(|it| {
            matches!(it.outcome, Outcome::Ok(_)) && observed_by(it) == observed_by(operation)
        });
        let last_repeat = repeats.map(|it| it.ret).max();
        Some(Counterexample {
            position: position_of(operation, operation.ret)?,
            description,
            observed: observed_by(operation),
            read_later: later_reads
                .filter(|it| last_repeat.is_none_or(|ret| it.call > ret))
                .filter_map(|it| Some((observed_by(it)?, it.ret)))
                .collect(),
            values: summary.values.into_iter().filter_map(label).collect(),
            events: summary
                .earlier_completion
                .into_iter()
                .chain(invocations)
                .collect(),
        })
    }
}
