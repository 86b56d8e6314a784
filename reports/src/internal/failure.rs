//! What programs need to know about a failure, so that its message is only shown.

use serde::{Deserialize, Serialize};

/// The typed facts of a failure. A result folder stores them in `failure.json`.
///
/// They are set where the failure arises. Every field has a default, so the files of other releases stay readable.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FailureDetails {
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
}
