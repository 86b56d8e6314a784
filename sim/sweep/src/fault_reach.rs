//! Which faults and milestones a plan can produce in a given system under test.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::assumptions::Links;
use synod_adapter::fault_model::FaultModel;
use synod_adapter::process::Subject;
use synod_adapter::time::Span;
use synod_check::checkers::filter::CheckFilter;
use synod_core::is_observable;
use synod_core::known_names::library_subject;
use synod_core::run::CheckScope;
use synod_core::run::final_verdict::required_failure;
use synod_core::world::counters::{Effect, Milestone};
use synod_reports::Family;
use synod_reports::summary::ScenarioRequirements;
use synod_scenario::choices::{PPM_CERTAIN, Strategy};
use synod_scenario::fault::{Fault, ProtocolStep, ReplicaTarget, TriggerEvent};
use synod_scenario::message_kinds::{ROLES, WRITE_ACK};
use synod_scenario::plan::{Distribution, Network, Plan, Verb};
use synod_scenario::{conditions, kinds};

/// Returns what `plan` requires of all runs of its scenario together. Milestones that cannot be
/// observed in `subject`, or under the scope `scope`, are omitted.
pub(crate) fn sweep_requirements(
    plan: &Plan,
    subject: Option<&dyn Subject>,
    check_filter: &CheckFilter,
    scope: CheckScope,
) -> ScenarioRequirements {
    let checks = &plan.checks;
    let can_show = |name: &String| {
        Milestone::named(name).is_none_or(|milestone| {
            // Black-box checking turns instrumentation events off.
            let is_reported = scope == CheckScope::All || !milestone.is_seen_in_facts();
            is_reported && subject.is_none_or(|subject| milestone.can_show(subject))
        })
    };
    let milestones = checks
        .milestones
        .iter()
        .filter(|name| can_show(name))
        .cloned();
    let assertions = checks.sometimes.iter();
    let assertions = assertions.map(|name| Family::Sometimes.key(name));
    ScenarioRequirements {
        milestones: assertions.chain(milestones).collect(),
        expect_failure: required_failure(plan, check_filter, scope).map(str::to_owned),
        at_least_ppm: checks.at_least_ppm,
    }
}

/// Returns the fault kinds that occur in `plans` but can never affect `subject`.
pub fn ineffective_fault_kinds(plans: &[Plan], subject: &dyn Subject) -> Vec<String> {
    let mut effective = BTreeMap::new();
    for plan in plans {
        let can_affect = fault_can_affect(subject, plan);
        for fault in nemesis_faults(plan).chain(scripted_faults(plan)) {
            *effective.entry(fault.kind()).or_insert(false) |= can_affect(fault);
        }
    }
    let ineffective = effective.into_iter().filter(|(_, affects)| !affects);
    ineffective.map(|(kind, _)| kind.to_owned()).collect()
}

fn nemesis_faults(plan: &Plan) -> impl Iterator<Item = &Fault> {
    plan.nemesis.iter().map(|timed| &timed.fault)
}

fn scripted_faults(plan: &Plan) -> impl Iterator<Item = &Fault> {
    plan.script.iter().filter_map(|step| match &step.verb {
        Verb::Inject { fault, .. } => Some(fault),
        _ => None,
    })
}

/// Returns the fault kinds that a run is expected to exercise, sorted and without duplicates.
///
/// These are the plan's faults that can affect `subject`, and the background network faults that
/// are likely to occur among `messages` deliveries. A sweep in which such a kind never takes effect
/// is vacuous.
pub fn planned_fault_kinds(plan: &Plan, subject: &dyn Subject, messages: u64) -> Vec<String> {
    let mut kinds: Vec<&str> = fault_kinds(plan, subject)
        .chain(likely_background_faults(
            &plan.network,
            plan.cluster.knobs.heartbeat,
            messages,
        ))
        .collect();
    // Neither the links between replicas nor those of clients can then duplicate a message.
    if subject.links() > Links::Datagrams && !subject.deduplicates() {
        kinds.retain(|kind| *kind != Effect::NetworkDuplicate.name());
    }
    kinds.sort_unstable();
    kinds.dedup();
    kinds.into_iter().map(str::to_owned).collect()
}

fn fault_kinds(plan: &Plan, subject: &dyn Subject) -> impl Iterator<Item = &'static str> {
    let can_affect = fault_can_affect(subject, plan);
    let script_is_timed = exposes_awaited_conditions(plan, subject);
    // Conditions are shared between scenarios, so one may have nothing to act on.
    let own = plan
        .nemesis
        .iter()
        .filter(|it| it.number <= conditions::NUMBER_BASE);
    own.map(|it| &it.fault)
        .chain(scripted_faults(plan).filter(move |_| script_is_timed))
        .filter(move |fault| can_affect(fault))
        .map(Fault::kind)
}

/// Returns the kinds of the faults that `[[condition]]` sections added to `plan`.
pub(crate) fn fault_kinds_of_conditions(plan: &Plan) -> BTreeSet<&'static str> {
    let faults = plan.nemesis.iter();
    let added = faults.filter(|it| it.number > conditions::NUMBER_BASE);
    added.map(|it| it.fault.kind()).collect()
}

/// Whether `subject` exposes every condition that the script waits for. If not, such a step ends
/// immediately or times out, so later faults are mistimed and may have no effect.
pub(crate) fn exposes_awaited_conditions(plan: &Plan, subject: &dyn Subject) -> bool {
    plan.script
        .iter()
        .all(|step| is_observable(&step.verb, subject))
}

/// Returns a predicate for whether a fault can affect `subject`.
pub(crate) fn fault_can_affect(subject: &dyn Subject, plan: &Plan) -> impl Fn(&Fault) -> bool {
    let has_target = fault_has_target(subject);
    let assumed = match plan.network.beyond_contract {
        true => FaultModel::default(),
        false => FaultModel::of_run(subject, &plan.cluster.knobs),
    };
    move |fault| {
        has_target(fault)
            && !(fault.definition().is_ruled_out)(subject, &assumed)
            && !matches_only_built_in_files(fault.file_prefix(), subject.files())
    }
}

/// Whether the file name `prefix` matches files of the built-in engine, but none of `own`.
fn matches_only_built_in_files(prefix: &str, own: &[&str]) -> bool {
    let matches = |files: &[&str]| {
        let mut files = files.iter();
        files.any(|file| file.starts_with(prefix) || prefix.starts_with(file))
    };
    !prefix.is_empty() && library_subject().is_some_and(|it| matches(it.files())) && !matches(own)
}

/// Returns a predicate for whether a fault's target and trigger can be identified in `subject`.
///
/// Targeting by message kind, by accepts or by disk contents needs a reader that decodes them.
pub(crate) fn fault_has_target(subject: &dyn Subject) -> impl Fn(&Fault) -> bool {
    let kinds = subject.reader().map_or(&[][..], |reader| reader.kinds());
    let has_leader = subject.has_leader();
    let has_none_of = move |named: &[String]| {
        let known = |kind: &String| {
            kinds.contains(&kind.as_str())
                || has_leader && ROLES.contains(&kind.as_str())
                || kind == WRITE_ACK
        };
        !named.is_empty() && !named.iter().any(known)
    };
    let hides_storage = !subject.shows_media();
    let reconfigures = subject.reconfigures();
    let left_out: Vec<_> = kinds::unsupported_by(subject);
    move |fault| {
        let needs_reader =
            |who: &ReplicaTarget| who.needs_accept_tracking() || who.needs_storage_inspection();
        let is_unsupported = left_out.contains(&fault.kind());
        let never_triggers = match fault.awaited_event() {
            Some(TriggerEvent::Protocol(step)) => match step {
                ProtocolStep::CompletesQuorum => hides_storage,
                ProtocolStep::FirstAck => !has_leader,
                ProtocolStep::ChangeProposed | ProtocolStep::ChangeApplied => !reconfigures,
            },
            _ => false,
        };
        !(has_none_of(fault.message_kinds())
            || hides_storage && fault.any_target(needs_reader)
            || is_unsupported
            || never_triggers)
    }
}

/// Removes all faults of `kind` from the plan, or zeroes that background rate. `kind` is a name
/// that [`planned_fault_kinds`] returns.
///
/// All other faults keep their timing and their random decisions: a removed step becomes a no-op
/// with the same start condition. Reordering has no rate, and cannot be removed. The plan is left
/// unchanged unless its strategy is `random`, because the decisions of other strategies depend on
/// each other.
pub(crate) fn remove_fault_kind(plan: &mut Plan, kind: &str) {
    if plan.strategy != Strategy::Random {
        return;
    }
    plan.nemesis.retain(|timed| timed.fault.kind() != kind);
    plan.setup.retain(|fault| fault.kind() != kind);
    for step in &mut plan.script {
        if matches!(&step.verb, Verb::Inject { fault, .. } if fault.kind() == kind) {
            step.verb = Verb::Sleep(Span(0));
        } else if let Verb::Invoke { route, .. } = &mut step.verb {
            route.take_if(|route| route.fault.kind() == kind);
        }
    }
    let network = &mut plan.network;
    match Effect::named(kind) {
        Some(Effect::NetworkQueue) => network.bandwidth = 0,
        Some(Effect::NetworkLoss) => network.loss = 0,
        Some(Effect::NetworkDuplicate) => network.duplicate = 0,
        Some(Effect::NetworkCorrupt) => network.corrupt = 0,
        _ => {}
    }
}

/// Returns the background network faults that are expected to hit at least one of `messages`.
///
/// A sweep is vacuous after 200 such runs without a hit. By chance that happens with a probability
/// below e^-200, or e^-100 if half of the messages were duplicates or never arrived.
///
/// Reordering has no rate. If the mean latency is at least a tenth of the heartbeat interval, each
/// message is overtaken with a probability of a few percent, so 1,000 messages are enough.
fn likely_background_faults(
    network: &Network,
    heartbeat: Span,
    messages: u64,
) -> impl Iterator<Item = &'static str> {
    let rates = [
        (Effect::NetworkLoss, network.loss),
        (Effect::NetworkDuplicate, network.duplicate),
        (Effect::NetworkCorrupt, network.corrupt),
    ];
    let hit = rates
        .into_iter()
        .filter(move |(_, ppm)| u64::from(*ppm).saturating_mul(messages) >= u64::from(PPM_CERTAIN));
    let spreads = matches!(
        network.latency,
        Distribution::Exponential {
            mean,
            max,
        } if mean.0 >= heartbeat.0 / 10 && max.0 >= 4 * mean.0,
    );
    let overtaken = (spreads && messages >= 1000).then_some(Effect::Reorder);
    hit.map(|(effect, _)| effect)
        .chain(overtaken)
        .map(Effect::name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::ids::{FaultNumber, Node};
    use synod_builtin::abd::Abd;
    use synod_builtin::paxos::Synod;
    use synod_core::ping::Ping;
    use synod_scenario::fault::{CrashTiming, ReplicaTarget};
    use synod_scenario::plan::{Expectation, Step, When, samples};

    #[test]
    fn black_box_checking_requires_no_instrumented_milestone() {
        let mut plan = samples::plan(3);
        plan.checks.milestones = vec!["elected".to_owned(), "repaired".to_owned()];
        let asked = |scope| {
            sweep_requirements(&plan, Some(&Synod), &CheckFilter::default(), scope).milestones
        };
        assert_eq!(asked(CheckScope::All), ["elected", "repaired"]);
        assert_eq!(asked(CheckScope::Client), ["elected"]);
    }

    #[test]
    fn background_fault_is_planned_once_a_hit_is_likely() {
        let mut plan = samples::with(&[
            (100, 100, Fault::on("pause", ReplicaTarget::All)),
            (300, 100, Fault::on("pause", ReplicaTarget::All)),
        ]);
        assert_eq!(planned_fault_kinds(&plan, &Synod, 1_000_000), ["pause"]);
        let mut of_a_condition = plan.clone();
        for timed in &mut of_a_condition.nemesis {
            timed.number.0 += conditions::NUMBER_BASE.0;
        }
        assert!(planned_fault_kinds(&of_a_condition, &Synod, 0).is_empty());
        (plan.network.loss, plan.network.duplicate) = (1000, 10);
        assert_eq!(planned_fault_kinds(&plan, &Synod, 999), ["pause"]);
        assert_eq!(
            planned_fault_kinds(&plan, &Synod, 1000),
            ["network.loss", "pause"]
        );
        assert_eq!(
            planned_fault_kinds(&plan, &Synod, 100_000),
            ["network.duplicate", "network.loss", "pause"]
        );
    }

    #[test]
    fn removed_fault_kind_is_not_planned() {
        let kill = Fault::on("kill", ReplicaTarget::All);
        let mut plan = samples::with(&[
            (100, 100, Fault::on("pause", ReplicaTarget::All)),
            (300, 100, kill.clone()),
        ]);
        plan.script.push(Step {
            when: When::After(Span(7)),
            verb: Verb::Inject {
                number: FaultNumber(1),
                fault: kill,
                hold: None,
            },
            line: 0,
        });
        plan.network.loss = 1000;
        let of = |plan: &Plan| planned_fault_kinds(plan, &Synod, 1_000_000);
        assert_eq!(of(&plan), ["kill", "network.loss", "pause"]);
        remove_fault_kind(&mut plan, "kill");
        assert_eq!(of(&plan), ["network.loss", "pause"]);
        assert_eq!(
            plan.script[0].when,
            When::After(Span(7)),
            "later steps keep their timing"
        );
        remove_fault_kind(&mut plan, "network.loss");
        assert_eq!(of(&plan), ["pause"]);
    }

    #[test]
    fn fault_that_cannot_affect_the_subject_is_not_planned() {
        let voters = ReplicaTarget::Acknowledgers((0..3).map(Node).collect());
        let jump = Fault::on("clock-jump", ReplicaTarget::All).with("by", 1);
        let plan = samples::with(&[(100, 100, Fault::on("pause", voters)), (300, 0, jump)]);
        let of = |subject: &dyn Subject| planned_fault_kinds(&plan, subject, 0);
        assert_eq!(of(&Synod), ["pause"]);
        assert!(of(&Abd).is_empty(), "ABD has no message reader");
        let lost = |kind: &str| {
            let fault = Fault::new("lose").with("kind", vec![kind.to_owned()]);
            let plan = samples::with(&[(100, 100, fault)]);
            planned_fault_kinds(&plan, &Synod, 0)
        };
        assert_eq!(lost("accept"), ["lose"]);
        assert!(lost("no-such-kind").is_empty());
    }

    #[test]
    fn faults_on_files_and_milestones_that_the_subject_lacks_are_not_required() {
        let rot =
            |files: &str| Fault::on("bit-rot", ReplicaTarget::All).with("files", files.to_owned());
        let kill = |files: &str| {
            Fault::on("kill", ReplicaTarget::All).with(
                "boundary",
                CrashTiming::Before(TriggerEvent::Sync(files.to_owned()).into()),
            )
        };
        for (fault, asked) in [
            (rot(""), [true, true]),
            (rot("log-"), [true, false]),
            (rot("cell"), [true, true]),
            (kill("promise"), [true, false]),
            (
                Fault::on("misdirected-write", ReplicaTarget::All),
                [true, false],
            ),
        ] {
            let plan = samples::with(&[(100, 100, fault)]);
            let is_asked = |subject| !planned_fault_kinds(&plan, subject, 0).is_empty();
            assert_eq!([&Synod as &dyn Subject, &Abd].map(is_asked), asked);
        }
        let can = |subject| Milestone::SessionReopened.can_show(subject);
        assert_eq!([&Abd as &dyn Subject, &Ping].map(can), [true, false]);
    }

    #[test]
    fn scripted_faults_are_planned_only_if_awaited_conditions_are_observable() {
        let step = |verb| Step {
            when: When::Next,
            verb,
            line: 0,
        };
        let mut plan = samples::with(&[(100, 100, Fault::on("disk-stall", ReplicaTarget::All))]);
        let waits = |what| Verb::Expect {
            what,
            within: Some(Span::from_secs(1)),
            throughout: None,
        };
        let pause = Verb::Inject {
            number: FaultNumber(9),
            fault: Fault::on("pause", ReplicaTarget::All),
            hold: Some(Span::from_millis(50)),
        };
        for (what, shown) in [
            (Expectation::Leader(ReplicaTarget::All), false),
            (Expectation::CaughtUp(ReplicaTarget::All), false),
            (Expectation::Operations(5), true),
        ] {
            plan.script = vec![step(waits(what)), step(pause.clone())];
            let both = ["disk-stall", "pause"];
            assert_eq!(planned_fault_kinds(&plan, &Synod, 0), both);
            let of = planned_fault_kinds(&plan, &Abd, 0);
            assert_eq!(of, if shown { &both[..] } else { &both[..1] });
        }
    }

    #[test]
    fn reordering_is_planned_if_latency_varies_enough() {
        let mut plan = samples::plan(3);
        let exponential = |mean| Distribution::Exponential {
            mean: Span::from_millis(mean),
            max: Span::from_millis(40),
        };
        for (latency, decided) in [
            (exponential(1), false),
            (exponential(3), true),
            (exponential(20), false),
        ] {
            plan.network.latency = latency;
            assert_eq!(
                planned_fault_kinds(&plan, &Synod, 1000).contains(&"reorder".to_owned()),
                decided,
                "{latency:?}"
            );
            assert!(planned_fault_kinds(&plan, &Synod, 999).is_empty());
        }
    }
}
