//! A cluster that is short of disk space: what it still commits, and when its leader stays.
//!
//! Followers that are low on space tell the leader. While the leader or every quorum is short, it
//! admits only commands that free space, one slot at a time, and such followers accept only those.
//! Once compaction cannot help, the leader names the cause of its refusals. It also has the followers
//! accept the slots that it proposed before it knew, because no deletion is applied before them.
//! A follower that lags accepts the deletions too, and then fetches a snapshot that includes them.

use super::Replica;
use super::prelude::*;
use super::preparation::needs_preparation;
use super::storage::peer_space::{Shortage, SpaceReport};
use crate::codec::command::commands;
use crate::command::Command;
use crate::roles::proposer::QueuedCommand;
use crate::status::PeerHealth;

/// After a deletion, writes are retried for this many maximum election timeouts instead of failing,
/// while a lagging follower fetches the smaller state.
/// Fixed: short runs reach it.
const CATCH_UP_TIMEOUTS: u64 = 8;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Answers `command` with `Busy` if this leader cannot take it for lack of space. Returns whether
    /// it has.
    #[inline]
    pub(super) fn refuses_for_space(
        &mut self,
        now: Mono,
        command: &QueuedCommand,
        fx: &mut Effects,
    ) -> bool {
        let shortage = self.cluster_shortage(now);
        if shortage == Shortage::None {
            return false;
        }
        if is_admissible(command, self.executor.machine()) {
            let proposer = &self.core.proposer;
            let is_idle = proposer.queued() == 0 && proposer.next() == Some(self.applied());
            if is_idle && !self.is_log_paused() {
                if command.operation.is_some()
                    && !needs_preparation(command, self.executor.machine())
                {
                    self.on_deletion(now);
                }
                return false;
            }
        } else if shortage == Shortage::Exhausted
            && !self.peer_space.may_recover(now, self.applied())
        {
            let (client, request) = (command.from, command.id);
            self.core
                .notify(Notification::RefusedForSpace { client, request });
        }
        fx.reply(command.from, command.id, Outcome::Busy);
        true
    }

    pub(super) fn on_deletion(&mut self, now: Mono) {
        self.peer_space
            .on_deletion(now + self.core.config.election_max.times(CATCH_UP_TIMEOUTS));
    }

    /// Whether this follower, which is low on space, accepts `value` in a slot above its others.
    #[cold]
    pub(super) fn is_worth_space(&self, slot: Slot, value: &Value) -> bool {
        let frees_space = |command| match command {
            Command::Register { .. } => true,
            Command::Apply { operation, .. } => self.executor.machine().frees_space(operation),
        };
        // An accept further ahead would oblige this replica to fill the gap.
        let is_next = slot <= self.core.acceptor.end().max(self.applied());
        let is_deletion = commands(value).map(frees_space).min() == Some(true);
        !self.is_log_paused() && (self.log.is_in_backlog(slot) || (is_next && is_deletion))
    }

    /// Whether records would wait for a snapshot, so that the disk would seem to hang.
    const fn is_log_paused(&self) -> bool {
        self.log.is_low_on_space() && self.snapshots.is_writing() && !self.log.needs_deletions()
    }

    /// Tells the leader if this follower is low on space.
    #[inline]
    pub(super) fn report_space(&mut self, leader: NodeId) {
        if self.log.is_low_on_space() {
            let report = Control::LowSpace {
                applied_below: self.applied(),
                is_exhausted: self.log.is_exhausted(),
            };
            self.core.send_control(Destination::One(leader), report);
        }
    }

    pub(super) fn on_space_report(&mut self, from: NodeId, report: SpaceReport, fx: &mut Effects) {
        if self.core.leads().is_some() {
            self.peer_space.record(from, report);
            self.withdraw_growth(report.at, fx);
        }
    }

    /// Refuses the queued commands that the current shortage does not admit, and returns that
    /// shortage. A whole queue could make the state too large for the next snapshot.
    pub(super) fn withdraw_growth(&mut self, now: Mono, fx: &mut Effects) -> Shortage {
        let (shortage, machine) = (self.cluster_shortage(now), self.executor.machine());
        if shortage > Shortage::None {
            let withdrawn = self
                .core
                .proposer
                .withdraw(|it| !is_admissible(it, machine));
            self.commands
                .refuse_for_space(withdrawn, shortage, &mut self.core, fx);
        }
        shortage
    }

    /// Clears the way for deletions, if no quorum has space. A leader does this at each heartbeat.
    #[inline]
    pub(super) fn settle_backlog(&mut self, now: Mono, fx: &mut Effects) {
        self.peer_space.expire(now, self.core.config.election_max);
        if self.withdraw_growth(now, fx) < Shortage::Exhausted {
            return;
        }
        if let Some(below) = self.core.proposer.next().filter(|it| *it > self.applied()) {
            self.core
                .send_control(Destination::Peers, Control::AcceptBacklog { below });
            self.core.proposer.end_backoff(now);
        }
        // A leader that is low on space takes a snapshot after deletions anyway.
        let (compacted, interval) = (self.core.chosen_log.first(), self.core.config.election_max);
        if !self.log.is_low_on_space()
            && self.peer_space.asks_for_snapshot(now, compacted, interval)
        {
            self.on_snapshot(fx);
        }
    }

    /// Whether this leader has lacked space for long, while its peers could do without it. An
    /// election would otherwise only interrupt reads and deletions, and use more space.
    pub(super) fn should_resign_for_space(&mut self, now: Mono) -> bool {
        self.log.is_low_on_space() && {
            let with_room = self.voters_below(now, Shortage::Low);
            let is_dispensable = self.core.members.quorum().is_reached(with_room);
            self.log
                .leads_without_space(now, is_dispensable, &self.core)
        }
    }

    /// The shortage that keeps this leader from committing new commands.
    #[inline]
    pub(super) fn cluster_shortage(&self, now: Mono) -> Shortage {
        if !self.log.is_low_on_space() && self.peer_space.is_empty() {
            return Shortage::None;
        }
        let quorum = self.core.members.quorum();
        let has_quorum_below = |level| quorum.is_reached(self.voters_below(now, level));
        let own = self
            .shortage_of(now, self.core.config.node)
            .min(Shortage::Low);
        if !quorum.is_reached(self.answering_voters(now).collect()) {
            own
        } else if !has_quorum_below(Shortage::Exhausted) {
            Shortage::Exhausted
        } else if !has_quorum_below(Shortage::Low) {
            Shortage::Low
        } else {
            own
        }
    }

    /// This replica and the voters that answer its heartbeats.
    pub(super) fn answering_voters(&self, now: Mono) -> impl Iterator<Item = NodeId> {
        let voters = self.core.members.current().voter_nodes().ascending();
        let me = self.core.config.node;
        voters.filter(move |node| *node == me || self.followers.answers(now, *node, &self.core))
    }

    fn voters_below(&self, now: Mono, level: Shortage) -> NodeSet {
        let voters = self.answering_voters(now);
        voters
            .filter(|node| self.shortage_of(now, *node) < level)
            .collect()
    }

    fn shortage_of(&self, now: Mono, node: NodeId) -> Shortage {
        let is_exhausted = if node == self.core.config.node {
            self.log.is_low_on_space().then(|| self.log.is_exhausted())
        } else {
            // A peer that is about to apply the latest slots may find deletions in them.
            self.peer_space.of(node).map(|report| {
                let lags = self.followers.health(now, node, &self.core) == PeerHealth::Lagging;
                report.is_exhausted && (report.applied_below >= self.applied() || lags)
            })
        };
        match is_exhausted {
            None => Shortage::None,
            Some(false) => Shortage::Low,
            Some(true) => Shortage::Exhausted,
        }
    }
}

/// Whether `command` frees space, or opens the session that a client needs for such a command. One
/// that needs preparation is judged afterwards.
fn is_admissible(command: &QueuedCommand, machine: &impl StreamingStateMachine) -> bool {
    let operation = command.operation.as_ref();
    operation.is_none_or(|(_, operation)| machine.frees_space(operation))
        || needs_preparation(command, machine)
}
