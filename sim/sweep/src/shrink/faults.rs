//! Simplifies single faults: fewer target replicas or clients, and less randomness. `edits` removes
//! whole faults.

use synod_scenario::fault::{
    Burst, CrashTiming, Fault, LinkFault, MessageFault, MessageFilter, Partition, Reconfiguration,
    ReplicaTarget, Side, UnsyncedSurvival,
};
use synod_scenario::plan::{Plan, Verb};

/// Returns the selector of a process, disk or clock fault.
#[must_use]
pub const fn target_mut(fault: &mut Fault) -> Option<&mut ReplicaTarget> {
    match fault {
        Fault::Partition(_)
        | Fault::Links { .. }
        | Fault::Messages { .. }
        | Fault::Reconfigure(_)
        | Fault::RaiseVersion(_)
        | Fault::Burst(_)
        | Fault::Before(..) => None,
        Fault::OnFiles(_, fault) => target_mut(fault),
        Fault::Kill { who, .. }
        | Fault::PowerLoss { who, .. }
        | Fault::Campaign(who)
        | Fault::Snapshot(who)
        | Fault::Replace(who)
        | Fault::Reformat(who)
        | Fault::Upgrade(who)
        | Fault::Rollback(who)
        | Fault::Transfer(who)
        | Fault::Pause(who)
        | Fault::Suspend(who)
        | Fault::SlowCpu { who, .. }
        | Fault::SyncFailure { who, .. }
        | Fault::WriteFailure { who, .. }
        | Fault::ReadFailure { who, .. }
        | Fault::DiskFull(who)
        | Fault::SlowDisk { who, .. }
        | Fault::LateWrites { who, .. }
        | Fault::DiskStall(who)
        | Fault::BitRot { who, .. }
        | Fault::SectorError { who, .. }
        | Fault::MisdirectedWrite(who)
        | Fault::Diverge(who)
        | Fault::DiskLoss(who)
        | Fault::ClockJump { who, .. }
        | Fault::ClockDrift { who, .. } => Some(who),
    }
}

/// Returns the fault at index `place`, counting the nemesis faults before the scripted ones.
#[must_use]
pub fn fault_mut(plan: &mut Plan, place: usize) -> Option<&mut Fault> {
    let scripted = plan
        .script
        .iter_mut()
        .filter_map(|step| match &mut step.verb {
            Verb::Inject { fault, .. } => Some(fault),
            _ => None,
        });
    plan.nemesis
        .iter_mut()
        .map(|timed| &mut timed.fault)
        .chain(scripted)
        .nth(place)
}

/// Returns plans in which one fault has fewer targets or less randomness.
#[must_use]
pub fn simpler_faults(plan: &Plan) -> Vec<Plan> {
    let mut all = Vec::new();
    for (place, fault) in plan.faults().enumerate() {
        for simpler in simpler(fault) {
            let mut left = plan.clone();
            *fault_mut(&mut left, place).expect("the index is that of a fault") = simpler;
            all.push(left);
        }
    }
    all
}

fn simpler(fault: &Fault) -> Vec<Fault> {
    let mut all = Vec::new();
    match fault {
        Fault::Partition(Partition::Groups(sides)) => {
            all.extend(
                smaller_sides(sides)
                    .into_iter()
                    .map(|sides| Fault::Partition(Partition::Groups(sides))),
            );
        }
        Fault::Partition(Partition::Cut {
            cut,
            order,
            clients,
        }) if !clients.is_empty() => {
            all.extend(fewer(clients).into_iter().map(|clients| {
                Fault::Partition(Partition::Cut {
                    cut: *cut,
                    order: order.clone(),
                    clients,
                })
            }));
        }
        Fault::Partition(_) => {}
        Fault::Reconfigure(change) => {
            let changes = simpler_changes(change).into_iter();
            all.extend(changes.map(|change| Fault::Reconfigure(Box::new(change))));
        }
        Fault::Burst(burst) => {
            let halves = [
                Burst {
                    operations: burst.operations.div_ceil(2),
                    ..*burst
                },
                Burst {
                    concurrency: burst.concurrency.div_ceil(2),
                    ..*burst
                },
            ];
            all.extend(
                halves
                    .into_iter()
                    .filter(|it| it != burst)
                    .map(Fault::Burst),
            );
        }
        Fault::Before(moment, fault) => {
            all.push((**fault).clone());
            let later = |fault| Fault::Before(moment.clone(), Box::new(fault));
            all.extend(simpler(fault).into_iter().map(later));
        }
        Fault::Links {
            from,
            to,
            fault: LinkFault::Clog | LinkFault::Slow(_),
        }
        | Fault::Messages {
            aim: MessageFilter { from, to, .. },
            ..
        } => {
            for (ends, smaller) in [(true, fewer_of(from)), (false, fewer_of(to))] {
                for who in smaller {
                    let mut left = fault.clone();
                    match &mut left {
                        Fault::Links { from, to, .. } => *(if ends { from } else { to }) = who,
                        Fault::Messages { aim, .. } => {
                            *(if ends { &mut aim.from } else { &mut aim.to }) = who;
                        }
                        _ => continue,
                    }
                    all.push(left);
                }
            }
        }
        other => {
            for who in other.target().map(fewer_of).unwrap_or_default() {
                let mut left = other.clone();
                if let Some(all) = target_mut(&mut left) {
                    *all = who;
                }
                all.push(left);
            }
        }
    }
    all.extend(less_random(fault));
    all
}

/// Returns variants of a membership change that lack one key, or one replica of a list.
fn simpler_changes(change: &Reconfiguration) -> Vec<Reconfiguration> {
    let omissions: [fn(&mut Reconfiguration); 5] = [
        |change| change.force = false,
        |change| change.shut_down = false,
        |change| change.learners = None,
        |change| change.add = None,
        |change| change.remove = None,
    ];
    let mut all = Vec::new();
    for omit in omissions {
        let mut left = change.clone();
        omit(&mut left);
        if left != *change && left.selectors().next().is_some() {
            all.push(left);
        }
    }
    for (place, (_, who)) in change.selectors().enumerate() {
        for smaller in fewer_of(who) {
            let mut left = change.clone();
            *left
                .selectors_mut()
                .nth(place)
                .expect("a copy has the same selectors") = smaller;
            all.push(left);
        }
    }
    all
}

/// Returns variants of `fault` with less randomness.
fn less_random(fault: &Fault) -> Vec<Fault> {
    match fault {
        Fault::PowerLoss {
            who,
            keep: UnsyncedSurvival::Any,
            boundary,
        } => [UnsyncedSurvival::Nothing, UnsyncedSurvival::Everything]
            .map(|keep| Fault::PowerLoss {
                who: who.clone(),
                keep,
                boundary: boundary.clone(),
            })
            .into(),
        Fault::PowerLoss {
            who,
            keep,
            boundary,
        } if *boundary != CrashTiming::Now => {
            vec![Fault::PowerLoss {
                who: who.clone(),
                keep: *keep,
                boundary: CrashTiming::Now,
            }]
        }
        Fault::Kill { who, boundary } if *boundary != CrashTiming::Now => {
            vec![Fault::Kill {
                who: who.clone(),
                boundary: CrashTiming::Now,
            }]
        }
        Fault::Messages {
            aim,
            fault: MessageFault::Lose(1..1_000_000),
        } => {
            vec![Fault::Messages {
                aim: aim.clone(),
                fault: MessageFault::Lose(1_000_000),
            }]
        }
        Fault::SyncFailure {
            who,
            ppm: 1..1_000_000,
        } => {
            vec![Fault::SyncFailure {
                who: who.clone(),
                ppm: 1_000_000,
            }]
        }
        Fault::WriteFailure {
            who,
            ppm: 1..1_000_000,
        } => {
            vec![Fault::WriteFailure {
                who: who.clone(),
                ppm: 1_000_000,
            }]
        }
        Fault::ReadFailure {
            who,
            ppm: 1..1_000_000,
        } => {
            vec![Fault::ReadFailure {
                who: who.clone(),
                ppm: 1_000_000,
            }]
        }
        _ => Vec::new(),
    }
}

/// Returns every copy of `list` that lacks one element.
fn fewer<T: Clone>(list: &[T]) -> Vec<Vec<T>> {
    (0..list.len())
        .map(|gone| {
            let mut left = list.to_vec();
            left.remove(gone);
            left
        })
        .collect()
}

fn fewer_of(who: &ReplicaTarget) -> Vec<ReplicaTarget> {
    match who {
        ReplicaTarget::Nodes(nodes) if nodes.len() > 1 => {
            fewer(nodes).into_iter().map(ReplicaTarget::Nodes).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns every copy of a partition's sides that lacks one client or one replica.
fn smaller_sides(sides: &[Side]) -> Vec<Vec<Side>> {
    let mut all = Vec::new();
    for (place, side) in sides.iter().enumerate() {
        let mut with = |side: Side| {
            let mut left = sides.to_vec();
            left[place] = side;
            all.push(left);
        };
        for clients in fewer(&side.clients) {
            with(Side {
                clients,
                ..side.clone()
            });
        }
        for (at, who) in side.replicas.iter().enumerate() {
            for who in fewer_of(who) {
                let mut replicas = side.replicas.clone();
                replicas[at] = who;
                with(Side {
                    replicas,
                    ..side.clone()
                });
            }
        }
    }
    all
}
