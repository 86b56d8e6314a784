//! The facts of a failure that programs use, so that its message is only shown.

use serde::{Deserialize, Serialize};

use crate::fingerprint::FailureCause;

/// The typed facts of a failure. A result folder stores them in `failure.json`.
///
/// They are set where the failure arises. Every field has a default, so the files of other releases stay readable.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FailureDetails {
    /// The facts from which the fingerprint is computed, unless only a symptom is known.
    pub cause: Option<FailureCause>,
    /// The wrong result that a client has observed, without the circumstances.
    pub anomaly: Option<String>,
    /// The source location with which the engine's own text ends, such as `engine/src/log.rs:12`.
    pub site: Option<String>,
    /// The check that failed inside an audit.
    pub inner_check: Option<String>,
    /// What a step of the script expected, without its line and without what it found instead.
    pub expectation: Option<String>,
    /// The name of the violated `always` or `unreachable` assertion.
    pub assertion: Option<String>,
    /// How a server exited, with the last error in its log.
    pub fatal_line: Option<String>,
    /// What happened in an audit's fork, if the message begins with the setup of that fork. It is only shown.
    pub in_fork: Option<String>,
    /// The numbers of the events that the failure cites, the most relevant first.
    pub cited_events: Vec<u64>,
    /// The write that a consumer of a watch, a log or a queue did not get.
    pub missing_write: Option<MissingWrite>,
}

/// A write that was acknowledged or delivered, and that a result lacks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MissingWrite {
    /// The key, such as `watched1` or `@log`.
    pub key: String,
    /// The value without its filler, or `None` for a delete.
    pub value: Option<String>,
    /// The number of its invocation in the event log.
    pub invoked: u64,
    /// Whether the cluster still has it.
    pub fate: WriteFate,
}

/// What a failure shows about a [`MissingWrite`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WriteFate {
    /// It can no longer arrive.
    Lost,
    /// The cluster has it, but did not deliver it in time or in order.
    Late,
    /// The history fits both.
    Unknown,
}
