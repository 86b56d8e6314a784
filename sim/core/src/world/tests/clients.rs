//! Duplicated, abandoned and refused requests.

use synod_check::trace::event::Outcome;

use super::*;

/// Counts all responses and the late ones. Asserts that each late response is the first for an
/// operation whose outcome was unknown.
#[derive(Clone, Default)]
struct LateResponses {
    answers: u64,
    unknown: Vec<u32>,
    late: u64,
}

impl Observer for LateResponses {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Answered { .. } => self.answers += 1,
            Event::Returned {
                process,
                outcome: Outcome::Unknown,
                ..
            } => self.unknown.push(*process),
            Event::Learned { process, .. } => {
                let at = self.unknown.iter().position(|given_up| given_up == process);
                self.unknown
                    .swap_remove(at.expect("the outcome was unknown"));
                self.late += 1;
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

#[test]
fn abandoned_request_can_get_a_late_response() {
    let mut plan = testing::plan(3);
    (plan.workload.duplicate, plan.workload.abandon) = (200_000, 200_000);
    let mut world = world(plan, LateResponses::default());
    world.run_until(Instant(3_000_000_000));
    let late = world.observer();
    assert!(late.late > 0 && late.answers > late.late);
}

#[test]
fn requests_get_duplicated_abandoned_and_refused() {
    let mut plan = testing::plan(3);
    (plan.workload.duplicate, plan.workload.abandon) = (200_000, 200_000);
    let milestones = [
        Milestone::ClientDuplicated,
        Milestone::UnknownOutcome,
        Milestone::DefiniteRefusal,
    ];
    let mut counts = [0; 3];
    for seed in 0..10 {
        let world = run_plan(Plan {
            seed,
            ..plan.clone()
        });
        counts = [0, 1, 2].map(|at| counts[at] + world.milestones(milestones[at]));
    }
    assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
}
