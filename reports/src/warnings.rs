//! Behaviour of an engine that is safe, but wasteful or unexpected. A run counts it among its `milestones`, and its
//! verdict does not change.

use std::collections::BTreeMap;

use crate::Family;
use crate::table::count;

/// The key that counts the next indexes which were not above their match index.
pub const LOW_NEXT_INDEX: &str = "warning:low-next-index";

/// The key that counts the operations of a user's workload which the engine will never execute.
pub const ALWAYS_REFUSED: &str = "warning:always-refused";

/// The key that counts the stalls of a leader with a healthy quorum.
pub const LEADER_STALL: &str = "warning:leader-stall";

/// The key that marks a run in which the local states of a server's replicas could not be compared.
pub const INCOMPARABLE_STATES: &str = "warning:incomparable-states";

/// The key that marks a run in which writes did not change the local state that a server's replica reports.
pub const CONSTANT_STATE: &str = "warning:constant-state";

/// The key that marks a run in which an audit ended early, and without a result.
pub const UNFINISHED_AUDIT: &str = "warning:unfinished-audit";

/// The key that counts the messages that a queue has delivered again after several successful acks, without a fault.
pub const IGNORED_ACKS: &str = "warning:ignored-acks";

/// The key that counts the processes that were killed at the end of their grace period, without another fault.
pub const MISSED_GRACE: &str = "warning:missed-grace-period";

const EXPLANATIONS: &[(&str, &str)] = &[
    (
        MISSED_GRACE,
        "a replica that was asked to stop was killed at the end of its grace period, although no other fault was in effect",
    ),
    (
        IGNORED_ACKS,
        "the queue kept delivering a message again after its acks had succeeded, so it may never become empty; \
         either the engine ignores acks, or `client.ack.request` or `client.dequeue.receipt` is wrong",
    ),
    (
        CONSTANT_STATE,
        "`digest` or `client.local-get` returned the same before and after writes, so it does not show convergence",
    ),
    (
        UNFINISHED_AUDIT,
        "an audit ended without a result, at a livelock or at the limit `[end] events`",
    ),
    (
        INCOMPARABLE_STATES,
        "convergence was not checked, because `digest` or `client.local-get` failed, returned no data or kept changing",
    ),
    (
        ALWAYS_REFUSED,
        "the engine refused an operation of the workload permanently, so that operation is untested; \
         it may be too large",
    ),
    (
        COMPACTED_UNREAD,
        "acknowledged writes were compacted before any consumer read them, so their loss would go unnoticed; \
         a server file can declare `keeps-newest` or `keeps-until-maintenance` under [feeds.log] or [feeds.watch]",
    ),
    (
        LOW_NEXT_INDEX,
        "a leader's next index was not above its match index; this is safe, but retransmits \
         acknowledged entries",
    ),
    (
        LEADER_STALL,
        "a leader with a healthy quorum acknowledged no write for an election timeout (see \
         `warning:leader-stall` in results.jsonl); declare \
         `max_stall_heartbeats` to make that a failure",
    ),
];

/// The prefix of a key that marks a run in which a server gave this reply, for which its server file
/// has no rule.
pub(crate) const UNRECOGNISED_REPLY: &str = "warning:unrecognised-reply:";

/// The most unrecognised replies, and the most dropped inputs, that are listed.
const REPLIES_MAX: usize = 12;

/// Returns a line for each warning in `milestones`, whose values count the noun `unit`.
pub fn lines(milestones: &BTreeMap<String, u64>, unit: &str) -> impl Iterator<Item = String> {
    let mut replies = Vec::from_iter(Family::UnrecognisedReply.counts(milestones));
    replies.sort_by_key(|(_, runs)| std::cmp::Reverse(*runs));
    let replies = replies.into_iter().take(REPLIES_MAX).map(|(reply, runs)| {
        format!(
            "warning: unrecognised reply in {}, taken as an unknown outcome: {reply}",
            count(runs, "run")
        )
    });
    let counted = EXPLANATIONS
        .iter()
        .copied()
        .filter_map(move |(key, explanation)| {
            Some(format!(
                "warning: in {}, {explanation}",
                count(*milestones.get(key)?, unit)
            ))
        });
    let dropped = Family::DroppedInput.counts(milestones).take(REPLIES_MAX);
    let dropped = dropped
        .map(|(input, runs)| format!("warning: in {}, no check saw {input}", count(runs, "run")));
    replies.chain(dropped).chain(counted)
}

/// The warning that only a compaction, about which the engine promises nothing, explains a missing write.
pub const COMPACTED_UNREAD: &str = "warning:compacted-unread";
