//! Resolves a fault of a scenario into a fault of a plan.
//!
//! This draws the ranges, picks replicas and clients, and turns a partition shape into sides or an
//! order of replicas. Roles such as `leader` are kept, and the run resolves them when the fault
//! starts.

use synod_adapter::ids::REPLICAS_MAX;
use synod_adapter::ids::{Client, Node};

use crate::fault::{
    Burst, CrashTiming, DiskTriggerOp, Fault, LinkFault, MessageFault, MessageFilter, Partition,
    PartitionShape, Reconfiguration, ReplicaTarget, SectorSelection, Side, Trigger,
};
use crate::fault_form::{
    BitRotForm, ClientAssignment, ClientShare, PartitionForm, ReconfigureForm, WhenForm,
};
use crate::message_fault_form::MessageFilterForm;
use crate::message_kinds::MessageKinds;
use crate::plan::rng::PlanStream;
use crate::select::{ReplicaSelection, SideMember};
use crate::step_form::FaultForm;
use crate::units::Count;
use crate::value::{Choice, Ranged};

/// The replicas and clients that a fault can target.
pub struct Targets<'a> {
    /// All replicas.
    pub all: &'a [Node],
    /// The replicas whose disks may be corrupted or lost.
    pub victims: &'a [Node],
    /// The replicas that are healed after the fault phase.
    pub core: &'a [Node],
    /// The number of workload clients.
    pub clients: u16,
}

impl Targets<'_> {
    /// Draws a concrete fault, or returns `None` if the corruption budget or the cluster size
    /// leaves it without a target.
    pub fn draw(&self, form: &FaultForm, die: &mut PlanStream<'_>) -> Option<Fault> {
        // A cluster of one or two has an empty minority, which a reproducer cannot express.
        let is_empty =
            |who: &ReplicaTarget| matches!(who, ReplicaTarget::Nodes(nodes) if nodes.is_empty());
        let has_targets = |fault: &Fault| match fault.without_trigger() {
            Fault::Reconfigure(change) => change
                .selectors()
                .all(|(key, who)| key == "learners" || !is_empty(who)),
            _ => !fault.any_target(is_empty),
        };
        self.fault(form, die).filter(has_targets)
    }

    fn fault(&self, form: &FaultForm, die: &mut PlanStream<'_>) -> Option<Fault> {
        Some(match form {
            FaultForm::Qualified(form, qualifiers) => {
                let mut fault = self.fault(form, die)?;
                if !qualifiers.files.is_empty() {
                    fault = Fault::OnFiles(qualifiers.files.clone(), Box::new(fault));
                }
                with_trigger(qualifiers.when.as_ref(), fault, die)
            }
            FaultForm::Burst(form) => {
                let mut count =
                    |it| u32::try_from(die.value(it)).expect("a validated count fits in a u32");
                Fault::Burst(Burst {
                    operations: count(&form.operations),
                    concurrency: count(&form.concurrency),
                    hot: die.choice(&form.hot),
                })
            }
            FaultForm::Partition(form) => {
                let cut = Fault::Partition(self.partition(&form.0, die)?);
                with_trigger(form.0.when.as_ref(), cut, die)
            }
            FaultForm::Kill(form) => Fault::Kill {
                who: self.resolve(&form.0.replicas, die),
                boundary: boundary(&form.0.boundary, &form.0.deaths, form.0.when.as_ref(), die),
            },
            FaultForm::PowerLoss(form) => Fault::PowerLoss {
                who: self.resolve(&form.0.replicas, die),
                keep: die.choice(&form.0.keep),
                boundary: boundary(&form.0.boundary, &form.0.deaths, form.0.when.as_ref(), die),
            },
            FaultForm::Campaign(form) => Fault::Campaign(self.resolve(&form.0.replicas, die)),
            FaultForm::Snapshot(form) => Fault::Snapshot(self.resolve(&form.0.replicas, die)),
            FaultForm::Reconfigure(form) => Fault::Reconfigure(Box::new(self.change(form, die))),
            FaultForm::Replace(form) => Fault::Replace(self.resolve(&form.0.replicas, die)),
            FaultForm::Reformat(form) => {
                Fault::Reformat(self.resolve_victims(&form.0.replicas, die)?)
            }
            FaultForm::Upgrade(form) => Fault::Upgrade(self.resolve(&form.0.replicas, die)),
            FaultForm::Rollback(form) => Fault::Rollback(self.resolve(&form.0.replicas, die)),
            FaultForm::RaiseVersion(version) => Fault::RaiseVersion(draw_version(version, die)),
            FaultForm::Transfer(form) => Fault::Transfer(self.resolve(&form.0.replicas, die)),
            FaultForm::Pause(form) => {
                let who = self.resolve(&form.0.replicas, die);
                if die.choice(&form.0.suspended) {
                    Fault::Suspend(who)
                } else {
                    Fault::Pause(who)
                }
            }
            FaultForm::SlowCpu(form) => Fault::SlowCpu {
                who: self.resolve(&form.0.replicas, die),
                by: die.span(&form.0.by),
            },
            FaultForm::Clog(form) => {
                let clog = self.links(&form.from, &form.to, die, |_| LinkFault::Clog);
                with_trigger(form.when.as_ref(), clog, die)
            }
            FaultForm::SlowLink(form) => {
                let slow = |die: &mut PlanStream<'_>| LinkFault::Slow(die.span(&form.by));
                let slow = self.links(&form.from, &form.to, die, slow);
                with_trigger(form.when.as_ref(), slow, die)
            }
            FaultForm::Lose(form) => self.messages(form.aim(), die, |die| {
                MessageFault::Lose(ppm(die.value(&form.rate)))
            }),
            FaultForm::Duplicate(form) => {
                self.messages(form.aim(), die, |die| MessageFault::Duplicate {
                    ppm: ppm(die.value(&form.rate)),
                    later: die.span(&form.later),
                })
            }
            FaultForm::Corrupt(form) => self.messages(form.aim(), die, |die| {
                MessageFault::Corrupt(ppm(die.value(&form.rate)))
            }),
            FaultForm::Delay(form) => self.messages(form.aim(), die, |die| {
                MessageFault::Delay(die.span(&form.by))
            }),
            FaultForm::HoldBack(form) => self.messages(form.aim(), die, |die| {
                MessageFault::HoldBack(die.choice(&form.until))
            }),
            FaultForm::SyncFailure(form) => Fault::SyncFailure {
                who: self.resolve(&form.0.replicas, die),
                ppm: ppm(die.value(&form.0.rate)),
            },
            FaultForm::WriteFailure(form) => Fault::WriteFailure {
                who: self.resolve(&form.0.replicas, die),
                ppm: ppm(die.value(&form.0.rate)),
            },
            FaultForm::ReadFailure(form) => Fault::ReadFailure {
                who: self.resolve(&form.0.replicas, die),
                ppm: ppm(die.value(&form.0.rate)),
            },
            FaultForm::DiskFull(form) => Fault::DiskFull(self.resolve(&form.0.replicas, die)),
            FaultForm::SlowDisk(form) => Fault::SlowDisk {
                who: self.resolve(&form.0.replicas, die),
                by: die.span(&form.0.by),
            },
            FaultForm::LateWrites(form) => Fault::LateWrites {
                who: self.resolve(&form.0.replicas, die),
                by: die.span(&form.0.by),
            },
            FaultForm::DiskStall(form) => Fault::DiskStall(self.resolve(&form.0.replicas, die)),
            FaultForm::BitRot(form) => {
                let who = self.resolve_victims(&form.0.replicas, die)?;
                let spots = spots(&form.0, die);
                Fault::BitRot { who, spots }
            }
            FaultForm::SectorError(form) => {
                let who = self.resolve_victims(&form.0.replicas, die)?;
                let spots = spots(&form.0, die);
                Fault::SectorError { who, spots }
            }
            FaultForm::MisdirectedWrite(form) => {
                Fault::MisdirectedWrite(self.resolve_victims(&form.0.replicas, die)?)
            }
            FaultForm::Diverge(form) => {
                Fault::Diverge(self.resolve_victims(&form.0.replicas, die)?)
            }
            FaultForm::DiskLoss(form) => {
                Fault::DiskLoss(self.resolve_victims(&form.0.replicas, die)?)
            }
            FaultForm::ClockJump(form) => Fault::ClockJump {
                who: self.resolve(&form.replicas, die),
                by: die.value(&form.by),
            },
            FaultForm::ClockDrift(form) => {
                let ppm =
                    i32::try_from(die.value(&form.rate)).expect("a validated drift fits in an i32");
                Fault::ClockDrift {
                    who: self.resolve(&form.replicas, die),
                    ppm,
                }
            }
        })
    }

    fn change(&self, form: &ReconfigureForm, die: &mut PlanStream<'_>) -> Reconfiguration {
        let mut resolve =
            |select: &Option<ReplicaSelection>| Some(self.resolve(select.as_ref()?, die));
        Reconfiguration {
            voters: resolve(&form.voters),
            learners: resolve(&form.learners),
            add: resolve(&form.add),
            remove: resolve(&form.remove),
            force: die.choice(&form.force),
            shut_down: die.choice(&form.shut_down),
        }
    }

    /// Resolves a selector to a list of replicas, or to a role.
    fn resolve(&self, select: &ReplicaSelection, die: &mut PlanStream<'_>) -> ReplicaTarget {
        match select {
            ReplicaSelection::All => ReplicaTarget::Nodes(self.all.to_vec()),
            ReplicaSelection::Any => ReplicaTarget::Nodes(die.sample(self.all, 1)),
            ReplicaSelection::Leader => ReplicaTarget::Leader,
            ReplicaSelection::Others => ReplicaTarget::Others,
            ReplicaSelection::Follower => ReplicaTarget::Follower,
            ReplicaSelection::Minority => {
                ReplicaTarget::Nodes(die.sample(self.all, self.all.len().saturating_sub(1) / 2))
            }
            ReplicaSelection::Majority => {
                ReplicaTarget::Nodes(die.sample(self.all, self.all.len() / 2 + 1))
            }
            ReplicaSelection::Core => ReplicaTarget::Nodes(self.core.to_vec()),
            ReplicaSelection::Acknowledgers => ReplicaTarget::Acknowledgers(self.all.to_vec()),
            ReplicaSelection::Laggards => ReplicaTarget::Laggards(self.all.to_vec()),
            ReplicaSelection::LastHolder => ReplicaTarget::LastHolder,
            ReplicaSelection::Voters => ReplicaTarget::Voters,
            ReplicaSelection::Learners => ReplicaTarget::Learners,
            ReplicaSelection::Spares => ReplicaTarget::Spares,
            ReplicaSelection::Count(count) => {
                // The range is capped before the draw, so that every possible count is as likely.
                let most = i64::try_from(self.all.len()).unwrap_or(i64::MAX);
                let count = die.value(&count.map(|count| count.min(most)));
                let count = usize::try_from(count).unwrap_or(1);
                ReplicaTarget::Nodes(die.sample(self.all, count))
            }
            ReplicaSelection::Nodes(nodes) => ReplicaTarget::Nodes(nodes.clone()),
            ReplicaSelection::Pick(options) => {
                let index = die.index(options.len());
                self.resolve(&options[index], die)
            }
        }
    }

    /// Resolves the selector of a fault that destroys data, restricted to the victims. Returns
    /// `None` if no victim is selected.
    ///
    /// Counts such as `1` or `majority` refer to the victims. Most roles are allowed only if every
    /// replica is a victim.
    fn resolve_victims(
        &self,
        select: &ReplicaSelection,
        die: &mut PlanStream<'_>,
    ) -> Option<ReplicaTarget> {
        if self.victims.is_empty() {
            return None;
        }
        if self.victims.len() == self.all.len() {
            return Some(self.resolve(select, die));
        }
        match (Targets {
            all: self.victims,
            victims: self.victims,
            core: self.core,
            clients: self.clients,
        })
        .resolve(select, die)
        {
            ReplicaTarget::Nodes(mut nodes) => {
                nodes.retain(|node| self.victims.contains(node));
                Some(ReplicaTarget::Nodes(nodes))
                    .filter(|who| *who != ReplicaTarget::Nodes(Vec::new()))
            }
            by_accepts @ (ReplicaTarget::Acknowledgers(_) | ReplicaTarget::Laggards(_)) => {
                Some(by_accepts)
            }
            // These roles may resolve to a replica that is no victim. Within the budget, a value
            // either has another copy, or its last holder is no victim.
            ReplicaTarget::All
            | ReplicaTarget::Leader
            | ReplicaTarget::Others
            | ReplicaTarget::Follower
            | ReplicaTarget::LastHolder
            | ReplicaTarget::Voters
            | ReplicaTarget::Learners
            | ReplicaTarget::Spares => None,
        }
    }

    /// Resolves the selector for one end of a set of links. `all` stays a role.
    fn resolve_link_end(
        &self,
        select: &ReplicaSelection,
        die: &mut PlanStream<'_>,
    ) -> ReplicaTarget {
        if *select == ReplicaSelection::All {
            ReplicaTarget::All
        } else {
            self.resolve(select, die)
        }
    }

    fn links(
        &self,
        from: &ReplicaSelection,
        to: &ReplicaSelection,
        die: &mut PlanStream<'_>,
        fault: impl FnOnce(&mut PlanStream<'_>) -> LinkFault,
    ) -> Fault {
        Fault::Links {
            from: self.resolve_link_end(from, die),
            to: self.resolve_link_end(to, die),
            fault: fault(die),
        }
    }

    fn messages(
        &self,
        aim: MessageFilterForm<'_>,
        die: &mut PlanStream<'_>,
        fault: impl FnOnce(&mut PlanStream<'_>) -> MessageFault,
    ) -> Fault {
        let aim = MessageFilter {
            from: self.resolve_link_end(aim.from, die),
            to: self.resolve_link_end(aim.to, die),
            kinds: pick_kinds(aim.kind, die),
            nth: aim
                .nth
                .map(|nth| u32::try_from(die.value(nth)).unwrap_or(u32::MAX)),
        };
        Fault::Messages {
            aim,
            fault: fault(die),
        }
    }

    fn partition(&self, form: &PartitionForm, die: &mut PlanStream<'_>) -> Option<Partition> {
        if let Some(Choice(cuts)) = &form.shape {
            let cuts: Vec<PartitionShape> = cuts
                .iter()
                .copied()
                .filter(|cut| usize::from(cut.min_replicas()) <= self.all.len())
                .collect();
            let cut = match cuts.as_slice() {
                [] => return None,
                [only] => *only,
                several => several[die.index(several.len())],
            };
            return Some(match &form.order {
                Some(order) => Partition::Cut {
                    cut,
                    order: order.0.clone(),
                    clients: match &form.clients {
                        Some(ClientAssignment::Named(clients)) => clients.0.clone(),
                        Some(ClientAssignment::Share(_)) | None => Vec::new(),
                    },
                },
                None => self.cut(cut, form.clients.as_ref(), die),
            });
        }
        let side = |members: &Vec<SideMember>| {
            let mut side = Side::default();
            for member in members {
                match member {
                    SideMember::Client(client) => side.clients.push(*client),
                    SideMember::Replicas(select) => {
                        side.replicas.push(self.resolve_without_draw(select))
                    }
                }
            }
            side
        };
        let sides = form.groups.iter().flatten().map(side).collect();
        Some(Partition::Groups(sides))
    }

    /// Resolves a selector without randomness. A selector that would need a draw, such as `any`,
    /// matches all replicas.
    pub fn resolve_without_draw(&self, select: &ReplicaSelection) -> ReplicaTarget {
        match select {
            ReplicaSelection::All
            | ReplicaSelection::Any
            | ReplicaSelection::Minority
            | ReplicaSelection::Majority
            | ReplicaSelection::Count(_)
            | ReplicaSelection::Pick(_) => ReplicaTarget::All,
            ReplicaSelection::Leader => ReplicaTarget::Leader,
            ReplicaSelection::Others => ReplicaTarget::Others,
            ReplicaSelection::Follower => ReplicaTarget::Follower,
            ReplicaSelection::Core => ReplicaTarget::Nodes(self.core.to_vec()),
            ReplicaSelection::Acknowledgers => ReplicaTarget::Acknowledgers(all_replicas()),
            ReplicaSelection::Laggards => ReplicaTarget::Laggards(all_replicas()),
            ReplicaSelection::LastHolder => ReplicaTarget::LastHolder,
            ReplicaSelection::Voters => ReplicaTarget::Voters,
            ReplicaSelection::Learners => ReplicaTarget::Learners,
            ReplicaSelection::Spares => ReplicaTarget::Spares,
            ReplicaSelection::Nodes(nodes) => ReplicaTarget::Nodes(nodes.clone()),
        }
    }

    /// Draws the positions of the replicas and clients in a partition of this shape.
    fn cut(
        &self,
        cut: PartitionShape,
        parted: Option<&ClientAssignment>,
        die: &mut PlanStream<'_>,
    ) -> Partition {
        let order = die.shuffled(self.all);
        let minority = match cut {
            PartitionShape::Halves => 1 + die.index(((order.len() - 1) / 2).max(1)),
            _ => 1,
        };
        let all = 0..self.clients;
        let in_minority: Vec<bool> = match parted {
            _ if !cut.draws_clients() => Vec::new(),
            Some(ClientAssignment::Share(ClientShare::All)) => all.map(|_| true).collect(),
            Some(ClientAssignment::Share(ClientShare::None)) => all.map(|_| false).collect(),
            Some(ClientAssignment::Share(ClientShare::Half)) => {
                let all_clients: Vec<u16> = all.clone().collect();
                let half = die.sample(&all_clients, all_clients.len().div_ceil(2));
                all.map(|client| half.contains(&client)).collect()
            }
            Some(ClientAssignment::Named(_)) | None => all.map(|_| die.index(2) == 0).collect(),
        };
        let clients = |side: bool| {
            (0..self.clients)
                .map(Client)
                .zip(&in_minority)
                .filter(|(_, with)| **with == side)
                .map(|(client, _)| client)
                .collect::<Vec<_>>()
        };
        if !cut.is_plain_split() {
            return Partition::Cut {
                cut,
                clients: clients(true),
                order,
            };
        }
        let side = |nodes: &[Node], clients: Vec<Client>| {
            let mut nodes = nodes.to_vec();
            nodes.sort_unstable();
            let replicas = nodes
                .into_iter()
                .map(|node| ReplicaTarget::Nodes(vec![node]));
            Side {
                replicas: replicas.collect(),
                clients,
            }
        };
        Partition::Groups(vec![
            side(&order[..minority], clients(true)),
            side(&order[minority..], clients(false)),
        ])
    }
}

/// Returns the replicas of the largest possible cluster.
fn all_replicas() -> Vec<Node> {
    (0..REPLICAS_MAX).map(Node).collect()
}

/// Draws a software version or a cluster version.
pub(super) fn draw_version(version: &Ranged<Count>, die: &mut PlanStream<'_>) -> u32 {
    u32::try_from(die.value(version)).expect("a validated version fits in a u32")
}

fn ppm(value: i64) -> u32 {
    u32::try_from(value).expect("a validated rate fits in a u32")
}

fn saturating_u8(value: i64) -> u8 {
    u8::try_from(value).unwrap_or(u8::MAX)
}

fn spots(form: &BitRotForm, die: &mut PlanStream<'_>) -> SectorSelection {
    SectorSelection {
        sectors: saturating_u8(die.value(&form.sectors)),
        files: form.files.clone(),
        tail: die.choice(&form.tail),
    }
}

/// Picks one of the alternative sets of message kinds.
fn pick_kinds(kinds: &MessageKinds, die: &mut PlanStream<'_>) -> Vec<String> {
    die.pick(&kinds.0).cloned().unwrap_or_default()
}

/// Attaches the `when` trigger to the fault, if there is one.
fn with_trigger(when: Option<&WhenForm>, fault: Fault, die: &mut PlanStream<'_>) -> Fault {
    match when {
        Some(when) => Fault::Before(draw_trigger(when, die), Box::new(fault)),
        None => fault,
    }
}

fn draw_trigger(when: &WhenForm, die: &mut PlanStream<'_>) -> Trigger {
    let file = when.file.clone().unwrap_or_default();
    match when {
        WhenForm {
            sends: Some(kinds), ..
        } => Trigger::Send(pick_kinds(kinds, die)),
        WhenForm {
            disk: Some(disk), ..
        } => match die.choice(disk) {
            DiskTriggerOp::SyncDir => Trigger::Disk(DiskTriggerOp::SyncDir, String::new()),
            work => Trigger::Disk(work, file),
        },
        WhenForm {
            moment: Some(moment),
            ..
        } => die.choice(moment),
        _ => Trigger::Sync(file),
    }
}

/// Draws the point at which a process crashes. For a crash in recovery, also draws the number of
/// consecutive boots that crash.
fn boundary(
    words: &Choice<CrashTiming>,
    deaths: &Ranged<Count>,
    when: Option<&WhenForm>,
    die: &mut PlanStream<'_>,
) -> CrashTiming {
    if let Some(when) = when {
        return CrashTiming::Before(draw_trigger(when, die));
    }
    match die.choice(words) {
        CrashTiming::InRecovery { .. } => CrashTiming::InRecovery {
            deaths: saturating_u8(die.value(deaths)),
        },
        other => other,
    }
}
