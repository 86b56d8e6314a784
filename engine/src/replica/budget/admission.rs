//! The leader proposes a command only if it fits the [`Reservation`].
//!
//! A slot that has been proposed can never be skipped, so no follower may have to refuse it. A command that does not
//! fit waits for the earlier slots and for a rise, and is refused if no rise is possible.

use std::collections::VecDeque;

use super::Recent;
use crate::budget::MAX_ROOM;
use crate::codec::command::commands;
use crate::codec::record::OVERHEAD;
use crate::codec::reservation;
use crate::command::Command;
use crate::replica::Replica;
use crate::replica::prelude::*;
use crate::reservation::{BlockedCommand, Cost, MIN_WINDOW_BYTES, Reservation, SnapshotSize};
use crate::roles::executor::SESSION_GROWTH_BYTES;
use crate::roles::proposer::{COMMAND_HEADER_BYTES, Proposer, QueuedCommand};

/// The growth of the state in a leader's unapplied slots.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Admission {
    growth: VecDeque<(Slot, u64)>,
    /// The sum of `growth`.
    pub growth_bytes: u64,
    /// The first queued command, if it has not fitted.
    held: Option<BlockedCommand>,
    /// No command is proposed until the slots below this one are applied, because one changes the reservation.
    pub paused_below: Slot,
}

/// Decides which commands join a batch.
pub(crate) struct Gate {
    reservation: Reservation,
    state: SnapshotSize,
    /// The cost of the unapplied slots, and of the commands that have passed.
    unapplied: Cost,
    /// The growth of the commands that have passed.
    growth: u64,
    held: Option<BlockedCommand>,
}

impl Gate {
    /// Whether a command with this operation fits, or a registration if there is none.
    #[inline]
    pub fn admits(
        &mut self,
        operation: Option<&[u8]>,
        machine: &impl StreamingStateMachine,
    ) -> bool {
        let cost = Cost {
            bytes: (COMMAND_HEADER_BYTES + operation.map_or(0, <[u8]>::len)) as u64,
            growth: growth_of(operation, self.unapplied.bytes, machine),
        };
        let frees_space = || operation.is_none_or(|it| machine.frees_space(it));
        let total = self.unapplied.plus(cost);
        if self.reservation.admits(self.state, total, frees_space) {
            (self.unapplied, self.growth) = (total, self.growth + cost.growth);
            return true;
        }
        self.held = Some(BlockedCommand {
            cost,
            frees_space: frees_space(),
        });
        false
    }
}

#[inline]
fn growth_of(
    operation: Option<&[u8]>,
    unapplied: u64,
    machine: &impl StreamingStateMachine,
) -> u64 {
    // No sum of such bounds overflows.
    SESSION_GROWTH_BYTES + operation.map_or(0, |it| machine.max_growth(it, unapplied).min(1 << 40))
}

impl Admission {
    /// Forgets the growth of the slots below `applied`, and lets the first queued command try again.
    #[inline]
    pub(super) fn on_progress(&mut self, applied: Slot, proposer: &mut Proposer) {
        while let Some((_, bytes)) = self.growth.front().filter(|(slot, _)| *slot < applied) {
            self.growth_bytes -= bytes;
            self.growth.pop_front();
        }
        (self.held, proposer.is_held) = (None, false);
    }

    fn add(&mut self, slot: Slot, growth: u64) {
        self.growth.push_back((slot, growth));
        self.growth_bytes += growth;
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    pub(in crate::replica) fn start_admission(&mut self) {
        if let Some(budget) = &mut self.budget {
            (budget.admission, budget.planner.rise) = (Admission::default(), None);
        }
    }

    /// Gives the leadership away if this leader has lost its space, and a quorum has not.
    pub(super) fn yield_for_space(&mut self, now: Mono) {
        if !self.has_lost_space() {
            return;
        }
        let (voters, (short, _)) = (
            self.core.members.current().voter_nodes(),
            self.peers_without_room(),
        );
        let others = voters.without(self.core.config.node).ascending();
        let able = others
            .filter(|it| !short.contains(*it) && self.followers.answers(now, *it, &self.core));
        if self.core.members.quorum().is_reached(able.collect()) {
            self.start_final_transfer(now);
        }
    }

    /// Returns the gate for the next batch.
    #[inline]
    pub(in crate::replica) fn gate(&self) -> Gate {
        let mut gate = Gate {
            reservation: self.reservation(),
            state: SnapshotSize::default(),
            unapplied: Cost {
                bytes: self.core.acceptor.bytes() + OVERHEAD as u64,
                growth: 0,
            },
            growth: 0,
            held: None,
        };
        let Some(budget) = self.budget.as_deref() else {
            (
                gate.reservation.snapshot_bytes,
                gate.reservation.window_bytes,
            ) = (MAX_ROOM, MAX_ROOM);
            return gate;
        };
        (gate.state, gate.unapplied.growth) = (budget.state, budget.admission.growth_bytes);
        if budget.admission.paused_below > self.applied() || !self.holds_space() {
            gate.reservation.window_bytes = 0;
        }
        gate
    }

    /// Records what has passed `gate` for the batch in `slot`, or else the command that it has held.
    #[inline]
    pub(in crate::replica) fn close_gate(&mut self, now: Mono, gate: Gate, slot: Option<Slot>) {
        let Some(budget) = &mut self.budget else {
            return;
        };
        let Cost { bytes, growth } = gate
            .held
            .map_or(gate.unapplied, |it| gate.unapplied.plus(it.cost));
        budget
            .planner
            .on_pipeline(now, bytes.max(growth), &self.core.config);
        match slot {
            Some(slot) => budget.admission.add(slot, gate.growth),
            None if gate.held.is_some() => {
                (budget.admission.held, self.core.proposer.is_held) = (gate.held, true)
            }
            None => {}
        }
    }

    /// Whether the next value that phase 1 has recovered must wait for the earlier ones. It cannot be refused.
    pub(in crate::replica) fn holds_recovered(&mut self, now: Mono) -> bool {
        let waits = |it: &Self| {
            let next = it.core.proposer.peek_recovered();
            next.filter(|(slot, value)| {
                *slot > it.applied()
                    && !it.core.learner.is_chosen(*slot)
                    && !it.has_room_for(*slot, value)
            })
            .map(|(slot, value)| (slot, value.clone()))
        };
        waits(self).is_some_and(|(slot, value)| {
            self.make_room_for(now, slot, &value);
            waits(self).is_some()
        })
    }

    /// Counts a value that has not passed a gate, such as one that phase 1 has recovered.
    pub(in crate::replica) fn count_recovered(&mut self, slot: Slot, value: &Value) {
        let (machine, unapplied) = (
            self.executor.machine(),
            self.core.acceptor.bytes() + value.0.len() as u64,
        );
        if let Some(budget) = &mut self.budget {
            let growth = commands(value).map(|command| match command {
                Command::Register { .. } => growth_of(None, unapplied, machine),
                Command::Apply { operation, .. } => growth_of(Some(operation), unapplied, machine),
            });
            budget.admission.add(slot, growth.sum());
            if reservation::decode(value).is_some() {
                budget.admission.paused_below = slot.next();
            }
        }
    }

    /// Whether a prepared operation may grow the state.
    pub(in crate::replica) fn may_grow(&self) -> bool {
        let (reservation, state) = (self.reservation(), self.gate().state);
        let smallest = Cost {
            bytes: 0,
            growth: MIN_WINDOW_BYTES,
        };
        reservation.limited_by.is_none() || reservation.admits(state, smallest, || false)
    }

    /// Refuses prepared commands that would grow a full state.
    pub(in crate::replica) fn refuse_growth(
        &mut self,
        now: Mono,
        refused: Vec<QueuedCommand>,
        fx: &mut Effects,
    ) {
        let is_exact = (self.budget.as_mut())
            .is_none_or(|it| it.size.make_exact(now, self.executor.machine()));
        self.commands
            .refuse_for_space(refused, is_exact, &mut self.core, fx);
    }

    /// Handles the first queued command, which has not fitted. Returns whether the queue can move on.
    #[cold]
    pub(in crate::replica) fn await_room(&mut self, now: Mono, fx: &mut Effects) -> bool {
        let (is_alone, before) = (
            self.core.proposer.next() == Some(self.applied()),
            self.reservation(),
        );
        let (Some(budget), Some(first)) = (&mut self.budget, self.core.proposer.commands().next())
        else {
            return false;
        };
        let is_late = now - first.since > self.core.config.election_max;
        if let Some(mut command) = budget.admission.held.filter(|_| is_alone) {
            command.cost.bytes += OVERHEAD as u64;
            budget.planner.blocked = Recent::new(command, now, &self.core.config);
        }
        let is_changing = self.plan(now);
        if self.reservation() != before || self.core.proposer.peek_recovered().is_some() {
            self.update_size(|_| ());
            return self.reservation() != before || is_alone;
        }
        // Behind other slots, only the queue's limit refuses a command.
        let Some(budget) = self.budget.as_deref().filter(|_| is_alone) else {
            return false;
        };
        let is_hopeless = !is_changing && !before.admits_blocked(&self.demand(budget));
        let machine = self.executor.machine();
        let is_final = is_hopeless
            && (self.budget.as_mut()).is_some_and(|it| it.size.make_exact(now, machine));
        if !(is_final || is_late) {
            return false;
        }
        let refused = self.core.proposer.take(1);
        self.commands
            .refuse_for_space(refused, is_final, &mut self.core, fx);
        self.update_size(|_| ());
        true
    }
}
