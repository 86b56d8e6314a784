//! Translates openraft's votes, entries and memberships into [`LogEvent`]s.

use openraft::EntryPayload;
use synod_sim::prelude::*;

use crate::network::IDS;
use crate::version::{Entry, LogId, Membership, Raft, Vote, membership_at, replication};

pub const KINDS: &[LogEventKind] = &[
    LogEventKind::Term,
    LogEventKind::Vote,
    LogEventKind::Leader,
    LogEventKind::Append,
    LogEventKind::Truncate,
    LogEventKind::Commit,
    LogEventKind::Snapshot,
    LogEventKind::Configuration,
    LogEventKind::Match,
];

/// Returns one number that orders like openraft's leader id, because a term of openraft may have
/// several leaders. Term 3 of `r2` is 32.
fn term(term: u64, node_id: u64) -> u64 {
    term * 10 + node_id / IDS.apart
}

/// Returns the events for the stored vote of replica `id`.
///
/// openraft stores a vote that it grants like one that it learns from a rejection, so both are
/// reported. A committed vote names an elected leader, for which the replica need not have voted.
pub fn vote(id: u64, vote: &Vote) -> impl Iterator<Item = LogEvent> + use<> {
    let owner = vote.leader_id.node_id;
    let term = term(vote.leader_id.term, owner);
    let role = if vote.committed {
        (owner == id).then_some(LogEvent::Leader(term))
    } else {
        let candidate = IDS.node(owner);
        candidate.map(|candidate| LogEvent::Vote { term, candidate })
    };
    std::iter::once(LogEvent::Term(term)).chain(role)
}

pub fn append(entry: &Entry) -> LogEvent {
    let LogId { leader_id, index } = entry.log_id;
    let payload = bincode::serialize(&entry.payload).expect("serialisable");
    LogEvent::Append {
        index,
        term: term(leader_id.term, leader_id.node_id),
        hash: value_hash(&payload),
    }
}

pub fn snapshot(LogId { leader_id, index }: LogId) -> LogEvent {
    let term = term(leader_id.term, leader_id.node_id);
    LogEvent::Snapshot { index, term }
}

/// Returns the event for a membership entry, and `None` for any other entry.
pub fn configuration_in(entry: &Entry) -> Option<LogEvent> {
    match &entry.payload {
        EntryPayload::Membership(membership) => Some(configuration(membership)),
        _ => None,
    }
}

pub fn configuration(membership: &Membership) -> LogEvent {
    let mut sets = membership.get_joint_config().iter().rev();
    let mut next_set = || {
        let ids = sets.next().into_iter().flatten();
        ids.filter_map(|id| IDS.node(*id))
    };
    LogEvent::Configuration(Voters::joint(next_set(), next_set()))
}

/// Reports the membership in openraft's memory, once the metrics have caught up with the stored log,
/// which ends at `last`. Until then, the store reports the membership that the log prescribes.
pub fn report_membership(last: LogId, raft: &Raft, host: &mut Host) {
    if let Some(membership) = membership_at(raft, last) {
        host.report(configuration(&membership));
    }
}

/// Reports the match indexes of replica `id`, if it leads with the stored vote `vote`. They come
/// from the metrics, which lag behind the storage and may belong to an earlier vote.
pub fn report_matches(id: u64, vote: &Vote, raft: &Raft, host: &mut Host) {
    if !vote.committed || vote.leader_id.node_id != id {
        return;
    }
    for (peer, matched) in replication(raft, vote) {
        if let Some(follower) = IDS.node(peer).filter(|_| peer != id) {
            host.report(LogEvent::Match {
                follower,
                index: matched.map_or(0, |last| last.index),
                next: None,
            });
        }
    }
}
