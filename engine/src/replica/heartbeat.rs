//! Heartbeats: they show that the leader is alive, carry its commit index, and confirm that a
//! quorum still follows it.

use super::{HUNG_DISK_TIMEOUTS, Replica};
use crate::bugs::Bug;
use crate::contract;
use crate::contract::OrNothing;
use crate::effects::{Destination, Effects};
use crate::ids::{Ballot, NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// A round number that no heartbeat uses, so a reply with this round confirms no read.
const NO_ROUND: u64 = 0;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Sends a heartbeat to all peers, if this replica is the leader.
    pub(super) fn heartbeat(&mut self, now: Mono, fx: &mut Effects) {
        let Some(ballot) = self.elector.leads() else {
            return;
        };
        self.assert_leader_holds_promise(ballot);
        self.assert_no_request_lost(ballot);
        self.heartbeat_at = now + self.config.heartbeat;
        let round = self.reads.round(&mut self.probe);
        self.proposer.on_heartbeat(round);
        let confirmed = self.reads.confirmed;
        contract!(
            self.probe,
            NoReadMissesItsRound,
            self.reads
                .rounds()
                .all(|awaited| awaited <= confirmed || awaited >= round),
            "heartbeat round {round} starts while a read waits for an earlier, unconfirmed round"
        );
        let chosen_below = self.learner.chosen_below();
        let chosen_below = self.bug_commit_point_over_hole(chosen_below);
        fx.sends.push((
            Destination::Peers,
            Message::Heartbeat {
                ballot,
                round,
                chosen_below,
                reported_below: self.recovered_end().unwrap_or_default(),
            },
        ));
        self.count_heartbeat_ack(self.config.node, round, fx);
        self.request_lease(now, ballot);
    }

    pub(super) fn on_heartbeat(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        round: u64,
        (chosen_below, reported_below): (Slot, Slot),
        fx: &mut Effects,
    ) {
        self.highest_ballot = self.highest_ballot.max(ballot);
        let promised = self.acceptor.promised();
        let deposed = ballot < promised;
        let deposed = self.bug_heartbeat_compares_round_only(ballot, deposed);
        self.bug_timer_reset_by_deposed_leader(now, ballot, deposed);
        if deposed {
            fx.sends
                .push((Destination::One(from), Message::Reject { ballot, promised }));
            return;
        }
        self.follow(now, from, ballot, fx);
        // A follower that cannot accept must not keep the leader in office. It stays silent if its
        // disk hangs, or if it is repairing while slots recovered in phase 1 are still uncommitted.
        let hangs = self.disk_hangs(now, HUNG_DISK_TIMEOUTS);
        let hangs = self.flip(Bug::HungWitnessCounts, hangs, false);
        if !hangs && (self.repair.is_none() || chosen_below >= reported_below) {
            self.send_heartbeat_reply(now, ballot, round, fx);
        }
        self.on_leader_commit_index(now, from, ballot, chosen_below, fx);
        self.advance_repair(ballot, reported_below, fx);
    }

    /// Sends an unsolicited heartbeat reply after an accept, if this follower has been silent for
    /// long. Heartbeats can queue behind accepts on a saturated link, and acknowledgements can wait
    /// for a slow disk. Without this reply, the leader would conclude that it has lost its quorum.
    pub(super) fn reply_if_silent(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        if self.elector.is_silent(now)
            && self.repair.is_none()
            && !self.disk_hangs(now, HUNG_DISK_TIMEOUTS)
            && self.flip(Bug::SilentUntilSynced, true, false)
        {
            self.send_heartbeat_reply(now, ballot, NO_ROUND, fx);
        }
    }

    fn send_heartbeat_reply(&mut self, now: Mono, ballot: Ballot, round: u64, fx: &mut Effects) {
        self.elector.on_reply_sent(now);
        fx.sends.push((
            Destination::One(ballot.node),
            Message::HeartbeatReply {
                ballot,
                round,
                chosen_below: self.learner.chosen_below(),
            },
        ));
    }

    pub(super) fn on_heartbeat_reply(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        round: u64,
        fx: &mut Effects,
    ) {
        let leads = self.elector.leads();
        let is_current = leads == Some(ballot);
        if self.flip(Bug::AnswerOfAnyLeadership, is_current, leads.is_some()) {
            self.elector.on_peer_reply(from, now);
            let led = self.last_led;
            contract!(
                self.probe,
                HeartbeatReplyMatchesBallot,
                led == Some(ballot),
                "a heartbeat reply from {from} for ballot {ballot} was counted by the leader of \
                 {}",
                OrNothing(led)
            );
            self.proposer.on_heartbeat_reply(from, round);
            self.count_heartbeat_ack(from, round, fx);
        }
    }
}
