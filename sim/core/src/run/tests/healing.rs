//! Tests of the heal, and of the replicas that it leaves out.

use super::*;

/// Each of three replicas is outside the core once, and goes on like this: whether the next one, and the one
/// after that, still hear it long after the heal.
fn are_heard(others: Outside) -> [[bool; 2]; 3] {
    let mut lost = false;
    let heard = [0, 1, 2].map(|outside: u8| {
        let core = [(outside + 1) % 3, (outside + 2) % 3];
        let mut plan = testing::plan(3);
        let soon = plan.heal.at + Span::from_millis(300);
        (plan.heal.core, plan.heal.others) = (core.map(Node).into(), others);
        let outcome = run(&RunSpec {
            record: Recording::Story,
            ..spec(plan)
        });
        assert_eq!(
            (outcome.record.verdict.name(), &outcome.record.message),
            ("pass", &None)
        );
        lost |= outcome.record.faults.contains_key("partition");
        let (tale, outside) = (&outcome.tale, Node(outside));
        let killed = format!("{outside} is killed");
        assert!(!tale.iter().any(|line| line.text.ends_with(&killed)));
        core.map(|node| {
            let text = format!("{} gets from {outside}", Node(node));
            let late = tale.iter().filter(|line| line.time > soon);
            late.map(|line| &line.text)
                .any(|line| line.starts_with(&text))
        })
    });
    assert!(lost, "what is said on a link that is cut is lost");
    heard
}

#[test]
fn those_outside_the_core_go_on_deaf_mute_or_at_the_end_of_a_chain() {
    assert_eq!(are_heard(Outside::Deaf), [[true, true]; 3]);
    assert_eq!(are_heard(Outside::Mute), [[false, false]; 3]);
    assert_eq!(are_heard(Outside::Chained), [[true, false]; 3]);
}

#[test]
fn those_outside_the_core_are_gone_for_good() {
    let mut plan = testing::plan(3);
    plan.heal.core = vec![Node(1), Node(2)];
    let outcome = run(&RunSpec {
        record: Recording::Story,
        ..spec(plan)
    });
    assert_eq!(
        (outcome.record.verdict.name(), &outcome.record.message),
        ("pass", &None)
    );
    assert!(
        !outcome.record.faults.contains_key("kill"),
        "taking the rest away is no fault"
    );
    assert!(
        outcome
            .tale
            .iter()
            .any(|line| line.text.ends_with("r1 is killed"))
    );
}

#[test]
fn a_replica_whose_disk_is_damaged_or_lost_is_repaired_or_halts_and_the_others_carry_on() {
    let one = || Who::Nodes(vec![Node(0)]);
    let kill = (
        1000,
        100,
        Fault::Kill {
            who: one(),
            boundary: Boundary::Now,
        },
    );
    let errors = Fault::SectorError {
        who: one(),
        spots: Spots::anywhere(200).of("log-"),
    };
    for (fault, ends) in [
        (Fault::DiskLoss(one()), "halted"),
        (Fault::MisdirectedWrite(one()), "repaired"),
        (errors, "repaired"),
    ] {
        let kind = fault.kind();
        let mut plan = testing::with(&[(500, 300, fault), kill.clone()]);
        plan.workload.operations = 300;
        // What cannot be read is tried for some seconds.
        plan.heal.at = Instant(8_000_000_000);
        plan.heal.core = vec![Node(1), Node(2)];
        let record = run(&spec(plan)).record;
        assert_eq!(
            (record.verdict.name(), &record.message),
            ("pass", &None),
            "{kind}"
        );
        assert!(
            record.faults.get(kind).is_some_and(|times| *times > 0),
            "{kind}: {:?}",
            record.faults
        );
        assert_eq!(record.milestones.get(ends), Some(&1), "{kind}");
        let fails = record.faults.get("read-failure");
        assert_eq!(fails, None, "{kind}: no fault fails reads");
    }
}
