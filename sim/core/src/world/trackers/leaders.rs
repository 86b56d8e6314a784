//! Tracks leadership from the messages between replicas. For an engine whose messages show no
//! leader, the replica that last acknowledged a client request counts as the leader.
//!
//! Instrumentation events would be exact, but the leader determines the targets of faults, and a
//! run must be the same with and without instrumentation.

use synod_adapter::fact::BallotPair;
use synod_adapter::ids::Node;
use synod_adapter::time::{Instant, Span};

/// A message that showed its sender acting as leader.
#[derive(Clone, Copy, Debug)]
struct LeaderActivity {
    ballot: BallotPair,
    time: Instant,
    /// The time of its first such message at this ballot.
    since: Instant,
}

/// The ballots that one replica has used in its messages.
#[derive(Clone, Copy, Debug, Default)]
struct ReplicaBallots {
    /// Its latest message as leader.
    led: Option<LeaderActivity>,
    /// Whether it has asked for votes or has restarted since that message.
    has_resigned: bool,
    /// The highest ballot at which it has campaigned.
    campaigned: Option<BallotPair>,
    /// The time of its latest message as candidate.
    asked_for_votes: Option<Instant>,
    /// The highest ballot that it has promised or accepted.
    promised: Option<BallotPair>,
    /// The ballot at which it last acted as leader although a higher ballot had already won.
    deposed: Option<BallotPair>,
}

/// The leader with the highest ballot so far.
#[derive(Clone, Copy, Debug)]
struct Winner {
    node: Node,
    ballot: BallotPair,
}

/// The leadership of the cluster, as its messages show it.
#[derive(Clone, Debug)]
pub(crate) struct LeaderTracker {
    replicas: Vec<ReplicaBallots>,
    highest: Option<Winner>,
    /// The replica whose acknowledgement a client received last.
    answered: Option<Node>,
    /// Whether the winner has replaced another leader and has not acknowledged a request since.
    unheard: bool,
    /// The replica that a script step last referred to or isolated as the leader.
    pub named: Option<Node>,
    /// The leader that last met an expectation of the script, other than one on `others`.
    pub expected: Option<Node>,
    /// The time for which a message as leader shows that its sender still leads.
    fresh: Span,
}

/// The news in a message that shows its sender acting as leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LeaderUpdate {
    Nothing,
    /// The sender has replaced another leader.
    Change,
    /// The sender acts at an outdated ballot for the first time. Holds the leader that deposed it.
    Deposed(Node),
}

impl LeaderTracker {
    /// Creates a tracker in which a replica counts as leader for `fresh` after each message as leader.
    pub fn new(replicas: usize, fresh: Span) -> Self {
        Self {
            replicas: vec![ReplicaBallots::default(); replicas],
            highest: None,
            answered: None,
            unheard: false,
            named: None,
            expected: None,
            fresh,
        }
    }

    fn ballots(&self, node: Node) -> &ReplicaBallots {
        &self.replicas[usize::from(node.0)]
    }

    fn ballots_mut(&mut self, node: Node) -> &mut ReplicaBallots {
        &mut self.replicas[usize::from(node.0)]
    }

    /// Records a campaign. Returns whether `ballot` is higher than in all earlier campaigns of `node`.
    pub fn campaigned(&mut self, node: Node, ballot: BallotPair) -> bool {
        raised(&mut self.ballots_mut(node).campaigned, ballot)
    }

    /// Records that `node` sends a message as candidate.
    pub fn asks_for_votes(&mut self, node: Node, time: Instant) {
        self.ballots_mut(node).asked_for_votes = Some(time);
        self.resigned(node);
    }

    /// Records that `node` cannot be the leader now.
    pub fn resigned(&mut self, node: Node) {
        self.ballots_mut(node).has_resigned = true;
    }

    /// Returns whether `node` has resigned since its last message as leader.
    pub fn has_resigned(&self, node: Node) -> bool {
        let ballots = self.ballots(node);
        ballots.led.is_some() && ballots.has_resigned
    }

    /// Returns whether any message has shown a leader.
    pub const fn shows_leaders(&self) -> bool {
        self.highest.is_some()
    }

    /// Returns whether `node` has recently asked for votes, and has not led since.
    pub fn is_candidate(&self, node: Node, now: Instant) -> bool {
        let ballots = self.ballots(node);
        let has_led_since = |asked| ballots.led.is_some_and(|led| led.time >= asked);
        let asked = ballots.asked_for_votes;
        asked.is_some_and(|asked| now - asked <= self.fresh && !has_led_since(asked))
    }

    /// Returns whether `node` has first acted as leader at its ballot at most `within` ago.
    pub fn is_new(&self, node: Node, now: Instant, within: Span) -> bool {
        let led = self.ballots(node).led;
        led.is_some_and(|led| now - led.since <= within)
    }

    /// Returns the time at which `node` first acted as leader at the highest ballot, if it has.
    pub fn leads_since(&self, node: Node) -> Option<Instant> {
        let (led, winner) = (self.ballots(node).led?, self.highest?);
        (winner.node == node && winner.ballot == led.ballot).then_some(led.since)
    }

    /// Returns whether messages have shown a leader, but never a candidate.
    pub fn shows_only_leaders(&self) -> bool {
        self.highest.is_some() && self.replicas.iter().all(|it| it.campaigned.is_none())
    }

    /// Records a promise or an accept. Returns whether `ballot` is the highest of `node` so far.
    pub fn promised(&mut self, node: Node, ballot: BallotPair) -> bool {
        raised(&mut self.ballots_mut(node).promised, ballot)
    }

    /// Records that `node` acts as leader at `ballot`.
    pub fn acted(&mut self, node: Node, ballot: BallotPair, time: Instant) -> LeaderUpdate {
        self.ballots_mut(node).has_resigned = false;
        let led = &mut self.ballots_mut(node).led;
        let since = led
            .filter(|it| it.ballot == ballot)
            .map_or(time, |it| it.since);
        *led = Some(LeaderActivity {
            ballot,
            time,
            since,
        });
        match self.highest {
            Some(winner) if ballot < winner.ballot => {
                let is_first = self.ballots_mut(node).deposed.replace(ballot) != Some(ballot);
                if winner.node != node && is_first {
                    LeaderUpdate::Deposed(winner.node)
                } else {
                    LeaderUpdate::Nothing
                }
            }
            previous => {
                self.highest = Some(Winner { node, ballot });
                if previous.is_some_and(|previous| previous.node != node) {
                    self.unheard = true;
                    LeaderUpdate::Change
                } else {
                    LeaderUpdate::Nothing
                }
            }
        }
    }

    /// Records that a client has received an acknowledgement from `node`.
    pub const fn answered(&mut self, node: Node) {
        self.answered = Some(node);
    }

    /// Returns whether `node` has replaced another leader and has not acknowledged a request since.
    pub fn is_unheard(&self, node: Node) -> bool {
        self.unheard && self.latest() == Some(node)
    }

    /// Records that the new leader has acknowledged a request.
    pub const fn is_heard(&mut self) {
        self.unheard = false;
    }

    /// Returns the leader with the highest ballot, or else the replica that last acknowledged a
    /// request. The replica may be down.
    pub fn latest(&self) -> Option<Node> {
        self.highest.map(|winner| winner.node).or(self.answered)
    }

    /// Returns the role of `node` relative to the leader with the highest ballot.
    pub fn standing(&self, node: Node) -> RelativeRole {
        let ballots = self.ballots(node);
        let led = ballots.led.map(|activity| activity.ballot);
        let Some(winner) = self.highest else {
            return ballots
                .campaigned
                .map_or(RelativeRole::Follows, |_| RelativeRole::Above);
        };
        match ballots.campaigned {
            _ if winner.node == node => RelativeRole::Leads,
            Some(ballot) if ballot > winner.ballot => RelativeRole::Above,
            _ if ballots.deposed.is_some() && ballots.deposed == led => RelativeRole::Deposed,
            campaigned if campaigned > led => RelativeRole::Below,
            _ => RelativeRole::Follows,
        }
    }

    /// Returns whether `node` has never acted as leader, or last did so below `ballot`.
    pub fn acted_below(&self, node: Node, ballot: BallotPair) -> bool {
        self.ballots(node)
            .led
            .is_none_or(|last| last.ballot < ballot)
    }

    /// Returns whether `node` has acted as leader recently, even if at an outdated ballot.
    pub fn leads(&self, node: Node, now: Instant) -> bool {
        match self.ballots(node).led {
            Some(last) => now - last.time <= self.fresh,
            None => self.highest.is_none() && self.answered == Some(node),
        }
    }
}

/// Raises `highest` to `ballot`, and returns whether that changed it.
fn raised(highest: &mut Option<BallotPair>, ballot: BallotPair) -> bool {
    let is_higher = *highest < Some(ballot);
    *highest = (*highest).max(Some(ballot));
    is_higher
}

/// The role of a replica relative to the leader with the highest ballot. The discriminants enter
/// the coverage features.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum RelativeRole {
    /// The replica is that leader.
    Leads,
    /// The replica has campaigned at a higher ballot.
    Above,
    /// The replica has campaigned at a lower ballot, and has not led since.
    Below,
    /// The replica has kept acting as leader at a lower ballot.
    Deposed,
    /// None of the above.
    Follows,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_higher_ballot_is_a_new_campaign() {
        let mut tracker = LeaderTracker::new(3, Span(10));
        let ballots = [(1, 0), (1, 0), (3, 0), (2, 0), (3, 0), (4, 0)];
        let new = ballots.map(|ballot| tracker.campaigned(Node(0), ballot));
        assert_eq!(new, [true, false, true, false, false, true]);
        assert!(tracker.campaigned(Node(1), (1, 1)));
        // Promises are tracked separately from campaigns.
        assert!(tracker.promised(Node(0), (2, 1)) && !tracker.promised(Node(0), (2, 0)));
    }

    #[test]
    fn highest_ballot_leads_and_a_deposed_leader_is_reported_once() {
        let mut tracker = LeaderTracker::new(3, Span(10));
        tracker.answered(Node(2));
        assert_eq!(tracker.latest(), Some(Node(2)));
        assert_eq!(
            tracker.acted(Node(0), (1, 0), Instant(1)),
            LeaderUpdate::Nothing
        );
        assert_eq!(
            tracker.acted(Node(1), (2, 1), Instant(2)),
            LeaderUpdate::Change
        );
        assert_eq!(
            tracker.acted(Node(0), (1, 0), Instant(3)),
            LeaderUpdate::Deposed(Node(1))
        );
        assert_eq!(
            tracker.acted(Node(0), (1, 0), Instant(4)),
            LeaderUpdate::Nothing
        );
        assert_eq!(tracker.latest(), Some(Node(1)));
        assert!(tracker.leads(Node(1), Instant(12)) && !tracker.leads(Node(1), Instant(13)));
    }

    #[test]
    fn a_replica_is_a_candidate_until_it_leads_and_then_briefly_a_new_leader() {
        let (mut tracker, node) = (LeaderTracker::new(3, Span(10)), Node(0));
        let mut roles_after = |action: fn(&mut LeaderTracker, Instant), time| {
            action(&mut tracker, Instant(time));
            let is_new = tracker.is_new(node, Instant(time), Span(4));
            (tracker.is_candidate(node, Instant(time)), is_new)
        };
        let leads = |it: &mut LeaderTracker, time| _ = it.acted(Node(0), (1, 0), time);
        let asks = |it: &mut LeaderTracker, time| it.asks_for_votes(Node(0), time);
        assert_eq!(roles_after(asks, 1), (true, false));
        assert_eq!(roles_after(leads, 2), (false, true));
        assert_eq!(roles_after(leads, 7), (false, false));
    }

    #[test]
    fn first_ack_is_awaited_only_after_a_leader_change() {
        let mut tracker = LeaderTracker::new(3, Span(10));
        tracker.acted(Node(0), (1, 0), Instant(1));
        assert!(!tracker.is_unheard(Node(0)), "r1 replaced no other leader");
        tracker.acted(Node(1), (2, 1), Instant(2));
        assert!(tracker.is_unheard(Node(1)) && !tracker.is_unheard(Node(0)));
        tracker.is_heard();
        tracker.acted(Node(1), (3, 1), Instant(3));
        assert!(!tracker.is_unheard(Node(1)));
    }

    #[test]
    fn roles_are_relative_to_the_highest_leader() {
        let mut tracker = LeaderTracker::new(5, Span(10));
        tracker.campaigned(Node(3), (1, 3));
        let standings =
            |tracker: &LeaderTracker| [0, 1, 2, 3, 4].map(|node| tracker.standing(Node(node)));
        use RelativeRole::{Above, Below, Deposed, Follows, Leads};
        assert_eq!(standings(&tracker)[2..], [Follows, Above, Follows]);
        tracker.campaigned(Node(0), (1, 0));
        tracker.acted(Node(0), (1, 0), Instant(1));
        tracker.campaigned(Node(1), (2, 1));
        tracker.acted(Node(1), (2, 1), Instant(2));
        tracker.acted(Node(0), (1, 0), Instant(3));
        tracker.campaigned(Node(4), (3, 4));
        assert_eq!(standings(&tracker), [Deposed, Leads, Follows, Below, Above]);
        // A deposed leader that campaigns again counts as a candidate.
        tracker.campaigned(Node(0), (4, 0));
        assert_eq!(tracker.standing(Node(0)), Above);
    }
}
