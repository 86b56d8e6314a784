//! Fits an adaptive scenario to a system under test.

use std::iter::repeat_n;

use synod_adapter::Action;
use synod_adapter::process::Subject;
use synod_scenario::adaptive::{add_thresholds, retain_random_faults};
use synod_scenario::kinds::Trait;
use synod_scenario::log_medium::LogMedium;
use synod_scenario::model::Scenario;
use synod_scenario::offer_knobs;
use synod_scenario::plan::draw::draw;
use synod_scenario::reads::LeaderReads;
use synod_scenario::value::{Choice, Ranged};
use toml::Spanned;

use super::reads::{REPLICA_READS, offers};
use crate::fault_reach::fault_can_affect;

/// The default of `disk.capacity` for a Linux program, whose preallocated files alone can exceed the usual one.
const SERVER_DISK_BYTES: i64 = 16 << 30;

/// Removes what `subject` does not support from an adaptive scenario, and adds a pick for each option of
/// `subject` that the scenario does not set. Any other scenario loses only the keys of `[cluster]`
/// that `subject` ignores. Every scenario learns which knobs it may draw, and the default size of a server's disk.
pub fn fit(scenario: &mut Scenario, subject: &dyn Subject) {
    scenario
        .setup
        .retain(|fault| fault.is_supported_by(subject));
    offer_knobs(scenario, subject);
    if subject.declared_platform().has_page_cache {
        let default = Spanned::new(0..0, Ranged::fixed(SERVER_DISK_BYTES));
        scenario.disk.capacity.get_or_insert(default);
    }
    if !scenario.adaptive {
        return;
    }
    fit_options(scenario, subject);
    add_thresholds(scenario, subject.capabilities().count_thresholds);
    // Another size could lack the named voters, or the spares.
    if let Some(sizes) = scenario.cluster.replicas.as_mut().map(|it| it.get_mut())
        && (scenario.cluster.voters.is_none() || !subject.declared_platform().uses_server_suite)
    {
        let (fewest, most) = subject.replicas().into_inner();
        *sizes = sizes.within(fewest.into(), most.into());
    }
    if let Some(reads) = scenario
        .engine
        .reads
        .as_mut()
        .filter(|_| !subject.has_leases())
    {
        remove(reads.get_mut(), &LeaderReads::Lease);
    }
    if let Some(log) = &mut scenario.engine.log
        && !subject.has_persistent_memory_log()
    {
        remove(log.get_mut(), &LogMedium::PersistentMemory);
    }
    if let Some(mix) = scenario
        .workload
        .as_mut()
        .and_then(|it| it.read_mix.as_mut())
    {
        let mix = mix.get_mut();
        let weights = [&mut mix.follower, &mut mix.position, &mut mix.stale];
        for (weight, (_, mode)) in weights.into_iter().zip(REPLICA_READS) {
            if mix.leader > 0 && !offers(subject, mode) {
                *weight = 0;
            }
        }
    }
    let mix = scenario.workload.as_mut().and_then(|it| it.mix.as_mut());
    if let Some(mix) = mix
        .map(|it| it.get_mut())
        .filter(|it| it.put > 0 && subject.declared_platform().uses_server_suite)
    {
        // Otherwise a seed could draw only writes that the server lacks.
        let value = || b"x"[..].into();
        let cas = Action::Cas {
            expected: Some(value()),
            new: value(),
        };
        for (weight, action) in [
            (&mut mix.append, Action::Append(value())),
            (&mut mix.cas, cas),
            (&mut mix.delete, Action::Delete),
        ] {
            if !subject.dialect().offers(&action) {
                mix.put = mix.put.saturating_add(std::mem::take(weight));
            }
        }
    }
    let plan = draw(scenario, 0);
    let can_affect = fault_can_affect(subject, &plan);
    retain_random_faults(scenario, |form, fault| {
        form.missing_capability(subject).is_none()
            && can_affect(fault)
            && (plan.network.beyond_contract || !fault.exceeds_model_of(subject))
            && (subject.has_storage() || !fault.has(Trait::Storage))
    });
}

/// Removes `option` from a pick that has another.
fn remove<T: PartialEq>(choice: &mut Choice<T>, option: &T) {
    if choice.0.iter().any(|it| it != option) {
        choice.0.retain(|it| it != option);
    }
}

/// Drops the settings that `subject` lacks, and picks its other options. Half of the seeds keep an
/// option's default, so that a run is not always unusual in every respect.
fn fit_options(scenario: &mut Scenario, subject: &dyn Subject) {
    let options = subject.settings();
    // A scenario for one engine should not have a setting that this engine lacks.
    let is_generic = scenario.subject.is_none();
    scenario
        .own
        .retain(|name, _| !is_generic || options.iter().any(|option| option.name == name));
    for option in options {
        let Some((default, others)) = option.values.split_first() else {
            continue;
        };
        let values = repeat_n(default, others.len().max(1)).chain(others);
        let pick = Choice(values.map(|value| (*value).to_owned()).collect());
        scenario.own.entry(option.name.to_owned()).or_insert(pick);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use synod_builtin::abd::Abd;
    use synod_builtin::paxos::Synod;
    use synod_core::known_names::names;
    use synod_scenario::default_suite::DefaultSuite;
    use synod_scenario::library::Library;
    use synod_scenario::plan::Plan;

    use super::*;
    use crate::applicability::why_inapplicable;

    #[test]
    fn a_preloaded_state_has_sizes_around_the_thresholds() {
        let sizes = |subject: &dyn Subject| {
            let mut scenario = Library::standard(&names())
                .unwrap()
                .get("swarm/large-state")
                .unwrap();
            fit(&mut scenario, subject);
            Vec::from_iter((0..200).map(|seed| draw(&scenario, seed).workload.keys))
        };
        let declared = sizes(&Synod);
        assert!(
            [63, 64, 65, 127, 128, 129, 255, 256, 257]
                .iter()
                .all(|it| declared.contains(it))
        );
        assert!(!sizes(&Abd).contains(&256));
    }

    #[test]
    fn every_feature_has_a_share_of_any_300_seeds() {
        let mut suite = DefaultSuite::of(&Library::standard(&names()).unwrap(), &[]).unwrap();
        suite.retain(|it| why_inapplicable(&Synod, None, it).is_none() || it.subject.is_some());
        suite.edit(|it| fit(it, &Synod));
        for first in [0, 1_000, 7_654_321] {
            let mut runs = BTreeMap::<String, u32>::new();
            for seed in first..first + 300 {
                let scenario = suite.scenario(seed).unwrap();
                let plan = draw(scenario, seed);
                let (knobs, reads) = (&plan.cluster.knobs, plan.workload.reads.mix);
                let has = |kind: &str| plan.faults().any(|it| it.kind() == kind);
                let features = [
                    (
                        "client library",
                        scenario.subject.as_deref() == Some("forwarding"),
                    ),
                    (
                        "restart under a lease",
                        knobs.reads.lease.is_some() && has("reboot"),
                    ),
                    ("persistent memory", knobs.ring.is_some()),
                    ("follower reads", reads.follower > 0),
                    ("reads at a position", reads.position > 0),
                    ("stale reads", reads.stale > 0),
                ];
                let faults =
                    ["preload", "quiesce", "reconfigure", "transfer"].map(|it| (it, has(it)));
                for (name, is_drawn) in features.into_iter().chain(faults) {
                    *runs.entry(name.to_owned()).or_default() += u32::from(is_drawn);
                }
                // With a veto, random faults can leave no possible leader.
                for option in Synod.settings().iter().filter(|it| it.name != "veto") {
                    for value in option.values {
                        let is_drawn = knobs.own.get(option.name).is_some_and(|it| it == value);
                        *runs.entry(format!("{}={value}", option.name)).or_default() +=
                            u32::from(is_drawn);
                    }
                }
            }
            assert!(runs.values().all(|runs| *runs >= 5), "{first}: {runs:?}");
        }
    }

    #[test]
    fn the_general_scenarios_apply_to_any_engine_and_draw_only_what_it_has() {
        let library = Library::standard(&names()).unwrap();
        let has_change: fn(&Plan) -> bool = Plan::changes_membership;
        let features = [
            has_change,
            |plan| plan.cluster.knobs.reads.lease.is_some(),
            |plan| plan.workload.reads.mix.follower > 0,
            |plan| {
                plan.cluster
                    .knobs
                    .own
                    .get("state")
                    .is_some_and(|it| it == "persistent")
            },
        ];
        for name in ["swarm/elections", "swarm/everything", "short/swarm"] {
            for (subject, has_features) in [(&Synod as &dyn Subject, true), (&Abd, false)] {
                let mut scenario = library.get(name).unwrap();
                assert_eq!(why_inapplicable(subject, None, &scenario), None);
                fit(&mut scenario, subject);
                let plans: Vec<_> = (0..40).map(|seed| draw(&scenario, seed)).collect();
                for feature in features {
                    assert_eq!(plans.iter().any(feature), has_features, "{name}");
                    assert!(!plans.iter().all(feature), "{name}");
                }
            }
        }
    }
}
