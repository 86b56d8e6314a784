//! Tests of runs whose disks are exactly as large as the engine's budget.

use synod_adapter::internal::{DiskBudget, Platform};

use super::*;

/// The primary-copy engine, which never compacts, with a declared budget of `BYTES`.
struct Budgeted<const BYTES: u64>;

impl<const BYTES: u64> Subject for Budgeted<BYTES> {
    test_methods!(PrimaryCopy => format, make, dialect);
    test_methods! { name = "budgeted" }

    fn declared_platform(&self) -> Platform {
        Platform {
            disk_budget: Some(|_, _, _| DiskBudget {
                bytes: BYTES,
                other_bytes: 0,
            }),
            ..Platform::default()
        }
    }
}

fn failed_check(subject: &'static dyn Subject, at_budget: bool, mut plan: Plan) -> Option<String> {
    plan.disk.at_budget = at_budget;
    unchecked(plan, subject).check
}

#[test]
fn exceeding_the_budget_fails_the_run() {
    let check = |at_budget| failed_check(&Budgeted::<2048>, at_budget, testing::with(&[]));
    assert_eq!(check(true).as_deref(), Some(DISK_BUDGET));
    assert_eq!(check(false), None);
}

#[test]
fn injected_lack_of_space_is_no_violation() {
    let full = (500, 500, Fault::on("disk-full", ReplicaTarget::All));
    let check = failed_check(&Budgeted::<{ 64 << 20 }>, true, testing::with(&[full]));
    assert_ne!(check.as_deref(), Some(DISK_BUDGET));
}

#[test]
fn deadlines_follow_the_drawn_limits() {
    let deadline = |knobs: &[(&'static str, u64)]| {
        let mut plan = testing::with(&[]);
        (plan.workload.keys, plan.workload.value_size) = (200, 1000);
        plan.knobs.extend(
            knobs
                .iter()
                .map(|(name, value)| ((*name, None), vec![*value])),
        );
        spec(plan).effective_plan().heal.progress_within
    };
    let [usual, four, one] = [
        &[][..],
        &[("download-window-chunks", 4)],
        &[("download-window-chunks", 1)],
    ]
    .map(deadline);
    assert_eq!(usual, testing::with(&[]).heal.progress_within);
    assert!(usual < four && four < one, "{usual}, {four}, {one}");
}

#[test]
fn stall_is_excused_only_while_the_voter_with_the_reduced_disk_is_absent() {
    let verdict_with = |core: &str| {
        let plan = plan_from(&format!(
            "cluster = {{ replicas = 3, raise-version = true }}
            disk.capacity = '8MiB'
            workload = {{ operations = 100, keys = 300, rate = '50/s', mix.put = 1, value-size = '2KiB' }}
            step = [{{ at = '1s', small-disk = {{ replicas = 'r3', by = '8MiB' }} }}, {{ at = '2s', kill = 'r3' }}]
            heal = {{ at = '4s', core = {core}, others = 'gone' }}"
        ));
        verdict(plan, &Synod)
    };
    let (name, _, message) = verdict_with("['r1', 'r2']");
    assert_eq!(name, "excused");
    assert!(message.starts_with("r3 cannot report"), "{message}");
    assert_eq!(verdict_with("['r1', 'r3']").0, "pass");
}
