//! The queue of commands that wait for room in the window. They leave in batches. A batch is due
//! when it is full by count or by bytes, or when its first command has waited for `batch_delay`.

use synod_assert::{Limit, limit};

use super::Proposer;
use super::state::{Phase, Phase2State, QueuedCommand};
use crate::codec::command::BatchBuilder;
use crate::command::Value;
use crate::contract;
use crate::ids::{ClientAddr, Incarnation, NodeId, Origin, Slot};
use crate::message::RequestId;
use crate::probe::Probe;
use crate::time::{Mono, Span};

/// The bytes of queued commands at which further commands are refused.
const MAX_QUEUED_BYTES: Limit<usize> = limit!("queued-bytes", 256 << 20, 32..=4096);

impl Proposer {
    /// Queues a command.
    ///
    /// # Errors
    /// Returns the command if the queue is full. The client should retry later.
    pub fn enqueue(&mut self, command: QueuedCommand) -> Result<(), QueuedCommand> {
        if self.queue.len() >= self.queue_max || MAX_QUEUED_BYTES.is_reached_by(self.queued_bytes) {
            return Err(command);
        }
        self.queued_bytes += command.size();
        self.queue.push_back(command);
        Ok(())
    }

    /// The number of queued commands.
    pub fn queued(&self) -> usize {
        self.queue.len()
    }

    /// Whether `command` alone exceeds the byte limit of a batch.
    pub fn too_large(&self, command: &QueuedCommand) -> bool {
        command.size() > self.batch.1
    }

    /// Dequeues the next batch and returns it with its slot, if it is due and the window has room.
    pub fn batch<P: Probe>(&mut self, now: Mono, probe: &mut P) -> Option<(Slot, Value)> {
        self.batch_while(now, |_| true, probe)
    }

    /// Like [`batch`](Self::batch). The batch ends before the first command that `fits` rejects.
    #[inline]
    pub(crate) fn batch_while<P: Probe>(
        &mut self,
        now: Mono,
        mut fits: impl FnMut(&QueuedCommand) -> bool,
        probe: &mut P,
    ) -> Option<(Slot, Value)> {
        let Phase::Leading(lead) = &self.phase else {
            return None;
        };
        let slot = lead.next;
        let free = lead.in_flight.last().is_none_or(|(last, _)| last < slot);
        contract!(
            probe,
            NextSlotIsFree,
            free,
            "the leader's next free slot {slot} at ballot {} is not above all proposals in flight",
            lead.ballot
        );
        if !self.has_free_slot() || !self.batch_is_due(now) || self.is_held {
            return None;
        }
        let waited = self.queue.len();
        let most = self.next_batch_limit();
        let (mut count, mut bytes) = (0, 0);
        while let Some(command) = self.queue.front() {
            bytes += command.size();
            if count == most || (count > 0 && bytes > self.batch.1) {
                self.bug_batch_drops_overflow(count, probe);
                break;
            }
            if !fits(command) {
                break;
            }
            encode(command, self.me, &mut self.builder);
            count += 1;
            self.dequeue();
        }
        let left = waited - self.queue.len();
        contract!(
            probe,
            DequeuedCommandsAreProposed,
            left == self.builder.len() as usize,
            "{left} commands were dequeued for slot {slot}, but its batch holds {}",
            self.builder.len()
        );
        (count > 0).then(|| (slot, self.builder.finish()))
    }

    /// Returns the commands of the next batch, if it is due and its slot is `slot`.
    pub(crate) fn due_for(
        &mut self,
        slot: Slot,
        now: Mono,
    ) -> impl Iterator<Item = &QueuedCommand> {
        let is_next = self.next() == Some(slot) && self.has_free_slot() && !self.is_held;
        let most = if is_next && self.batch_is_due(now) {
            self.next_batch_limit()
        } else {
            0
        };
        let (mut bytes, most_bytes) = (0, self.batch.1);
        self.queue.iter().take(most).take_while(move |command| {
            bytes += command.size();
            bytes <= most_bytes
        })
    }

    pub(crate) fn commands(&self) -> impl Iterator<Item = &QueuedCommand> {
        self.queue.iter()
    }

    /// Dequeues the first `count` commands.
    pub(crate) fn take(&mut self, count: usize) -> Vec<QueuedCommand> {
        let taken: Vec<_> = self.queue.drain(..count).collect();
        self.queued_bytes -= taken.iter().map(QueuedCommand::size).sum::<usize>();
        taken
    }

    pub(crate) fn batch_of(&mut self, commands: &[QueuedCommand]) -> Value {
        commands
            .iter()
            .for_each(|it| encode(it, self.me, &mut self.builder));
        self.builder.finish()
    }

    #[inline]
    pub(super) fn dequeue(&mut self) {
        self.queued_bytes -= self.queue.pop_front().map_or(0, |command| command.size());
    }

    /// Gives a command that is queued, or is about to be, a slot of its own.
    pub(crate) fn keep_alone(&mut self, from: ClientAddr, id: RequestId) {
        self.forget_dequeued();
        if !self.alone.contains(&(from, id)) {
            self.alone.push((from, id));
        }
    }

    fn forget_dequeued(&mut self) {
        let queue = &self.queue;
        self.alone
            .retain(|alone| queue.iter().any(|it| (it.from, it.id) == *alone));
    }

    /// The most commands in the next batch, which ends before a command that must be alone.
    #[inline]
    fn next_batch_limit(&mut self) -> usize {
        if self.alone.is_empty() {
            return self.batch.0;
        }
        self.forget_dequeued();
        let is_alone = |it: &QueuedCommand| self.alone.contains(&(it.from, it.id));
        let before = self.queue.iter().position(is_alone);
        before.map_or(self.batch.0, |before| before.clamp(1, self.batch.0))
    }

    /// How long the next batch waits for more commands. Under load, batches thus double until few are in flight.
    #[inline]
    pub(super) fn batch_delay(&self) -> Span {
        let is_small = |lead: &Phase2State| {
            let last = lead.in_flight.last();
            last.is_some_and(|(_, it)| self.queued_bytes < 2 * it.value.0.len())
        };
        match &self.phase {
            Phase::Leading(lead) if self.busy_delay > self.delay && is_small(lead) => {
                self.busy_delay
            }
            _ => self.delay,
        }
    }

    #[inline]
    pub(crate) fn batch_is_due(&self, now: Mono) -> bool {
        let Some(first) = self.queue.front() else {
            return false;
        };
        let full = self.queue.len() >= self.batch.0;
        full || now >= first.since + self.batch_delay() || self.queued_bytes >= self.batch.1
    }
}

#[inline]
fn encode(
    command: &QueuedCommand,
    (node, incarnation): (NodeId, Incarnation),
    builder: &mut BatchBuilder,
) {
    match (&command.id, &command.operation) {
        (RequestId::Numbered(session, sequence), Some((answered_below, operation))) => {
            builder.push_apply(*session, *sequence, *answered_below, operation);
        }
        (RequestId::Nonce(nonce), _) => {
            let client = command.from;
            builder.push_register(
                *nonce,
                Origin {
                    node,
                    incarnation,
                    client,
                },
            );
        }
        (RequestId::Numbered(..), None) => {}
    }
}
