//! The result of running one candidate.

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_adapter::ids::Node;
use synod_check::checkers::filter::{EXPECTATION, FENCING_AUDIT, ISOLATION, LAST_QUORUM_AUDIT};
use synod_check::trace::event_record::TypedTrace;
use synod_check::trace::schedule::SentTransaction;
use synod_core::run::Exposure;
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::tally::failure_of;
use synod_scenario::plan::EffectKey;

/// The failure that a candidate must reproduce.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TargetFailure {
    /// The verdict.
    pub class: Verdict,
    /// The name of the failed check.
    pub check: String,
    /// The fact that distinguishes failures of the same check: the fingerprint of the cause,
    /// the text of an expectation, or the check that failed inside an audit's fork.
    pub site: Option<String>,
}

/// A run. It has a `failure` only if the verdict of its `record` is one.
pub(crate) struct Trial {
    pub record: RunRecord,
    pub failure: Option<TargetFailure>,
    pub exposure: Option<Exposure>,
    /// The replicas that the failure names.
    pub replicas: Vec<Node>,
    /// How often each part of the plan took effect.
    pub effects: BTreeMap<EffectKey, u64>,
    /// The events that the failure cites.
    pub cited_events: Vec<u64>,
    pub transactions: Vec<Arc<SentTransaction>>,
    /// The SQL of a script's transactions.
    pub schedule: Vec<String>,
}

impl Trial {
    pub fn meets(&self, goal: &TargetFailure) -> bool {
        self.failure.as_ref() == Some(goal)
    }
}

/// Returns what shrinking must preserve of a run, or `None` if the run did not fail.
///
/// The check alone is too weak: an audit that finds a stale read could shrink to one that finds a broken promise.
pub fn target_failure(record: &RunRecord, trace: &TypedTrace) -> Option<TargetFailure> {
    let class = record.verdict;
    let check = record.check.clone().filter(|_| class.is_failure())?;
    let details = trace.involved(record).details;
    let site = match check.as_str() {
        _ if record.identity.cause.is_some() => {
            Some(failure_of(record).general_fingerprint().to_owned())
        }
        EXPECTATION => details.expectation,
        FENCING_AUDIT | LAST_QUORUM_AUDIT if class == Verdict::Safety => details.inner_check,
        ISOLATION => details.anomaly,
        _ => details.site,
    };
    Some(TargetFailure { class, check, site })
}
