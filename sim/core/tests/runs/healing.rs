//! Tests of the heal, and of the replicas that it leaves out.

use super::*;

/// Leaves each of three replicas outside the core in turn. Returns whether the next replica, and the
/// replica after that, still receive its messages 300 ms after the heal.
fn reachable_after_heal(others: NonCoreFault) -> [[bool; 2]; 3] {
    let mut lost = false;
    let heard = [0, 1, 2].map(|outside: u8| {
        let core = [(outside + 1) % 3, (outside + 2) % 3];
        let mut plan = testing::plan(3);
        let soon = plan.heal.at + Span::from_millis(300);
        (plan.heal.core, plan.heal.others) = (core.map(Node).into(), others);
        let outcome = recorded(plan);
        assert_passes(&outcome.record);
        lost |= outcome.record.faults.contains_key("partition");
        let (event_log, outside) = (&outcome.event_log, Node(outside));
        let killed = format!("{outside} is killed");
        assert!(!event_log.iter().any(|line| line.text.ends_with(&killed)));
        core.map(|node| {
            let text = format!("{} receives from {outside}", Node(node));
            let late = event_log.iter().filter(|line| line.time > soon);
            late.map(|line| line.text)
                .any(|line| line.starts_with(&text))
        })
    });
    assert!(lost, "a cut link must drop messages");
    heard
}

#[test]
fn replicas_outside_the_core_can_stay_deaf_mute_or_chained() {
    assert_eq!(reachable_after_heal(NonCoreFault::Deaf), [[true, true]; 3]);
    assert_eq!(
        reachable_after_heal(NonCoreFault::Mute),
        [[false, false]; 3]
    );
    assert_eq!(
        reachable_after_heal(NonCoreFault::Chained),
        [[true, false]; 3]
    );
}

#[test]
fn replicas_outside_the_core_are_killed_by_default() {
    let mut plan = testing::plan(3);
    plan.heal.core = vec![Node(1), Node(2)];
    let outcome = recorded(plan);
    assert_passes(&outcome.record);
    assert!(
        !outcome.record.faults.contains_key("kill"),
        "a kill by the heal must not count as a fault"
    );
    assert!(
        outcome
            .event_log
            .iter()
            .any(|line| line.text.ends_with("r1 is killed"))
    );
}

#[test]
fn cluster_survives_the_corruption_or_loss_of_one_disk() {
    let one = || ReplicaTarget::Nodes(vec![Node(0)]);
    let kill = (1000, 100, Fault::on("kill", one()));
    let errors = Fault::on("sector-error", one())
        .with("sectors", 200)
        .with("files", "log-".to_owned());
    for (fault, milestone) in [
        (Fault::on("disk-loss", one()), "halted"),
        (Fault::on("misdirected-write", one()), "repaired"),
        (errors, "repaired"),
    ] {
        let kind = fault.kind();
        let mut plan = testing::with(&[(500, 300, fault), kill.clone()]);
        plan.workload.operations = 300;
        // The engine retries an unreadable sector for several seconds.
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
        assert_eq!(record.milestones.get(milestone), Some(&1), "{kind}");
        let fails = record.faults.get("read-failure");
        assert_eq!(
            fails, None,
            "{kind}: a sector error must not count as a read-failure fault"
        );
    }
}
