//! The proposer. Phase 1 recovers every value that might have been chosen. Phase 2 batches queued
//! commands and pipelines them over a window of slots.

mod injected;
mod queue;
mod state;

mod phase1;
#[cfg(test)]
mod tests;
mod window;

use std::collections::VecDeque;

use crate::codec::command::BatchBuilder;
use crate::config::Config;
use crate::ids::{ClientAddr, Incarnation, NodeId};
use crate::message::RequestId;
use crate::probe::Probe;
use crate::time::{Mono, Span, earlier};
use injected::ProposerBugState;
pub(crate) use state::COMMAND_HEADER_BYTES;
pub use state::{
    MAX_WINDOW_SPAN, Phase, Phase1State, Phase2State, PromisePage, PromiseProgress, Proposal,
    QueuedCommand,
};
use synod_assert::{Limit, limit};

/// The longest retransmission timeout, as a multiple of the longest configured timeout.
const MAX_RETRANSMIT_FACTOR: Limit<u64> = limit!("retransmit-factor", 7, 1..=4);

/// The proposer's phase, command queue and limits.
#[derive(Clone, Hash, Debug)]
pub struct Proposer {
    /// This replica and its current incarnation.
    me: (NodeId, Incarnation),
    window: usize,
    /// The limits of a batch, in commands and in bytes.
    batch: (usize, usize),
    delay: Span,
    busy_delay: Span,
    queue_max: usize,
    /// The shortest retransmission timeout.
    resend: Span,
    /// The longest retransmission timeout.
    resend_max: Span,
    /// The longest that a promise page waits for a catch-up reply: the minimum election timeout.
    max_catch_up_wait: Span,
    phase: Phase,
    queue: VecDeque<QueuedCommand>,
    /// The sum of the sizes in `queue`.
    queued_bytes: usize,
    /// The queued commands that share their slot with no other.
    alone: Vec<(ClientAddr, RequestId)>,
    /// Whether the state machine must prepare a queued command. A batch then waits for all earlier slots.
    pub(crate) has_unprepared: bool,
    /// Whether the first queued command waits for room in the disk budget.
    pub(crate) is_held: bool,
    /// Whether the next proposal must wait for the commit index, because peers would reject its slot.
    is_too_far_ahead: bool,
    /// Scratch buffer, empty between batches.
    builder: BatchBuilder,
    injected: ProposerBugState,
}

impl Proposer {
    /// Creates an idle proposer.
    pub fn new(config: &Config, incarnation: Incarnation) -> Self {
        Self {
            me: (config.node, incarnation),
            window: usize::try_from(config.window).unwrap_or(usize::MAX),
            batch: (config.batch_count as usize, config.batch_bytes as usize),
            delay: config.batch_delay,
            busy_delay: Span(0),
            queue_max: config.queue,
            resend: config.retransmit,
            resend_max: Span(
                config
                    .longest_timeout()
                    .0
                    .saturating_mul(MAX_RETRANSMIT_FACTOR.apply()),
            ),
            max_catch_up_wait: config.election_min,
            phase: Phase::Idle,
            queue: VecDeque::new(),
            queued_bytes: 0,
            alone: Vec::new(),
            has_unprepared: false,
            is_held: false,
            is_too_far_ahead: false,
            builder: BatchBuilder::new(),
            injected: ProposerBugState::default(),
        }
    }

    /// Sets [`busy_batch_delay`](crate::options::Options::busy_batch_delay).
    pub(crate) const fn with_busy_delay(mut self, delay: Span) -> Self {
        self.busy_delay = delay;
        self
    }

    /// The current phase.
    pub const fn phase(&self) -> &Phase {
        &self.phase
    }

    /// Stops proposing, and returns the commands that were never proposed. Proposals in flight may
    /// still be chosen.
    pub fn resign<P: Probe>(&mut self, probe: &mut P) -> Vec<QueuedCommand> {
        self.bug_window_slot_leak(probe);
        self.phase = Phase::Idle;
        let unproposed: Vec<_> = self.queue.drain(..).collect();
        (self.queued_bytes, self.is_held, self.has_unprepared) = (0, false, false);
        self.bug_refused_command_stays_queued(&unproposed, probe);
        unproposed
    }

    /// The most proposals that may be in flight.
    const fn window_size(&self) -> usize {
        self.bug_window_is_smaller(self.window)
    }

    /// When the next retransmission, page request or batch is due.
    #[inline]
    pub fn deadline(&self) -> Option<Mono> {
        match &self.phase {
            Phase::Idle => None,
            Phase::Recovering(recovery) => Some(recovery.deadline()),
            Phase::Leading(lead) => {
                let resend = (!lead.in_flight.is_empty()).then_some(lead.resend_at);
                let room = self.has_free_slot() && !self.is_held;
                let room = room && (!self.has_unprepared || lead.in_flight.is_empty());
                let batch = self
                    .queue
                    .front()
                    .filter(|_| room)
                    .map(|first| first.since + self.batch_delay());
                earlier(resend, batch)
            }
        }
    }
}
