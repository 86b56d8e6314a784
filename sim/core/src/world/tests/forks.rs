//! Copies of a world, and the forks of the last-quorum audit.

use super::*;
use crate::run::audit::requests::QuorumReadResult;

#[test]
fn fork_continues_identically_and_branch_diverges() {
    for stop in [10, 400, 1100, 1700] {
        let mut world = world(testing::storm(3), ());
        world.run_until(Instant(stop * 1_000_000));
        let mut fork = world.fork().expect("the subject can be copied");
        let mut branch = world.fork().expect("the subject can be copied");
        branch.branch(5);
        for world in [&mut world, &mut fork, &mut branch] {
            world.run_until(Instant(3_000_000_000));
        }
        assert_eq!(
            (world.digest(), world.events(), world.delivered()),
            (fork.digest(), fork.events(), fork.delivered())
        );
        assert_ne!(world.digest(), branch.digest());
    }
}

/// Counts the messages that were delivered between replicas, by sender.
#[derive(Clone, Default)]
struct DeliveriesBySender([u64; 3]);

impl Observer for DeliveriesBySender {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        if let Event::Delivered {
            from: Endpoint::Node(from),
            to: Endpoint::Node(_),
            ..
        } = event
        {
            self.0[usize::from(from.0)] += 1;
        }
        ControlFlow::Continue(())
    }
}

#[test]
fn quorum_receives_no_messages_from_stopped_replicas() {
    let mut world = world(testing::plan(3), ());
    world.run_until(Instant(1_000_000_000));
    let all = [Node(0), Node(1), Node(2)];
    // Messages of r1 are still in flight after the recovery.
    let recovered = world.after_power_loss(&all, DeliveriesBySender::default());
    let mut together = recovered.fork().expect("the subject can be copied");
    let mut alone = recovered
        .quorum_fork(&all[1..])
        .expect("the subject can be copied");
    for fork in [&mut together, &mut alone] {
        fork.run_until(Instant(2_000_000_000));
    }
    let before = recovered.observer().0;
    assert!(together.observer().0[0] > before[0]);
    assert_eq!(alone.observer().0[0], before[0]);
    assert!(alone.observer().0[1] > before[1]);
}

/// Ends the run at the first event.
#[derive(Clone)]
struct StopAtOnce;

impl Observer for StopAtOnce {
    fn on(&mut self, _: Stamp, _: &Event<'_>) -> ControlFlow<()> {
        ControlFlow::Break(())
    }
}

#[test]
fn audit_ends_when_its_observer_stops_the_run() {
    let mut world = world(testing::plan(3), ());
    world.run_until(Instant(1_000_000_000));
    let all = [Node(0), Node(1), Node(2)];
    let mut recovered = world.after_power_loss(&all, StopAtOnce);
    assert_eq!(
        recovered.sim_mut().read_all_keys(Span::from_secs(1)),
        QuorumReadResult::Ended
    );
}

#[test]
fn audit_fork_has_no_misdirected_writes() {
    for stop in [300, 500, 700] {
        let misdirect = Fault::on("misdirected-write", ReplicaTarget::All);
        let mut world = world(testing::with(&[(250, 2000, misdirect)]), ());
        world.run_until(Instant(stop * 1_000_000));
        let all = [Node(0), Node(1), Node(2)];
        let mut recovered = world.after_power_loss(&all, ());
        recovered.run_until(Instant(3_000_000_000));
        assert_eq!(recovered.effects(Effect::MisdirectedWrite), 0);
        let mut machines = recovered.cluster().machines.iter();
        let armed = machines.any(|(_, machine)| machine.disk.is_misdirecting());
        assert!(!armed);
    }
}
