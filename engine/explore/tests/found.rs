//! The randomised search finds injected bugs within a step budget, and finds nothing without them.

use synod_engine::bugs::Bug;
use synod_explore::cluster::ClusterConfig;
use synod_explore::search::{Search, Strategy};
use synod_explore::shrink::{replay, shrink};

fn setup(bug: Option<Bug>, contracts: bool) -> ClusterConfig {
    ClusterConfig {
        nodes: 5,
        founders: None,
        window: 4,
        message_bytes: 100,
        assertions: contracts,
        bug,
    }
}

/// The step budget of one search.
const STEPS: u64 = 200_000;

#[test]
fn injected_bugs_are_found_shrunk_and_replayed() {
    for bug in [
        Bug::AcceptBelowPromise,
        Bug::AcceptDoesNotRaisePromise,
        Bug::CommitAppliesStaleBallotEntry,
        Bug::PromiseCountedTwice,
        Bug::PromisePageTruncatedSilently,
    ] {
        let setup = setup(Some(bug), false);
        let found =
            (0..8).find_map(|seed| Search::new(setup.clone(), Strategy::Local, seed).run(STEPS));
        let found = found.unwrap_or_else(|| panic!("{bug:?} was not found"));
        let outcome = replay(&setup, &found.actions);
        assert_eq!(outcome.broken.as_ref(), Some(&found.violation), "{bug:?}");
        let few = shrink(&setup, &found);
        assert!(few.actions.len() < found.actions.len(), "{bug:?}");
        let outcome = replay(&setup, &few.actions);
        assert_eq!(outcome.broken, Some(few.violation), "{bug:?}");
        assert_eq!(outcome.events.len(), few.actions.len());
    }
}

#[test]
fn correct_engine_has_no_violation() {
    for (seed, strategy) in [Strategy::Local, Strategy::Whole, Strategy::Walk]
        .into_iter()
        .enumerate()
    {
        let mut search = Search::new(setup(None, true), strategy, seed as u64);
        assert_eq!(search.run(50_000), None);
        assert!(search.steps() >= 50_000);
    }
}

#[test]
fn membership_bugs_are_found_and_the_correct_engine_passes() {
    let setup = |bug, assertions| ClusterConfig {
        founders: Some(3),
        ..setup(bug, assertions)
    };
    assert_eq!(
        Search::new(setup(None, true), Strategy::Local, 0).run(STEPS),
        None
    );
    for bug in [
        Bug::WindowLimitOffByConfig,
        Bug::AlphaWindowIgnored,
        Bug::ConfigAppliedLate,
        Bug::LearnerCountsInQuorum,
    ] {
        let search = |seed| Search::new(setup(Some(bug), false), Strategy::Local, seed).run(STEPS);
        let found = (0..8)
            .find_map(search)
            .unwrap_or_else(|| panic!("{bug:?} was not found"));
        let outcome = replay(&setup(Some(bug), false), &found.actions);
        assert_eq!(outcome.broken, Some(found.violation), "{bug:?}");
    }
}

#[test]
fn search_is_deterministic() {
    let setup = setup(Some(Bug::AcceptBelowPromise), false);
    let once = || {
        let mut search = Search::new(setup.clone(), Strategy::Local, 7);
        (search.run(STEPS), search.steps())
    };
    assert_eq!(once(), once());
}
