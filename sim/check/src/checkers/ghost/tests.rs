//! What breaks Multi-Paxos is found, and what does not passes.

use super::*;

fn vote(ghost: &mut Ghost, node: u8, slot: u64, ballot: (u64, u8), value: u64) -> Finding {
    ghost.hear(&Signal::Durable(
        Node(node),
        &Durable::Vote {
            slot,
            ballot,
            value,
        },
    ))
}

fn fact(ghost: &mut Ghost, node: u8, fact: Fact) -> Finding {
    ghost.hear(&Signal::Fact(Node(node), &fact))
}

fn promise(ghost: &mut Ghost, node: u8, ballot: (u64, u8)) {
    ghost
        .hear(&Signal::Durable(Node(node), &Durable::Promise(ballot)))
        .unwrap();
}

#[test]
fn a_majority_at_one_ballot_chooses() {
    let mut ghost = Ghost::new(3, true);
    vote(&mut ghost, 0, 0, (1, 0), 7).unwrap();
    vote(&mut ghost, 0, 0, (1, 0), 7).unwrap();
    assert_eq!(ghost.chosen(0), None, "one node twice is no majority");
    vote(&mut ghost, 1, 0, (2, 1), 7).unwrap();
    assert_eq!(ghost.chosen(0), None, "two ballots do not add up");
    vote(&mut ghost, 0, 0, (2, 1), 7).unwrap();
    assert_eq!((ghost.chosen(0), ghost.chosen_below()), (Some(7), 1));
    vote(&mut ghost, 2, 0, (1, 0), 8).unwrap_err();
}

#[test]
fn votes_that_break_paxos_are_found() {
    let mut ghost = Ghost::new(3, true);
    vote(&mut ghost, 0, 0, (1, 0), 7).unwrap();
    let error = vote(&mut ghost.clone(), 1, 0, (1, 0), 8).unwrap_err();
    assert!(error.contains("two values at ballot 1.r1"), "{error}");
    vote(&mut ghost, 1, 0, (1, 0), 7).unwrap();
    let error = vote(&mut ghost.clone(), 2, 0, (2, 2), 8).unwrap_err();
    assert!(
        error.contains("another value in slot 0 at 2.r3 than the one chosen at 1.r1"),
        "{error}"
    );
    vote(&mut ghost.clone(), 2, 0, (2, 2), 7).unwrap();
    vote(&mut ghost, 2, 0, (0, 2), 8).unwrap();

    let mut late = Ghost::new(3, true);
    vote(&mut late, 2, 0, (2, 2), 8).unwrap();
    vote(&mut late, 0, 0, (1, 0), 7).unwrap();
    let error = vote(&mut late, 1, 0, (1, 0), 7).unwrap_err();
    assert!(
        error.contains("another value is proposed at 2.r3"),
        "{error}"
    );
}

#[test]
fn a_proposal_counts_as_it_is_sent() {
    let mut ghost = Ghost::new(3, true);
    let mut proposes = |node, slot, ballot, value| {
        let claim = Claim::Proposal {
            ballot,
            slot,
            value,
        };
        ghost.hear(&Signal::Claim(Node(node), &claim))
    };
    proposes(0, 0, (1, 0), 7).unwrap();
    proposes(0, 0, (1, 0), 7).unwrap();
    assert_eq!(
        proposes(0, 0, (1, 0), 8).unwrap_err(),
        "slot 0 has two values at ballot 1.r1, the second one by r1"
    );
    proposes(1, 0, (2, 1), 8).unwrap();
    vote(&mut ghost, 0, 0, (1, 0), 7).unwrap();
    let error = vote(&mut ghost, 1, 0, (1, 0), 7).unwrap_err();
    assert!(
        error.contains("another value is proposed at 2.r2"),
        "{error}"
    );
    assert_eq!(ghost.chosen(0), Some(7));
}

#[test]
fn two_chosen_values_are_found_whatever_the_ballots_order() {
    let mut ghost = Ghost::new(5, true);
    for node in 0..3 {
        vote(&mut ghost, node, 4, (3, 0), 7).unwrap();
    }
    let errors: Vec<_> = (2..5)
        .filter_map(|node| vote(&mut ghost, node, 4, (2, 1), 8).err())
        .collect();
    assert_eq!(
        errors,
        ["two values are chosen in slot 4, at 3.r1 and at 2.r2"]
    );
}

#[test]
fn facts_must_be_legal_steps() {
    let mut ghost = Ghost::new(3, true);
    let error = fact(&mut ghost.clone(), 0, Fact::Led((1, 0))).unwrap_err();
    assert!(error.contains("promises of 0 of 3"), "{error}");
    promise(&mut ghost, 0, (1, 0));
    promise(&mut ghost, 1, (1, 0));
    fact(&mut ghost, 0, Fact::Led((1, 0))).unwrap();
    fact(
        &mut ghost,
        0,
        Fact::Voted {
            slot: 0,
            ballot: (1, 0),
            value: 7,
        },
    )
    .unwrap();
    let error = fact(
        &mut ghost.clone(),
        1,
        Fact::Voted {
            slot: 0,
            ballot: (2, 1),
            value: 7,
        },
    )
    .unwrap_err();
    assert!(error.contains("which nobody leads"), "{error}");
    let error = fact(&mut ghost.clone(), 0, Fact::Chosen { slot: 0, value: 7 }).unwrap_err();
    assert!(error.contains("nothing is chosen"), "{error}");
    vote(&mut ghost, 0, 0, (1, 0), 7).unwrap();
    vote(&mut ghost, 1, 0, (1, 0), 7).unwrap();
    fact(&mut ghost, 0, Fact::Chosen { slot: 0, value: 7 }).unwrap();
    fact(
        &mut ghost,
        2,
        Fact::Applied {
            slot: 0,
            value: 7,
            state: 1,
        },
    )
    .unwrap();
    let error = fact(
        &mut ghost,
        2,
        Fact::Applied {
            slot: 0,
            value: 8,
            state: 1,
        },
    )
    .unwrap_err();
    assert!(error.contains("another value in slot 0"), "{error}");
    fact(&mut ghost, 1, Fact::Promised((3, 2))).unwrap();
    let error = fact(
        &mut ghost,
        1,
        Fact::Voted {
            slot: 1,
            ballot: (1, 0),
            value: 9,
        },
    )
    .unwrap_err();
    assert!(error.contains("below its promise 3.r3"), "{error}");
    assert!(ghost.checked() > 5);
}

#[test]
fn recovery_must_know_what_was_promised_and_voted() {
    let mut ghost = Ghost::new(3, true);
    vote(&mut ghost, 0, 0, (2, 0), 7).unwrap();
    let back = |promised, chosen_below| Fact::Recovered {
        promised,
        chosen_below,
        torn: false,
    };
    fact(&mut ghost, 0, back((2, 0), 0)).unwrap();
    fact(&mut ghost, 0, back((1, 0), 0)).unwrap_err();
    fact(&mut ghost, 0, back((2, 0), 1)).unwrap_err();
}

#[test]
fn who_lost_votes_is_repaired_when_nothing_rests_on_them() {
    let mut ghost = Ghost::new(3, true);
    for node in [0, 2] {
        promise(&mut ghost, node, (1, 0));
        vote(&mut ghost, node, 4, (1, 0), 7).unwrap();
    }
    vote(&mut ghost, 2, 5, (1, 0), 8).unwrap();
    let repaired = |ghost: &mut Ghost, ballot, below| {
        let fact = Fact::Repaired { ballot, below };
        ghost.hear(&Signal::Fact(Node(2), &fact))
    };
    let error = repaired(&mut ghost.clone(), (2, 1), 4).unwrap_err();
    assert!(error.contains("slot 4 was chosen at 1.r1"), "{error}");
    let error = repaired(&mut ghost.clone(), (1, 0), 5).unwrap_err();
    assert!(error.contains("may have counted on it"), "{error}");

    let error = repaired(&mut ghost.clone(), (0, 0), 1).unwrap_err();
    assert!(error.contains("takes slot 0 for chosen"), "{error}");
    repaired(&mut ghost, (0, 0), 0).unwrap();

    let lost =
        |ghost: &Ghost, slot, ballot| ghost.may_have_lost(Node(2), slot, BallotWord::of(ballot));
    assert!(!lost(&ghost, 5, (1, 0)));
    repaired(&mut ghost, (2, 1), 5).unwrap();
    assert!(lost(&ghost, 5, (1, 0)));
    assert!(!lost(&ghost, 4, (1, 0)) && !lost(&ghost, 5, (2, 1)));
}

#[test]
fn who_died_as_its_repair_ended_comes_back_whole() {
    let mut ghost = Ghost::new(3, true);
    for node in [0, 2] {
        promise(&mut ghost, node, (1, 0));
        vote(&mut ghost, node, 4, (1, 0), 7).unwrap();
    }
    vote(&mut ghost, 2, 5, (1, 0), 8).unwrap();
    fact(&mut ghost, 2, Fact::Repairs { is_chosen: false }).unwrap();
    // The replica crashes, with or without a durable snapshot of the slots below `saved`, and boots.
    let back = |ghost: &mut Ghost, saved: Option<u64>, says_so: bool| {
        if let Some(below) = saved {
            let snapshot = Durable::Snapshot { below };
            ghost.hear(&Signal::Durable(Node(2), &snapshot)).unwrap();
        }
        ghost.hear(&Signal::Boot(Node(2))).unwrap();
        ghost.chosen_below = 5;
        if says_so {
            fact(ghost, 2, Fact::Repairs { is_chosen: false }).unwrap();
        }
        ghost.hear(&Signal::Ready(Node(2)))
    };
    let lost = |ghost: &Ghost| ghost.may_have_lost(Node(2), 5, BallotWord::of((1, 0)));
    let mut leaderless = ghost.clone();
    back(&mut leaderless, Some(5), false).unwrap();
    assert!(!lost(&leaderless), "no leader was elected since");
    ghost.led.push(BallotWord::of((2, 1)));
    back(&mut ghost, None, true).unwrap();
    assert!(!lost(&ghost), "it still has a damaged log");
    let mut on_old_log = ghost.clone();
    back(&mut on_old_log, None, false).unwrap();
    assert!(!lost(&on_old_log), "an abandoned repair excuses nothing");
    let error = back(&mut ghost.clone(), Some(4), false).unwrap_err();
    assert!(error.contains("slot 4 was chosen at 1.r1"), "{error}");
    let mut told = ghost.clone();
    fact(&mut told, 2, Fact::Repairs { is_chosen: true }).unwrap();
    back(&mut told, Some(4), false).unwrap();
    assert!(lost(&told), "or a leadership above did");
    vote(&mut told, 1, 5, (1, 0), 8).unwrap();
    back(&mut ghost, Some(5), false).unwrap();
    assert!(lost(&ghost));
    let error = vote(&mut ghost, 1, 5, (1, 0), 8).unwrap_err();
    assert!(error.contains("with the vote of r3"), "{error}");
}

#[test]
fn on_the_media_a_vote_below_a_promise_is_judged_across_boots_only() {
    let mut ghost = Ghost::new(3, true);
    promise(&mut ghost, 0, (5, 0));
    vote(&mut ghost, 0, 0, (4, 1), 7).unwrap();
    ghost.hear(&Signal::Boot(Node(0))).unwrap();
    vote(&mut ghost, 0, 1, (4, 1), 7).unwrap();
    ghost.hear(&Signal::Ready(Node(0))).unwrap();
    vote(&mut ghost, 0, 0, (4, 1), 7).unwrap();
    vote(&mut ghost, 0, 2, (5, 0), 7).unwrap();
    let error = vote(&mut ghost, 0, 2, (4, 1), 7).unwrap_err();
    assert!(error.contains("before it booted"), "{error}");
}

#[test]
fn what_survives_a_power_loss_may_be_of_any_boot_since_the_last_one() {
    let mut ghost = Ghost::new(3, true);
    let boots = |ghost: &mut Ghost, promised| {
        promise(ghost, 0, promised);
        ghost.hear(&Signal::Boot(Node(0))).unwrap();
        ghost.hear(&Signal::Ready(Node(0))).unwrap();
    };
    boots(&mut ghost, (3, 0));
    boots(&mut ghost, (5, 0));
    ghost.hear(&Signal::PowerLost(Node(0))).unwrap();
    vote(&mut ghost, 0, 0, (3, 0), 7).unwrap();
    let error = vote(&mut ghost, 0, 1, (2, 1), 7).unwrap_err();
    assert!(error.contains("below 3.r1"), "{error}");
    boots(&mut ghost, (5, 0));
    ghost.hear(&Signal::PowerLost(Node(0))).unwrap();
    let error = vote(&mut ghost, 0, 2, (3, 0), 7).unwrap_err();
    assert!(error.contains("below 5.r1"), "{error}");
}

#[test]
fn what_everybody_says_that_it_applied_is_not_forgotten() {
    let mut ghost = Ghost::new(3, true);
    for slot in 0..130 {
        for node in 0..3 {
            vote(&mut ghost, node, slot, (1, 0), slot).unwrap();
        }
        for node in 0..3 {
            fact(
                &mut ghost,
                node,
                Fact::Applied {
                    slot,
                    value: slot,
                    state: 0,
                },
            )
            .unwrap();
        }
    }
    for slot in [0, 129] {
        let voted = |ballot| {
            let ballot = BallotWord::of(ballot);
            ghost.tallies().voted(Node(0), slot, ballot)
        };
        assert_eq!((voted((1, 0)), voted((2, 0))), (true, false));
    }
    vote(&mut ghost, 0, 3, (2, 1), 3).unwrap();
    vote(&mut ghost, 0, 3, (2, 1), 4).unwrap_err();
    vote(&mut ghost, 9, 3, (2, 1), 3).unwrap_err();
    vote(&mut ghost, 0, 1 << 60, (2, 1), 3).unwrap_err();
}

#[test]
fn a_fact_is_judged_and_proves_nothing() {
    let mut ghost = Ghost::new(3, false);
    let ballot = (1, 0);
    fact(&mut ghost, 0, Fact::Led(ballot)).unwrap();
    let voted = |value| Fact::Voted {
        slot: 0,
        ballot,
        value,
    };
    fact(&mut ghost, 1, voted(7)).unwrap();
    assert_eq!(ghost.tallies().proposed(0, BallotWord::of(ballot)), None);
    vote(&mut ghost, 0, 0, ballot, 8).unwrap();
    assert_eq!(
        fact(&mut ghost, 1, voted(7)).unwrap_err(),
        "slot 0 has two values at ballot 1.r1, the second one by r2"
    );
}
