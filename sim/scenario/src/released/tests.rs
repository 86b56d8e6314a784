//! Tests that the released types lose nothing, and still show what they showed.

use synod_builtin::paxos::Synod;
use toml::Spanned;

use crate::fault::{Fault, ReplicaTarget};
use crate::internal::fault::TriggerEvent;
use crate::internal::{self as open, View};
use crate::keys::tests::load_example;
use crate::model::{FaultForm, Scenario};
use crate::plan::{Plan, draw::draw};
use crate::test_names::names;

fn load(text: &str) -> open::model::Scenario {
    load_example(text).unwrap().remove(0).scenario
}

fn assert_survives(scenario: &open::model::Scenario, seeds: u64) {
    assert_eq!(Scenario::from_open(scenario).to_open(), *scenario);
    for plan in (0..seeds).map(|seed| open::plan::draw::draw(scenario, seed)) {
        assert_eq!(Plan::from_open(&plan).to_open(), plan);
    }
}

fn assert_library_survives(seeds: u64) {
    let library = open::library::Library::open(None, &names()).unwrap();
    for name in library.names() {
        for mut scenario in library.all(name, &[]).unwrap() {
            open::offer_knobs(&mut scenario, &Synod);
            assert_survives(&scenario, seeds);
        }
    }
}

#[test]
fn every_scenario_and_one_of_its_plans_survive_the_released_types() {
    assert_library_survives(1);
}

#[test]
#[ignore = "long"]
fn every_scenario_and_100_of_its_plans_survive_the_released_types() {
    assert_library_survives(100);
}

#[test]
fn a_kind_is_carried_only_if_the_released_forms_cannot_read_it() {
    for key in open::kinds::FAULT_KEYS {
        let text = key.description().example.unwrap();
        assert_survives(&load(&text), 3);
        let scenario = Scenario::from_open(&load(&text));
        let plan = draw(&scenario, 0);
        let form = scenario.faults().find(|it| it.verb() == key.name).unwrap();
        let fault = plan.faults().find(|it| it.kind() == key.name).unwrap();
        let is_carried = matches!(fault, Fault::Reconfigure(it) if it.selectors().count() == 0);
        assert_eq!(is_carried, form.carried().is_some(), "{text}");

        let text = format!("workload = {{}}\n{text}");
        let file = toml::from_str(&text);
        assert_eq!(is_carried, file.is_err(), "{text}");
        if let Ok(file) = file {
            let source = crate::problem::Source::new("x", &text);
            let checked = super::form::check("x", file, &source).unwrap();
            assert!(checked.faults().eq(scenario.faults()), "{text}");
        }
    }
}

#[test]
fn a_carried_fault_has_its_own_target_and_changes_no_member() {
    let text = "[nemesis]\nevery = '1s'\n[[nemesis.fault]]\nstale-disk = 1\n";
    let mut plan = draw(&Scenario::from_open(&load(text)), 3);
    assert!(!plan.follows_membership() && !plan.uses_operator());
    let victims = ReplicaTarget::Nodes(plan.outside_core().collect());
    let fault = &mut plan.nemesis[0].fault;
    assert_eq!(fault.target(), Some(&victims));
    *fault.target_mut().unwrap() = ReplicaTarget::Leader;
    assert_eq!(ReplicaTarget::Leader, fault.spec().get("replicas"));
}

#[test]
fn text_in_a_trigger_never_turns_into_another_trigger() {
    let sends = |kind: &str| TriggerEvent::Send(vec![kind.to_owned()]);
    let file = TriggerEvent::Disk(open::fault::DiskTriggerOp::Write, "log-\u{0}3..3".into());
    for (when, event) in [
        ("sends = 'rare:log-line'", sends("rare:log-line")),
        ("sends = 'logs:('", sends("logs:(")),
        (r#"disk = 'write', file = "log-\u00003..3""#, file),
    ] {
        for kind in ["kill", "pause", "reboot"] {
            let text = format!("[[step]]\n{kind} = {{ replicas = 1, when = {{ {when} }} }}\n");
            let plan = open::plan::draw::draw(&load(&text), 0);
            let trigger = plan.faults().next().unwrap().trigger();
            assert_eq!(trigger, Some(&event.clone().into()), "{text}");
            assert_survives(&load(&text), 1);
        }
    }
}

#[test]
fn an_action_without_an_exact_view_is_carried() {
    // The views of these empty lists stand for the role `triggered`.
    let mut scenario = load("[[step]]\nrestart = 'all'\n");
    let mut plan = open::plan::draw::draw(&scenario, 0);
    plan.script[0].verb =
        open::plan::Verb::Restart(open::fault::ReplicaTarget::Laggards(Vec::new()));
    assert!(Plan::exactly(&plan).is_some());
    scenario.steps[0].verb =
        open::model::Verb::Restart(crate::select::ReplicaSelection::Pick(Vec::new()));
    let view = Scenario::exactly(&scenario).unwrap();
    assert!(view.faults().any(|it| FaultForm::carried(it).is_some()));
}

#[test]
fn the_edits_of_a_program_combine_with_the_later_keys() {
    let knob = synod_adapter::assert::internal::knobs()[0];
    let line = format!("{} = {}", knob.name, knob.range.start());
    let mut scenario = Scenario::from_open(&load(&format!(
        "cluster.warm-up = true\n[knobs]\n{line}\n[[step]]\nsleep = '1s'\n"
    )));
    scenario.cluster.replicas = Some(Spanned::new(0..0, crate::value::Ranged::fixed(5)));
    let mut plan = draw(&scenario, 0);
    plan.workload.keys = 77;
    plan.script.reverse();
    let key = format!("knobs.{}", knob.name);
    assert_eq!(plan.cluster.knobs.own[&key], knob.range.start().to_string());
    let text = crate::plan::reproducer::to_toml(&plan, &Default::default());
    for expected in [&line, "replicas = 5", "keys = 77", "warm-up = true"] {
        assert!(text.lines().any(|it| it == expected), "{expected}: {text}");
    }
}
