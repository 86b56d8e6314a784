//! The leader's rules: it proposes a command only if it and a quorum have room for it.
//!
//! A slot that has been proposed can never be skipped. If no quorum could log it, or save the state after it,
//! then no deletion would be applied and no read served. The *quota* is the room of the leader, or that of a
//! quorum if that is less. A command that exceeds it waits for the earlier slots and for more room, and is
//! refused once no quorum can get that room.

use std::collections::VecDeque;

use super::room::{Load, deletion_bytes, room_for_growth};
use super::{Budget, RoomReport};
use crate::codec::command::commands;
use crate::codec::record::OVERHEAD;
use crate::command::Command;
use crate::replica::prelude::*;
use crate::replica::{Replica, SLOW_DISK_TIMEOUTS};
use crate::roles::executor::SESSION_GROWTH_BYTES;
use crate::roles::proposer::{COMMAND_HEADER_BYTES, Proposer, QueuedCommand};

/// A leader's quota, and the growth of the state in its unapplied slots.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Admission {
    quota: u64,
    growth: VecDeque<(Slot, u64)>,
    /// The sum of `growth`.
    growth_bytes: u64,
    /// The first queued command, if it has exceeded the quota.
    held: Option<Cost>,
    /// From this time on, the leader gives way to peers that have more room.
    yields_from: Mono,
}

/// What a command adds to a [`Load`].
#[derive(Clone, Copy, Hash, Debug)]
struct Cost {
    bytes: u64,
    growth: u64,
    is_deletion: bool,
}

/// Decides which commands join a batch.
pub(crate) struct Gate {
    load: Load,
    quota: u64,
    batch_bytes: u32,
    /// The growth of the commands that have passed.
    growth: u64,
    held: Option<Cost>,
}

impl Gate {
    /// Whether a command with this operation fits, or a registration if there is none.
    #[inline]
    pub fn admits(
        &mut self,
        operation: Option<&[u8]>,
        machine: &impl StreamingStateMachine,
    ) -> bool {
        let bytes = (COMMAND_HEADER_BYTES + operation.map_or(0, <[u8]>::len)) as u64;
        let growth = growth_of(operation, self.load.unapplied, machine);
        let load = self.load.plus(bytes, growth);
        let is_deletion = || {
            load.spares_deletions(growth, self.quota, self.batch_bytes)
                && operation.is_none_or(|it| machine.frees_space(it))
        };
        if self.fits(load, is_deletion) {
            (self.load, self.growth) = (load, self.growth.saturating_add(growth));
            return true;
        }
        self.held = Some(Cost {
            bytes,
            growth,
            is_deletion: is_deletion(),
        });
        false
    }

    #[inline]
    fn fits(&self, load: Load, is_deletion: impl FnOnce() -> bool) -> bool {
        load.room(deletion_bytes(self.quota, self.batch_bytes)) <= self.quota
            || (load.fits_deletions(self.quota) && is_deletion())
    }
}

#[inline]
fn growth_of(
    operation: Option<&[u8]>,
    unapplied: u64,
    machine: &impl StreamingStateMachine,
) -> u64 {
    SESSION_GROWTH_BYTES.saturating_add(operation.map_or(0, |it| machine.max_growth(it, unapplied)))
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
    pub(in crate::replica) fn start_admission(&mut self, now: Mono) {
        if let Some(budget) = &mut self.budget {
            let yields_from = now
                + self
                    .core
                    .config
                    .election_max
                    .times(SLOW_DISK_TIMEOUTS.get());
            budget.admission = Admission {
                yields_from,
                ..Admission::default()
            };
        }
        self.update_quota(now);
    }

    /// The voters that answer this leader, and itself. If those are no quorum, all voters.
    fn counted_voters(&self, now: Mono) -> NodeSet {
        let (me, voters) = (
            self.core.config.node,
            self.core.members.current().voter_nodes(),
        );
        let answering = voters
            .ascending()
            .filter(|it| *it == me || self.followers.answers(now, *it, &self.core));
        Some(answering.collect())
            .filter(|it| self.core.members.quorum().is_reached(*it))
            .unwrap_or(voters)
    }

    fn report_of(&self, budget: &Budget<M::Checkpoint>, node: NodeId) -> RoomReport {
        if node == self.core.config.node {
            budget.report()
        } else {
            budget.peers.of(node)
        }
    }

    fn has_quorum(&self, voters: NodeSet, test: impl Fn(NodeId) -> bool) -> bool {
        self.core
            .members
            .quorum()
            .is_reached(voters.ascending().filter(|it| test(*it)).collect())
    }

    pub(super) fn update_quota(&mut self, now: Mono) {
        let Some(budget) = self
            .budget
            .as_deref()
            .filter(|_| self.core.leads().is_some())
        else {
            return;
        };
        let voters = self.counted_voters(now);
        let room_of = |node| self.report_of(budget, node).room;
        let rooms = voters.ascending().map(room_of);
        let of_quorum = rooms
            .filter(|room| self.has_quorum(voters, |node| room_of(node) >= *room))
            .max();
        let quota = of_quorum.unwrap_or(0).min(budget.own.room);
        if let Some(budget) = &mut self.budget {
            budget.admission.quota = quota;
        }
    }

    /// Returns the gate for the next batch.
    #[inline]
    pub(in crate::replica) fn gate(&self) -> Gate {
        let unlimited = (Load::default(), u64::MAX);
        let (load, quota) = self.budget.as_deref().map_or(unlimited, |budget| {
            let Admission {
                quota,
                growth_bytes,
                ..
            } = budget.admission;
            let mut load = self.load(budget).plus(OVERHEAD as u64, growth_bytes);
            if budget.own.is_final {
                load.state = load.state.saturating_sub(self.acknowledged_bytes());
            }
            (load, quota)
        });
        Gate {
            load,
            quota,
            batch_bytes: self.core.config.batch_bytes,
            growth: 0,
            held: None,
        }
    }

    /// The length of the cached results that the next command drops, unless an earlier slot may drop them. With
    /// this credit, a session can continue to read through the log at the quota.
    #[cold]
    fn acknowledged_bytes(&self) -> u64 {
        let is_alone = self.core.proposer.next() == Some(self.applied());
        match self.core.proposer.commands().next().filter(|_| is_alone) {
            Some(QueuedCommand {
                id: RequestId::Numbered(session, _),
                operation: Some((answered_below, _)),
                ..
            }) => self.executor.acknowledged_bytes(*session, *answered_below),
            _ => 0,
        }
    }

    /// Records what has passed `gate` for the batch in `slot`, or else the command that it has held.
    #[inline]
    pub(in crate::replica) fn close_gate(&mut self, gate: Gate, slot: Option<Slot>) {
        let Some(budget) = &mut self.budget else {
            return;
        };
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
        let Some((slot, value)) = self.core.proposer.peek_recovered() else {
            return false;
        };
        let gate = self.gate();
        let load = gate.load.plus(value.0.len() as u64, 0);
        let is_new = self
            .core
            .acceptor
            .accepted(slot)
            .is_none_or(|it| it.value != *value);
        let is_held = is_new
            && slot > self.applied()
            && !self.core.learner.is_chosen(slot)
            && load.room(0) > gate.quota;
        if is_new {
            self.want_room(now, load.room(0));
        }
        is_held
    }

    /// Counts the growth of a value that phase 1 has recovered.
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
            budget
                .admission
                .add(slot, growth.fold(0, u64::saturating_add));
        }
    }

    fn want_room(&mut self, now: Mono, room: u64) {
        if self
            .budget
            .as_mut()
            .is_some_and(|it| it.demand(now, room, &self.core.config))
        {
            self.report_room(Destination::Peers);
        }
    }

    /// Whether a prepared operation may grow the state.
    pub(in crate::replica) fn may_grow(&self, now: Mono) -> bool {
        let (gate, Some(budget)) = (self.gate(), self.budget.as_deref()) else {
            return true;
        };
        let smallest = gate.load.plus(0, super::MIN_VALUE_BYTES);
        let room = room_for_growth(smallest, gate.batch_bytes);
        self.can_get(budget, self.counted_voters(now), room)
    }

    /// Whether a quorum of `voters` has `room`, or may get it.
    fn can_get(&self, budget: &Budget<M::Checkpoint>, voters: NodeSet, room: u64) -> bool {
        self.has_quorum(voters, |node| {
            let report = self.report_of(budget, node);
            !report.is_final || report.room >= room
        })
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

    /// Handles the first queued command, which has exceeded the quota. Returns whether the queue can move on.
    #[cold]
    pub(in crate::replica) fn await_room(&mut self, now: Mono, fx: &mut Effects) -> bool {
        let (gate, Some(budget)) = (self.gate(), self.budget.as_deref()) else {
            return false;
        };
        let (Some(cost), Some(first)) =
            (budget.admission.held, self.core.proposer.commands().next())
        else {
            return false;
        };
        let (load, is_late) = (
            gate.load.plus(cost.bytes, cost.growth),
            now - first.since > self.core.config.election_max,
        );
        let is_alone = self.core.proposer.next() == Some(self.applied());
        let room = if cost.is_deletion {
            load.room(0)
        } else {
            room_for_growth(load, gate.batch_bytes)
        };
        let (me, voters) = (self.core.config.node, self.counted_voters(now));
        let is_possible = self.can_get(budget, voters, room);
        let is_obstacle = budget.own.is_final && budget.own.room < room;
        let has_successors = self.has_quorum(voters.without(me), |node| {
            self.report_of(budget, node).room >= room
        });
        let yields = is_obstacle && has_successors && now >= budget.admission.yields_from;
        if !gate.fits(load, || cost.is_deletion) {
            // A full pipeline gets twice its room.
            self.want_room(
                now,
                if is_alone {
                    room
                } else {
                    room.saturating_add(room - load.state)
                },
            );
            let machine = self.executor.machine();
            let is_hopeless = is_alone
                && (is_obstacle || !is_possible)
                && self
                    .budget
                    .as_mut()
                    .is_some_and(|it| it.size.make_exact(now, machine));
            // Behind other slots, only the queue's limit refuses a command.
            if !(is_hopeless || (is_alone && is_late)) {
                return false;
            }
            let refused = self.core.proposer.take(1);
            self.commands.refuse_for_space(
                refused,
                is_hopeless && !has_successors,
                &mut self.core,
                fx,
            );
            if is_hopeless && yields {
                self.start_final_transfer(now);
            }
        }
        self.update_size(|_| ());
        true
    }
}
