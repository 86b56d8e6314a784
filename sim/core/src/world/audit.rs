//! The last-quorum audit: could one quorum alone, from its media alone, answer for everything that
//! was acknowledged?
//!
//! Power is cut everywhere and nothing unsynced is kept; disk, clock and network faults end; only
//! the quorum boots, on a perfect network, and a fresh client reads every key. Processes need not
//! be forked for that: they would die at once.

use std::sync::Arc;

use synod_adapter::contract::Clocks;
use synod_adapter::declared::Contract;
use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::{Acknowledged, ProbeLevel, Setup};
use synod_adapter::time::{Instant, Span};
use synod_check::trace::observer::Observer;
use synod_scenario::choices::FaultAt;
use synod_scenario::fault::Keep;
use synod_scenario::plan::{Clock, Disk, Distribution, Network, Plan, Workload};

use super::due::{Due, Port};
use super::ledger::Owed;
use super::machine::{Machine, State};
use super::trackers::durability::Holders;
use super::world::World;

/// How an audit of one quorum ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answered {
    /// Every key was read.
    All,
    /// Some reads had no answer in time; this is what the quorum's replicas lacked.
    TooFew(Vec<String>),
    /// The observer had seen enough.
    Ended,
    /// The fork took as many events as a whole run may.
    OutOfEvents,
}

/// The plan of an audit: a perfect network, fast disks, true clocks, and nothing to do. Messages and
/// clients are as quick as elections ask for.
pub(super) fn plan(plan: &Plan) -> Plan {
    let (impatient, patient) = plan.cluster.knobs.election_timeout;
    let [instant, short] =
        [Span::from_micros(10), Span::from_micros(100)].map(Distribution::Constant);
    Plan {
        network: Network {
            latency: Distribution::Constant(Span::from_millis(1).min(Span(impatient.0 / 20))),
            bandwidth: 0,
            loss: 0,
            duplicate: 0,
            duplicate_later: Span(0),
            corrupt: 0,
            beyond_contract: false,
        },
        disk: Disk {
            access: instant,
            sync: short,
            ..plan.disk.clone()
        },
        clocks: vec![Clock::default(); usize::from(plan.cluster.replicas)],
        workload: Workload {
            operations: 0,
            attempt_timeout: Span::from_millis(100).min(patient),
            ..plan.workload.clone()
        },
        script: Vec::new(),
        nemesis: Vec::new(),
        overrides: Vec::new(),
        ..plan.clone()
    }
}

/// The names of these.
#[must_use]
pub fn listed(nodes: &[Node]) -> String {
    let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    names.join(", ")
}

/// Says that these are left, however many they are.
#[must_use]
pub fn nobody_but(quorum: &[Node]) -> String {
    format!("nobody but {} is left", listed(quorum))
}

/// Names a fork: an event of the run, and who is left.
fn salt(events: u64, left: &[Node]) -> u64 {
    left.iter()
        .fold(events << 9, |salt, node| salt | 1 << node.0)
}

impl<O: Observer> World<O> {
    /// As [`Self::without_power`], when they have booted.
    #[cfg(test)]
    pub fn after_power_loss<A: Observer>(&self, nodes: &[Node], auditor: A) -> World<A> {
        let mut world = self.without_power(nodes, auditor);
        world.come_back();
        world
    }

    /// A world after a loss of all power, in which these replicas, and nobody else, are about to boot
    /// from what their media hold now.
    #[must_use]
    pub fn without_power<A: Observer>(&self, nodes: &[Node], auditor: A) -> World<A> {
        let mut choices = self.stage.choices.branch(salt(self.events, nodes));
        choices.calm();
        let mut lost = Vec::new();
        let machines = self
            .machines
            .iter()
            .zip(0..)
            .map(|(machine, node)| {
                let left = nodes.contains(&Node(node));
                let mut disk = if left {
                    machine.disk.clone()
                } else {
                    super::disk::Disk::formatted(&[], 0)
                };
                if left {
                    let by = FaultAt::nobody(u16::from(node));
                    let report = disk.lose_power(Keep::Nothing, &mut *choices, by);
                    lost.push((Node(node), report));
                    disk.set_full(false);
                    disk.set_misdirecting(None);
                }
                let clock = super::clock::Clock::new(Clock::default(), Clocks::ANY);
                let mut restarted = Machine::with_disk(disk, clock);
                (restarted.boot, restarted.banished) = (machine.boot, !left);
                restarted
            })
            .collect();
        let plan = self.audit_plan.clone();
        // An audit reads no facts, and the engine's assertions were evaluated when the data was written.
        let probe = match &self.setup.bug {
            _ if !self.subject.is_probe_independent() => self.setup.probe,
            Some(_) => ProbeLevel::BugsOnly,
            None => ProbeLevel::Nothing,
        };
        let setup = Arc::new(Setup {
            probe,
            ..(*self.setup).clone()
        });
        let mut world = World::with_machines(
            plan,
            self.subject,
            setup,
            choices,
            auditor,
            machines,
            self.clients.keys.clone(),
            self.readers,
        );
        world.stage.now = self.stage.now;
        world.stage.number = self.stage.number;
        world.healed = true;
        world.judge_without_facts();
        world.ledger = self.ledger.clone();
        world.clients.number_from(&self.clients);
        world.stage.tell_of_fork("all lost their power");
        for (node, report) in &lost {
            world.tell_lost(*node, report);
        }
        for node in nodes {
            world.stage.agenda.push(
                self.stage.now,
                Due::Boot {
                    node: node.0,
                    by: FaultNumber::NONE,
                },
            );
        }
        world
    }

    /// All that have power boot. Until the first of them could lose its patience, a replica that recovers
    /// hears and says nothing.
    pub fn come_back(&mut self) {
        let quiet = self.stage.now + Span(self.plan.cluster.knobs.election_timeout.0.0 / 2);
        self.run_until_ready(quiet);
    }

    /// Runs until all that are in it take part, or nothing is due until then.
    pub(super) fn run_until_ready(&mut self, end: Instant) {
        while !self
            .machines
            .iter()
            .all(|machine| machine.banished || machine.ready)
            && self.next_at().is_some_and(|at| at <= end)
            && self.has_events_left()
            && self.advance()
        {}
    }

    /// The quorums that are left alone, by the subject's word.
    #[must_use]
    pub fn quorums(&self) -> Vec<Vec<Node>> {
        self.subject.quorums(&self.setup)
    }

    /// Whether links, disks or clocks do what the subject relies on them not to do.
    #[must_use]
    pub fn goes_beyond_contract(&self) -> bool {
        self.plan.network.beyond_contract && Contract::of(self.subject) != Contract::default()
    }

    /// A fork in which nobody but this quorum is left; none when the subject cannot be copied.
    #[must_use]
    pub fn left_alone(&self, quorum: &[Node]) -> Option<Self> {
        let mut world = self.fork()?;
        world.branch(salt(self.events, quorum));
        world.stage.tell_of_fork(&nobody_but(quorum));
        world.leave_alone(quorum);
        Some(world)
    }

    /// The others are gone for good.
    pub fn leave_alone(&mut self, quorum: &[Node]) {
        for node in (0..self.plan.cluster.replicas).filter(|node| !quorum.contains(&Node(*node))) {
            self.bury(node.into());
            let machine = &mut self.machines[usize::from(node)];
            machine.state = State::Down;
            machine.banished = true;
            // What they said before is not heard either.
            let links = self.network.links_from(Port(node.into()));
            self.network.cut(&links);
        }
    }

    pub(super) fn has_events_left(&self) -> bool {
        self.events < self.plan.end.events
    }

    /// Has a fresh client read every key, within so long.
    pub fn read_everything(&mut self, within: Span) -> Answered {
        let end = self.stage.now + within;
        let keys = self.ask_for_every_key(within);
        loop {
            if self.answered().0 == keys {
                return Answered::All;
            }
            if self.answered().1 > 0 && self.stage.now < end {
                self.ask_again(end - self.stage.now);
                continue;
            }
            if self.next_at().is_none_or(|at| at > end) {
                let nodes: Vec<Node> = (0..self.plan.cluster.replicas)
                    .map(Node)
                    .filter(|node| !self.machines[usize::from(node.0)].banished)
                    .collect();
                return Answered::TooFew(self.behind(&nodes));
            }
            if !self.has_events_left() {
                return Answered::OutOfEvents;
            }
            if !self.advance() {
                return Answered::Ended;
            }
        }
    }

    /// Takes over what a fork for an audit counted for the planted bug since it had counted this.
    pub fn count_audit<A: Observer>(&mut self, fork: &World<A>, before: (u64, u64)) {
        let bug = fork.bug();
        self.bug.0 += bug.0 - before.0;
        self.bug.1 += bug.1 - before.1;
    }

    /// What this quorum owes when it is left alone.
    #[must_use]
    pub fn owed(&self, quorum: &[Node]) -> Owed {
        self.ledger.owed(quorum)
    }

    /// Whether any disk was ever damaged or lost.
    #[must_use]
    pub fn was_damaged(&self) -> bool {
        self.ledger.was_damaged()
    }

    /// Whether this node's disk was.
    #[must_use]
    pub fn has_suffered(&self, node: Node) -> bool {
        self.ledger.has_suffered(node)
    }

    /// Looks which damage is still on the media.
    pub fn settle_ledger(&mut self) {
        (0..self.plan.cluster.replicas).for_each(|node| self.reconcile(Node(node)));
    }

    /// From here on audits are aimed: where clients alone judge, what goes wrong inside shows to them late,
    /// if ever. So whatever is acknowledged before a quorum holds it is audited, and what keeps a leader out
    /// is put through far more that could show that it does not. The media say where to look, and no more:
    /// what is found there, clients see.
    pub fn aim_audits(&mut self) {
        self.aims = true;
        if self.holders.is_some() {
            return;
        }
        let reader = self.subject.reader();
        let holders = reader.and_then(|reader| Holders::new(self.plan.cluster.replicas, reader));
        self.holders = holders.map(|mut holders| {
            for (machine, node) in self.machines.iter().zip(0..) {
                let names: Vec<_> = machine.disk.durable_names().collect();
                holders.named(Node(node), &names);
            }
            Box::new(holders)
        });
    }

    /// Whether audits are aimed, and this reply acknowledges what no quorum holds durably.
    pub(super) fn is_early(&self, reply: &[u8]) -> bool {
        let (true, Some(holders), Some(reader)) = (self.aims, &self.holders, self.subject.reader())
        else {
            return false;
        };
        let slot = match reader.acknowledged(reply) {
            Some(Acknowledged::Done { slot, .. }) => Some(slot),
            Some(Acknowledged::Read { below }) => below.checked_sub(1),
            Some(Acknowledged::Registered { .. }) | None => None,
        };
        slot.is_some_and(|slot| !holders.is_chosen(slot))
    }

    /// The plan that audits of this world run under.
    pub(super) fn audit_plan_of(plan: &Plan) -> Arc<Plan> {
        Arc::new(self::plan(plan))
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{plan, world, world_of};
    use super::*;
    use synod_builtin::paxos::Synod;

    #[test]
    fn only_a_probe_independent_engine_is_audited_without_its_probe() {
        let probe = |world: World<()>| {
            let fork = world.without_power(&[Node(0)], ());
            assert!(fork.judges_without_facts());
            fork.setup().probe
        };
        assert_eq!(probe(world(plan(3), ())), ProbeLevel::Full);
        assert_eq!(probe(world_of(&Synod, plan(3), ())), ProbeLevel::Nothing);
    }
}
