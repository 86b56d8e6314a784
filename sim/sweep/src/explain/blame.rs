//! Decides, by re-running with changed settings, what is likely to be at fault: the system under
//! test, a time limit that is too tight, the simulator, or nondeterminism.

use serde::Serialize;
use synod_adapter::process::ProbeLevel;
use synod_check::checkers::fails_without_cluster;
use synod_check::checkers::filter::{LAST_QUORUM_AUDIT, RECOVERY_TIME};
use synod_check::checkers::scope::CheckScope;
use synod_check::verdict::{DETERMINISM, HARNESS};
use synod_core::run::{RunSpec, is_client_visible, run};
use synod_reports::aliases::CHECKS;
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::table::count;
use synod_scenario::plan::Plan;

/// A time limit counts as too tight if the run passes with limits that are this many times longer.
const TIMEOUT_MULTIPLIER: u64 = 10;

/// The likely source of a failure.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureSource {
    /// The engine under test.
    Subject,
    /// A time limit, set by the scenario or by default.
    Bound,
    /// The simulator or a checker.
    Harness,
    /// Something outside the simulator's control differs between two runs of the same plan.
    Nondeterminism,
}

impl FailureSource {
    /// Returns a noun phrase for the source.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Subject => "the system under test",
            Self::Bound => "a time limit that is too tight",
            Self::Harness => "the simulator",
            Self::Nondeterminism => "nondeterminism",
        }
    }
}

/// The likely source of a failure, with the evidence.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Blame {
    /// The likely source.
    pub who: FailureSource,
    /// The evidence, one sentence per item.
    pub why: Vec<String>,
}

/// Returns the likely source of the failure `record` of `spec`. Makes up to four further runs.
pub fn blame(spec: &RunSpec, record: &RunRecord) -> Blame {
    let check = record.check.as_deref().unwrap_or_default();
    let one = |who, why: &str| Blame {
        who,
        why: vec![why.to_owned()],
    };
    if record.verdict == Verdict::Nondeterministic || check == DETERMINISM {
        return one(
            FailureSource::Nondeterminism,
            "two runs of the same plan differed: look for inputs that the simulator does not \
                         control, such as hash map order, threads, clocks and addresses; `cargo clippy` finds \
                         such calls with the clippy.toml that `new-harness` writes",
        );
    }
    if check == HARNESS {
        return one(
            FailureSource::Harness,
            "the panic is in the simulator's own code",
        );
    }
    let again = run(spec);
    if again.record.digest != record.digest || again.record.check != record.check {
        return one(
            FailureSource::Nondeterminism,
            "a second run gave a different result",
        );
    }
    if fails_without_cluster(check) {
        return one(
            FailureSource::Subject,
            "the state machine fails with the writes in the message, without any engine",
        );
    }
    let mut why = Vec::new();
    if record.verdict == Verdict::Liveness {
        let patient = run(&RunSpec {
            timeout_multiplier: TIMEOUT_MULTIPLIER,
            ..spec.clone()
        });
        let ended = patient.record.verdict;
        if [Verdict::Pass, Verdict::Excused].contains(&ended) {
            let bound = match check {
                LAST_QUORUM_AUDIT => "the engine's timeout multiplier (`Subject::patience`)",
                RECOVERY_TIME => "heal.first-answer-within",
                _ => "heal.progress-within",
            };
            return Blame {
                who: FailureSource::Bound,
                why: vec![format!(
                    "the run passes with {TIMEOUT_MULTIPLIER}x longer time limits, so it is slow but \
                                         not stuck; if that is acceptable, set {bound}"
                )],
            };
        }
        why.push(match ended {
            Verdict::Liveness => {
                format!("the run also fails with {TIMEOUT_MULTIPLIER}x longer time limits")
            }
            other => format!(
                "with {TIMEOUT_MULTIPLIER}x longer time limits, the run ends as `{}`",
                other.name()
            ),
        });
        if spec.plan.heal.progress_within < spec.plan.cluster.knobs.election_timeout.1 {
            return one(
                FailureSource::Bound,
                "no leader can be elected within heal.progress-within, which is shorter than \
                                 cluster.election-timeout; raise the limit",
            );
        }
        if is_round_trip_above_timeout(&spec.plan) {
            return one(
                FailureSource::Bound,
                "a round trip takes longer than cluster.election-timeout or \
                                 workload.attempt-timeout; raise them, or lower network.latency",
            );
        }
    }
    Blame {
        who: FailureSource::Subject,
        why: evidence_against_engine(spec, record, check, why),
    }
}

/// Returns whether the mean round trip exceeds the election timeout or the client's timeout.
fn is_round_trip_above_timeout(plan: &Plan) -> bool {
    let timeout = plan.cluster.knobs.election_timeout.1;
    let timeout = timeout.min(plan.workload.attempt_timeout);
    plan.network.latency.mean().0.saturating_mul(2) > timeout.0
}

/// Extends `why` with evidence that the system under test is at fault.
fn evidence_against_engine(
    spec: &RunSpec,
    record: &RunRecord,
    check: &str,
    mut why: Vec<String>,
) -> Vec<String> {
    if let (Some(bug), Some((_, triggered))) = (&spec.bug, record.bug) {
        let without_bug = run(&RunSpec {
            bug: None,
            ..spec.clone()
        });
        let without = if without_bug.record.verdict.is_failure() {
            "also fails"
        } else {
            "passes"
        };
        why.push(format!(
            "the injected bug {bug} took effect {}, and without it the run {without}",
            count(triggered, "time")
        ));
    }
    if !is_client_visible(check) && spec.checks == CheckScope::All {
        let seen = run(&RunSpec {
            checks: CheckScope::Client,
            probe: ProbeLevel::BugsOnly,
            ..spec.clone()
        });
        let seen = seen.record;
        why.push(match seen.check.filter(|_| seen.verdict.is_failure()) {
            Some(check) => format!(
                "the failure is visible to clients: the black-box check `{}` fails too",
                CHECKS.shown(&check)
            ),
            None => "no black-box check fails in this run".to_owned(),
        });
    }
    if why.is_empty() {
        why.push("two runs of the plan gave the same failure".to_owned());
    }
    why
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Span;
    use synod_scenario::plan::{Distribution, samples};

    #[test]
    fn round_trip_above_the_timeout_is_detected() {
        let mut plan = samples::plan(3);
        assert!(!is_round_trip_above_timeout(&plan));
        plan.network.latency = Distribution::Constant(Span::from_secs(1));
        assert!(is_round_trip_above_timeout(&plan));
    }
}
