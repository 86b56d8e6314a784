//! Batches whose operations the leader's state machine replaces, such as a script by its effects.
//!
//! Such a batch is proposed only in the slot at the applied index. Paxos never moves a value to another
//! slot, so if the batch is chosen, every replica applies it to the state from which it was prepared. The
//! price is a window of one slot while such operations are queued.

use super::Replica;
use super::budget::Gate;
use super::prelude::*;
use crate::log::segment::VALUE_MAX;
use crate::roles::proposer::QueuedCommand;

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
        let mut gate = self.gate();
        let commands = match due.iter().take_while(|it| it.is_none()).count() {
            0 => self.prepare(
                now,
                &Vec::from_iter(due.into_iter().map_while(|it| it)),
                &mut gate,
                fx,
            ),
            others => {
                let (proposer, machine) = (&mut self.core.proposer, self.executor.machine());
                let fitting = proposer
                    .commands()
                    .take(others)
                    .take_while(|it| gate.admits(it.bytes(), machine));
                proposer.take(fitting.count())
            }
        };
        self.close_gate(now, gate, (!commands.is_empty()).then_some(slot));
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

    /// Prepares the first queued commands, whose `operations` these are. Returns those to propose. Those that
    /// do not pass `gate` stay queued, and are prepared again.
    fn prepare(
        &mut self,
        now: Mono,
        operations: &[Bytes],
        gate: &mut Gate,
        fx: &mut Effects,
    ) -> Vec<QueuedCommand> {
        let may_grow = self.may_grow();
        let mut prepared = self
            .executor
            .machine_mut()
            .prepare_batch(operations, may_grow);
        assert!(
            (1..=operations.len()).contains(&prepared.len()),
            "the state machine has prepared {} of {} operations",
            prepared.len(),
            operations.len()
        );
        let machine = self.executor.machine();
        let fits = |it: &&Option<Bytes>| it.is_none() || gate.admits(it.as_deref(), machine);
        prepared.truncate(prepared.iter().take_while(fits).count());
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
        if !refused.is_empty() {
            self.refuse_growth(now, refused, fx);
        }
        commands
    }
}

#[inline]
pub(super) fn needs_preparation(
    command: &QueuedCommand,
    machine: &impl StreamingStateMachine,
) -> bool {
    (command.operation.as_ref()).is_some_and(|(_, operation)| machine.needs_preparation(operation))
}
