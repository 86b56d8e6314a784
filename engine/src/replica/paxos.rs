//! The core of a replica: the Paxos [roles](crate::roles) with their settings, and the steps that
//! involve nothing else. It knows none of the components, which borrow it.

mod injected;
mod invariants;
pub(super) mod notifications;
mod phase1;
mod phase2;

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use super::membership::members::Members;
use super::prelude::*;
use crate::ids::Incarnation;
use crate::node::CommandCounter;
use crate::options::Options;
use crate::outbox::Outbox;
use crate::recovered::Recovered;
use crate::rng::TimeoutRng;
use crate::roles::acceptor::Acceptor;
use crate::roles::chosen_log::ChosenLog;
use crate::roles::elector::Elector;
use crate::roles::learner::Learner;
use crate::roles::proposer::Proposer;
use crate::status::Statistics;
use crate::time::earlier;
use notifications::Notifications;

/// The most bytes of values that may wait for the disk, counting each value as a full batch. Twice
/// the window is allowed even if it exceeds this.
/// Fixed: it only lowers `Config::backlog`, which simulations vary.
const MAX_BACKLOG_BYTES: usize = 1 << 28;

/// The counters of this boot, and the one that another thread may watch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counters(pub Statistics, pub Option<CommandCounter>);

/// Excluded from the replica's hash, because no decision depends on a counter.
impl Hash for Counters {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The roles that do not depend on the state machine, and the outputs that are not [`Effects`].
#[derive(Clone, Hash, Debug)]
pub(crate) struct Core<P> {
    pub config: Config,
    pub options: Options,
    pub incarnation: Incarnation,
    pub probe: P,
    pub members: Members,
    pub acceptor: Acceptor,
    pub proposer: Proposer,
    pub learner: Learner,
    pub elector: Elector,
    pub chosen_log: ChosenLog,
    pub outbox: Outbox,
    pub notifications: Notifications,
    pub statistics: Counters,
    /// The control messages to send.
    pub controls: Vec<(Destination, Control)>,
    /// The reason for a halt, if [`Halt`] has no variant for it.
    pub halt_cause: Option<HaltCause>,
    /// The first I/O error that the state machine has reported.
    pub machine_error: Option<String>,
    /// When to check for due transfers, profiles and digest retransmissions, and for being stuck.
    pub upkeep_at: Option<Mono>,
}

impl<P: Probe> Core<P> {
    /// The time after which a leader gives up a transfer.
    pub fn transfer_timeout(&self) -> Span {
        self.options
            .transfer_timeout
            .unwrap_or(self.config.election_max.twice())
    }

    pub fn new(
        (config, options): (Config, Options),
        recovered: &Recovered,
        probe: P,
        now: Mono,
        rng: TimeoutRng,
    ) -> Self {
        let (node, generation) = (config.node, recovered.incarnation.generation());
        let founding = Arc::new(Membership::founding(config.nodes));
        let timeouts = (config.election_min, config.election_max);
        let proposer = Proposer::new(&config, recovered.incarnation);
        Self {
            proposer: proposer.with_busy_delay(options.busy_batch_delay),
            options,
            incarnation: recovered.incarnation,
            probe,
            members: Members::new(MemberId { node, generation }, founding),
            acceptor: Acceptor::default(),
            learner: Learner::new(Slot(0)),
            elector: Elector::new(node, config.nodes, timeouts, now, rng),
            chosen_log: ChosenLog::new(config.retransmit, config.election_max),
            outbox: Outbox::new(recovered.promised),
            notifications: Notifications::default(),
            statistics: Counters::default(),
            controls: Vec::new(),
            halt_cause: None,
            machine_error: None,
            upkeep_at: None,
            config,
        }
    }

    /// The commit index.
    #[inline]
    pub fn chosen_below(&self) -> Slot {
        self.learner.chosen_below()
    }

    #[inline]
    pub fn promised(&self) -> Ballot {
        self.acceptor.promised()
    }

    /// The ballot at which this replica leads.
    #[inline]
    pub fn leads(&self) -> Option<Ballot> {
        self.elector.leads()
    }

    /// Whether this replica is a leader or a candidate in phase 1.
    pub fn is_leader_or_candidate(&self) -> bool {
        matches!(
            self.elector.state(),
            ElectionState::Campaigning(_) | ElectionState::Leading(_)
        )
    }

    /// Whether this replica follows the leader of `ballot`, and would accept at that ballot.
    pub fn follows(&self, ballot: Ballot) -> bool {
        self.elector.followed() == Some(ballot)
            && ballot >= self.promised()
            && ballot.era() == self.members.era()
    }

    /// The end of the slots that this leader recovered in phase 1, or `None` if it is not the
    /// leader.
    pub const fn recovered_end(&self) -> Option<Slot> {
        match self.proposer.phase() {
            Phase::Leading(lead) => Some(lead.recovered_end),
            _ => None,
        }
    }

    /// The leader, if it is known and is another replica.
    pub fn leader_hint(&self) -> Option<NodeId> {
        let leader = self.elector.leader();
        leader.filter(|leader| *leader != self.config.node)
    }

    /// Replies `NotLeader`, with the current leader as a hint if it is known.
    pub fn reply_not_leader(&self, from: ClientAddr, id: RequestId, fx: &mut Effects) {
        let hint = self.leader_hint();
        fx.reply(from, id, Outcome::NotLeader { hint });
    }

    /// Whether the disk backlog is full, so that new accepts and commands must be turned away.
    pub fn is_backlog_full(&self) -> bool {
        self.outbox.has_backlog_of(self.backlog_max())
    }

    /// The limit of the disk backlog, in records. A leader's window always fits, because the leader
    /// would treat dropped accepts as lost and back off.
    pub fn backlog_max(&self) -> usize {
        let window = usize::try_from(self.config.window).unwrap_or(usize::MAX);
        let minimum = window.saturating_mul(2);
        let fits = MAX_BACKLOG_BYTES / self.config.batch_bytes as usize;
        self.config.backlog.min(fits).max(minimum)
    }

    /// Makes the upkeep timer expire at `at` or earlier.
    pub fn schedule_upkeep(&mut self, at: Mono) {
        self.upkeep_at = earlier(self.upkeep_at, Some(at));
    }

    /// Queues a control message, unless this replica behaves like software version 1.
    pub fn send_control(&mut self, to: Destination, control: Control) {
        if self.options.has_controls() {
            self.controls.push((to, control));
        }
    }

    pub fn notify(&mut self, notification: Notification) {
        self.notifications.push(notification);
    }

    /// Whether the policy makes this replica ignore `message`.
    #[inline]
    pub fn refuses(&self, from: NodeId, message: &Message) -> bool {
        self.options.policy.refuses.contains(from)
            && matches!(
                message,
                Message::Canvass { .. }
                    | Message::Prepare { .. }
                    | Message::Accept { .. }
                    | Message::Heartbeat { .. }
            )
    }

    pub fn halt(&mut self, halt: Halt, cause: HaltCause, fx: &mut Effects) {
        (fx.halt, self.halt_cause) = (Some(halt), Some(cause));
    }

    /// Halts for an I/O error of the state machine, unless a halt that leaves a file is pending.
    #[cold]
    pub fn halt_for_machine(&mut self, error: String, fx: &mut Effects) {
        self.machine_error.get_or_insert(error);
        if !matches!(fx.halt, Some(Halt::TwoValuesChosen(_) | Halt::PromiseLost)) {
            self.halt(Halt::Unreadable, HaltCause::MachineFailed, fx);
        }
    }
}
