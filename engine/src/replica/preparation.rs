//! Batches whose operations the leader's state machine replaces, such as a script by its effects.
//!
//! Such a batch is proposed only in the slot at the applied index. Paxos never moves a value to another
//! slot, so if the batch is chosen, every replica applies it to the state from which it was prepared. The
//! price is a window of one slot while such operations are queued.

use super::Replica;
use super::prelude::*;
use super::storage::peer_space::Shortage;
use crate::log::segment::VALUE_MAX;
use crate::roles::proposer::{COMMAND_HEADER_BYTES, QueuedCommand};

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Dequeues and prepares the next batch, if it is due and all earlier slots are applied.
    #[cold]
    pub(super) fn prepared_batch(&mut self, now: Mono, fx: &mut Effects) -> Option<(Slot, Value)> {
        let (slot, executor) = (self.applied(), &self.executor);
        let to_execute = |command: &QueuedCommand| match (command.id, &command.operation) {
            (RequestId::Numbered(session, sequence), Some((_, operation))) => executor
                .is_new(session, sequence)
                .then(|| operation.clone()),
            _ => None,
        };
        let due: Vec<_> = self
            .core
            .proposer
            .due_for(slot, now)
            .map(to_execute)
            .collect();
        if due.is_empty() || fx.halt.is_some() {
            return None;
        }
        // Duplicates are not executed, and a registration may evict a session, so they get their own batch.
        let commands = match due.iter().take_while(|it| it.is_none()).count() {
            0 => self.prepare(now, &Vec::from_iter(due.into_iter().map_while(|it| it)), fx),
            others => self.core.proposer.take(others),
        };
        let (proposer, machine) = (&mut self.core.proposer, self.executor.machine());
        let has_unprepared = proposer.commands().any(|it| needs_preparation(it, machine));
        proposer.has_unprepared = has_unprepared;
        let value = proposer.batch_of(&commands);
        assert!(
            value.0.len() <= VALUE_MAX,
            "the state machine has prepared {} bytes for one slot",
            value.0.len()
        );
        (!commands.is_empty()).then_some((slot, value))
    }

    /// Prepares the first queued commands, whose `operations` these are. Returns those to propose.
    fn prepare(&mut self, now: Mono, operations: &[Bytes], fx: &mut Effects) -> Vec<QueuedCommand> {
        let shortage = self.cluster_shortage(now);
        let mut prepared = self
            .executor
            .machine_mut()
            .prepare_batch(operations, shortage == Shortage::None);
        assert!(
            (1..=operations.len()).contains(&prepared.len()),
            "the state machine has prepared {} of {} operations",
            prepared.len(),
            operations.len()
        );
        self.keep_what_fits(now, &mut prepared, shortage);
        if prepared.is_empty() {
            return Vec::new();
        }
        let (mut commands, mut refused) = (Vec::new(), Vec::new());
        for (mut command, replacement) in self
            .core
            .proposer
            .take(prepared.len())
            .into_iter()
            .zip(prepared)
        {
            if let Some(((_, operation), replacement)) = command.operation.as_mut().zip(replacement)
            {
                *operation = replacement;
                commands.push(command);
            } else {
                refused.push(command);
            }
        }
        if shortage > Shortage::None && !commands.is_empty() {
            self.on_deletion(now);
        }
        let may_recover = self.peer_space.may_recover(now, self.applied());
        let shortage = if may_recover { Shortage::Low } else { shortage };
        self.commands
            .refuse_for_space(refused, shortage, &mut self.core, fx);
        commands
    }

    /// Shortens `prepared` to the bytes that may be in flight. The rest stays queued, and is prepared
    /// again. During a shortage nothing waits for room, and a batch of deletions needs none.
    fn keep_what_fits(&mut self, now: Mono, prepared: &mut Vec<Option<Bytes>>, shortage: Shortage) {
        let is_short = shortage > Shortage::None;
        let deletions = if is_short {
            self.core.config.batch_bytes as usize
        } else {
            0
        };
        let limit = self.core.proposer.max_bytes.max(deletions);
        let ends = Vec::from_iter(prepared.iter().scan(0, |end, operation| {
            *end += operation
                .as_ref()
                .map_or(0, |it| COMMAND_HEADER_BYTES + it.len());
            Some(*end)
        }));
        match ends.partition_point(|end| *end <= limit) {
            count if count == ends.len() => {}
            0 if is_short => *prepared = vec![None],
            0 => {
                self.core.proposer.prepared_bytes = ends[0];
                prepared.clear();
            }
            count => {
                prepared.truncate(count);
                if !is_short {
                    self.want_room(now, 2 * limit as u64);
                }
            }
        }
    }
}

#[inline]
pub(super) fn needs_preparation(
    command: &QueuedCommand,
    machine: &impl StreamingStateMachine,
) -> bool {
    (command.operation.as_ref()).is_some_and(|(_, operation)| machine.needs_preparation(operation))
}
