//! Decides whether a scenario applies to a system under test.

mod fit;
mod membership;
mod operations;
mod reads;
mod storage;

use std::collections::BTreeSet;

use synod_adapter::assumptions::{majorities, missing_for_quorum};
use synod_adapter::process::Subject;
use synod_reports::aliases::SCENARIOS;
use synod_scenario::fault::ReplicaTarget;
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::draw_without_random_faults;
use synod_scenario::plan::{self, Plan};
use synod_scenario::{class_of, foreign_knob, lifted_assumptions};

pub use self::fit::fit;
pub(crate) use self::operations::first_parse_error;
use crate::fault_reach::fault_has_target;
use crate::injectable_bugs::{bugs, unknown_bug_message};

/// Returns the names of the scenarios to skip because they were written for another engine than
/// `asked`, or than `default` if none was requested. Skips nothing if no scenario would remain.
pub(crate) fn scenarios_for_other_engines<'s>(
    asked: Option<&str>,
    default: &str,
    scenarios: impl IntoIterator<Item = &'s Scenario>,
) -> BTreeSet<String> {
    let is_for_another_engine = |own: &str| match asked {
        Some(asked) => own != asked,
        // A third-party harness may have several engines, each selected by its own scenarios. So
        // skip only the scenarios of the built-in engine.
        None => Some(own) == synod_scenario::embedded::subject() && own != default,
    };
    let (others, rest): (Vec<_>, Vec<_>) = scenarios.into_iter().partition(|scenario| {
        scenario
            .subject
            .as_deref()
            .is_some_and(is_for_another_engine)
    });
    let left_out = others.iter().filter(|_| !rest.is_empty());
    left_out.map(|scenario| scenario.name.clone()).collect()
}

/// Returns the reason why `scenario` does not apply to `subject`, or `None` if it applies.
///
/// A scenario does not apply in any of these cases:
///
/// - `subject` has no bug named `bug`.
/// - The scenario violates the engine's assumptions, but `subject` declares none.
/// - The scenario has a fault outside the fault model of `subject`, and does not ask to exceed it.
/// - The scenario uses an option, an operation or a cluster size that `subject` does not support.
/// - The scenario changes members or versions in a way that `subject` does not support.
/// - The scenario needs leases, reads at any replica or persistent memory, and `subject` has none.
/// - The scenario depends on crashes or disk faults, and `subject` has no storage.
/// - The script's operations are not those of the workload of `subject`, or of the key-value store.
/// - A built-in script invokes operations, and `subject` cannot take retries of them.
/// - A generic script assumes majority quorums, but some majority is not a quorum of `subject`.
/// - An expectation depends on a fault whose target cannot be identified in `subject`.
pub fn why_inapplicable(
    subject: &dyn Subject,
    bug: Option<&String>,
    scenario: &Scenario,
) -> Option<String> {
    let mut fitted = scenario.adaptive.then(|| scenario.clone());
    fitted.iter_mut().for_each(|it| fit(it, subject));
    let scenario = fitted.as_ref().unwrap_or(scenario);
    let scenario_name = SCENARIOS.shown(&scenario.name);
    if let Some(bug) = bug
        && !bugs(subject.name()).iter().any(|card| card.name == *bug)
    {
        return Some(format!(
            "{} runs on `{}`, which has no bug `{bug}`: {}",
            scenario_name,
            subject.name(),
            unknown_bug_message(subject.name(), bug)
        ));
    }
    if let Some(reason) = reads::unsupported(subject, scenario) {
        return Some(format!("{} {reason}", scenario_name));
    }
    if scenario.engine.may_use_persistent_memory() && !subject.has_persistent_memory_log() {
        return Some(format!(
            "{} sets `engine.log = \"pmem\"`, but `{}` has no log on persistent memory",
            scenario_name,
            subject.name()
        ));
    }
    let beyond = scenario.network.beyond_contract.as_ref();
    let is_beyond = beyond.is_some_and(|beyond| *beyond.get_ref());
    let undeclared = scenario.faults().find(|it| it.exceeds_model_of(subject));
    if let Some(fault) = undeclared.filter(|_| !is_beyond) {
        let remedy = match class_of(fault.name())
            .filter(|_| subject.declared_platform().lists_tolerated_faults)
        {
            Some(class) => format!(
                "extend `tolerates` in the server file by {}",
                serde_json::json!(class)
            ),
            None => "declare it in `Subject::tolerates`, or set `detectable = true` if the engine \
                     refuses old copies"
                .to_owned(),
        };
        let side_effect = lifted_assumptions(subject).map_or_else(String::new, |it| {
            format!(", but it also turns off {it}, so that a correct engine can fail")
        });
        return Some(format!(
            "{} injects `{}`, which `{}` does not declare that it tolerates; {remedy}. \
             `network.beyond-fault-model = true` injects it anyway{side_effect}",
            scenario.name,
            fault.name(),
            subject.name()
        ));
    }
    if is_beyond && undeclared.is_none() && !reads::has_assumptions(subject, scenario) {
        return Some(format!(
            "{} sets `network.beyond-fault-model`, but `{}` declares no assumptions to violate",
            scenario_name,
            subject.name()
        ));
    }
    if let Some(reason) = storage::unsupported(subject, scenario) {
        return Some(format!("{} {reason}", scenario_name));
    }
    if let Some(name) = foreign_knob(scenario, subject) {
        return Some(format!(
            "{scenario_name} cannot run with `knobs.{name}`, which `{}` does not have",
            subject.name()
        ));
    }
    let own = subject.settings();
    let is_known = |name: &str, value: &String| {
        let setting = own.iter().find(|setting| setting.name == name);
        setting.is_some_and(|it| {
            it.values.contains(&value.as_str()) || subject.declared_platform().has_open_options
        })
    };
    let unsupported = scenario.own.iter().find(|(name, choice)| {
        let mut values = choice.0.iter();
        !values.all(|value| is_known(name, value))
    });
    if let Some((name, _)) = unsupported {
        return Some(format!(
            "{} sets `subject.{name}`, which `{}` does not support, or not with that value",
            scenario_name,
            subject.name()
        ));
    }
    if let Some(reason) = operations::unsupported(subject, scenario) {
        return Some(format!("{scenario_name}: {reason}"));
    }
    let (fewest, most) = (*subject.replicas().start(), *subject.replicas().end());
    let replicas = scenario.replicas();
    if replicas.min() < fewest.into() || replicas.max() > most.into() {
        return Some(format!(
            "{} uses clusters of {} to {} replicas, but `{}` supports {fewest} to {most}",
            scenario_name,
            replicas.min(),
            replicas.max(),
            subject.name()
        ));
    }
    let plan = draw_without_random_faults(scenario, 0);
    if let Some(reason) = membership::unsupported(subject, scenario, &plan) {
        return Some(format!("{} {reason}", scenario_name));
    }
    let is_generic = scenario.subject.is_none() && scenario.repro.is_none();
    if is_generic && assumes_majority_quorums(&plan, subject) {
        return Some(format!(
            "{} has an expectation after a fault, but a majority of `{name}` need not be a quorum; \
             set `subject = \"{name}\"` if the script is written for its quorums",
            scenario_name,
            name = subject.name()
        ));
    }
    let (line, kind) = first_untargetable_fault(&plan, subject)?;
    Some(format!(
        "{}: an expectation depends on `{kind}` in line {line}, whose target cannot be identified \
         in `{}`: the engine has no leader, cannot be asked to campaign, or has no reader for \
         these messages or for its storage",
        scenario_name,
        subject.name()
    ))
}

/// Whether `scenario` has the name of a scenario in the built-in library.
pub(crate) fn is_built_in(scenario: &Scenario) -> bool {
    let file = synod_scenario::library::split_cell(&scenario.name).0;
    let mut files = synod_scenario::embedded::files().iter();
    files.any(|(name, _)| *name == file)
}

/// Whether the script has an expectation after a fault, and some majority is not a quorum.
fn assumes_majority_quorums(plan: &Plan, subject: &dyn Subject) -> bool {
    let verbs = plan.script.iter().map(|step| &step.verb);
    let mut after = verbs.skip_while(|verb| plan.setup.is_empty() && verb.fault().is_none());
    let expects = after.any(|verb| match verb {
        plan::Verb::Expect { .. } => true,
        plan::Verb::Invoke { expect, .. } => !expect.is_empty(),
        _ => false,
    });
    let quorums = subject.quorums(&synod_core::run::setup_of(plan));
    let mut majorities = majorities(plan.cluster.replicas).into_iter();
    expects && majorities.any(|majority| !missing_for_quorum(&quorums, &majority).is_empty())
}

/// Returns the line and kind of the first scripted fault that has no identifiable target and is
/// followed by an expectation. The expectation would wrongly assume that the fault took effect.
///
/// In a leaderless engine, each fault that selects by role picks its own stand-in for the leader.
/// Two such faults may disagree, which can change the expected result of an operation.
fn first_untargetable_fault(plan: &Plan, subject: &dyn Subject) -> Option<(u32, &'static str)> {
    let finds = fault_has_target(subject);
    let by_role = |who: &ReplicaTarget| {
        matches!(
            who,
            ReplicaTarget::Leader | ReplicaTarget::Others | ReplicaTarget::Follower
        )
    };
    let (mut missed, mut role, mut guessed) = (None, false, None);
    for step in &plan.script {
        if let Some((_, fault)) = step.verb.fault() {
            let this = Some((step.line, fault.kind()));
            if !finds(fault) {
                missed = missed.or(this);
            }
            if !subject.has_leader() && fault.any_target(by_role) {
                guessed = guessed.or(this.filter(|_| role));
                role = true;
            }
        }
        match &step.verb {
            plan::Verb::Expect { .. } if missed.is_some() => return missed,
            plan::Verb::Invoke { expect, .. } if !expect.is_empty() => {
                if let Some(missed) = missed.or(guessed) {
                    return Some(missed);
                }
            }
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use synod_adapter::internal::test_methods;

    use super::*;
    use synod_adapter::ids::Node;
    use synod_adapter::process::Setup;
    use synod_builtin::abd::Abd;
    use synod_builtin::paxos::Synod;
    use synod_core::known_names::names;
    use synod_scenario::library::Library;
    use synod_scenario::value::Choice;

    fn scenario(name: &str) -> Scenario {
        let found = Library::standard(&names()).and_then(|library| library.get(name));
        found.unwrap_or_else(|error| panic!("{error}"))
    }

    fn why_not(name: &str, subject: &dyn Subject) -> Option<String> {
        why_inapplicable(subject, None, &scenario(name))
    }

    #[test]
    fn expectation_after_an_untargetable_fault_makes_a_scenario_inapplicable() {
        for (name, reason) in [
            ("storage/last-copy", "depends on `power-loss` in line"),
            ("liveness/chosen-by-the-dead", "depends on `lose` in line"),
            ("safety/stalled-leader-cut-off", "has no leader"),
        ] {
            let why = why_not(name, &Abd).unwrap_or_default();
            assert!(why.contains(reason), "{name}: {why}");
            assert_eq!(why_not(name, &Synod), None);
        }
        // In these scenarios, no expectation depends on a fault that needs a reader.
        for name in [
            "safety/stale-read",
            "safety/weather-3",
            "liveness/constrained",
        ] {
            assert_eq!(why_not(name, &Abd), None);
        }
    }

    #[test]
    fn scenarios_of_the_operator_need_its_capabilities() {
        for (name, reason) in [
            ("membership/random-changes", "needs membership changes"),
            ("upgrade/mixed-versions", "needs several software versions"),
        ] {
            let why = why_not(name, &Abd).unwrap_or_default();
            assert!(why.contains(reason), "{name}: {why}");
            assert_eq!(why_not(name, &Synod), None);
        }
        for (line, reason) in [
            ("voters = ['r1', 'r3']", "must be r1 to rN"),
            ("version = 9", "uses version 9"),
        ] {
            let text = format!("format = 1\ntitle = 't'\nwhy = 'w'\n[workload]\n[cluster]\n{line}");
            let scenario = synod_scenario::load::parse("x", &text, &[], &names()).expect("valid");
            let why = why_inapplicable(&Synod, None, &scenario).unwrap_or_default();
            assert!(why.contains(reason), "{line}: {why}");
        }
    }

    #[test]
    fn scenarios_for_another_engine_are_skipped() {
        let [synods, generic, naive] = [
            "liveness/hung-disk-hands-over",
            "liveness/hung-disk",
            "negative/primary-copy-paused",
        ]
        .map(scenario);
        let all = [synods.clone(), generic, naive.clone()];
        let others =
            |asked, default| Vec::from_iter(scenarios_for_other_engines(asked, default, &all));
        assert_eq!(others(None, "guest"), [&synods.name[..]]);
        assert_eq!(others(Some("synod"), "guest"), [&naive.name[..]]);
        assert_eq!(
            others(Some("abd"), "synod"),
            [&synods.name[..], &naive.name]
        );
        // Without `--subject`, a scenario may select any engine other than the built-in one.
        assert_eq!(others(None, "synod"), [""; 0]);
        let alone = scenarios_for_other_engines(Some("abd"), "synod", &[synods]);
        assert!(alone.is_empty(), "the only scenario is never skipped");
    }

    #[test]
    fn unknown_engine_option_makes_a_scenario_inapplicable() {
        let mut scenario = scenario("smoke/healthy-3");
        let value = Choice(vec!["delta".to_owned()]);
        scenario.own.insert("snapshot".to_owned(), value);
        let why = why_inapplicable(&Synod, None, &scenario).unwrap_or_default();
        assert!(
            why.contains("sets `subject.snapshot`, which `synod`"),
            "{why}"
        );
    }

    #[test]
    fn unsupported_cluster_sizes_and_quorums_make_a_scenario_inapplicable() {
        struct Pairs;
        impl Subject for Pairs {
            test_methods!(Abd => format, make, dialect);
            test_methods! { name = "pairs", replicas = 2..=4 }

            fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
                vec![(0..setup.replicas).map(Node).collect()]
            }
        }
        let why = |name| why_not(name, &Pairs).unwrap_or_default();
        assert!(why("storage/lone-replica").contains("clusters of 1 to 1 replicas"));
        assert!(why("safety/weather-5").contains("`pairs` supports 2 to 4"));
        assert_eq!(why("safety/weather-3"), "");
        assert!(why("safety/stale-read").contains("need not be a quorum"));
        let mut own = scenario("safety/stale-read");
        own.subject = Some("pairs".to_owned());
        assert_eq!(why_inapplicable(&Pairs, None, &own), None);
    }
}
