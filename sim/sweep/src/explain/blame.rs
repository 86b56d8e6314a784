//! Who is likely to be at fault: the subject, a bound that is too tight, the harness, or an oracle
//! that answers twice in two ways. What is said comes from runs near to the failing one.

use serde::Serialize;
use synod_adapter::process::ProbeLevel;
use synod_check::checkers::jury::{LAST_QUORUM_AUDIT, RECOVERY_TIME};
use synod_check::checkers::suite::Checks;
use synod_check::verdict::DETERMINISM;
use synod_check::verdict::HARNESS;
use synod_core::run::{RunSpec, is_client_visible, run};
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::table::count;
use synod_scenario::plan::Plan;

/// A bound on time is taken to be too tight when the run passes with so many times as much.
const PATIENCE: u64 = 10;

/// At whose door it lies.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Who {
    /// The engine under test.
    Subject,
    /// A bound of the scenario, or of the harness's defaults.
    Bound,
    /// The simulator or a checker.
    Harness,
    /// Something that the simulator does not control answers twice in two ways.
    Nondeterminism,
}

impl Who {
    /// In words.
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::Subject => "the subject",
            Self::Bound => "a bound that is too tight",
            Self::Harness => "the harness",
            Self::Nondeterminism => "nondeterminism",
        }
    }
}

/// Who, and why.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Blame {
    /// At whose door it lies.
    pub who: Who,
    /// What speaks for that.
    pub why: Vec<String>,
}

/// Who is at fault in this run, which failed.
#[must_use]
pub fn blame(spec: &RunSpec, record: &RunRecord) -> Blame {
    let check = record.check.as_deref().unwrap_or_default();
    let one = |who, why: &str| Blame {
        who,
        why: vec![why.to_owned()],
    };
    if record.verdict == Verdict::Nondeterministic || check == DETERMINISM {
        return one(
            Who::Nondeterminism,
            "the same run came out in two ways: look for what the simulator does not decide, like \
             hash maps, threads, clocks and addresses; `cargo clippy` names such calls, with the \
             clippy.toml that `new-harness` writes",
        );
    }
    if check == HARNESS {
        return one(Who::Harness, "the panic is in the simulator's own sources");
    }
    let again = run(spec);
    if again.record.digest != record.digest || again.record.check != record.check {
        return one(Who::Nondeterminism, "made once more, it came out otherwise");
    }
    let mut why = Vec::new();
    if record.verdict == Verdict::Liveness {
        let patient = run(&RunSpec {
            patience: PATIENCE,
            ..spec.clone()
        });
        let ended = patient.record.verdict;
        if [Verdict::Pass, Verdict::Excused].contains(&ended) {
            let bound = match check {
                LAST_QUORUM_AUDIT => "the subject's `patience`",
                RECOVERY_TIME => "heal.first-answer-within",
                _ => "heal.progress-within",
            };
            return Blame {
                who: Who::Bound,
                why: vec![format!(
                    "with {PATIENCE} times as long it passes: it is slow, and not \
                     stuck; if that is well, set {bound}"
                )],
            };
        }
        why.push(match ended {
            Verdict::Liveness => format!("with {PATIENCE} times as long it fails as well"),
            other => format!(
                "with {PATIENCE} times as long it ends as `{}`",
                other.name()
            ),
        });
        if spec.plan.heal.progress_within < spec.plan.cluster.knobs.election_timeout.1 {
            return one(
                Who::Bound,
                "nobody is elected within heal.progress-within, which is shorter than \
                 cluster.election-timeout: set it",
            );
        }
        if nobody_is_heard_in_time(&spec.plan) {
            return one(
                Who::Bound,
                "a message and its answer take longer than cluster.election-timeout or \
                 workload.attempt-timeout: set those, or a lower network.latency",
            );
        }
    }
    Blame {
        who: Who::Subject,
        why: of_subject(spec, record, check, why),
    }
}

/// Whether most answers come when nobody waits for them any more.
fn nobody_is_heard_in_time(plan: &Plan) -> bool {
    let patience = plan.cluster.knobs.election_timeout.1;
    let patience = patience.min(plan.workload.attempt_timeout);
    plan.network.latency.mean().0.saturating_mul(2) > patience.0
}

/// What speaks for the subject, behind what does so already.
fn of_subject(
    spec: &RunSpec,
    record: &RunRecord,
    check: &str,
    mut why: Vec<String>,
) -> Vec<String> {
    if let (Some(bug), Some((_, triggered))) = (&spec.bug, record.bug) {
        let honest = run(&RunSpec {
            bug: None,
            ..spec.clone()
        });
        let without = if honest.record.verdict.is_failure() {
            "fails as well"
        } else {
            "passes"
        };
        why.push(format!(
            "the planted bug {bug} changed the outcome {}, and without it this run {without}",
            count(triggered, "time")
        ));
    }
    if !is_client_visible(check) && spec.checks == Checks::All {
        let seen = run(&RunSpec {
            checks: Checks::Client,
            probe: ProbeLevel::BugsOnly,
            ..spec.clone()
        });
        let seen = seen.record;
        why.push(match seen.check.filter(|_| seen.verdict.is_failure()) {
            Some(check) => format!("clients see it too: `{check}` fails by what they see"),
            None => "within this run no client sees anything of it".to_owned(),
        });
    }
    if why.is_empty() {
        let clients = match record.client_operations {
            0 => "no client asked for anything",
            _ => "clients see it",
        };
        why.push(format!(
            "the same plan gave the same failure twice, and {clients}"
        ));
    }
    why
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Span;
    use synod_scenario::plan::Distribution;
    use synod_scenario::plan::samples;

    #[test]
    fn who_waits_for_less_than_an_answer_takes_waits_in_vain() {
        let mut plan = samples::plan(3);
        assert!(!nobody_is_heard_in_time(&plan));
        plan.network.latency = Distribution::Constant(Span::from_secs(1));
        assert!(nobody_is_heard_in_time(&plan));
    }
}
