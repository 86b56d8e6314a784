//! Measures how often an injected bug is detected over a range of seeds (`synod hunt`).

use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::time::Duration;

use synod_check::checkers::filter::CheckFilter;
use synod_core::run::final_verdict::Cause;
use synod_reports::hunt::{DetectionCounts, HuntCounters};
use synod_reports::line::ResultLine;
use synod_reports::record::Verdict;

use crate::ablation::ablate;
use crate::batch::{BatchRunner, Detection, failed_a_check};
use crate::invocation::Invocation;
use crate::pool::HarnessError;
use crate::seeds::Seeds;
use crate::settings::{CheckScope, Settings, Target};

/// The number of detections that are confirmed per batch. At most this many are also re-run with
/// black-box checks and passed to the ablation study.
const CONFIRMATION_BATCH: usize = 20;

/// The options of a hunt.
#[derive(Clone, Debug)]
pub struct HuntOptions {
    /// The run settings, including the bug, the system under test and the check scope.
    pub settings: Settings,
    /// The scenarios to run. Empty for the default suite.
    pub scenarios: Vec<String>,
    /// The first batch of seeds.
    pub seeds: Seeds,
    /// The maximum number of seeds. Batches of the same size are added until the bug is detected or
    /// this limit is reached.
    pub up_to: u64,
    /// Whether to stop at the first detection.
    pub until_found: bool,
    /// Whether to determine which checks and faults the detections need.
    pub ablate: bool,
    /// The CPU time after which the search stops. Detections made until then are still confirmed, and
    /// ablated if `ablate` is set.
    pub cpu_limit: Option<Duration>,
}

/// Hunts one bug, and calls `progress` after every run. The known failures of `trials` count neither
/// as detections nor as unsound.
///
/// # Errors
/// Fails if the harness itself fails.
pub fn hunt(
    plan: &HuntOptions,
    trials: &BatchRunner<'_>,
    progress: &mut dyn FnMut(&HuntCounters),
) -> Result<HuntCounters, HarnessError> {
    let invocation = Invocation::of_catalog();
    let cpu_before = invocation.cpu_time().unwrap_or_default();
    // A run that hangs or crashes reports no CPU time; the system counts that of its dead worker.
    let is_spent = |count: &HuntCounters, limit: Duration| {
        let by_system = invocation
            .cpu_time()
            .unwrap_or_default()
            .saturating_sub(cpu_before);
        count.cpu_seconds >= limit.as_secs_f64() || count.lost > 0 && by_system >= limit
    };
    let mut out_of_cpu = false;
    let mut count = HuntCounters::default();
    let mut found: Vec<Detection> = Vec::new();
    let each = plan.scenarios.len().max(1) as u64;
    let batch = (plan.seeds.end - plan.seeds.start).max(1);
    let batch = batch.saturating_mul(each);
    let end = u64::MAX;
    let all = targets_of(&plan.scenarios, Seeds { end, ..plan.seeds });
    let mut most = batch;
    count.cpu_limit_reached = loop {
        let before = count.runs;
        let [done, left] =
            [count.runs, most - count.runs].map(|runs| usize::try_from(runs).unwrap_or(usize::MAX));
        let targets = all.clone().skip(done).take(left);
        let mut new = Vec::new();
        trials.for_each_result(&plan.settings, targets, &mut |target, line, cpu_ns| {
            let found_now = add(&mut count, &line, cpu_ns);
            if found_now {
                new.push(Detection { target, line });
            }
            progress(&count);
            out_of_cpu = plan.cpu_limit.is_some_and(|limit| is_spent(&count, limit));
            if out_of_cpu || found_now && plan.until_found {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        found.extend(confirm(plan, trials, new, &mut count)?);
        let enough = !found.is_empty() && (plan.until_found || count.runs >= most);
        // An empty batch means that the seeds are exhausted.
        let is_over = count.runs == before;
        if enough || is_over || trials.halt.load(Ordering::Relaxed) {
            break false;
        }
        if count.runs >= most {
            let limit = plan.up_to.saturating_mul(each);
            if most >= limit {
                break false;
            }
            most = most.saturating_add(batch).min(limit);
        }
        if out_of_cpu {
            break true;
        }
    };
    if let Some(first) = found.first() {
        let record = &first.line.record;
        count.first_check.clone_from(&record.check);
        count.first_run = Some((record.scenario.clone(), record.seed));
    }
    found.truncate(CONFIRMATION_BATCH);
    count.client_visible = match plan.settings.checks.unwrap_or_default() {
        CheckScope::Client => count.detections > 0,
        CheckScope::All => is_client_visible(plan, trials, &found)?,
    };
    if plan.ablate && !found.is_empty() {
        let ablation = ablate(&plan.settings, trials, &found)?;
        // Discard an interrupted study: its missing runs would look like unneeded checks.
        let whole = !trials.halt.load(Ordering::Relaxed);
        count.ablation = whole.then_some(ablation);
    }
    Ok(count)
}

fn targets_of(scenarios: &[String], seeds: Seeds) -> impl Iterator<Item = Target> + Clone + Send {
    (seeds.start..seeds.end).flat_map(move |seed| {
        if scenarios.is_empty() {
            vec![Target::Mix(seed)]
        } else {
            scenarios
                .iter()
                .map(|name| Target::Scenario(name.clone(), seed))
                .collect()
        }
    })
}

/// Counts a run, and returns whether it detected the bug.
fn add(count: &mut HuntCounters, line: &ResultLine, cpu_ns: u64) -> bool {
    let record = &line.record;
    let (reached, triggered) = record.bug.unwrap_or((0, 0));
    count.runs += 1;
    count.reached += u64::from(reached > 0);
    count.triggered += u64::from(triggered > 0);
    count.cpu_seconds += Duration::from_nanos(cpu_ns).as_secs_f64();
    count.lost += u64::from(record.verdict == Verdict::Lost);
    for share in shares(count, line) {
        share.runs += 1;
    }
    if !failed_a_check(line) {
        return false;
    }
    // A failure is not a detection if the bug never triggered, or if the harness itself panicked.
    let never_triggered = record.bug.is_some() && triggered == 0;
    if never_triggered || Cause::of(record) == Some(Cause::HarnessPanic) {
        count.add_unsound(record);
        return false;
    }
    for share in shares(count, line) {
        share.detections += 1;
    }
    count.detections += 1;
    true
}

/// Returns the counters for the run's scenario and for its strategy.
fn shares<'c>(
    count: &'c mut HuntCounters,
    line: &ResultLine,
) -> impl Iterator<Item = &'c mut DetectionCounts> {
    let scenario = count.scenarios.entry(line.record.scenario.clone());
    let strategy = line.strategy.clone();
    let strategy = strategy.map(|name| count.strategies.entry(name).or_default());
    std::iter::once(scenario.or_default()).chain(strategy)
}

/// Returns the detections that reproduce and that pass without the bug, and recounts the others as
/// unsound. If the whole first batch is confirmed, the rest is accepted without re-runs.
fn confirm(
    plan: &HuntOptions,
    trials: &BatchRunner<'_>,
    new: Vec<Detection>,
    count: &mut HuntCounters,
) -> Result<Vec<Detection>, HarnessError> {
    let without_bug = Settings {
        bug: None,
        ..plan.settings.clone()
    };
    let mut sound = Vec::new();
    let mut all_sound = true;
    let mut new = new.into_iter().peekable();
    while new.peek().is_some() {
        let some: Vec<Detection> = new.by_ref().take(CONFIRMATION_BATCH).collect();
        let targets: Vec<Target> = some.iter().map(|one| one.target.clone()).collect();
        let again = trials.collect_results(&plan.settings, &targets)?;
        let without = trials.collect_results(&without_bug, &targets)?;
        if again.len() < some.len() || without.len() < some.len() {
            sound.extend(some);
            break; // Interrupted.
        }
        for ((one, again), without) in some.into_iter().zip(again).zip(without) {
            let record = &one.line.record;
            if again.record.digest == record.digest
                && again.record.check == record.check
                && !without.record.verdict.is_failure()
            {
                sound.push(one);
                continue;
            }
            all_sound = false;
            count.add_unsound(record);
            count.detections -= 1;
            for share in shares(count, &one.line) {
                share.detections -= 1;
            }
        }
        if all_sound {
            break;
        }
    }
    sound.extend(new);
    Ok(sound)
}

/// Whether any detection also fails with only black-box checks, without assertions or
/// instrumentation.
fn is_client_visible(
    plan: &HuntOptions,
    trials: &BatchRunner<'_>,
    found: &[Detection],
) -> Result<bool, HarnessError> {
    // Enable every black-box check, regardless of the hunt's own filter.
    let settings = Settings {
        checks: Some(CheckScope::Client),
        only: CheckFilter::default(),
        ..plan.settings.clone()
    };
    let targets = found.iter().map(|one| one.target.clone());
    let mut seen = false;
    trials.for_each_result(&settings, targets, &mut |_, line, _| {
        seen |= failed_a_check(&line);
        if seen {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    Ok(seen)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::atomic::AtomicBool;

    use super::*;
    use crate::lost_run;
    use crate::test_support::{Behaviour, batch_runner};
    use synod_check::verdict::HARNESS;
    use synod_reports::ablation::AblationCounts;
    use synod_reports::fingerprint::fingerprint;
    use synod_reports::known::KnownFailure;
    use synod_scenario::choices::Strategy;

    fn plan(seeds: Seeds, up_to: u64, until_found: bool) -> HuntOptions {
        HuntOptions {
            settings: Settings {
                bug: Some("accept-below-promise".to_owned()),
                ..Settings::default()
            },
            scenarios: Vec::new(),
            seeds,
            up_to,
            until_found,
            ablate: true,
            cpu_limit: None,
        }
    }

    fn count(behaviour: Behaviour, seeds: Seeds, up_to: u64, until_found: bool) -> HuntCounters {
        counted(behaviour, &plan(seeds, up_to, until_found))
    }

    fn counted(behaviour: Behaviour, plan: &HuntOptions) -> HuntCounters {
        let halt = AtomicBool::new(false);
        hunt(plan, &batch_runner(behaviour, &halt), &mut |_| ()).expect("the harness does not fail")
    }

    #[test]
    fn hunt_continues_after_a_detection_unless_asked_to_stop() {
        let seeds = Seeds { start: 1, end: 101 };
        let whole = count(Behaviour::BugFailsEvery(10), seeds, 0, false);
        assert_eq!(
            (whole.runs, whole.detections, whole.first_check.as_deref()),
            (100, 10, Some("agreement"))
        );
        assert_eq!(whole.first_run, Some(("smoke/mix-1".to_owned(), 10)));
        assert_eq!((whole.client_visible, whole.unsound), (true, 0));
        let third = |mix| whole.scenarios[&format!("smoke/mix-{mix}")];
        assert_eq!((third(0).runs, third(0).detections), (33, 3));
        assert_eq!((third(1).runs, third(1).detections), (34, 4));
        let first = count(Behaviour::BugFailsEvery(10), seeds, 0, true);
        assert_eq!((first.runs, first.detections), (10, 1));
    }

    #[test]
    fn ablation_finds_the_needed_checks_and_faults() {
        let seeds = Seeds { start: 1, end: 101 };
        let count = count(Behaviour::BugFailsEvery(20), seeds, 0, false);
        let ablation = count.ablation.expect("the ablation was requested");
        let part =
            |of: &BTreeMap<String, AblationCounts>, name| (of[name].present, of[name].needed);
        assert_eq!(ablation.detections, 5);
        assert_eq!(part(&ablation.checks, "agreement"), (5, 5));
        assert_eq!(part(&ablation.checks, "ghost"), (0, 0));
        assert_eq!(ablation.faults.len(), 1, "{:?}", ablation.faults);
        assert_eq!(part(&ablation.faults, "pause"), (5, 5));
    }

    #[test]
    fn faults_are_not_ablated_if_decisions_depend_on_each_other() {
        for strategy in [Strategy::Priorities, Strategy::Branching] {
            let mut plan = plan(Seeds { start: 1, end: 101 }, 0, false);
            plan.settings.strategy = Some(strategy);
            let count = counted(Behaviour::BugFailsEvery(20), &plan);
            let shares = count.strategies.values();
            let shares: Vec<_> = shares.map(|one| (one.runs, one.detections)).collect();
            assert_eq!(shares, [(100, 5)], "{strategy:?}");
            let ablation = count.ablation.expect("the ablation was requested");
            assert_eq!(
                (ablation.detections, ablation.checks["agreement"].needed),
                (5, 5)
            );
            assert_eq!(ablation.faults, BTreeMap::new(), "{strategy:?}");
        }
    }

    #[test]
    fn check_can_be_needed_without_detecting_the_bug_alone() {
        let seeds = Seeds { start: 1, end: 101 };
        let count = count(Behaviour::BugFailsTogether(20), seeds, 0, false);
        let checks = count.ablation.expect("the ablation was requested").checks;
        let part = |name: &str| (checks[name].present, checks[name].needed);
        assert_eq!((part("agreement"), part("prefix")), ((0, 5), (0, 0)));
    }

    #[test]
    fn interrupted_or_unsuccessful_hunt_has_no_ablation() {
        let seeds = Seeds { start: 1, end: 101 };
        let not_found = count(Behaviour::Pass, seeds, 0, false);
        assert_eq!(not_found.ablation, None);
        let plan = plan(seeds, 0, false);
        let halt = AtomicBool::new(false);
        let trials = batch_runner(Behaviour::BugFailsEvery(20), &halt);
        let interrupted = hunt(&plan, &trials, &mut |count| {
            halt.store(count.detections == 2, Ordering::Relaxed);
        });
        let interrupted = interrupted.expect("the harness does not fail");
        assert_eq!((interrupted.detections, interrupted.ablation), (2, None));
    }

    #[test]
    fn failure_not_caused_by_the_bug_is_unsound() {
        let seeds = Seeds { start: 0, end: 50 };
        let anyway = count(Behaviour::FailEvery(10), seeds, 0, false);
        assert_eq!((anyway.detections, anyway.unsound), (0, 5));
        let untouched = count(Behaviour::BugFailsEvery(10), seeds, 0, false);
        assert_eq!((untouched.detections, untouched.unsound), (4, 1));
        assert_eq!(untouched.unsound_run, Some(("smoke/mix-0".to_owned(), 0)));
    }

    #[test]
    fn known_failure_is_not_a_detection() {
        let plan = plan(Seeds { start: 0, end: 50 }, 0, false);
        let known = [KnownFailure {
            fingerprint: fingerprint("agreement", "slot 0: two values"),
            scenarios: vec!["smoke/mix-0".to_owned()],
            reason: "#7".to_owned(),
            until: "2030-01-01".to_owned(),
            ..KnownFailure::default()
        }];
        let halt = AtomicBool::new(false);
        let counted = |behaviour| {
            let mut trials = batch_runner(behaviour, &halt);
            trials.known = &known;
            hunt(&plan, &trials, &mut |_| ()).expect("the harness does not fail")
        };
        // Seeds 0 and 30 run that scenario.
        assert_eq!(counted(Behaviour::FailEvery(10)).unsound, 3);
        assert_eq!(counted(Behaviour::BugFailsEvery(10)).detections, 3);
    }

    #[test]
    fn lost_runs_are_not_detections() {
        let mut count = HuntCounters::default();
        for check in [synod_check::verdict::HANG, synod_check::verdict::CRASH] {
            assert!(!add(
                &mut count,
                &lost_run::line("a", 1, check, String::new()),
                0
            ));
        }
        assert_eq!((count.runs, count.detections, count.lost), (2, 0, 2));
        assert_eq!((count.first_check, count.first_run), (None, None));
    }

    #[test]
    fn harness_panic_is_not_a_detection() {
        let mut count = HuntCounters::default();
        let mut line = lost_run::line("a", 1, HARNESS, String::new());
        line.record.verdict = Verdict::Panic;
        assert!(!add(&mut count, &line, 0));
        assert_eq!((count.detections, count.unsound), (0, 1));
    }

    #[test]
    fn undetected_bug_gets_more_batches_of_seeds() {
        let seeds = Seeds { start: 1, end: 51 };
        let late = count(Behaviour::BugFailsEvery(120), seeds, 1_000, false);
        assert_eq!((late.runs, late.detections), (150, 1));
        let never = count(Behaviour::Pass, seeds, 180, false);
        assert_eq!(
            (never.runs, never.detections, never.client_visible),
            (180, 0, false)
        );
    }
}
