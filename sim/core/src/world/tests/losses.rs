//! What a power loss takes is told, in forks as well.

use super::*;

/// What disks have lost, and whose.
#[derive(Clone, Default)]
struct Harm(Vec<String>);

impl Observer for Harm {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        if let Event::Effect {
            node,
            kind,
            harm: Some(harm),
        } = event
        {
            self.0.push(format!("{kind} at {node}: {harm}"));
        }
        ControlFlow::Continue(())
    }
}

#[test]
fn a_fork_without_power_says_which_sectors_each_disk_has_lost() {
    let mut plan = testing::plan(3);
    plan.disk.sync = Distribution::Constant(Span::from_millis(40));
    let mut world = world(plan, ());
    let all: Vec<Node> = (0..3).map(Node).collect();
    let told: Vec<String> = (500..700)
        .step_by(10)
        .flat_map(|ms| {
            world.run_until(Instant(ms * 1_000_000));
            let fork = world.without_power(&all, Harm::default());
            fork.observer().0.clone()
        })
        .collect();
    let names_it =
        |line: &String| line.starts_with("lost-sectors at r") && line.ends_with(" of data");
    assert!(told.iter().any(names_it), "{told:?}");
}
