//! Regression tests of the simulated clients against a leaderless engine.

use synod_builtin::abd::Abd;

use super::*;

fn passes(name: &str, seed: u64) {
    let library = Library::open(None, &names()).unwrap_or_else(|error| panic!("{error}"));
    let scenario = library.get(name).unwrap_or_else(|error| panic!("{error}"));
    let record = unchecked(draw(&scenario, seed), &Abd);
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}

/// With replicas picked at random, all 21 attempts of this seed miss the only replica that can
/// reach a quorum.
#[test]
fn scripted_request_tries_every_replica_in_turn() {
    passes("liveness/constrained", 65);
}

/// In this seed, two puts of a lost session are retried alternately. If only one is remembered,
/// both are redirected forever.
#[test]
fn all_puts_of_a_lost_session_are_remembered() {
    passes("liveness/many-elections", 8);
}
