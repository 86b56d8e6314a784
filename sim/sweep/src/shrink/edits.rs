//! Derives smaller plans: with fewer entries, clients, operations or replicas, or in less time.
//!
//! Random decisions are keyed by what they decide, so the remaining parts of a plan behave as
//! before. A derived plan may be invalid, which the caller detects when it tries the plan.

use std::ops::Range;
use synod_scenario::plan::ExpectedLag;

use synod_adapter::ids::{Client, Endpoint, FaultNumber, Node};
use synod_adapter::time::{Instant, Span};
use synod_scenario::choices::Strategy;
use synod_scenario::choices::overrides::Override;
use synod_scenario::fault::{Fault, Partition, ReplicaTarget};
use synod_scenario::kinds::Renumber;
use synod_scenario::plan::{Distribution, Expectation, Plan, Step, TimedFault, Verb, When};

/// Returns the number of entries that can be removed individually: faults, steps, routes, overrides,
/// branches and crash points.
pub fn entry_count(plan: &Plan) -> usize {
    let is_routed = |step: &&Step| matches!(step.verb, Verb::Invoke { route: Some(_), .. });
    plan.nemesis.len()
        + plan.setup.len()
        + plan.script.len()
        + plan.script.iter().filter(is_routed).count()
        + plan.overrides.len()
        + plan.branches.len()
        + plan.crash_points.len()
}

/// Returns `plan` without the entries in `gone`, indexed in the order of [`entry_count`].
pub fn without(plan: &Plan, gone: &Range<usize>) -> Plan {
    let mut left = plan.clone();
    let mut place = 0;
    let mut stays = || {
        place += 1;
        !gone.contains(&(place - 1))
    };
    left.nemesis.retain(|_| stays());
    left.setup.retain(|_| stays());
    left.script.retain_mut(|step| {
        if let Verb::Invoke { route, .. } = &mut step.verb {
            route.take_if(|_| !stays());
        }
        stays()
    });
    left.overrides.retain(|_| stays());
    left.branches.retain(|_| stays());
    left.crash_points.retain(|_| stays());
    left
}

/// Returns a plan for each proper prefix of the script, the shortest first.
pub(crate) fn shorter_scripts(plan: &Plan) -> Vec<Plan> {
    let shorter = |length| {
        let mut left = plan.clone();
        left.script.truncate(length);
        left
    };
    (0..plan.script.len()).map(shorter).collect()
}

/// Moves each scripted fault that has a fixed time and duration to the nemesis, where it can be
/// moved, removed or merged independently of the script.
pub(crate) fn move_faults_to_nemesis(plan: &Plan) -> Plan {
    let mut left = plan.clone();
    left.script.retain(|step| {
        let (
            When::At(at),
            Verb::Inject {
                number,
                fault,
                hold: Some(hold),
            },
        ) = (&step.when, &step.verb)
        else {
            return true;
        };
        left.nemesis.push(TimedFault {
            number: *number,
            at: *at,
            hold: *hold,
            fault: fault.clone(),
        });
        false
    });
    left.nemesis.sort_by_key(|timed| timed.at);
    left
}

/// Returns plans in which one more fault has no `hold`. Such a fault lasts until the heal or is
/// instantaneous. Returns none if the script has other kinds of step, which the new step could delay.
pub(crate) fn without_hold(plan: &Plan) -> Vec<Plan> {
    let begins = |step: &Step| match (&step.when, &step.verb) {
        (When::At(at), Verb::Inject { hold: None, .. }) => Some(*at),
        _ => None,
    };
    if plan.script.iter().any(|step| begins(step).is_none()) {
        return Vec::new();
    }
    let with = |place| {
        let mut left = plan.clone();
        let TimedFault {
            number, at, fault, ..
        } = left.nemesis.remove(place);
        left.script.push(Step {
            when: When::At(at),
            verb: Verb::Inject {
                number,
                fault,
                hold: None,
            },
            line: 0,
        });
        left.script.sort_by_key(begins);
        left
    };
    (0..plan.nemesis.len()).map(with).collect()
}

/// Returns `plan` with the default strategy, which makes random decisions.
pub(crate) fn with_default_strategy(plan: &Plan) -> Plan {
    Plan {
        strategy: Strategy::default(),
        ..plan.clone()
    }
}

/// Returns `plan` with its heal at `at` and the same time after the heal. Nemesis faults are cut
/// off at `at`.
pub(crate) fn healed_at(plan: &Plan, at: Instant) -> Plan {
    let mut left = plan.clone();
    left.nemesis.retain(|timed| timed.at < at);
    for timed in &mut left.nemesis {
        timed.hold = timed.hold.min(at - timed.at);
    }
    left.end.time = at + (plan.end.time - plan.heal.at);
    left.heal.at = at;
    left
}

/// Returns `plan` with a heal that leaves no replica faulty.
pub(crate) fn fully_healed(plan: &Plan) -> Plan {
    let mut healed = plan.clone();
    healed.heal.core = (0..plan.cluster.replicas).map(Node).collect();
    healed
}

/// The smallest saving of time that is worth a run.
const MIN_TIME_SAVED: Span = Span::from_millis(100);

/// Returns plans in which the gap before one fault, or before the heal, is shorter. Everything
/// after the gap moves earlier.
pub(crate) fn shorter_gaps(plan: &Plan) -> Vec<Plan> {
    let mut all = Vec::new();
    let mut before = Instant(0);
    let times = plan
        .nemesis
        .iter()
        .map(|timed| timed.at)
        .chain([plan.heal.at]);
    for from in times {
        let gap = from - before;
        let gains = [gap.0 / 8 * 7, gap.0 / 2, gap.0 / 4];
        for by in gains.into_iter().filter(|by| *by >= MIN_TIME_SAVED.0) {
            let moved = |at: Instant| if at < from { at } else { Instant(at.0 - by) };
            let mut left = plan.clone();
            for timed in &mut left.nemesis {
                timed.at = moved(timed.at);
            }
            let at = moved(left.heal.at);
            all.push(healed_at(&left, at));
        }
        before = from;
    }
    all
}

/// A shorter wait of the script is left to the rounding of amounts.
const LONG_WAIT: Span = Span::from_millis(2000);

/// Returns plans in which one step of the script waits for a fraction of its long time, the shortest first.
pub(crate) fn shorter_waits(plan: &Plan) -> Vec<Plan> {
    let waits = plan.script.iter().enumerate();
    let waits = waits.filter_map(|(index, step)| match step.when {
        When::After(wait) if wait >= LONG_WAIT => Some((index, wait)),
        _ => None,
    });
    let shorter = |(index, wait): (usize, Span)| {
        [16, 8, 4, 2].map(|parts| {
            let mut left = plan.clone();
            left.script[index].when = When::After(Span(wait.0 / parts));
            left
        })
    };
    waits.flat_map(shorter).collect()
}

/// Returns plans in which idle clients are removed, or one more client is idle.
pub(crate) fn fewer_clients(plan: &Plan) -> Vec<Plan> {
    let workload = &plan.workload;
    let active = (0..workload.clients)
        .map(Client)
        .filter(|client| !workload.idle.contains(client));
    let mut fewer: Vec<Plan> = active
        .map(|client| {
            let mut left = plan.clone();
            left.workload.idle.push(client);
            left.workload.idle.sort_unstable();
            left
        })
        .collect();
    // Removing trailing idle clients changes nothing. Removing the others renumbers clients.
    let mut left = plan.clone();
    while let Some(last) = left
        .workload
        .idle
        .pop_if(|last| last.0 + 1 == left.workload.clients)
    {
        left.workload.clients = last.0;
        fewer.insert(0, left.clone());
    }
    if !left.workload.idle.is_empty() {
        fewer.insert(0, without_idle(plan));
    }
    fewer
}

/// Removes the idle clients. The others are renumbered, which changes their operations.
fn without_idle(plan: &Plan) -> Plan {
    let idle = &plan.workload.idle;
    let moved = |client: &Client| {
        let before = idle.iter().filter(|other| *other < client).count();
        Client(
            client.0 - u16::try_from(before).expect("the count is at most the number of clients"),
        )
    };
    let renumber = |clients: &mut Vec<Client>| {
        clients.retain(|client| !idle.contains(client));
        for client in clients {
            *client = moved(client);
        }
    };
    let mut left = plan.clone();
    left.workload.idle.clear();
    left.workload.clients -=
        u16::try_from(idle.len()).expect("the count is at most the number of clients");
    for partition in left.faults_mut().filter_map(Fault::partition_mut) {
        match partition {
            Partition::Groups { sides, .. } => {
                sides
                    .iter_mut()
                    .for_each(|side| renumber(&mut side.clients));
            }
            Partition::Cut { clients, .. } => renumber(clients),
        }
    }
    left
}

/// Returns plans with fewer operations, the fewest first.
pub(crate) fn fewer_operations(plan: &Plan) -> Vec<Plan> {
    let all = plan.workload.operations;
    let parts = [
        (0, 1),
        (1, 16),
        (1, 8),
        (1, 4),
        (1, 2),
        (3, 4),
        (7, 8),
        (15, 16),
    ];
    let mut counts: Vec<u32> = parts.iter().map(|(part, of)| all / of * part).collect();
    counts.push(all.saturating_sub(1));
    counts.sort_unstable();
    counts.dedup();
    let fewer = counts.into_iter().filter(|count| *count < all);
    fewer
        .map(|operations| {
            let mut left = plan.clone();
            left.workload.operations = operations;
            left
        })
        .collect()
}

/// The section and key of a setting, and a function that simplifies its value.
type Change = (&'static str, &'static str, fn(&mut Plan));

/// Simpler values to try for settings that differ from their defaults.
const CHANGES: [Change; 15] = [
    ("workload", "pipeline", |plan| plan.workload.pipeline = 1),
    ("workload", "keys", |plan| plan.workload.keys = 1),
    ("workload", "keys", |plan| {
        plan.workload.keys = plan.workload.keys.min(2);
    }),
    ("workload", "mix", |plan| plan.workload.mix.delete = 0),
    ("workload", "mix", |plan| plan.workload.mix.cas = 0),
    ("workload", "mix", |plan| plan.workload.mix.append = 0),
    ("workload", "mix", |plan| plan.workload.mix.put = 0),
    ("workload", "mix", |plan| plan.workload.mix.get = 0),
    ("workload", "think", |plan| {
        make_constant(&mut plan.workload.think, Some(10))
    }),
    ("workload", "think", |plan| {
        make_constant(&mut plan.workload.think, Some(100))
    }),
    ("workload", "think", |plan| {
        make_constant(&mut plan.workload.think, Some(1000))
    }),
    ("workload", "think", |plan| {
        make_constant(&mut plan.workload.think, None)
    }),
    ("disk", "access", |plan| {
        make_constant(&mut plan.disk.access, None)
    }),
    ("disk", "sync", |plan| {
        make_constant(&mut plan.disk.sync, None)
    }),
    ("network", "latency", |plan| {
        make_constant(&mut plan.network.latency, None)
    }),
];

/// Returns plans with a simpler value for one setting. `is_written` returns whether the file
/// contains a given section and key; other settings are left alone.
pub(crate) fn simpler_settings(plan: &Plan, is_written: impl Fn(&str, &str) -> bool) -> Vec<Plan> {
    let written = CHANGES
        .iter()
        .filter(|(section, key, _)| is_written(section, key));
    written
        .map(|(_, _, change)| {
            let mut left = plan.clone();
            change(&mut left);
            left
        })
        .filter(|other| other != plan)
        .collect()
}

/// Makes a distribution constant: `ms` milliseconds, or else its mean.
const fn make_constant(of: &mut Distribution, ms: Option<u64>) {
    let middle = match *of {
        Distribution::Constant(_) => return,
        Distribution::Exponential { mean, .. } => mean,
        Distribution::Uniform(low, high) => Span(low.0.midpoint(high.0)),
    };
    *of = Distribution::Constant(match ms {
        Some(ms) => Span::from_millis(ms),
        None => middle,
    });
}

/// Returns plans without two replicas and then without one, the highest-numbered first.
pub(crate) fn fewer_replicas(plan: &Plan) -> Vec<Plan> {
    let all = plan.cluster.replicas;
    let mut fewer = Vec::new();
    for one in (0..all).rev() {
        for two in (0..one).rev() {
            fewer.push([Node(two), Node(one)].to_vec());
        }
    }
    fewer.extend((0..all).rev().map(|one| vec![Node(one)]));
    fewer.retain(|gone| gone.len() < usize::from(all));
    fewer
        .iter()
        .map(|gone| without_replicas(plan, gone))
        .filter(|left| !left.cluster.founders().is_empty())
        .collect()
}

/// Returns `plan` without the replicas in `gone`. The others are renumbered.
fn without_replicas(plan: &Plan, gone: &[Node]) -> Plan {
    let stays = |node: &Node| !gone.contains(node);
    let place = |node: &Node| {
        let before = gone.iter().filter(|other| *other < node).count();
        Node(node.0 - u8::try_from(before).expect("the count is below the number of replicas"))
    };
    let renumber = |nodes: &[Node]| {
        nodes
            .iter()
            .filter(|node| stays(node))
            .map(place)
            .collect::<Vec<_>>()
    };
    let mut left = plan.clone();
    left.cluster.replicas -=
        u8::try_from(gone.len()).expect("the count is below the number of replicas");
    left.cluster.voters = plan.cluster.voters.as_deref().map(renumber);
    left.clocks = (0..)
        .map(Node)
        .zip(&plan.clocks)
        .filter(|(node, _)| stays(node))
        .map(|(_, clock)| *clock)
        .collect();
    let quorum = usize::from(left.cluster.replicas / 2 + 1);
    left.heal.core = renumber(&plan.heal.core);
    for node in (0..left.cluster.replicas).map(Node) {
        if left.heal.core.len() < quorum && !left.heal.core.contains(&node) {
            left.heal.core.push(node);
        }
    }
    left.heal.core.sort_unstable();
    left.nemesis
        .retain_mut(|timed| timed.fault.restrict(&renumber));
    left.setup.retain_mut(|fault| fault.restrict(&renumber));
    left.script.retain_mut(|step| match &mut step.verb {
        Verb::Invoke { route, .. } => {
            route.take_if(|route| !route.fault.restrict(&renumber));
            true
        }
        Verb::Inject { fault, .. } => fault.restrict(&renumber),
        Verb::Restart(who) | Verb::Resume(who) => who.restrict(&renumber),
        Verb::Expect {
            what: Expectation::Configuration(expected),
            ..
        } => {
            restrict_members(&mut expected.learners, &renumber);
            restrict_members(&mut expected.voters, &renumber)
        }
        Verb::Expect {
            what: Expectation::Lag(ExpectedLag { node, .. }),
            ..
        } => {
            let stays = stays(node);
            if stays {
                *node = place(node);
            }
            stays
        }
        // A latency limit need not hold for a smaller cluster: with two replicas, a slow follower is in every quorum.
        Verb::Expect {
            what: Expectation::WritesWithin(_) | Expectation::ReadsWithin(_),
            ..
        } => false,
        _ => true,
    });
    left.overrides.retain_mut(|one| {
        let keep = |end: &mut Endpoint| match end {
            Endpoint::Node(node) if stays(node) => {
                *node = place(node);
                true
            }
            Endpoint::Node(_) => false,
            Endpoint::Client(_) => true,
        };
        match one {
            Override::Message(name, _) => keep(&mut name.from) && keep(&mut name.to),
            Override::Disk(name, _) => {
                let stays = stays(&name.node);
                if stays {
                    name.node = place(&name.node);
                }
                stays
            }
        }
    });
    left.crash_points.retain_mut(|crash_point| {
        let node = Node(crash_point.replica - 1);
        if stays(&node) {
            crash_point.replica = place(&node).0 + 1;
        }
        stays(&node)
    });
    left
}

/// Restricts an optional selector to the remaining replicas. Returns `false` if it is set and
/// selects none of them.
fn restrict_members(who: &mut Option<ReplicaTarget>, renumber: &Renumber<'_>) -> bool {
    who.as_mut().is_none_or(|who| who.restrict(renumber))
}

/// Numbers the faults by their position in the file, so that the file can omit their numbers.
pub(crate) fn numbered_by_position(plan: &Plan) -> Plan {
    let mut left = plan.clone();
    let places = || (1..).map(FaultNumber).skip(plan.setup.len());
    for (step, place) in left.script.iter_mut().zip(places()) {
        if let Some((number, _)) = step.verb.fault_mut() {
            *number = place;
        }
    }
    for (TimedFault { number, .. }, place) in left
        .nemesis
        .iter_mut()
        .zip(places().skip(plan.script.len()))
    {
        *number = place;
    }
    left
}

/// Returns plans in which one fault has fewer targets or less randomness.
pub(crate) fn simpler_faults(plan: &Plan) -> Vec<Plan> {
    let mut all = Vec::new();
    for (place, fault) in plan.faults().enumerate() {
        for simpler in fault.simpler() {
            let mut left = plan.clone();
            let fault = left.faults_mut().nth(place);
            *fault.expect("the index is that of a fault") = simpler;
            all.push(left);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::fault::Side;
    use synod_scenario::plan::samples;

    fn nodes(numbers: &[u8]) -> Vec<Node> {
        numbers.iter().copied().map(Node).collect()
    }

    #[test]
    fn earlier_heal_cuts_off_later_faults() {
        let pause = |at, hold| (at, hold, Fault::on("pause", ReplicaTarget::All));
        let plan = samples::with(&[pause(100, 500), pause(300, 10), pause(400, 10)]);
        let early = healed_at(&plan, Instant(400_000_000));
        let left: Vec<_> = early
            .nemesis
            .iter()
            .map(|timed| (timed.at, timed.hold))
            .collect();
        let ms = |at: u64, hold| (Instant(at * 1_000_000), Span::from_millis(hold));
        assert_eq!(left, [ms(100, 300), ms(300, 10)]);
        assert_eq!(early.heal.at, Instant(400_000_000));
    }

    #[test]
    fn only_long_waits_get_shorter() {
        let pause = (100, 50, Fault::on("pause", ReplicaTarget::All));
        let mut plan = without_hold(&samples::with(&[pause])).remove(0);
        let after = |millis| When::After(Span::from_millis(millis));
        plan.script[0].when = after(16_000);
        let shorter = Vec::from_iter(shorter_waits(&plan).iter().map(|it| it.script[0].when));
        assert_eq!(shorter, [1000, 2000, 4000, 8000].map(after));
        plan.script[0].when = after(1000);
        assert_eq!(shorter_waits(&plan), []);
    }

    #[test]
    fn faults_move_between_the_script_and_the_nemesis() {
        let pause = |at| (at, 50, Fault::on("pause", ReplicaTarget::All));
        let plan = samples::with(&[pause(200), pause(100), pause(300)]);
        let count = |plan: &Plan| (plan.script.len(), plan.nemesis.len());
        let [first, second, _] = &without_hold(&plan)[..] else {
            panic!("there are three faults");
        };
        assert_eq!((count(first), count(second)), ((1, 2), (1, 2)));
        // A script runs in order, so its steps must be sorted by time.
        let times: Vec<_> = without_hold(first)[0]
            .script
            .iter()
            .map(|step| &step.when)
            .cloned()
            .collect();
        let ms = |at: u64| When::At(Instant(at * 1_000_000));
        assert_eq!(times, [ms(100), ms(200)]);
        assert_eq!(
            count(&move_faults_to_nemesis(first)),
            (1, 2),
            "a fault without `hold` stays in the script"
        );

        let mut scripted = first.clone();
        scripted.script[0].verb = Verb::Inject {
            number: FaultNumber(1),
            fault: Fault::on("pause", ReplicaTarget::All),
            hold: Some(Span(1)),
        };
        let apart = move_faults_to_nemesis(&scripted);
        assert_eq!(count(&apart), (0, 3));
        assert!(apart.nemesis.is_sorted_by_key(|timed| timed.at));
        assert!(
            without_hold(&scripted).is_empty(),
            "the existing step could be delayed"
        );
    }

    #[test]
    fn remaining_replicas_are_renumbered() {
        let cut = |sides: [&[u8]; 2]| {
            let side = |numbers: &[u8]| Side {
                replicas: vec![ReplicaTarget::Nodes(nodes(numbers))],
                clients: Vec::new(),
            };
            Fault::new("partition").with(
                "partition",
                Partition::Groups {
                    sides: sides.map(side).into(),
                    is_one_way: false,
                },
            )
        };
        let mut plan = samples::plan(5);
        plan.heal.core = nodes(&[1, 2, 4]);
        let timed = |fault| TimedFault {
            number: FaultNumber(7),
            at: Instant(1),
            hold: Span(1),
            fault,
        };
        let faults = [
            Fault::on("pause", ReplicaTarget::Nodes(nodes(&[1]))),
            Fault::on("pause", ReplicaTarget::Nodes(nodes(&[1, 4]))),
            cut([&[1], &[2, 4]]),
            cut([&[0, 1], &[2, 4]]),
        ];
        plan.nemesis = faults.into_iter().map(timed).collect();
        let left = without_replicas(&plan, &nodes(&[1, 3]));
        assert_eq!((left.cluster.replicas, left.clocks.len()), (3, 3));
        assert_eq!(left.heal.core, nodes(&[1, 2]), "these were r3 and r5");
        let faults: Vec<_> = left.faults().cloned().collect();
        assert_eq!(
            faults,
            [
                Fault::on("pause", ReplicaTarget::Nodes(nodes(&[2]))),
                cut([&[0], &[1, 2]])
            ]
        );
    }

    #[test]
    fn idle_clients_are_removed_first() {
        let mut plan = samples::plan(3);
        plan.workload.clients = 4;
        plan.workload.idle = vec![Client(0), Client(3)];
        let fewer = fewer_clients(&plan);
        let shown: Vec<_> = fewer
            .iter()
            .map(|plan| (plan.workload.clients, plan.workload.idle.len()))
            .collect();
        assert_eq!(shown, [(2, 0), (3, 1), (4, 3), (4, 3)]);
    }

    #[test]
    fn shorter_gap_moves_all_later_faults() {
        let pause = |at| (at, 50, Fault::on("pause", ReplicaTarget::All));
        let plan = samples::with(&[pause(1000), pause(1100)]);
        let first = shorter_gaps(&plan).remove(0);
        let times: Vec<u64> = first
            .nemesis
            .iter()
            .map(|timed| timed.at.0 / 1_000_000)
            .collect();
        assert_eq!(times, [125, 225]);
        assert_eq!(plan.heal.at - first.heal.at, Span::from_millis(875));
    }

    #[test]
    fn entries_are_removed_by_index() {
        let pause = |at| (at, 50, Fault::on("pause", ReplicaTarget::All));
        let plan = samples::with(&[pause(100), pause(200), pause(300)]);
        assert_eq!(entry_count(&plan), 3);
        let left = without(&plan, &(1..2));
        let times: Vec<u64> = left
            .nemesis
            .iter()
            .map(|timed| timed.at.0 / 1_000_000)
            .collect();
        assert_eq!(times, [100, 300]);
        assert_eq!(entry_count(&without(&plan, &(0..9))), 0);
    }
}
