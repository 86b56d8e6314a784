//! Resolves a fault of a scenario into a fault of a plan.
//!
//! This draws the ranges, picks replicas and clients, and turns a partition shape into sides or an
//! order of replicas. Roles such as `leader` are kept, and the run resolves them when the fault
//! starts.

use synod_adapter::ids::{Client, Node, REPLICAS_MAX};

use crate::fault::{CrashTiming, Fault, Partition, PartitionShape, ReplicaTarget, Side};
use crate::fault_spec::{FaultSpec, Value};
use crate::fault_template::{CrashPointForm, FaultTemplate, Options};
use crate::kinds::Trait;
use crate::partition_form::{ClientAssignment, ClientShare, PartitionForm};
use crate::plan::rng::PlanStream;
use crate::select::{ReplicaSelection, SideMember};
use crate::units::{Count, Time};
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
    pub(crate) fn draw_fault(
        &self,
        template: &FaultTemplate,
        die: &mut PlanStream<'_>,
    ) -> Option<Fault> {
        let (kind, mut values) = (template.kind, Vec::new());
        for (key, options) in &template.keys {
            let value = match options {
                Options::Range { range, bare: true } => Value::Number(die.value(range).into()),
                Options::Range { range, .. } => {
                    Value::Number(die.value(&range.cast::<Time>()).into())
                }
                Options::Replicas(select) => Value::Replicas(match *key {
                    "from" | "to" => self.resolve_link_end(select, die),
                    "replicas" if kind.has(Trait::DestroysData) => {
                        self.resolve_victims(select, die)?
                    }
                    _ => self.resolve(select, die),
                }),
                Options::Pick(options) => match die.pick(options) {
                    Some(value) => value.clone(),
                    None => continue,
                },
                Options::Partition(form) => Value::Partition(self.partition(form, die)?),
                Options::CrashPoint(crash) => Value::Timing(crash_timing(crash, die)),
            };
            values.push((*key, value));
        }
        let spec = FaultSpec::new(kind, values);
        // A cluster of one or two has an empty minority, which a reproducer cannot express.
        let is_empty = |(key, who): (&str, &ReplicaTarget)| {
            key != "learners" && matches!(who, ReplicaTarget::Nodes(nodes) if nodes.is_empty())
        };
        let has_targets = !spec.selections().into_iter().any(is_empty);
        let when = template.when.as_ref().map(|when| when.draw(die));
        has_targets.then_some(Fault { spec, when })
    }

    /// Resolves a selector to a list of replicas, or to a role.
    fn resolve(&self, select: &ReplicaSelection, die: &mut PlanStream<'_>) -> ReplicaTarget {
        match select {
            ReplicaSelection::All => ReplicaTarget::Nodes(self.all.to_vec()),
            ReplicaSelection::Any => ReplicaTarget::Nodes(die.sample(self.all, 1)),
            ReplicaSelection::Minority => {
                ReplicaTarget::Nodes(die.sample(self.all, self.all.len().saturating_sub(1) / 2))
            }
            ReplicaSelection::Majority => {
                ReplicaTarget::Nodes(die.sample(self.all, self.all.len() / 2 + 1))
            }
            ReplicaSelection::Acknowledgers => ReplicaTarget::Acknowledgers(self.all.to_vec()),
            ReplicaSelection::Laggards => ReplicaTarget::Laggards(self.all.to_vec()),
            ReplicaSelection::Count(count) => {
                // The range is capped before the draw, so that every possible count is as likely.
                let most = i64::try_from(self.all.len()).unwrap_or(i64::MAX);
                let count = die.value(&count.map(|count| count.min(most)));
                let count = usize::try_from(count).unwrap_or(1);
                ReplicaTarget::Nodes(die.sample(self.all, count))
            }
            ReplicaSelection::Pick(options) => {
                let index = die.index(options.len());
                self.resolve(&options[index], die)
            }
            _ => self.resolve_fixed(select),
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
        let among_victims = Targets {
            all: self.victims,
            ..*self
        };
        match among_victims.resolve(select, die) {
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
            | ReplicaTarget::Spares
            | ReplicaTarget::Triggered => None,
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

    fn partition(&self, form: &PartitionForm, die: &mut PlanStream<'_>) -> Option<Partition> {
        if let (Some(Choice(cuts)), None) = (&form.shape, &form.groups) {
            let cuts: Vec<PartitionShape> = cuts
                .iter()
                .copied()
                .filter(|cut| usize::from(cut.min_replicas()) <= self.all.len())
                .collect();
            let cut = *die.pick(&cuts)?;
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
                    SideMember::Replicas(select) if !form.is_one_way() => {
                        side.replicas.push(self.resolve_fixed(select))
                    }
                    SideMember::Replicas(select) => match self.resolve_link_end(select, die) {
                        // A reproducer lists the names of a side one by one.
                        ReplicaTarget::Nodes(nodes) => {
                            let each = nodes.into_iter().map(|it| ReplicaTarget::Nodes(vec![it]));
                            side.replicas.extend(each);
                        }
                        role => side.replicas.push(role),
                    },
                }
            }
            side
        };
        let mut sides = Vec::from_iter(form.groups.iter().flatten().map(side));
        let is_one_way = form.is_one_way();
        if is_one_way {
            self.separate_ends(form, &mut sides, die);
        }
        // A cluster of one or two has an empty minority.
        (!sides.contains(&Side::default())).then_some(Partition::Groups { sides, is_one_way })
    }

    /// Draws one end of a one-way partition again, if both `ends` are the same replica by chance.
    fn separate_ends(&self, form: &PartitionForm, ends: &mut [Side], die: &mut PlanStream<'_>) {
        let is_named =
            |it: &SideMember| matches!(it, SideMember::Replicas(ReplicaSelection::Nodes(_)));
        let mut groups = form.groups.as_deref().unwrap_or_default().iter();
        if let Some(drawn) = groups.rposition(|end| !end.iter().all(is_named))
            && ends.iter().all(|end| *end == ends[0])
            && let [ReplicaTarget::Nodes(both)] = &mut ends[drawn].replicas[..]
            && self.all.len() > 1
        {
            let rest = Vec::from_iter(self.all.iter().copied().filter(|it| !both.contains(it)));
            *both = die.sample(&rest, 1);
        }
    }

    /// Resolves a selector without randomness. A selector that would need a draw, such as `any`,
    /// matches all replicas.
    pub(crate) fn resolve_fixed(&self, select: &ReplicaSelection) -> ReplicaTarget {
        match select {
            ReplicaSelection::Triggered => ReplicaTarget::Triggered,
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
        Partition::Groups {
            is_one_way: false,
            sides: vec![
                side(&order[..minority], clients(true)),
                side(&order[minority..], clients(false)),
            ],
        }
    }
}

/// Returns the replicas of the largest possible cluster.
fn all_replicas() -> Vec<Node> {
    (0..REPLICAS_MAX).map(Node).collect()
}

/// Draws a software version or a cluster version.
pub(crate) fn draw_version(version: &Ranged<Count>, die: &mut PlanStream<'_>) -> u32 {
    u32::try_from(die.value(version)).expect("a validated version fits in a u32")
}

/// Draws the point at which a process crashes. For a crash in recovery, also draws the number of
/// consecutive boots that crash.
fn crash_timing(crash: &CrashPointForm, die: &mut PlanStream<'_>) -> CrashTiming {
    if let Some(when) = &crash.when {
        return CrashTiming::Before(when.draw(die));
    }
    match die.choice(&crash.boundary) {
        CrashTiming::InRecovery { .. } => CrashTiming::InRecovery {
            deaths: u8::try_from(die.value(&crash.deaths)).unwrap_or(u8::MAX),
        },
        other => other,
    }
}
