//! Locates a linearizability violation in the event log.

use synod_check::reason::Involved;
use synod_check::trace::event_record::{EventKind, value_label};
use synod_check::verdict::linearizability::LINEARIZABILITY;
use synod_linearizability::checker::explanation::text::Summary;
use synod_linearizability::history::recorded::{Invocation, Outcome, RecordedOperation};
use synod_sweep::internal::job::JobReport;
use synod_sweep::internal::witnesses;
use synod_sweep::page::run::{counterexample_for, parse_history};

use super::lines::Entry;

/// The operation that cannot be linearized.
pub(super) struct Counterexample {
    /// The position of the operation's completion in the event log.
    pub(super) position: usize,
    /// The anomaly in one sentence, such as `c3 saw p0.1, after p1.2 was acknowledged at #4`.
    pub(super) description: String,
    /// The workload value in the result of the operation.
    pub(super) observed: Option<String>,
    /// The workload value of each later read of the key, with the event number of its completion.
    pub(super) read_later: Vec<(String, u64)>,
    /// The workload values in the description.
    pub(super) values: Vec<String>,
    /// The number of an event of each operation that the violation depends on.
    pub(super) events: Vec<u64>,
}

impl Counterexample {
    /// Returns the counterexample if the run, or an audit of it, violated linearizability.
    pub(super) fn find(report: &JobReport, log: &[Entry], failure: &Involved) -> Option<Self> {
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
            let invocation = position_of(operation, operation.call);
            let client = invocation.and_then(|position| log[position].about.nodes.first());
            client.cloned().unwrap_or_default()
        };
        let operation = &history.operations[explanation.operation as usize];
        let summary = Summary::of(&history, &explanation, &client_of);
        let label = |value| {
            let (_, bytes) = history.values.get(value)?;
            Some(value_label(str::from_utf8(bytes).ok()?)?.to_owned())
        };
        let witnesses = Vec::from_iter(
            witnesses(&history, &explanation)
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
        Some(Self {
            position: position_of(operation, operation.ret)?,
            description,
            observed: observed_by(operation),
            read_later: later_reads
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
