//! The trace describes the data that a power loss destroys, in audit forks too.

use super::*;

/// Records each effect on stored data, with its replica and its description.
#[derive(Clone, Default)]
struct StorageEffects(Vec<String>);

impl Observer for StorageEffects {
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
fn outage_fork_traces_the_lost_sectors() {
    let mut plan = testing::plan(3);
    plan.disk.sync = Distribution::Constant(Span::from_millis(40));
    let mut world = world(plan, ());
    let all: Vec<Node> = (0..3).map(Node).collect();
    let lines: Vec<String> = (500..700)
        .step_by(10)
        .flat_map(|ms| {
            world.run_until(Instant(ms * 1_000_000));
            let fork = world.fork_with_outage(&all, StorageEffects::default());
            fork.observer().0.clone()
        })
        .collect();
    let names_sectors =
        |line: &String| line.starts_with("lost-sectors at r") && line.ends_with(" of data");
    assert!(lines.iter().any(names_sectors), "{lines:?}");
}
