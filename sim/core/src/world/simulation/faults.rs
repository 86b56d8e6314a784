//! Beginning and ending faults.
//!
//! A fault that is an instant (a clock jump, bit rot) leaves nothing behind to end. What the others
//! do to links and disks is computed anew from all faults that hold whenever one begins or ends, so
//! that faults may overlap. A process comes back at the end of the last fault that keeps it down, or that
//! pauses it.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_check::trace::observer::Observer;
use synod_scenario::choices::FaultAt;
use synod_scenario::fault::{Boundary, Cut, DamageBudget, Fault, Outside, Partition, Who};
use synod_scenario::plan::Healing;

use super::lifecycle::{HEALED, RESTARTED};
use crate::world::digest::{Digest, Mark};
use crate::world::disk::{Damage, Hit, Rot};
use crate::world::due::{Due, Port};
use crate::world::machine::{Command, Death, DiskFaults, Doom, State};
use crate::world::nemesis::active::Active;
use crate::world::network::partition::{self, Parties};
use crate::world::tally::Effect;
use crate::world::world::World;

/// After the heal the network loses, copies and damages at most so many in a million messages, each.
const LIGHT_WEATHER: u32 = 1000;

impl<O: Observer> World<O> {
    /// Begins a fault that comes by itself: whom it names is not whom the script's words are about, nor the other
    /// way round.
    pub(in crate::world) fn comes_by_itself(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) {
        let named = self.roles.named.take();
        self.begin_fault(number, fault, hold);
        self.roles.named = named;
    }

    /// Begins a fault now; with a hold, it ends after that. Gives the nodes that it is about.
    pub(in crate::world) fn begin_fault(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        hold: Option<Span>,
    ) -> Vec<Node> {
        self.stage.mark(
            Mark::Fault,
            u64::from(number.0),
            Digest::content(fault.kind().as_bytes()),
        );
        let nodes = self.whom(fault);
        let mut active = Active {
            number,
            fault: fault.clone(),
            nodes: nodes.clone(),
            from: Vec::new(),
            to: Vec::new(),
            cuts: Vec::new(),
        };
        match fault {
            Fault::Partition(shape) => {
                active.cuts = self.cuts(shape);
                self.network.cut(&active.cuts);
                self.links_changed();
            }
            Fault::Links { from, to, .. } => {
                active.from = ports(&self.resolve(from));
                active.to = ports(&self.resolve(to));
            }
            Fault::Messages { aim, fault } => {
                active.from = ports(&self.resolve(&aim.from));
                active.to = ports(&self.resolve(&aim.to));
                let ends = (active.from.clone(), active.to.clone());
                self.network.aimed().begin(number, ends, aim, fault);
            }
            Fault::Kill { boundary, .. } => {
                self.strike(&nodes, Death::Kill, boundary, number, hold)
            }
            Fault::PowerLoss { keep, boundary, .. } => {
                self.strike(&nodes, Death::Power(*keep), boundary, number, hold)
            }
            Fault::Campaign(_) if self.subject.campaigns_when_asked() => {
                self.send_command(&nodes, Command::Campaign, number);
            }
            Fault::Snapshot(_) if self.subject.snapshots_when_asked() => {
                self.send_command(&nodes, Command::Snapshot, number);
            }
            Fault::Campaign(_) | Fault::Snapshot(_) => {}
            Fault::Pause(_) => nodes
                .iter()
                .for_each(|node| self.pause(usize::from(node.0), number)),
            Fault::Suspend(_) => nodes
                .iter()
                .for_each(|node| self.suspend(usize::from(node.0), number)),
            Fault::SyncFailure { .. }
            | Fault::WriteFailure { .. }
            | Fault::ReadFailure { .. }
            | Fault::DiskFull(_)
            | Fault::SlowDisk { .. }
            | Fault::LateWrites { .. }
            | Fault::DiskStall(_)
            | Fault::SlowCpu { .. } => {}
            Fault::BitRot { spots, .. } => {
                let kinds: &[Damage] = match self.plan.budget {
                    DamageBudget::Survivable => &Damage::ROT,
                    DamageBudget::None => &Damage::REVEALED,
                };
                let rot = Rot { spots, kinds };
                self.rot(number, &nodes, &rot, Effect::BitRot);
            }
            Fault::SectorError { spots, .. } => {
                let rot = Rot {
                    spots,
                    kinds: &[Damage::Unreadable],
                };
                self.rot(number, &nodes, &rot, Effect::SectorError);
            }
            Fault::MisdirectedWrite(_) => nodes.iter().for_each(|node| {
                self.machines[usize::from(node.0)]
                    .disk
                    .set_misdirecting(Some(number))
            }),
            Fault::DiskLoss(_) => nodes.iter().for_each(|node| self.lose_disk(*node, number)),
            Fault::ClockJump { by, .. } => {
                for node in &nodes {
                    let machine = &mut self.machines[usize::from(node.0)];
                    machine.jumped |= machine.clock.jump(self.stage.now, *by);
                }
            }
            Fault::ClockDrift { ppm, .. } => nodes
                .iter()
                .for_each(|node| self.drift(usize::from(node.0), *ppm)),
            Fault::Before(..) => {}
        }
        active.open_scopes(&mut self.stage.by_fault);
        self.active.push(active);
        self.apply_faults(fault);
        let instant = is_instant(fault);
        if let (false, Some(hold)) = (instant, hold) {
            self.stage.after(hold, Due::FaultEnds(number));
        }
        if let Some(active) = self.active.last() {
            self.stage.emit(&Event::Fault {
                kind: match fault {
                    Fault::Before(..) => "waits",
                    _ if instant => "happens",
                    _ => "begins",
                },
                detail: format_args!("{}", active.told(self.stage.replicas)),
            });
        }
        if instant {
            self.active.pop();
        }
        nodes
    }

    /// Ends a fault, unless it has ended.
    pub(in crate::world) fn end_fault(&mut self, number: FaultNumber) {
        let position = |active: &Active| active.number == number;
        let Some(at) = self.active.iter().position(position) else {
            return;
        };
        let active = self.active.remove(at);
        self.stage.by_fault.close(number);
        self.stage.mark(Mark::Healed, u64::from(number.0), 0);
        self.stage.emit(&Event::Fault {
            kind: match active.fault {
                Fault::Before(..) => "never came",
                _ => "ends",
            },
            detail: format_args!("{}", active.told(self.stage.replicas)),
        });
        if !active.cuts.is_empty() {
            self.network.mend(&mut self.stage, &active.cuts);
            self.links_changed();
        }
        self.network.aimed().end(&mut self.stage, number);
        self.apply_faults(&active.fault);
        if !active.cuts.is_empty() || matches!(active.fault, Fault::Links { .. }) {
            self.network.aimed().healed(&mut self.stage);
        }
        for node in &active.nodes {
            let others = self.active.iter().filter(|one| one.nodes.contains(node));
            let node = usize::from(node.0);
            let machine = &mut self.machines[node];
            match &active.fault {
                Fault::Kill { .. } | Fault::PowerLoss { .. } => {
                    let stays = |doom: &Doom| doom.by() != number || doom.is_in_recovery();
                    machine.dooms.retain(stays);
                }
                Fault::Pause(_) | Fault::Suspend(_) if machine.paused_by == [number] => {
                    self.resume(node);
                }
                Fault::Pause(_) | Fault::Suspend(_) => {
                    machine.paused_by.retain(|by| *by != number);
                }
                Fault::ClockDrift { .. } => {
                    let mut drifts = others.filter_map(|one| match one.fault {
                        Fault::ClockDrift { ppm, .. } => Some(ppm),
                        _ => None,
                    });
                    let own = self.plan.clocks.get(node).copied().unwrap_or_default();
                    let ppm = drifts.next_back().unwrap_or(own.drift);
                    self.drift(node, ppm);
                }
                _ => {}
            }
            let machine = &mut self.machines[node];
            let kept_down = machine.downed_by.contains(&number);
            machine.downed_by.retain(|by| *by != number);
            let comes_back = match machine.state {
                State::Down => kept_down,
                state => state == (State::Halted { damaged: false }),
            };
            if comes_back && machine.downed_by.is_empty() {
                self.boot(node, number);
            } else if kept_down && !self.healed {
                self.credit_downtime(node);
            }
        }
    }

    /// Computes anew what all faults that hold do to links or disks, if this one is of that sort.
    fn apply_faults(&mut self, changed: &Fault) {
        match changed {
            Fault::Links { .. } => {
                let faults = self.active.iter().filter_map(|active| match &active.fault {
                    Fault::Links { fault, .. } => Some((&active.from[..], &active.to[..], fault)),
                    _ => None,
                });
                self.network.set_faults(&mut self.stage, faults);
            }
            Fault::SyncFailure { .. }
            | Fault::WriteFailure { .. }
            | Fault::ReadFailure { .. }
            | Fault::DiskFull(_)
            | Fault::SlowDisk { .. }
            | Fault::LateWrites { .. }
            | Fault::DiskStall(_) => {
                (0..self.machines.len()).for_each(|node| self.apply_disk_faults(node))
            }
            Fault::SlowCpu { .. } => {
                (0..self.machines.len()).for_each(|node| self.apply_slow_cpu(node))
            }
            _ => {}
        }
    }

    fn apply_slow_cpu(&mut self, node: usize) {
        let here = self
            .active
            .iter()
            .filter(|active| active.nodes.iter().any(|one| usize::from(one.0) == node));
        let times = here.filter_map(|active| {
            if let Fault::SlowCpu { by, .. } = &active.fault {
                Some(*by)
            } else {
                None
            }
        });
        self.machines[node].step_time = times.fold(Span(0), |sum, by| sum + by);
    }

    fn apply_disk_faults(&mut self, node: usize) {
        let mut sum = DiskFaults::default();
        for active in self
            .active
            .iter()
            .filter(|active| active.nodes.iter().any(|one| usize::from(one.0) == node))
        {
            match &active.fault {
                Fault::SyncFailure { ppm, .. } => sum.sync.push((active.number, *ppm)),
                Fault::WriteFailure { ppm, .. } => sum.write.push((active.number, *ppm)),
                Fault::ReadFailure { ppm, .. } => sum.read.push((active.number, *ppm)),
                Fault::DiskFull(_) => sum.full = true,
                Fault::SlowDisk { by, .. } => sum.slow = sum.slow + *by,
                Fault::LateWrites { by, .. } => sum.late_writes = Some((active.number, *by)),
                Fault::DiskStall(_) => sum.stalled = true,
                _ => {}
            }
        }
        let machine = &mut self.machines[node];
        if machine.faults.full != sum.full {
            machine.disk.set_full(sum.full);
        }
        machine.faults = sum;
        if !machine.faults.stalled {
            for held in std::mem::take(&mut machine.stalled) {
                let node = u8::try_from(node).expect("at most 9 replicas");
                self.stage.after(
                    Span(0),
                    Due::Disk {
                        node,
                        boot: held.boot,
                        ticket: held.ticket,
                        op: held.op,
                        kind: held.kind,
                    },
                );
            }
        }
    }

    fn strike(
        &mut self,
        nodes: &[Node],
        death: Death,
        boundary: &Boundary,
        by: FaultNumber,
        hold: Option<Span>,
    ) {
        for node in nodes.iter().map(|node| usize::from(node.0)) {
            match boundary {
                Boundary::Now => {
                    self.look_for_leftovers(node);
                    self.die(node, death, by, Some(by));
                }
                Boundary::InStep if self.machines[node].state == State::Up => {
                    self.machines[node].dooms.push(Doom::InStep(death, by));
                }
                Boundary::InStep => self.die(node, death, by, Some(by)),
                Boundary::Before(moment) => {
                    let doom = Doom::Before(death, by, moment.clone());
                    self.machines[node].dooms.push(doom);
                }
                Boundary::InRecovery { deaths } => {
                    let dooms = &mut self.machines[node].dooms;
                    dooms.retain(|doom| !doom.is_in_recovery());
                    dooms.push(Doom::InRecovery {
                        death,
                        by,
                        deaths: *deaths,
                        left: None,
                        back_after: hold,
                    });
                    if self.machines[node].runs() {
                        self.die(node, death, by, Some(by));
                    }
                }
            }
        }
    }

    fn drift(&mut self, node: usize, ppm: i32) {
        let machine = &mut self.machines[node];
        machine.drifted |= machine.clock.drift(self.stage.now, ppm);
        machine.wake = None;
        self.rearm(node);
    }

    pub(in crate::world) fn rot(
        &mut self,
        number: FaultNumber,
        nodes: &[Node],
        rot: &Rot<'_>,
        effect: Effect,
    ) {
        for node in nodes {
            let by = FaultAt::node(number, u16::from(node.0));
            let disk = &mut self.machines[usize::from(node.0)].disk;
            for hit in disk.rot(rot, &mut *self.stage.choices, by) {
                self.damaged(*node, hit);
                self.stage.by_fault.credit(number);
                self.stage.harmed(effect, *node, format_args!("{hit}"));
            }
        }
    }

    /// A misdirected write has come to light.
    pub(in crate::world) fn misdirected(&mut self, node: Node, hits: Vec<Hit>) {
        if !hits.is_empty() {
            let told: Vec<String> = hits.iter().map(Hit::to_string).collect();
            hits.into_iter().for_each(|hit| self.damaged(node, hit));
            let harm = told.join(", ");
            self.stage
                .harmed(Effect::MisdirectedWrite, node, format_args!("{harm}"));
        }
    }

    fn damaged(&mut self, node: Node, hit: Hit) {
        self.stage.mark(
            Mark::Rotten,
            u64::from(node.0),
            Digest::content(hit.file.as_bytes()) ^ u64::from(hit.sector),
        );
        self.ledger.damaged(node, hit, self.stage.now);
    }

    /// Ends faults by category; `All` brings back whoever is down or paused as well.
    pub(in crate::world) fn heal(&mut self, what: Healing) {
        let ends = |fault: &Fault| match (what, fault) {
            (Healing::All, _)
            | (
                Healing::Network,
                Fault::Partition(_) | Fault::Links { .. } | Fault::Messages { .. },
            ) => true,
            (Healing::Disk, fault) => is_of_the_disk(fault),
            (Healing::Network, _) => false,
        };
        if what == Healing::All {
            self.machines
                .iter_mut()
                .for_each(|machine| machine.dooms.clear());
        }
        if what != Healing::Network {
            self.machines
                .iter_mut()
                .for_each(|machine| machine.disk.set_misdirecting(None));
        }
        let ending: Vec<FaultNumber> = self
            .active
            .iter()
            .filter(|active| ends(active.fault.itself()))
            .map(|active| active.number)
            .collect();
        ending.into_iter().for_each(|number| self.end_fault(number));
        if what == Healing::All {
            for node in 0..self.machines.len() {
                self.bring_back(node);
            }
        }
    }

    fn bring_back(&mut self, node: usize) {
        self.resume(node);
        let machine = &mut self.machines[node];
        machine.comes_back = self.healed && machine.runs();
        self.boot(node, HEALED);
    }

    /// An operator starts those of these that are down, whatever they said of their disks.
    pub(in crate::world) fn restart(&mut self, nodes: &[Node]) {
        for node in nodes.iter().map(|node| usize::from(node.0)) {
            if matches!(self.machines[node].state, State::Halted { .. }) {
                self.machines[node].state = State::Down;
            }
            self.boot(node, RESTARTED);
        }
    }

    /// Whether the fault phase is over.
    #[must_use]
    pub const fn is_healed(&self) -> bool {
        self.healed
    }

    /// The fault phase is over: faults end, the weather is light at most, the core comes back, and what ails
    /// everybody else ails them for good.
    pub fn heal_core(&mut self, core: &[Node]) {
        self.healed = true;
        self.clients.stop();
        // A late `campaign` would be a fault in the healed phase.
        for machine in &mut self.machines {
            machine.commands.clear();
        }
        let outside: Vec<Node> = (0..self.plan.cluster.replicas)
            .map(Node)
            .filter(|node| !core.contains(node))
            .collect();
        if self.plan.heal.others == Outside::Gone {
            for node in outside.iter().map(|node| usize::from(node.0)) {
                self.machines[node].dooms.clear();
                self.machines[node].banished = true;
                self.die(node, Death::Kill, FaultNumber::NONE, None);
            }
        }
        self.heal(Healing::All);
        self.network.calm(LIGHT_WEATHER);
        self.stage.choices.calm();
        self.cut_off(&outside);
        self.links_changed();
    }

    fn links_changed(&mut self) {
        self.stage.emit(&Event::Contacts(&self.network.contacts()));
        self.weigh_sessions();
    }

    /// Cuts links of these nodes, as the plan says of those outside the core.
    fn cut_off(&mut self, outside: &[Node]) {
        let (network, ports) = (&mut self.network, ports(outside));
        for node in &ports {
            let (mut to, from) = (network.links_to(*node), network.links_from(*node));
            match self.plan.heal.others {
                Outside::Gone => {}
                Outside::Deaf => network.cut(&to),
                Outside::Mute => network.cut(&from),
                Outside::Chained => {
                    let replicas = u16::from(self.plan.cluster.replicas);
                    let mut next = (1..replicas).map(|by| Port((node.0 + by) % replicas));
                    let link = next.find(|other| !ports.contains(other));
                    to.extend(from);
                    // Clients reach it as before: it may lead.
                    let is_cut = |port: Port| port.0 < replicas && Some(port) != link;
                    to.retain(|(from, to)| is_cut(*from) && is_cut(*to));
                    network.cut(&to);
                }
            }
        }
    }

    fn whom(&mut self, fault: &Fault) -> Vec<Node> {
        fault.whose().map_or_else(Vec::new, |who| self.resolve(who))
    }

    /// The nodes that are meant, in order.
    pub(in crate::world) fn resolve(&mut self, who: &Who) -> Vec<Node> {
        let all = 0..self.plan.cluster.replicas;
        match who {
            Who::All => all.map(Node).collect(),
            Who::Nodes(nodes) => nodes
                .iter()
                .copied()
                .filter(|node| all.contains(&node.0))
                .collect(),
            Who::Leader => {
                let leader = self.roles.latest();
                self.roles.named = leader.or(self.roles.named);
                leader.into_iter().collect()
            }
            Who::Others => {
                let leader = self.roles.named.or(self.roles.latest());
                all.map(Node).filter(|node| Some(*node) != leader).collect()
            }
            Who::Follower => self.follower().into_iter().collect(),
            Who::Acknowledgers(among) => self.of_newest_votes(among, true),
            Who::Laggards(among) => self.of_newest_votes(among, false),
            Who::LastHolder => self.last_holder().into_iter().collect(),
        }
    }

    /// The only replica that still holds what is chosen, as far as that can be said.
    pub(in crate::world) fn last_holder(&mut self) -> Option<Node> {
        // Whoever else asks, and when, must not matter.
        self.settle_ledger();
        let holders = self.holders.as_ref()?;
        holders.last(|node| self.ledger.copy_lost(node))
    }

    /// The next after the leader, by number, that runs.
    pub(in crate::world) fn follower(&self) -> Option<Node> {
        let size = self.plan.cluster.replicas;
        let leader = self.roles.latest();
        let after = leader.map_or(0, |leader| leader.0 + 1);
        let others = (0..size).map(|step| Node((after + step) % size));
        let mut running = others.filter(|node| self.machines[usize::from(node.0)].runs());
        running.find(|node| Some(*node) != leader)
    }

    pub(in crate::world) fn of_newest_votes(
        &self,
        among: &[Node],
        acknowledged: bool,
    ) -> Vec<Node> {
        let votes = self.votes.as_ref();
        votes.map_or_else(Vec::new, |votes| votes.of_newest(among, acknowledged))
    }

    fn cuts(&mut self, partition: &Partition) -> Vec<(Port, Port)> {
        let sides = match partition {
            Partition::Groups(sides) => sides,
            Partition::Cut {
                cut,
                order,
                clients,
            } => {
                let leader = self.roles.latest();
                if cut.parts_leader() {
                    let first = match cut {
                        Cut::Constrained => order.last(),
                        _ => order.first(),
                    };
                    self.roles.named = leader.or(first.copied());
                }
                let parties = Parties {
                    order,
                    with_leader: clients,
                    clients: self.plan.workload.clients,
                    leader,
                };
                return partition::links(*cut, parties);
            }
        };
        let mut groups: Vec<Vec<Port>> = Vec::new();
        for side in sides {
            let mut group: Vec<Port> = side
                .clients
                .iter()
                .map(|client| self.stage.client_port(client.0))
                .collect();
            for who in &side.replicas {
                group.extend(ports(&self.resolve(who)));
            }
            // Whom an earlier side has is not on this one as well.
            group.retain(|port| !groups.iter().any(|other| other.contains(port)));
            group.sort_unstable();
            group.dedup();
            groups.push(group);
        }
        partition::between(&groups, self.plan.cluster.replicas)
    }
}

fn ports(nodes: &[Node]) -> Vec<Port> {
    nodes.iter().map(|node| Port(u16::from(node.0))).collect()
}

/// Whether nothing is left of it that could end.
const fn is_instant(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Campaign(_)
            | Fault::Snapshot(_)
            | Fault::BitRot { .. }
            | Fault::SectorError { .. }
            | Fault::MisdirectedWrite(_)
            | Fault::ClockJump { .. }
    )
}

const fn is_of_the_disk(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::SyncFailure { .. }
            | Fault::WriteFailure { .. }
            | Fault::ReadFailure { .. }
            | Fault::DiskFull(_)
            | Fault::SlowDisk { .. }
            | Fault::LateWrites { .. }
            | Fault::DiskStall(_)
    )
}
