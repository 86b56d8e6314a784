//! The elector: failure detection, election timeouts and stepping down.
//!
//! A follower that hears no leader for a random timeout first runs a pre-vote (a *canvass* in the
//! API), so that a replica that cannot win does not disrupt the cluster (Raft thesis 9.6). A leader
//! that no quorum replies to steps down, so that another can win under partial connectivity (the
//! quorum-loss, constrained and chained cases of Omni-Paxos, EuroSys '23). Any replica that reaches
//! a quorum can win, however far it lags, because phase 1 brings it up to date.

mod injected;

use std::fmt::{self, Display, Formatter};

use synod_assert::{Limit, limit};

use crate::bugs::Bug;
use crate::contract::OrNothing;
use crate::ids::{Ballot, NodeId, NodeSet};
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::rng::TimeoutRng;
use crate::time::{Mono, Span};
use crate::{contract, safety_contract};

/// The most times that the maximum election timeout is doubled after failed campaigns.
const MAX_BACKOFF_DOUBLINGS: Limit<u32> = limit!("election-doublings", 3, 1..=2);

/// The election state of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ElectionState {
    /// A follower, with or without a known leader.
    Following,
    /// A pre-vote is in progress.
    Canvassing {
        /// The ballot at which the replica would campaign.
        ballot: Ballot,
        /// The replicas that have granted the pre-vote, including this replica.
        granted: NodeSet,
    },
    /// A candidate: phase 1 of this ballot is in progress.
    Campaigning(Ballot),
    /// The leader of this ballot.
    Leading(Ballot),
}

impl Display for ElectionState {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Following => f.write_str("follows"),
            Self::Canvassing { ballot, .. } => write!(f, "runs a pre-vote for ballot {ballot}"),
            Self::Campaigning(ballot) => write!(f, "campaigns at {ballot}"),
            Self::Leading(ballot) => write!(f, "leads at {ballot}"),
        }
    }
}

/// The action that the replica must take when the election timer expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ElectionAction {
    /// Start a pre-vote: ask all peers whether they would promise this ballot.
    Canvass(Ballot),
    /// Step down, because no quorum replies to this leader.
    StepDown,
}

/// The election state and the election timer of a replica.
#[derive(Clone, Hash, Debug)]
pub struct Elector {
    me: NodeId,
    timeout: (Span, Span),
    stand: ElectionState,
    /// The ballot of the current leader, which may be this replica.
    leader: Option<Ballot>,
    /// When a leader was last heard or a campaign last made progress. Startup counts too, so that a
    /// restarted replica does not disrupt a working leader.
    heard_at: Mono,
    /// When this replica last replied to a leader's heartbeat or promised a candidate.
    replied_at: Mono,
    /// When the election timer expires. A leader checks its quorum at this time.
    wake_at: Mono,
    /// When each peer last replied to this leader, indexed by replica.
    answered_at: Vec<Mono>,
    /// The number of campaigns since a leader was last known.
    failures: u32,
    /// The ballot of this replica's last campaign since startup.
    campaigned: Ballot,
    rng: TimeoutRng,
}

impl Elector {
    /// Creates a follower without a leader. `timeout` is the minimum and maximum election timeout.
    pub fn new(
        me: NodeId,
        nodes: u8,
        timeout: (Span, Span),
        now: Mono,
        mut dice: TimeoutRng,
    ) -> Self {
        let wake_at = now + dice.between(timeout.0, timeout.1);
        Self {
            me,
            timeout,
            stand: ElectionState::Following,
            leader: None,
            heard_at: now,
            replied_at: now,
            wake_at,
            answered_at: vec![Mono(0); usize::from(nodes)],
            failures: 0,
            campaigned: Ballot::ZERO,
            rng: dice,
        }
    }

    /// The election state.
    pub const fn state(&self) -> ElectionState {
        self.stand
    }

    /// The ballot at which this replica leads, if it is the leader.
    pub const fn leads(&self) -> Option<Ballot> {
        match self.stand {
            ElectionState::Leading(ballot) => Some(ballot),
            _ => None,
        }
    }

    /// The current leader, which may be this replica. Clients get it as a hint.
    pub fn leader(&self) -> Option<NodeId> {
        self.leads().or(self.leader).map(|ballot| ballot.node)
    }

    /// The ballot of the current leader, which may be this replica.
    pub const fn followed(&self) -> Option<Ballot> {
        self.leader
    }

    /// When the election timer expires.
    pub const fn deadline(&self) -> Mono {
        self.wake_at
    }

    /// Follows the leader of `ballot` and restarts the election timer. The acceptor must not have
    /// promised a higher ballot.
    pub fn on_leader<P: Probe>(&mut self, ballot: Ballot, now: Mono, probe: &mut P) {
        if self.leads() == Some(ballot) {
            return;
        }
        contract!(
            probe,
            FollowedLeaderIsAPeer,
            ballot.node != self.me,
            "the replica starts to follow its own ballot {ballot} while it leads {}",
            OrNothing(self.leads())
        );
        self.leader = Some(ballot);
        self.heard_at = now;
        self.reset_backoff(probe);
        self.stand = ElectionState::Following;
        self.restart_timer(now, probe);
    }

    /// Handles the resignation of the leader of `ballot`. A follower of that ballot treats the
    /// minimum election timeout as elapsed. It still waits for the random part, so that the
    /// followers do not all campaign at once.
    pub fn on_resign(&mut self, ballot: Ballot, now: Mono) {
        if self.stand != ElectionState::Following || self.leader != Some(ballot) {
            return;
        }
        let (low, high) = self.timeout;
        self.leader = None;
        self.heard_at = Mono(now.0.saturating_sub(low.0));
        self.wake_at = self
            .wake_at
            .min(now + self.rng.between(Span(0), Span(high.0 - low.0)));
    }

    /// Notes that `ballot` was promised to a peer, and restarts the election timer to give it time.
    pub fn on_promise<P: Probe>(&mut self, ballot: Ballot, now: Mono, probe: &mut P) {
        if ballot.node != self.me {
            contract!(
                probe,
                LeaderStepsDownBeforePromising,
                self.leads().is_none(),
                "the replica promised ballot {ballot} to a peer while still leading at ballot {}",
                OrNothing(self.leads())
            );
            self.leader = None;
            (self.heard_at, self.replied_at) = (now, now);
            self.stand = ElectionState::Following;
            self.restart_timer(now, probe);
        }
    }

    /// Notes that this replica has sent its leader a heartbeat reply.
    pub const fn on_reply_sent(&mut self, now: Mono) {
        self.replied_at = now;
    }

    /// Whether this replica has not replied to its leader for half of the minimum election timeout.
    /// Replying to the next message is then early enough for any leader whose link delivers a
    /// message within that timeout.
    pub fn is_silent(&self, now: Mono) -> bool {
        (now - self.replied_at).0 > self.timeout.0.0 / 2
    }

    /// Whether to grant a pre-vote for `ballot`: no leader was heard within the minimum election
    /// timeout, and `ballot` is above `promised`.
    pub fn grants_pre_vote<P: Probe>(
        &mut self,
        ballot: Ballot,
        promised: Ballot,
        now: Mono,
        probe: &mut P,
    ) -> bool {
        let hears_leader = self.leads().is_some() || now - self.heard_at < self.timeout.0;
        let hears_leader = hears_leader || self.bug_phase1_reply_lost_no_retry(probe);
        !hears_leader && ballot > promised
    }

    /// Counts a granted pre-vote. Returns `true` for the grant that completes a quorum.
    pub fn on_pre_vote_granted(&mut self, from: NodeId, ballot: Ballot, quorum: &Quorum) -> bool {
        let ElectionState::Canvassing {
            ballot: current,
            granted,
        } = &mut self.stand
        else {
            return false;
        };
        let lacked_quorum = !quorum.is_reached(*granted);
        *current == ballot && granted.insert(from) && lacked_quorum && quorum.is_reached(*granted)
    }

    /// Becomes a candidate at `ballot`.
    pub fn campaign<P: Probe>(&mut self, ballot: Ballot, now: Mono, probe: &mut P) {
        safety_contract!(
            probe,
            CampaignsAtItsOwnBallot,
            ballot.node == self.me,
            "{} campaigns at ballot {ballot}, which belongs to another replica",
            self.me
        );
        safety_contract!(
            probe,
            NoBallotIsUsedTwice,
            ballot > self.campaigned,
            "the replica campaigns at ballot {ballot}, which is not above its earlier campaign at \
             {}",
            self.campaigned
        );
        self.campaigned = ballot;
        self.stand = ElectionState::Campaigning(ballot);
        self.leader = None;
        self.heard_at = now;
        self.failures = self.failures.saturating_add(1);
        self.restart_timer(now, probe);
    }

    /// Restarts a candidate's election timer because phase 1 made progress. If the candidate `lags`
    /// and is only catching up, it does not start to refuse the pre-votes of other replicas.
    pub fn on_progress<P: Probe>(&mut self, now: Mono, lags: bool, probe: &mut P) {
        if matches!(self.stand, ElectionState::Campaigning(_)) {
            if !lags {
                self.heard_at = now;
            }
            self.restart_timer(now, probe);
        }
    }

    /// Becomes the leader of `ballot` after phase 1.
    pub fn lead<P: Probe>(&mut self, ballot: Ballot, now: Mono, probe: &mut P) {
        contract!(
            probe,
            LeadsAfterItsCampaign,
            self.stand == ElectionState::Campaigning(ballot),
            "the replica becomes leader at ballot {ballot} while it {}, without a campaign at \
             that ballot",
            self.stand
        );
        // The first replies may take as long as the promises did.
        let took = self.time_since_progress(now).unwrap_or_default();
        let longest = Span(self.timeout.1.0 << MAX_BACKOFF_DOUBLINGS.get());
        self.stand = ElectionState::Leading(ballot);
        self.leader = Some(ballot);
        self.reset_backoff(probe);
        self.answered_at.fill(now);
        self.wake_at = now + Span(self.timeout.1.0 + took.0).min(longest);
    }

    /// Turns a leader or candidate into a follower.
    pub fn step_down<P: Probe>(&mut self, now: Mono, probe: &mut P) {
        let was_active = matches!(
            self.stand,
            ElectionState::Campaigning(_) | ElectionState::Leading(_)
        );
        contract!(
            probe,
            OnlyLeaderOrCandidateStepsDown,
            was_active,
            "the replica steps down while it {}, although it is neither leader nor candidate",
            self.stand
        );
        self.stand = ElectionState::Following;
        self.leader = None;
        self.restart_timer(now, probe);
    }

    /// Moves all timers by `pause`, a time up to `now` in which this replica could hear no peer.
    pub(crate) fn skip(&mut self, pause: Span, now: Mono) {
        let longest = Span(self.timeout.1.0 << MAX_BACKOFF_DOUBLINGS.get());
        self.wake_at = (self.wake_at + pause).min(now + longest);
        for at in self.answered_at.iter_mut().chain([&mut self.heard_at]) {
            *at = (*at + pause).min(now);
        }
    }

    /// Makes room to record the replies of `nodes`.
    pub(crate) fn track(&mut self, nodes: NodeSet) {
        let end = nodes
            .iter()
            .last()
            .map_or(0, |last| usize::from(last.0) + 1);
        self.answered_at.resize(end, Mono(0));
    }

    /// Notes that a peer has replied to this leader.
    pub fn on_peer_reply(&mut self, from: NodeId, now: Mono) {
        if let Some(at) = self.answered_at.get_mut(usize::from(from.0)) {
            *at = now;
        }
    }

    /// The time since phase 1 started or last made progress, if this replica is a candidate.
    pub fn time_since_progress(&self, now: Mono) -> Option<Span> {
        matches!(self.stand, ElectionState::Campaigning(_)).then(|| now - self.heard_at)
    }

    /// Runs the election timer if it has expired. `next` is a ballot of this replica above all
    /// ballots seen. If the replica still `waits` for promises, the timer restarts without a new
    /// pre-vote.
    pub fn on_deadline<P: Probe>(
        &mut self,
        now: Mono,
        next: Ballot,
        waits: bool,
        quorum: &Quorum,
        probe: &mut P,
    ) -> Option<ElectionAction> {
        if now < self.wake_at {
            return None;
        }
        if self.leads().is_some() {
            self.wake_at = now + self.timeout.0;
            let alone = !quorum.is_reached(self.recent_repliers(now, self.timeout.1));
            let alone = probe.flip(Bug::NoQuorumCheckPartialPartition, alone, false);
            return alone.then_some(ElectionAction::StepDown);
        }
        if waits || self.bug_phase1_reply_lost_no_retry(probe) {
            self.restart_timer(now, probe);
            return None;
        }
        let granted = NodeSet::from_iter([self.me]);
        contract!(
            probe,
            PreVoteBallotIsAboveLeader,
            self.leader < Some(next),
            "the pre-vote ballot {next} is not above the last leader's ballot {}",
            OrNothing(self.leader)
        );
        self.leader = None;
        self.stand = ElectionState::Canvassing {
            ballot: next,
            granted,
        };
        self.restart_timer(now, probe);
        Some(ElectionAction::Canvass(next))
    }

    /// The replicas that replied to this leader within the last `within`, and the leader itself.
    fn recent_repliers(&self, now: Mono, within: Span) -> NodeSet {
        let answers = self.answered_at.iter().zip((0..).map(NodeId));
        let fresh = answers.filter(|(at, node)| *node == self.me || now - **at < within);
        fresh.map(|(_, node)| node).collect()
    }

    /// Resets the election backoff, because a leader exists.
    fn reset_backoff<P: Probe>(&mut self, probe: &mut P) {
        if !self.bug_backoff_never_resets(probe) {
            self.failures = 0;
        }
    }

    /// Restarts the election timer with a random timeout.
    fn restart_timer<P: Probe>(&mut self, now: Mono, probe: &mut P) {
        let (low, high) = self.timeout;
        let doublings = MAX_BACKOFF_DOUBLINGS.cap(self.failures);
        let doublings = self.bug_backoff_is_uncapped(doublings, probe);
        let timeout = self.rng.between(low, Span(high.0 << doublings));
        let timeout = self.bug_dueling_fixed_timeout(timeout, probe);
        self.wake_at = now + timeout;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::FullProbe;
    use crate::tests::ballot;

    const LOW: Span = Span(100);
    const HIGH: Span = Span(200);

    fn elector() -> Elector {
        Elector::new(NodeId(0), 3, (LOW, HIGH), Mono(0), TimeoutRng::new([1; 32]))
    }

    fn three() -> Quorum {
        Quorum::majority(3)
    }

    #[test]
    fn follower_grants_a_pre_vote_only_after_its_leader_is_silent() {
        let mut elector = elector();
        elector.on_leader(ballot(1, 1), Mono(500), &mut ());
        assert!(!elector.grants_pre_vote(ballot(2, 2), ballot(1, 1), Mono(599), &mut ()));
        assert!(elector.grants_pre_vote(ballot(2, 2), ballot(1, 1), Mono(600), &mut ()));
        assert!(
            !elector.grants_pre_vote(ballot(1, 1), ballot(1, 1), Mono(600), &mut ()),
            "the ballot must be above the promise"
        );
    }

    #[test]
    fn only_the_current_leaders_resignation_counts() {
        let mut elector = elector();
        elector.on_leader(ballot(2, 1), Mono(500), &mut ());
        let deadline = elector.deadline();
        elector.on_resign(ballot(1, 1), Mono(510));
        elector.on_resign(ballot(3, 1), Mono(510));
        assert_eq!(
            (elector.leader(), elector.deadline()),
            (Some(NodeId(1)), deadline)
        );
        elector.on_resign(ballot(2, 1), Mono(510));
        assert_eq!(elector.leader(), None);
        assert!(elector.deadline() <= Mono(510) + Span(HIGH.0 - LOW.0));
        assert!(elector.grants_pre_vote(ballot(3, 2), ballot(2, 1), Mono(510), &mut ()));
        let soon = elector.deadline();
        elector.on_resign(ballot(2, 1), Mono(520));
        assert_eq!(elector.deadline(), soon, "a duplicate has no effect");
    }

    #[test]
    fn a_campaign_needs_a_quorum_of_different_nodes() {
        let mut elector = elector();
        let next = ballot(1, 0);
        assert_eq!(
            elector.on_deadline(Mono(200), next, false, &three(), &mut ()),
            Some(ElectionAction::Canvass(next))
        );
        assert!(
            !elector.on_pre_vote_granted(NodeId(0), next, &three()),
            "the replica's own grant is already counted"
        );
        assert!(!elector.on_pre_vote_granted(NodeId(1), ballot(7, 0), &three()));
        assert!(elector.on_pre_vote_granted(NodeId(1), next, &three()));
        assert!(
            !elector.on_pre_vote_granted(NodeId(2), next, &three()),
            "the campaign begins once"
        );
    }

    #[test]
    fn a_leader_without_a_quorum_steps_down() {
        let mut elector = elector();
        elector.lead(ballot(1, 0), Mono(1000), &mut ());
        elector.on_peer_reply(NodeId(2), Mono(1100));
        assert_eq!(
            elector.on_deadline(Mono(1200), ballot(2, 0), false, &three(), &mut ()),
            None
        );
        assert_eq!(
            elector.on_deadline(Mono(1300), ballot(2, 0), false, &three(), &mut ()),
            Some(ElectionAction::StepDown)
        );
    }

    #[test]
    fn new_leader_waits_longer_for_replies_after_a_slow_phase_1() {
        let mut elector = elector();
        elector.campaign(ballot(1, 0), Mono(1000), &mut ());
        elector.lead(ballot(1, 0), Mono(1500), &mut ());
        assert_eq!(elector.deadline(), Mono(1500 + 500 + HIGH.0));
        elector.step_down(Mono(1501), &mut ());
        elector.campaign(ballot(2, 0), Mono(2000), &mut ());
        elector.lead(ballot(2, 0), Mono(9000), &mut ());
        assert_eq!(
            elector.deadline(),
            Mono(9000 + (HIGH.0 << MAX_BACKOFF_DOUBLINGS.get()))
        );
    }

    #[test]
    fn candidate_that_promises_a_peer_becomes_a_follower() {
        let mut elector = elector();
        elector.campaign(ballot(1, 0), Mono(0), &mut FullProbe::default());
        elector.on_promise(ballot(1, 1), Mono(500), &mut FullProbe::default());
        assert_eq!(elector.state(), ElectionState::Following);
        assert_eq!(elector.leader(), None, "no leader is elected yet");
        assert!(elector.deadline() >= Mono(500) + LOW);
    }

    #[test]
    fn progress_restarts_a_candidates_election_timer() {
        let mut elector = elector();
        elector.campaign(ballot(1, 0), Mono(1000), &mut ());
        let first = elector.deadline();
        elector.on_progress(first, false, &mut ());
        assert!(elector.deadline() >= first + LOW);
        elector.on_leader(ballot(2, 1), Mono(1000), &mut ());
        let as_follower = elector.deadline();
        elector.on_progress(Mono(5000), false, &mut ());
        assert_eq!(elector.deadline(), as_follower);
    }

    #[test]
    fn failed_campaigns_back_off_until_a_leader_is_known() {
        let mut elector = elector();
        let longest = |elector: &mut Elector| {
            (0..100)
                .map(|_| {
                    elector.restart_timer(Mono(0), &mut ());
                    elector.deadline().0
                })
                .max()
        };
        assert!(longest(&mut elector) <= Some(HIGH.0));
        (1..10).for_each(|round| elector.campaign(ballot(round, 0), Mono(0), &mut ()));
        let waits = longest(&mut elector);
        assert!(
            waits > Some(HIGH.0 * 4) && waits <= Some(HIGH.0 << MAX_BACKOFF_DOUBLINGS.get()),
            "{waits:?}"
        );
        elector.on_leader(ballot(10, 1), Mono(0), &mut ());
        assert!(longest(&mut elector) <= Some(HIGH.0));
    }

    #[test]
    #[should_panic(expected = "contract FollowedLeaderIsAPeer")]
    fn following_ones_own_ballot_fails_an_assertion() {
        elector().on_leader(ballot(1, 0), Mono(0), &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract LeaderStepsDownBeforePromising")]
    fn promising_a_peer_while_leading_fails_an_assertion() {
        let mut elector = elector();
        elector.lead(ballot(1, 0), Mono(0), &mut ());
        elector.on_promise(ballot(2, 1), Mono(0), &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract CampaignsAtItsOwnBallot")]
    fn campaign_at_a_peers_ballot_fails_an_assertion() {
        elector().campaign(ballot(1, 1), Mono(0), &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract NoBallotIsUsedTwice")]
    fn reusing_a_ballot_fails_an_assertion() {
        let mut elector = elector();
        for _ in 0..2 {
            elector.campaign(ballot(1, 0), Mono(0), &mut FullProbe::default());
        }
    }

    #[test]
    #[should_panic(expected = "contract LeadsAfterItsCampaign")]
    fn leading_without_a_campaign_fails_an_assertion() {
        elector().lead(ballot(1, 0), Mono(0), &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract OnlyLeaderOrCandidateStepsDown")]
    fn stepping_down_as_a_follower_fails_an_assertion() {
        elector().step_down(Mono(0), &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract PreVoteBallotIsAboveLeader")]
    fn pre_vote_below_the_leaders_ballot_fails_an_assertion() {
        let mut elector = elector();
        elector.on_leader(ballot(5, 1), Mono(0), &mut FullProbe::default());
        elector.on_deadline(
            elector.deadline(),
            ballot(5, 0),
            false,
            &three(),
            &mut FullProbe::default(),
        );
    }
}
