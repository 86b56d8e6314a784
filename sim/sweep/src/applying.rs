//! Which scenarios mean something for a subject.

use std::collections::BTreeSet;

use synod_adapter::contract::{majorities, short_of};
use synod_adapter::declared::Contract;
use synod_adapter::process::Subject;
use synod_core::run::RunSpec;
use synod_scenario::fault::Who;
use synod_scenario::model::{Scenario, Step, Verb};
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::{self, Plan};

use crate::bug_card::{bugs, unknown};
use crate::source::finds_its_aim;

/// The names of those scenarios that are for a subject of their own while another one is under test: the one
/// that was asked for, or else the default. They are left out, unless there are no others.
#[must_use]
pub fn of_others<'s>(
    asked: Option<&str>,
    default: &str,
    scenarios: impl IntoIterator<Item = &'s Scenario>,
) -> BTreeSet<String> {
    let is_anothers = |own: &str| match asked {
        Some(asked) => own != asked,
        // Scenarios of a guest may be for several guests, each by its name.
        None => Some(own) == synod_scenario::embedded::subject() && own != default,
    };
    let (others, rest): (Vec<_>, Vec<_>) = scenarios
        .into_iter()
        .partition(|scenario| scenario.subject.as_deref().is_some_and(is_anothers));
    let left_out = others.iter().filter(|_| !rest.is_empty());
    left_out.map(|scenario| scenario.name.clone()).collect()
}

/// Why a scenario does not apply to the subject: the bug that is to be planted is another's; it
/// relies on nothing that could be broken; its script asks for an operation that the subject does not have,
/// or expects something of a fault that finds nobody, or of majorities that are no quorums; or the subject does
/// not run in its clusters.
#[must_use]
pub fn lacking(subject: &dyn Subject, bug: Option<&String>, scenario: &Scenario) -> Option<String> {
    if let Some(bug) = bug
        && !bugs(subject.name()).iter().any(|card| card.name == *bug)
    {
        return Some(format!(
            "{} is of `{}`, in which there is no `{bug}`: {}",
            scenario.name,
            subject.name(),
            unknown(subject.name(), bug)
        ));
    }
    let beyond = scenario.network.beyond_contract.as_ref();
    let relies = Contract::of(subject) != Contract::default();
    if beyond.is_some_and(|beyond| *beyond.get_ref()) && !relies {
        return Some(format!(
            "{} is to go beyond the contract, and `{}` relies on nothing that could be broken",
            scenario.name,
            subject.name()
        ));
    }
    let own = subject.settings();
    let is_known = |name: &str, value: &String| {
        let setting = own.iter().find(|setting| setting.name == name);
        setting.is_some_and(|setting| setting.values.contains(&value.as_str()))
    };
    let strange = scenario.own.iter().find(|(name, choice)| {
        let mut values = choice.0.iter();
        !values.all(|value| is_known(name, value))
    });
    if let Some((name, _)) = strange {
        return Some(format!(
            "{} sets `subject.{name}`, which `{}` does not know, or not with that value",
            scenario.name,
            subject.name()
        ));
    }
    let lacks = |step: &&Step| {
        matches!(
            &step.verb,
            Verb::Invoke(invoke) if !subject.dialect().offers(&invoke.call.action),
        )
    };
    if let Some(step) = scenario.steps.iter().find(lacks) {
        return Some(format!(
            "{}: line {} asks for an operation that `{}` does not have",
            scenario.name,
            step.line,
            subject.name()
        ));
    }
    let (fewest, most) = (*subject.replicas().start(), *subject.replicas().end());
    let replicas = scenario.replicas();
    if replicas.min() < fewest.into() || replicas.max() > most.into() {
        return Some(format!(
            "{} has clusters of {} to {} replicas, and `{}` runs with {fewest} to {most}",
            scenario.name,
            replicas.min(),
            replicas.max(),
            subject.name()
        ));
    }
    let plan = draw(scenario, 0);
    let is_anybodys = scenario.subject.is_none() && scenario.repro.is_none();
    if is_anybodys && counts_on_majorities(&plan, subject) {
        return Some(format!(
            "{} expects something after a fault, and a majority of `{name}` need not be a quorum; a script that \
             is written for its quorums says `subject = \"{name}\"`",
            scenario.name,
            name = subject.name()
        ));
    }
    let (line, kind) = missed(&plan, subject)?;
    Some(format!(
        "{}: what is expected rests on `{kind}` in line {line}, and what that aims at cannot be made \
         out in `{}`: nobody leads, or its reader names no such messages or shows no media, or \
         nobody campaigns when asked",
        scenario.name,
        subject.name()
    ))
}

/// Whether the script expects something of whoever a fault has left, while some majority is no quorum.
fn counts_on_majorities(plan: &Plan, subject: &dyn Subject) -> bool {
    let verbs = plan.script.iter().map(|step| &step.verb);
    let mut after = verbs.skip_while(|verb| !matches!(verb, plan::Verb::Inject { .. }));
    let expects = after.any(|verb| match verb {
        plan::Verb::Expect { .. } => true,
        plan::Verb::Invoke { expect, .. } => !expect.is_empty(),
        _ => false,
    });
    let quorums = subject.quorums(&RunSpec::new(plan.clone()).setup());
    let mut majorities = majorities(plan.cluster.replicas).into_iter();
    expects && majorities.any(|majority| !short_of(&quorums, &majority).is_empty())
}

/// The first scripted fault that does not find its aim, where the script expects something afterwards:
/// that would be judged as if the fault had struck.
///
/// Where nobody leads, each fault finds somebody for a leader, and two of them not always the same:
/// what one operation ends as may rest on that.
fn missed(plan: &Plan, subject: &dyn Subject) -> Option<(u32, &'static str)> {
    let finds = finds_its_aim(Some(subject));
    let by_role = |who: &Who| matches!(who, Who::Leader | Who::Others | Who::Follower);
    let (mut missed, mut role, mut guessed) = (None, false, None);
    for step in &plan.script {
        match &step.verb {
            plan::Verb::Inject { fault, .. } => {
                let this = Some((step.line, fault.kind()));
                if !finds(fault) {
                    missed = missed.or(this);
                }
                if !subject.has_leader() && fault.means(by_role) {
                    guessed = guessed.or(this.filter(|_| role));
                    role = true;
                }
            }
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
    use synod_port::files::FileName;

    use super::*;
    use synod_adapter::ids::Node;
    use synod_adapter::process::{Dialect, Process, Setup};
    use synod_builtin::abd::Abd;
    use synod_builtin::paxos::Synod;
    use synod_core::glossary::names;
    use synod_scenario::library::Library;
    use synod_scenario::value::Choice;

    fn why_not(name: &str, subject: &dyn Subject) -> Option<String> {
        let library = Library::standard(&names()).unwrap_or_else(|error| panic!("{error}"));
        let scenario = library.get(name).unwrap_or_else(|error| panic!("{error}"));
        lacking(subject, None, &scenario)
    }

    #[test]
    fn what_is_expected_of_a_fault_that_finds_nobody_is_not_judged() {
        for (name, rests_on) in [
            ("storage/last-copy", "rests on `power-loss` in line"),
            ("liveness/chosen-by-the-dead", "rests on `lose` in line"),
            ("safety/stalled-leader-cut-off", "nobody leads"),
        ] {
            let why = why_not(name, &Abd).unwrap_or_default();
            assert!(why.contains(rests_on), "{name}: {why}");
            assert_eq!(why_not(name, &Synod), None);
        }
        // No fault of theirs needs a reader, or nothing of it is expected.
        for name in [
            "safety/stale-read",
            "safety/weather-3",
            "liveness/constrained",
        ] {
            assert_eq!(why_not(name, &Abd), None);
        }
    }

    #[test]
    fn what_is_asked_of_one_engine_is_asked_of_no_other() {
        let library = Library::standard(&names()).unwrap_or_else(|error| panic!("{error}"));
        let [synods, anybodys, naive] = [
            "liveness/hung-disk-hands-over",
            "liveness/hung-disk",
            "negative/primary-copy-paused",
        ]
        .map(|name| {
            let scenario = library.get(name);
            scenario.unwrap_or_else(|error| panic!("{error}"))
        });
        let all = [synods.clone(), anybodys, naive.clone()];
        let others = |asked, default| Vec::from_iter(of_others(asked, default, &all));
        assert_eq!(others(None, "guest"), [&synods.name[..]]);
        assert_eq!(others(Some("synod"), "guest"), [&naive.name[..]]);
        assert_eq!(
            others(Some("abd"), "synod"),
            [&synods.name[..], &naive.name]
        );
        // Which of its engines a guest's scenario is for is its own affair.
        assert_eq!(others(None, "synod"), [""; 0]);
        let alone = of_others(Some("abd"), "synod", &[synods]);
        assert!(alone.is_empty(), "nothing else was named");
    }

    #[test]
    fn settings_of_another_engine_are_left_out() {
        let mut scenario = Library::standard(&names())
            .and_then(|library| library.get("smoke/healthy-3"))
            .unwrap_or_else(|error| panic!("{error}"));
        let value = Choice(vec!["delta".to_owned()]);
        scenario.own.insert("snapshot".to_owned(), value);
        let why = lacking(&Synod, None, &scenario).unwrap_or_default();
        assert!(
            why.contains("sets `subject.snapshot`, which `synod`"),
            "{why}"
        );
    }

    #[test]
    fn clusters_and_quorums_that_a_subject_does_not_have_are_left_out() {
        struct Pairs;
        impl Subject for Pairs {
            fn name(&self) -> &'static str {
                "pairs"
            }
            fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
                Abd.format(setup, node)
            }
            fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
                Abd.make(setup, node)
            }
            fn dialect(&self) -> &'static dyn Dialect {
                Abd.dialect()
            }
            fn replicas(&self) -> std::ops::RangeInclusive<u8> {
                2..=4
            }
            fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
                vec![(0..setup.replicas).map(Node).collect()]
            }
        }
        let why = |name| why_not(name, &Pairs).unwrap_or_default();
        assert!(why("storage/lone-replica").contains("clusters of 1 to 1 replicas"));
        assert!(why("safety/weather-5").contains("`pairs` runs with 2 to 4"));
        assert_eq!(why("safety/weather-3"), "");
        assert!(why("safety/stale-read").contains("need not be a quorum"));
        let library = Library::standard(&names());
        let own = library.and_then(|library| library.get("safety/stale-read"));
        let mut own = own.unwrap_or_else(|error| panic!("{error}"));
        own.subject = Some("pairs".to_owned());
        assert_eq!(lacking(&Pairs, None, &own), None);
    }
}
