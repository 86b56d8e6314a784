//! The model checker passes the correct engine and finds injected bugs, and its reductions are
//! sound.

use std::collections::{BTreeMap, BTreeSet};

use synod_engine::bugs::Bug;
use synod_explore::worlds::bounds::CheckDepth::{Agreement, Assertions, ReferenceModel};
use synod_explore::worlds::bounds::{Bounds, CheckDepth, Reductions, SearchConfig, World};
use synod_explore::worlds::trace::replay;
use synod_explore::worlds::{
    CommittedValues, Counterexample, Counts, SearchEnd, reachable_commits, search,
};

const fn plan(bounds: Bounds) -> SearchConfig {
    SearchConfig {
        bounds,
        checks: Assertions,
        bug: None,
        reductions: Reductions::ALL,
        max_bytes: 1 << 30,
    }
}

/// Returns bounds with a leader change, one command and a restart.
const fn with_a_restart() -> Bounds {
    Bounds {
        restarts: 1,
        ..Bounds::new(3, 2, 1)
    }
}

#[test]
fn correct_engine_passes_exhaustive_search() {
    let restart = with_a_restart();
    let pages = Bounds {
        message_bytes: 1,
        heartbeats: 1,
        ..Bounds::new(3, 1, 2)
    };
    let read = Bounds {
        reads: 1,
        ..Bounds::new(3, 1, 1)
    };
    for (bounds, least) in [
        (Bounds::new(3, 2, 1), 2_000),
        (Bounds::new(3, 2, 2), 50_000),
        (Bounds::new(5, 1, 1), 1_000),
        (restart, 200_000),
        (pages, 1_000),
        (read, 1_000),
    ] {
        let (end, counts) = search(plan(bounds), &mut |_| true);
        assert!(matches!(end, SearchEnd::Complete), "{bounds}: {end:?}");
        assert!(counts.states >= least, "{bounds}: {counts:?}");
    }
}

#[test]
fn search_is_deterministic_and_stops_at_its_limits() {
    let once = || search(plan(Bounds::new(3, 2, 1)), &mut |_| true).1;
    assert_eq!(once(), once());
    let large = plan(Bounds::new(3, 3, 2));
    let cut = |keep_going: &mut dyn FnMut(&Counts) -> bool| search(large, keep_going);
    let (end, counts) = cut(&mut |counts| counts.states < 100_000);
    assert!(matches!(end, SearchEnd::Stopped) && counts.states >= 100_000);
    let small = SearchConfig {
        max_bytes: 4 << 20,
        ..large
    };
    let (end, counts) = search(small, &mut |_| true);
    assert!(matches!(end, SearchEnd::MemoryLimit) && counts.bytes >= 4 << 20);
}

/// The committed slots of each node, with values numbered in order of first appearance.
type Shape = [Vec<(u64, usize)>; 3];

/// Returns the reachable combinations of committed values, up to renaming of replicas and values.
fn shapes(plan: SearchConfig) -> BTreeSet<Shape> {
    const ORDERS: [[usize; 3]; 6] = [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ];
    let shape = |taken: &CommittedValues, order: [usize; 3]| {
        let mut names = BTreeMap::new();
        let mut node = |at: usize| {
            let mut slots = Vec::new();
            for (slot, value) in &taken[at] {
                let next = names.len();
                slots.push((*slot, *names.entry(*value).or_insert(next)));
            }
            slots
        };
        order.map(&mut node)
    };
    let least = |taken: &CommittedValues| ORDERS.map(|order| shape(taken, order)).into_iter().min();
    reachable_commits(plan).iter().filter_map(least).collect()
}

#[test]
fn reductions_preserve_the_reachable_commits() {
    const ALL: Reductions = Reductions::ALL;
    let disablers: [fn(&mut Reductions); 5] = [
        |it| it.symmetry = false,
        |it| it.instant_sync = false,
        |it| it.omit_no_ops = false,
        |it| it.instant_replies = false,
        |it| it.discard_obsolete = false,
    ];
    let without = |bounds, reductions| SearchConfig {
        reductions,
        ..plan(bounds)
    };
    let change = Bounds::new(3, 2, 1);
    let all = shapes(plan(change));
    assert!(all.len() >= 4, "{all:?}");
    for disable in disablers {
        let mut reductions = ALL;
        disable(&mut reductions);
        let found = shapes(without(change, reductions));
        assert_eq!(found, all, "{reductions:?}");
    }
    // With pre-vote messages, one campaign has as many states as two campaigns without them.
    let still = Bounds::new(3, 1, 2);
    let canvass = Reductions {
        instant_pre_vote: false,
        ..ALL
    };
    let all = shapes(plan(still));
    assert!(all.len() >= 4, "{all:?}");
    assert_eq!(shapes(without(still, canvass)), all);
}

/// Finds `bug` and checks that its trace replays. Returns the violation and the number of states.
fn found(
    bug: Bug,
    checks: CheckDepth,
    bounds: Bounds,
    reductions: Reductions,
) -> (Counterexample, u64) {
    let plan = SearchConfig {
        checks,
        bug: Some(bug),
        reductions,
        ..plan(bounds)
    };
    let (end, counts) = search(plan, &mut |counts| counts.states < 4_000_000);
    let SearchEnd::Violation(broken) = end else {
        panic!("{bug:?} by {checks:?}: {end:?}, {counts:?}");
    };
    assert_eq!(
        replay(&plan, &broken.trace),
        Ok(Some(broken.violation.clone())),
        "{bug:?}"
    );
    (broken, counts.states)
}

fn world(name: &str) -> Bounds {
    World::named(name).expect("the world is predefined").bounds
}

#[test]
#[ignore = "long"]
fn injected_bugs_violate_agreement_within_the_bounds() {
    let two = Bounds::new(3, 2, 2);
    let pages = Bounds {
        commands_per_replica: 2,
        message_bytes: 1,
        ..Bounds::new(3, 2, 3)
    };
    let (duel, restart) = (world("duel"), world("restart"));
    for (bug, bounds) in [
        (Bug::AcceptBelowPromise, two),
        (Bug::Phase1FillsHolesFromOwnLog, two),
        (Bug::NextSlotFromOwnLog, two),
        (Bug::RetryTimerBumpsBallot, two),
        (Bug::CommitOnNack, two),
        (Bug::GappedAcceptCumulativeAck, two),
        (Bug::PromisePageTruncatedSilently, pages),
        (Bug::SkipPhase1IfWasLeader, duel),
        (Bug::PromiseReportsPromisedAsAccepted, duel),
        (Bug::Phase1PicksArbitraryValue, duel),
        (Bug::AcceptAckCountedTwice, restart),
        (Bug::LeaderSelfAckBeforeFsync, restart),
        (Bug::AcceptedBeforeFsync, restart),
        (Bug::PromiseBeforeFsync, restart),
        (Bug::HardstateFileUnsynced, restart),
    ] {
        let (alone, states) = found(bug, Agreement, bounds, Reductions::ALL);
        assert_eq!(alone.violation.check(), "agreement");
        let (sooner, fewer) = found(bug, ReferenceModel, bounds, Reductions::ALL);
        assert!(
            sooner.trace.len() < alone.trace.len() && fewer < states,
            "{bug:?}"
        );
    }
}

#[test]
#[ignore = "long"]
fn bugs_that_need_five_replicas_or_stronger_checks_are_found() {
    let (two, five) = (Bounds::new(3, 2, 2), Bounds::new(5, 2, 1));
    let damaged = Bounds {
        restarts: 1,
        corruptions: 1,
        ..two
    };
    for (bug, checks, bounds, kind) in [
        (Bug::CommitOverHole, ReferenceModel, two, "claim: "),
        (
            Bug::CommitAppliesStaleBallotEntry,
            ReferenceModel,
            Bounds {
                heartbeats: 1,
                ..two
            },
            "agreement: ",
        ),
        (Bug::ReplyBeforeQuorum, ReferenceModel, five, "agreement: "),
        (Bug::LostVotesAreNone, ReferenceModel, damaged, "safety: "),
        (
            Bug::RepairedByTheSameLeader,
            ReferenceModel,
            damaged,
            "safety: ",
        ),
        (
            Bug::PromiseCountedTwice,
            Assertions,
            five,
            "contract LeadsWithQuorumOfPromises",
        ),
        (
            Bug::AcceptDoesNotRaisePromise,
            Assertions,
            two,
            "contract VotePrecedesMaxBal",
        ),
    ] {
        let (broken, _) = found(bug, checks, bounds, Reductions::ALL);
        assert!(
            broken.violation.to_string().starts_with(kind),
            "{bug:?}: {}",
            broken.violation
        );
    }
}

#[test]
fn bug_hidden_by_a_reduction_is_found_without_it() {
    // A correct engine ignores acknowledgements of an old ballot, so the reduction discards them.
    let reductions = Reductions {
        discard_obsolete: false,
        ..Reductions::ALL
    };
    let (bug, five) = (Bug::AckBallotUnchecked, Bounds::new(5, 2, 1));
    let (broken, _) = found(bug, ReferenceModel, five, reductions);
    assert_eq!(broken.violation.check(), "agreement");
}

#[test]
fn membership_change_passes_exhaustive_search_and_its_bugs_are_found() {
    let without_commands = Bounds {
        commands: 0,
        ..world("shrink")
    };
    let (end, counts) = search(plan(without_commands), &mut |_| true);
    assert!(matches!(end, SearchEnd::Complete), "{end:?}");
    assert!(counts.states >= 10_000, "{counts:?}");
    for bug in [
        Bug::WindowLimitOffByConfig,
        Bug::AlphaWindowIgnored,
        Bug::RecoveredStopIgnored,
    ] {
        let (broken, _) = found(bug, ReferenceModel, world("shrink"), Reductions::ALL);
        let check = broken.violation.check();
        assert!(["agreement", "safety"].contains(&check), "{check}");
    }
}

#[test]
fn stale_reads_are_found() {
    for bug in [
        Bug::ReadBeforeRecoveryCommits,
        Bug::ReadIgnoresApplyLag,
        // The stale replies of these two bugs lead to states that correct replies also reach.
        Bug::ReadConfirmedByLateAnswer,
        Bug::ReadLeaseFromAckReceipt,
    ] {
        let (broken, _) = found(bug, Agreement, world("read"), Reductions::ALL);
        assert_eq!(broken.violation.check(), "reads");
    }
}
