//! Replica state that the engine reports about itself through instrumentation events.

mod accepted_slots;
mod leases;
mod log_reports;

use synod_adapter::event::Event;
use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::log_event::LogEvent;
use synod_adapter::process::{FactLevel, Subject};

use self::accepted_slots::AcceptedSlots;
use self::leases::Leases;
use self::log_reports::LogReports;
use super::config::RunConfig;
use super::context::Context;
use super::counters::Milestone;

/// The use that a run makes of instrumentation events.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mode {
    /// The engine emits no events.
    Off,
    /// Events reach the observer, but do not affect the verdict.
    TraceOnly,
    /// Events reach the observer, and checks use them.
    Checked,
}

/// The state that one replica has reported.
#[derive(Clone, Debug, Default)]
struct ReplicaReport {
    /// The replica has applied all slots below this one.
    applied: u64,
    accepted: AcceptedSlots,
    /// Whether the replica is repairing a corrupt log, and so stays out of quorums.
    repairing: bool,
}

/// The state that the replicas have reported.
#[derive(Clone, Debug)]
pub(crate) struct Instrumentation {
    mode: Mode,
    replicas: Vec<ReplicaReport>,
    /// One more than the highest slot that any replica has reported as committed.
    pub committed: u64,
    /// The number of campaigns that replicas have reported.
    pub campaigns: u64,
    pub leases: Leases,
    pub logs: LogReports,
    /// Reused for the events of every step. Empty between steps.
    pub buffer: Vec<Fact>,
    /// The same for the events that are not [`Fact`]s.
    pub event_buffer: Vec<Event>,
}

impl Instrumentation {
    pub fn new(config: &RunConfig) -> Self {
        Self {
            mode: if config.setup.probe.emits_facts() {
                Mode::Checked
            } else {
                Mode::Off
            },
            replicas: vec![ReplicaReport::default(); config.plan.cluster.replicas.into()],
            committed: 0,
            campaigns: 0,
            leases: Leases::default(),
            logs: LogReports::new(config),
            buffer: Vec::new(),
            event_buffer: Vec::new(),
        }
    }

    /// Returns whether events are collected from the engine.
    #[inline]
    pub const fn is_enabled(&self) -> bool {
        !matches!(self.mode, Mode::Off)
    }

    /// Returns whether the last step has reported any event.
    #[inline]
    pub const fn has_buffered_events(&self) -> bool {
        !self.buffer.is_empty() || !self.event_buffer.is_empty()
    }

    /// Returns whether checks may use the events.
    #[inline]
    pub const fn is_checked(&self) -> bool {
        matches!(self.mode, Mode::Checked)
    }

    /// Keeps later events from affecting the verdict.
    pub const fn exclude_from_checks(&mut self) {
        if self.is_checked() {
            self.mode = Mode::TraceOnly;
        }
    }

    /// Returns the number of slots that `node` has reported as applied.
    pub fn applied(&self, node: Node) -> u64 {
        self.replicas[usize::from(node.0)].applied
    }

    pub fn is_repairing(&self, node: Node) -> bool {
        self.replicas[usize::from(node.0)].repairing
    }

    pub fn on_boot(&mut self, node: Node) {
        self.replicas[usize::from(node.0)].applied = 0;
        self.logs.on_boot(node);
    }

    pub fn on_process_end(&mut self, node: Node) {
        self.replicas[usize::from(node.0)].repairing = false;
    }

    /// Records, checks and traces the buffered log events of `node`.
    pub fn process_log_events(&mut self, ctx: &mut Context<'_>, subject: &dyn Subject, node: Node) {
        let has_other_source = subject.tells_facts() != FactLevel::Nothing;
        let is_used = self.is_checked() && !has_other_source;
        let applied = &mut self.replicas[usize::from(node.0)].applied;
        for event in self.logs.buffer.iter().filter(|_| is_used) {
            if let LogEvent::Apply { index, .. } | LogEvent::Snapshot { index, .. } = *event {
                *applied = (*applied).max(index.saturating_add(1));
            }
            // A commit index may be that of a no-op, which no replica reports as applied.
            if let LogEvent::Apply { index, .. } = *event {
                self.committed = self.committed.max(index.saturating_add(1));
            }
        }
        self.logs.on_step(ctx, node);
    }

    /// Counts the milestones that `event` shows. `facts` are those of the same step.
    pub fn record_event(&mut self, ctx: &mut Context<'_>, facts: &[Fact], event: &Event) {
        if !self.is_checked() {
            return;
        }
        match event {
            Event::ConfigurationAdopted {
                configuration,
                first_slot,
            } if configuration.epoch > 0 => {
                let covers = |fact: &Fact| matches!(fact, Fact::Installed { below, .. } if below >= first_slot);
                if facts.iter().any(covers) {
                    ctx.count_milestone(Milestone::ConfigurationFromSnapshot);
                }
            }
            Event::StateResumed { .. } => ctx.count_milestone(Milestone::StateResumed),
            Event::HandoverStarted { .. } => ctx.count_milestone(Milestone::HandoverStarted),
            Event::HandoverTimedOut => ctx.count_milestone(Milestone::HandoverTimedOut),
            Event::StateVerified { .. } => ctx.count_milestone(Milestone::StateVerified),
            Event::StateDisputed { .. } => ctx.count_milestone(Milestone::StateDisputed),
            Event::StopRecovered { .. } => ctx.count_milestone(Milestone::StopRecovered),
            Event::StopVoided { .. } => ctx.count_milestone(Milestone::StopVoided),
            Event::Removed => ctx.count_milestone(Milestone::MemberDismissed),
            _ => {}
        }
    }

    /// Updates the reported state of `node`, and counts the milestones that `fact` shows.
    #[inline]
    pub fn record(
        &mut self,
        ctx: &mut Context<'_>,
        subject: &dyn Subject,
        node: Node,
        fact: &Fact,
    ) {
        let is_checked = self.is_checked();
        let replica = &mut self.replicas[usize::from(node.0)];
        match *fact {
            Fact::Recovered {
                chosen_below, torn, ..
            } => {
                if torn {
                    ctx.count_milestone(Milestone::TornTailCut);
                }
                if chosen_below > 0 {
                    ctx.count_milestone(Milestone::RecoveredWithLog);
                }
                replica.applied = chosen_below;
                replica.accepted.on_recovery(chosen_below);
            }
            _ if !is_checked => {}
            Fact::FellBack => ctx.count_milestone(Milestone::FellBack),
            Fact::Resumed => ctx.count_milestone(Milestone::TransferResumed),
            Fact::FoundDamage(_) => ctx.count_milestone(Milestone::DamageFound),
            Fact::Voted { slot, .. } => replica.accepted.insert(slot),
            Fact::Repairs { is_chosen } => {
                replica.accepted.on_repair_start(is_chosen);
                replica.repairing = true;
            }
            Fact::Repaired { below, .. } => {
                replica.repairing = false;
                ctx.count_milestone(Milestone::Repaired);
                if replica.accepted.has_lost_slot_below(below) {
                    ctx.count_milestone(Milestone::LostVoteRepaired);
                }
            }
            Fact::Campaigned(_) => self.campaigns += 1,
            Fact::Chosen { slot, .. } => self.committed = self.committed.max(slot + 1),
            Fact::Decided { below } => self.committed = self.committed.max(below),
            Fact::Applied { slot, .. } => {
                replica.applied = replica.applied.max(slot + 1);
                // Some engines report commits only by reporting the application.
                self.committed = self.committed.max(slot + 1);
            }
            Fact::Installed { below, .. } if below > replica.applied => {
                replica.applied = below;
                // An engine that does not report its recovery may have loaded its own snapshot.
                if Milestone::SnapshotInstalled.can_show(subject) {
                    ctx.count_milestone(Milestone::SnapshotInstalled);
                    if replica.accepted.end() > below {
                        ctx.count_milestone(Milestone::InstalledBeforeVotes);
                    }
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, testing};
    use synod_adapter::time::Instant;
    use synod_builtin::paxos::Synod;

    /// Handles `facts` as if r1 had emitted them.
    fn report(world: &mut World<()>, facts: &[Fact]) {
        let cluster = world.cluster_mut();
        cluster.instrumentation.buffer.extend_from_slice(facts);
        cluster.process_instrumentation(Node(0));
    }

    #[test]
    fn slot_applied_by_one_replica_puts_the_others_behind() {
        let mut world = testing::world(testing::plan(3), ());
        world.run_until(Instant(100_000_000));
        assert!(world.describe_lagging(&[Node(1)]).is_empty());
        let (slot, value, state) = (1000, 1, 1);
        report(&mut world, &[Fact::Applied { slot, value, state }]);
        let behind = world.describe_lagging(&[Node(0), Node(1)]);
        assert!(
            behind.len() == 1 && behind[0].starts_with("r2 has applied"),
            "{behind:?}"
        );
    }

    #[test]
    fn every_replica_must_apply_slots_reported_as_decided() {
        let mut world = testing::world(testing::plan(3), ());
        world.run_until(Instant(100_000_000));
        report(&mut world, &[Fact::Decided { below: 1000 }]);
        let behind = world.describe_lagging(&[Node(0), Node(1)]);
        let lacks_slots = |line: &String| line.ends_with("of 1000 slots");
        assert!(
            behind.len() == 2 && behind.iter().all(lacks_slots),
            "{behind:?}"
        );
    }

    /// Returns the count of `milestone` after r1 accepts a value in slot 1000 and reports `facts`.
    fn reached(milestone: Milestone, facts: &[Fact]) -> u64 {
        let mut world = testing::world_of(&Synod, testing::plan(3), ());
        let accept = Fact::Voted {
            slot: 1000,
            ballot: (1, 0),
            value: 1,
        };
        report(&mut world, &[accept]);
        report(&mut world, facts);
        world.milestones(milestone)
    }

    const fn recovered(chosen_below: u64) -> Fact {
        Fact::Recovered {
            promised: (1, 0),
            chosen_below,
            torn: false,
        }
    }

    #[test]
    fn installed_before_votes_needs_an_accept_above_the_snapshot() {
        let installed = |below| Fact::Installed { below, state: 1 };
        let count = |facts: &[Fact]| reached(Milestone::InstalledBeforeVotes, facts);
        assert_eq!(count(&[installed(1000)]), 1);
        assert_eq!(count(&[installed(1001)]), 0);
        let after_a_crash = [recovered(0), installed(1000)];
        assert_eq!(count(&after_a_crash), 0, "a crash may lose the accept");
    }

    #[test]
    fn lost_vote_repaired_needs_a_committed_slot_missing_from_the_log() {
        let count = |first_missing, is_chosen, below| {
            let ballot = (0, 0);
            let facts = [
                recovered(first_missing),
                Fact::Repairs { is_chosen },
                Fact::Repaired { ballot, below },
            ];
            reached(Milestone::LostVoteRepaired, &facts)
        };
        assert_eq!(count(1000, true, 1008), 1);
        assert_eq!(count(999, true, 1008), 0, "r1 never accepted in slot 999");
        assert_eq!(count(1000, true, 1000), 0, "the repair restored no slot");
        assert_eq!(count(1000, false, 1008), 0, "the accept may still exist");
    }
}
