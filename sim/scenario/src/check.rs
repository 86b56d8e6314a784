//! Validates the constraints between keys and builds the [`Scenario`]. A scenario that passes can
//! be drawn for every seed without a panic.

use std::collections::BTreeSet;

use synod_adapter::ids::{FaultNumber, Node};
use toml::Spanned;

use crate::form::{Core, FileForm, Maybe};
use crate::kinds::Trait;
use crate::model::{Condition, Scenario, Verb, is_unlimited};
use crate::problem::{Problem, Source, sort_by_position};
use crate::steps::{Extent, StepConverter};
use crate::units::{Count, Time, show};
use crate::value::{PerReplica, Ranged};
use crate::workload::{self, OPERATIONS_MAX};
use crate::{lint, overrides};

/// The default heartbeat interval, in nanoseconds. A plan lowers it to a third of the minimum
/// election timeout.
pub const HEARTBEAT: i64 = 25_000_000;
/// The default minimum and maximum election timeout, in nanoseconds.
pub const ELECTION: (i64, i64) = (150_000_000, 300_000_000);

/// The shortest scrub interval, in nanoseconds.
const SCRUB_MIN: i64 = 1_000_000;

/// Builds a scenario from a file whose individual values are valid, and appends to `warnings`.
///
/// # Errors
/// Returns every violated constraint between keys.
pub(super) fn check(
    name: &str,
    mut file: FileForm,
    source: &Source,
    warnings: &mut Vec<Problem>,
) -> Result<Scenario, Vec<Problem>> {
    warnings.extend(lint::apply(&mut file, source));
    let (scenario, problems) = checked(name, file, source, Extent::Whole);
    if problems.is_empty() {
        Ok(scenario)
    } else {
        Err(problems)
    }
}

/// Checks the constraints between the keys of a scenario file whose invalid entries have been
/// removed, and returns the violations.
pub fn check_partly(name: &str, file: FileForm, source: &Source) -> Vec<Problem> {
    checked(name, file, source, Extent::Part).1
}

/// Returns the scenario without its invalid entries, and the errors.
pub(crate) fn checked(
    name: &str,
    mut file: FileForm,
    source: &Source,
    extent: Extent,
) -> (Scenario, Vec<Problem>) {
    let mut problems = Vec::new();
    let replicas = file.cluster.sizes();
    check_title_and_why(&file, &mut problems);
    check_intervals(&file, &mut problems);
    check_length(&file, &mut problems);
    check_clocks(&file, &replicas, &mut problems);
    workload::check(&file, &mut problems);
    let clients = file
        .workload
        .as_ref()
        .map_or(0, |workload| workload::clients(workload.get_ref()).min());
    let budget = file
        .nemesis
        .as_ref()
        .and_then(|nemesis| nemesis.get_ref().budget.clone());
    let mut converter = StepConverter {
        source,
        replicas: u8::try_from(replicas.min()).expect("the bounds of `replicas` are checked"),
        largest: u8::try_from(replicas.max()).expect("the bounds of `replicas` are checked"),
        clients: u16::try_from(clients).unwrap_or(u16::MAX),
        operations: max_operations(&file),
        invoked: BTreeSet::new(),
        pinned: file.repro.is_some(),
        highest: match &file.nemesis {
            Some(nemesis) if nemesis.get_ref().every.is_some() => FaultNumber::MAX_SCRIPTED,
            _ => FaultNumber::MAX,
        },
        unlimited: is_unlimited(&budget),
        extent,
        problems: Vec::new(),
    };
    converter.check_founders(&file.cluster);
    let voters = match &file.cluster.voters {
        Some(voters) => voters.get_ref().0.clone(),
        None => (0..converter.largest).map(Node).collect(),
    };
    let setup = converter.setup(file.setup, &voters);
    let steps = converter.script(file.step, &setup);
    let nemesis_place = file.nemesis.as_ref().map(Spanned::span);
    let nemesis = file
        .nemesis
        .take()
        .and_then(|nemesis| converter.random_faults(nemesis));
    let conditions = std::mem::take(&mut file.condition).into_iter();
    let conditions = conditions.map(|it| converter.condition(it)).collect();
    let layers = file.layer.into_iter();
    let layers = layers.map(|layer| converter.layer(layer)).collect();
    problems.append(&mut converter.problems);
    let largest = converter.largest;
    let mut overrides = Vec::new();
    for form in &file.overrides {
        match overrides::validate_override(form, largest) {
            Ok(new) if overrides.iter().any(|other| new.has_same_target(other)) => {
                problems.push(Problem::at(
                    form.span(),
                    "two overrides have the same target",
                    "second override",
                    "merge them, or give each a different `nth`",
                ));
            }
            Ok(new) => overrides.push(new),
            Err(problem) => problems.push(problem),
        }
    }
    let subject = file.subject.map(Spanned::into_inner).unwrap_or_default();
    let scenario = Scenario {
        name: name.to_owned(),
        title: file.title.map(Spanned::into_inner).unwrap_or_default(),
        why: file.why.map(Spanned::into_inner).unwrap_or_default(),
        weight: file.weight.map_or(1, Spanned::into_inner),
        swarm: file.swarm.is_some_and(Spanned::into_inner),
        adaptive: file.adaptive,
        strategy: file.strategy,
        longer: file.longer.map_or(1, Spanned::into_inner),
        subject: subject.name,
        own: subject.own,
        cluster: file.cluster,
        setup,
        knobs: file.knobs,
        engine: file.engine,
        network: file.network,
        disk: file.disk,
        clock: file.clock,
        workload: file.workload.map(Spanned::into_inner),
        steps,
        nemesis,
        conditions,
        layers,
        overrides,
        budget,
        heal: file.heal,
        checks: file.checks,
        end: file.end,
        repro: file.repro,
    };
    let clean = problems.is_empty() && extent == Extent::Whole;
    check_phases(&scenario, nemesis_place, &mut problems);
    check_branches(&scenario, &mut problems);
    check_crash_points(&scenario, &mut problems);
    check_core(&scenario, source, &mut problems);
    if clean {
        check_fault_budget(&scenario, source, &mut problems);
        check_not_vacuous(&scenario, &mut problems);
    }
    sort_by_position(&mut problems);
    (scenario, problems)
}

fn check_title_and_why(file: &FileForm, problems: &mut Vec<Problem>) {
    for (text, key) in [(&file.title, "title"), (&file.why, "why")] {
        if let Some(text) = text
            .as_ref()
            .filter(|text| text.get_ref().trim().is_empty())
        {
            problems.push(Problem::at(
                text.span(),
                format!("`{key}` is empty"),
                "empty string",
                "write one sentence that tells the reader of a failing run about this scenario",
            ));
        }
    }
}

/// Returns the most operations that the workload and the script can invoke together.
fn max_operations(file: &FileForm) -> i64 {
    let workload = file.workload.as_ref().map_or(0, |workload| {
        let operations = workload.get_ref().operations.as_ref();
        operations.map_or(400, |operations| operations.get_ref().max())
    });
    let longer = file.longer.as_ref().map_or(1, |longer| *longer.get_ref());
    let invoked = file
        .step
        .iter()
        .filter(|step| step.get_ref().invoke.is_some());
    let invoked = i64::try_from(invoked.count()).unwrap_or(i64::MAX);
    workload
        .saturating_mul(longer.into())
        .saturating_add(invoked)
}

/// Checks that `longer` is not set in a reproducer and keeps the operation count within its limit.
fn check_length(file: &FileForm, problems: &mut Vec<Problem>) {
    let Some(longer) = &file.longer else { return };
    let operations = file.workload.as_ref().and_then(|workload| {
        let operations = workload.get_ref().operations.as_ref();
        operations.map(|operations| operations.get_ref().max())
    });
    let times = i64::from(*longer.get_ref());
    let help = if file.repro.is_some() {
        Some("a reproducer has the length of its original run: remove `longer`".to_owned())
    } else if operations.unwrap_or(0) * times > OPERATIONS_MAX {
        Some(format!(
            "`longer` times `workload.operations` must be at most {OPERATIONS_MAX}"
        ))
    } else {
        None
    };
    problems.extend(help.map(|help| {
        let title = format!("the run cannot be made {times} times as long");
        Problem::at(longer.span(), title, "not allowed", help)
    }));
}

fn check_intervals(file: &FileForm, problems: &mut Vec<Problem>) {
    let (engine, cluster) = (&file.engine, &file.cluster);
    if let Some(scrub) = &engine.scrub
        && (1..SCRUB_MIN).contains(&scrub.get_ref().max())
        && file.repro.is_none()
    {
        problems.push(Problem::at(
            scrub.span(),
            "the scrub interval is below 1ms",
            "too short",
            "write \"1ms\" or more, or \"0s\" to disable scrubbing",
        ));
    }
    let shortest = cluster
        .election_timeout
        .as_ref()
        .map_or(ELECTION.0, |timeout| {
            timeout
                .get_ref()
                .0
                .iter()
                .map(|(low, _)| *low)
                .min()
                .unwrap_or(ELECTION.0)
        });
    let longest = cluster
        .heartbeat
        .as_ref()
        .map_or(0, |heartbeat| heartbeat.get_ref().max());
    if let Some(heartbeat) = cluster
        .heartbeat
        .as_ref()
        .filter(|_| longest.saturating_mul(2) > shortest)
    {
        let title = format!(
            "a heartbeat of {} is too long for an election timeout of {}",
            show::<Time>(longest),
            show::<Time>(shortest)
        );
        let help = format!(
            "the heartbeat interval must be at most half the minimum election timeout: write \
             at most \"{}\"",
            show::<Time>(shortest / 2)
        );
        problems.push(Problem::at(heartbeat.span(), title, "too long", help));
    }
}

fn check_clocks(file: &FileForm, replicas: &Ranged<Count>, problems: &mut Vec<Problem>) {
    let mut list = |length: usize, place| {
        let fits =
            replicas.min() == replicas.max() && usize::try_from(replicas.min()) == Ok(length);
        if !fits {
            let help = "list one value per replica, and set `cluster.replicas` to a single number";
            problems.push(Problem::at(
                place,
                format!("the list has {length} values, which is not the number of replicas"),
                "wrong length",
                help,
            ));
        }
    };
    if let Some(drift) = &file.clock.drift
        && let PerReplica::List(entries) = drift.get_ref()
    {
        list(entries.len(), drift.span());
    }
    if let Some(offset) = &file.clock.offset
        && let PerReplica::List(entries) = offset.get_ref()
    {
        list(entries.len(), offset.span());
    }
}

fn check_phases(
    scenario: &Scenario,
    nemesis: Option<std::ops::Range<usize>>,
    problems: &mut Vec<Problem>,
) {
    let heal = &scenario.heal;
    let progress = heal
        .progress_within
        .as_ref()
        .map_or(0, |progress| progress.get_ref().max());
    if let (Some(at), Some(end)) = (&heal.at, &scenario.end.time) {
        let needed = at.get_ref().max().saturating_add(progress);
        if needed > end.get_ref().min() {
            let help = format!(
                "`heal.at` plus `heal.progress-within` is {}: raise `end.time`, or heal earlier",
                show::<Time>(needed)
            );
            problems.push(Problem::at(
                end.span(),
                "the run ends before the progress deadline",
                "too early",
                help,
            ));
        }
    }
    let Some(at) = &heal.at else { return };
    let most = scenario.nemesis_number_base().numbers_above();
    let fault_phase = at.get_ref().max().saturating_mul(scenario.longer.into());
    if let (Some(random), Some(place)) = (&scenario.nemesis, nemesis)
        && fault_phase / random.every.mean().max(1) > most.into()
    {
        problems.push(Problem::at(
            place,
            "the nemesis would inject too many faults",
            "too many faults before the heal",
            format!("the limit is {most} faults: raise `every`, or lower `heal.at` or `longer`"),
        ));
    }
}

/// Checks that the core is a majority of every possible cluster and names only existing replicas.
fn check_core(scenario: &Scenario, source: &Source, problems: &mut Vec<Problem>) {
    let replicas = scenario.replicas();
    let (smallest, largest) = (replicas.min(), replicas.max());
    if let Some(spanned) = &scenario.heal.core {
        let size = match spanned.get_ref() {
            Core::Majority | Core::All => None,
            Core::Count(count) => Some(i64::from(*count)),
            Core::Nodes(nodes) => {
                for node in nodes.iter().filter(|node| i64::from(node.0) >= smallest) {
                    let at = source.find(spanned.span(), &node.to_string());
                    problems.push(Problem::at(
                        at,
                        format!("there is no replica `{node}`"),
                        "unknown replica",
                        format!("the smallest cluster of this scenario has r1 to r{smallest}"),
                    ));
                }
                Some(i64::try_from(nodes.len()).unwrap_or(i64::MAX))
            }
        };
        if let Some(size) = size.filter(|size| *size > smallest) {
            let help = format!("write \"majority\", \"all\", or at most {smallest}");
            problems.push(Problem::at(
                spanned.span(),
                format!("a core of {size} is larger than a cluster of {smallest}"),
                "too large",
                help,
            ));
        }
        // With a changing membership, the heal adds the replicas that the quorums need.
        let is_too_small = |size: &i64| *size < largest / 2 + 1 && !scenario.follows_membership();
        if let Some(size) = size.filter(is_too_small) {
            let help = format!(
                "progress needs at least {} healed replicas: write \"majority\"",
                largest / 2 + 1
            );
            problems.push(Problem::at(
                spanned.span(),
                format!("a core of {size} is not a majority of a cluster of {largest}"),
                "too small",
                help,
            ));
        }
    }
}

/// Checks that corruption and disk loss affect only a minority of replicas, all outside the core.
fn check_fault_budget(scenario: &Scenario, source: &Source, problems: &mut Vec<Problem>) {
    if scenario.is_unlimited() || scenario.follows_membership() {
        return;
    }
    let smallest = scenario.replicas().min();
    let named = scenario.named_victims();
    let damaged = scenario
        .faults()
        .any(|fault| fault.has(Trait::DestroysData));
    let core = scenario.heal.core.as_ref();
    let healed = match core.map(Spanned::get_ref) {
        None | Some(Core::Majority) => smallest / 2 + 1,
        Some(Core::All) => smallest,
        Some(Core::Count(count)) => i64::from(*count),
        Some(Core::Nodes(nodes)) => {
            if let Some(node) = nodes.iter().find(|node| named.contains(node)) {
                let core = core.map_or(0..0, Spanned::span);
                problems.push(Problem::at(
                    source.find(core, &node.to_string()),
                    format!("`{node}` is in the core, but a fault corrupts or erases its disk"),
                    "in the core",
                    "a replica that lost durable data may never recover: remove it from \
                     `heal.core`",
                ));
            }
            i64::try_from(nodes.len()).unwrap_or(i64::MAX)
        }
    };
    let spare = (smallest - healed).min((smallest - 1) / 2);
    let victims = i64::try_from(named.len()).unwrap_or(i64::MAX);
    if damaged && smallest > 1 && (spare < 1 || victims > spare) {
        let title = format!(
            "corruption exceeds the fault budget: a cluster of {smallest} with a core of {healed} \
             can lose {} of its disks",
            spare.max(0)
        );
        let help = "a majority must keep its data: use more replicas, a smaller core or fewer \
                    corrupted replicas, or write budget = \"none\" in [nemesis]";
        let replicas = scenario.cluster.replicas.as_ref().map(Spanned::span);
        problems.push(match core.map(Spanned::span).or(replicas) {
            Some(place) => Problem::at(place, title, "too few replicas outside the core", help),
            None => Problem::whole_file(title, help),
        });
    }
}

/// Checks that `repro.branches` is in event order.
fn check_branches(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let listed = scenario.repro.as_ref();
    let Some(listed) = listed.and_then(|repro| repro.branches.as_ref()) else {
        return;
    };
    if !listed.get_ref().is_sorted_by_key(|branch| branch.event) {
        problems.push(Problem::at(
            listed.span(),
            "`branches` is out of order",
            "not sorted",
            "sort the entries by `event`",
        ));
    }
}

/// Checks that `repro.strikes` is in strictly increasing event order and names existing replicas.
fn check_crash_points(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let listed = scenario.repro.as_ref();
    let Some(listed) = listed.and_then(|repro| repro.crash_points.as_ref()) else {
        return;
    };
    let mut pairs = listed.get_ref().windows(2);
    if !pairs.all(|pair| pair[0].event < pair[1].event) {
        problems.push(Problem::at(
            listed.span(),
            "`crash-points` is out of order",
            "not sorted",
            "sort the entries by `event`, with at most one entry per event",
        ));
    }
    let replicas = scenario.replicas().min();
    let numbers = listed
        .get_ref()
        .iter()
        .map(|crash_point| crash_point.replica);
    for number in numbers.filter(|number| !(1..=replicas).contains(&i64::from(*number))) {
        problems.push(Problem::at(
            listed.span(),
            format!("there is no replica `r{number}`"),
            "unknown replica",
            format!("the cluster has r1 to r{replicas}: write 1 to {replicas}"),
        ));
    }
}

/// Checks that clients invoke at least one operation, and that `at-least` comes with `fails`.
fn check_not_vacuous(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let has_workload = scenario.workload.as_ref().is_some_and(|workload| {
        let is_positive = |value: &Maybe<Ranged<Count>>| {
            value.as_ref().is_none_or(|value| value.get_ref().max() > 0)
        };
        let idle = workload.idle.as_ref().map_or(0, |idle| {
            let idle: BTreeSet<_> = idle.get_ref().0.iter().collect();
            i64::try_from(idle.len()).unwrap_or(i64::MAX)
        });
        workload::clients(workload).max() > idle && is_positive(&workload.operations)
    });
    let has_invoke = scenario.steps.iter().any(|step| match &step.verb {
        Verb::Expect(expect) => matches!(
            expect.what,
            Condition::WritesWithin(_) | Condition::ReadsWithin(_)
        ),
        verb => matches!(verb, Verb::Invoke(_)),
    });
    if !has_workload && !has_invoke && scenario.repro.is_none() {
        problems.push(Problem::whole_file(
            "the scenario has no client operations",
            "add a [workload] with clients and operations, or an `invoke` step: a run without \
             operations checks nothing",
        ));
    }
    if let (Some(least), None) = (&scenario.checks.at_least, &scenario.checks.fails) {
        problems.push(Problem::at(
            least.span(),
            "`at-least` requires `fails`",
            "no expected failure",
            "name the check that is expected to fail: fails = \"linearizability\"",
        ));
    }
}
