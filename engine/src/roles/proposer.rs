//! The proposer: phase 1 that recovers every value that could be chosen, and phase 2 pipelined over
//! a window of slots, with a queue of commands before it.

mod injected;
mod phase;
mod queue;
mod recovery;
#[cfg(test)]
mod tests;
mod window;

use std::collections::VecDeque;

use crate::codec::command::BatchBuilder;
use crate::config::Config;
use crate::ids::{Incarnation, NodeId};
use crate::probe::Probe;
use crate::time::{Mono, Span, earlier};
use injected::ProposerBugState;
pub use phase::{Lead, Page, Phase, Progress, Proposal, Queued, REACH_MAX, Recovery};

/// What is sent again waits for so many times the longest patience that is configured, at most.
const RESEND_MAX: u64 = 7;

/// Proposals of one node.
#[derive(Clone, Hash, Debug)]
pub struct Proposer {
    /// This node, in this boot.
    me: (NodeId, Incarnation),
    window: usize,
    batch: (usize, usize),
    delay: Span,
    queue_max: usize,
    resend: Span,
    /// What stays without an answer is sent again after so long at the latest.
    resend_max: Span,
    /// A promise waits for a page of catch-up no longer than a candidate's least patience.
    wait_max: Span,
    phase: Phase,
    queue: VecDeque<Queued>,
    /// Empty between batches.
    builder: BatchBuilder,
    injected: ProposerBugState,
}

impl Proposer {
    /// A proposer that is idle.
    #[must_use]
    pub fn new(config: &Config, incarnation: Incarnation) -> Self {
        Self {
            me: (config.node, incarnation),
            window: usize::try_from(config.window).unwrap_or(usize::MAX),
            batch: (config.batch_count as usize, config.batch_bytes as usize),
            delay: config.batch_delay,
            queue_max: config.queue,
            resend: config.retransmit,
            resend_max: Span(config.patience().0.saturating_mul(RESEND_MAX)),
            wait_max: config.election_min,
            phase: Phase::Idle,
            queue: VecDeque::new(),
            builder: BatchBuilder::new(),
            injected: ProposerBugState::default(),
        }
    }

    /// What the proposer is at.
    #[must_use]
    pub const fn phase(&self) -> &Phase {
        &self.phase
    }

    /// Stops proposing. The commands that were never proposed come back; those on their way may
    /// still be chosen.
    pub fn resign<P: Probe>(&mut self, probe: &mut P) -> Vec<Queued> {
        self.bug_window_slot_leak(probe);
        self.phase = Phase::Idle;
        let unproposed: Vec<_> = self.queue.drain(..).collect();
        self.bug_refused_command_stays_queued(&unproposed, probe);
        unproposed
    }

    /// How many values may be on their way.
    const fn places(&self) -> usize {
        self.bug_window_is_smaller(self.window)
    }

    /// When something is to be sent, if nothing happens before.
    #[must_use]
    #[inline]
    pub fn deadline(&self) -> Option<Mono> {
        match &self.phase {
            Phase::Idle => None,
            Phase::Recovering(recovery) => Some(recovery.deadline()),
            Phase::Leading(lead) => {
                let resend = (!lead.in_flight.is_empty()).then_some(lead.resend_at);
                let room = lead.recovered.is_empty() && lead.takes(lead.next, self.places());
                let batch = self
                    .queue
                    .front()
                    .filter(|_| room)
                    .map(|first| first.since + self.delay);
                earlier(resend, batch)
            }
        }
    }
}
