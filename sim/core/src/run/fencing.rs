//! The fencing audit: at sampled promises, and votes where audits are aimed, the run forks, and no write
//! that was acknowledged may be gone. See [`world::fencing`](crate::world) for what happens in the fork.

use synod_adapter::time::Span;
use synod_check::checkers::jury::FENCING_AUDIT;
use synod_check::checkers::roster::Violation;
use synod_check::trace::observer::Observer;
use synod_check::verdict::{Closing, Failure, Judge};
use synod_reports::record::Verdict;

use super::course::{Run, Step, last_word};
use crate::world::pledge::{Pledge, Trial};
use crate::world::world::World;

/// Each round of requests in the fork is waited for as long as so many elections take at most.
const ELECTIONS: u64 = 4;
/// A run has so many of these audits at most: some engines take a new ballot for each operation.
const AUDITS_MAX: u64 = 400;

impl<J: Judge> Run<J> {
    /// What was just pledged keeps out whoever led before. That nobody answers in the fork is no
    /// failure.
    pub(super) fn fencing_audit(&mut self, pledge: &Pledge) -> Step {
        if !self.jury.has(FENCING_AUDIT) || self.fences >= AUDITS_MAX {
            return Ok(());
        }
        self.world.settle_ledger();
        let mut trials = pledge.trials.iter();
        trials.try_for_each(|trial| self.try_pledge(pledge, *trial))
    }

    fn try_pledge(&mut self, pledge: &Pledge, trial: Trial) -> Step {
        let Some(mut fork) = self.world.for_pledge(pledge, trial) else {
            return Ok(());
        };
        self.fences += 1;
        let (_, election) = self.plan.cluster.knobs.election_timeout;
        let within = Span(election.0.saturating_mul(ELECTIONS));
        let before = self.world.bug();
        let (pledged, tried) = (pledge.words(), trial.words());
        let why = pledge.story(trial);
        let came = self.in_fork(&mut fork, before, &why, |fork| {
            fork.put_through(pledge, trial);
            fork.observer_mut().0.judge_clients();
            hear_out(fork, pledge, trial, within);
        });
        let closing = last_word(&mut fork.observer_mut().0, &came);
        if came.is_err() || matches!(closing, Closing::Failed(_)) {
            // The story of the failure is the fork's.
            self.world.observer_mut().1 = fork.observer_mut().1.take();
        }
        match closing {
            Closing::Passed => came,
            Closing::Unknown { check, message } => {
                let message = format!(
                    "{pledged}, and whether that kept others out is not known ({check}): {message}"
                );
                self.doubt.get_or_insert_with(|| {
                    Failure::new(Verdict::Inconclusive, FENCING_AUDIT, message)
                });
                came
            }
            Closing::Failed(Violation { check, message }) => {
                let message = if fork.let_through() {
                    format!("{pledged}, {tried}, and that kept nobody out ({check}): {message}")
                } else {
                    format!("in a fork where {why} ({check}): {message}")
                };
                Err(Failure::new(Verdict::Safety, FENCING_AUDIT, message))
            }
        }
    }
}

/// The others go on without the candidate, or beside it, and whoever is left then is asked for all that it
/// knows.
fn hear_out<O: Observer>(fork: &mut World<O>, pledge: &Pledge, trial: Trial, within: Span) {
    let goes_on = if trial == Trial::Succession {
        fork.succeed(pledge)
    } else {
        let beyond = fork.beyond_bridge(pledge);
        let asked = fork.ask_progress(within);
        let goes_on = fork.run_until_answered(asked, fork.now() + within);
        if fork.has_ended() {
            return;
        }
        if trial == Trial::Bridge {
            fork.leave_alone(&beyond);
        } else {
            fork.all_but_candidate_restart(pledge, trial);
        }
        goes_on
    };
    // What has failed ends there.
    if fork.has_ended() {
        return;
    }
    fork.hear_candidate();
    if goes_on {
        let asked = fork.ask_for_every_key(within);
        fork.run_until_answered(asked, fork.now() + within);
    }
    if !fork.has_ended() {
        fork.close_clients();
    }
}

#[cfg(test)]
mod tests {
    use super::super::{RunSpec, run};
    use super::*;
    use crate::world::testing;
    use synod_adapter::ids::Node;
    use synod_adapter::process::ProbeLevel;
    use synod_check::checkers::jury::{Jury, LAST_QUORUM_AUDIT};
    use synod_check::checkers::suite::Checks;
    use synod_scenario::fault::{Cut, Fault, Partition, Spots, Who};
    use synod_scenario::plan::{Distribution, Healing, Plan, Verb, When};

    /// Leaders are cut off again and again.
    fn without_leader(replicas: u8, seed: u64) -> Plan {
        let leader = Partition::Cut {
            cut: Cut::IsolateLeader,
            order: (0..replicas).map(Node).collect(),
            clients: Vec::new(),
        };
        let cut = |number: u64| (number * 500, 400, Fault::Partition(leader.clone()));
        let faults: Vec<_> = (1..6).map(cut).collect();
        Plan {
            seed,
            nemesis: testing::with(&faults).nemesis,
            ..testing::plan(replicas)
        }
    }

    /// How many audits there were in runs of such plans, and what the first says that fails.
    fn audits(seeds: u64, plan: impl Fn(u64) -> Plan, bug: Option<&str>) -> (u64, Option<String>) {
        let mut fences = 0;
        for seed in 0..seeds {
            let spec = RunSpec {
                bug: bug.map(str::to_owned),
                checks: Checks::Client,
                probe: ProbeLevel::BugsOnly,
                jury: Jury::only([FENCING_AUDIT]),
                ..RunSpec::new(plan(seed))
            };
            let record = run(&spec).record;
            fences += record.checks.get(FENCING_AUDIT).copied().unwrap_or(0);
            assert!(bug.is_some() || record.verdict == Verdict::Pass);
            if record.check.as_deref() == Some(FENCING_AUDIT) {
                let (_, triggered) = record.bug.expect("one is planted");
                assert!(triggered > 0, "what it does in a fork counts");
                return (fences, record.message);
            }
        }
        (fences, None)
    }

    /// Audits of such plans pass, and each of these bugs fails one, which says this.
    #[track_caller]
    fn finds(seeds: u64, plan: impl Fn(u64) -> Plan, bugs: &[&str]) -> Vec<String> {
        let (fences, failed) = audits(seeds, &plan, None);
        assert!(fences > 30 && failed.is_none(), "{fences}: {failed:?}");
        let find = |bug: &&str| {
            let (fences, failed) = audits(seeds, &plan, Some(bug));
            failed.unwrap_or_else(|| panic!("{bug}: none of {fences}"))
        };
        bugs.iter().map(find).collect()
    }

    #[test]
    fn promises_are_tried_while_a_script_is_under_way_and_it_ends_with_the_run() {
        let scripted = |seed| {
            let mut plan = without_leader(3, seed);
            plan.script = vec![synod_scenario::plan::Step {
                when: When::At(plan.heal.at),
                verb: Verb::Heal(Healing::All),
                line: 0,
            }];
            plan
        };
        finds(60, scripted, &["promise-before-fsync"]);
    }

    #[test]
    fn what_a_bug_does_while_a_promise_is_tried_counts() {
        let mut forks = 0;
        for seed in 0..200 {
            let spec = RunSpec {
                bug: Some("reads-survive-step-down".to_owned()),
                ..RunSpec::new(without_leader(3, seed))
            };
            let record = run(&spec).record;
            let (_, triggered) = record.bug.expect("one is planted");
            assert!(triggered > 0 || record.verdict == Verdict::Pass, "{seed}");
            let message = record.message.unwrap_or_default();
            forks += u32::from(message.starts_with("in a fork"));
        }
        assert!(forks > 0, "no fork saw it");
    }

    #[test]
    fn a_promise_that_is_lost_with_the_power_keeps_nobody_out() {
        let found = finds(
            60,
            |seed| without_leader(3, seed),
            &["promise-before-fsync", "hardstate-file-unsynced"],
        );
        let fell = |message: &String| message.contains(", and that kept nobody out (");
        assert!(found.iter().all(fell), "{found:?}");
    }

    /// Such plans in which this fault is possible, and changes nothing but what an audit does.
    fn possible(fault: Fault) -> impl Fn(u64) -> Plan {
        move |seed| {
            let mut plan = without_leader(3, seed);
            let mut more = plan.nemesis[0].clone();
            more.fault = fault.clone();
            plan.nemesis.push(more);
            plan
        }
    }

    /// Audits find this bug where the fault is possible, and not without it.
    #[track_caller]
    fn needs(fault: Fault, bug: &str) {
        let (_, failed) = audits(60, |seed| without_leader(3, seed), Some(bug));
        assert_eq!(failed, None, "{bug}: nothing does that to a promise there");
        finds(100, possible(fault), &[bug]);
    }

    fn rot() -> Fault {
        Fault::BitRot {
            who: Who::All,
            spots: Spots::anywhere(1).of("no such file"),
        }
    }

    #[test]
    fn a_promise_that_is_forgotten_because_it_rots_keeps_nobody_out() {
        needs(rot(), "corrupt-promise-is-fresh-start");
    }

    #[test]
    fn a_promise_of_which_one_copy_is_old_keeps_nobody_out() {
        needs(rot(), "promise-raises-one-copy");
    }

    #[test]
    fn a_promise_that_is_lost_with_the_disk_keeps_nobody_out() {
        let nobody = Who::Nodes(Vec::new());
        needs(Fault::DiskLoss(nobody), "amnesiac-rejoins-as-voter");
    }

    #[test]
    fn a_vote_that_nobody_promised_before_keeps_out_as_well() {
        let plan = |seed| {
            let mut plan = without_leader(5, seed);
            plan.network.loss = 200_000;
            plan
        };
        finds(300, plan, &[]);
        // One run of some hundreds has such a vote at the right moment.
        let (fences, failed) = audits(3000, plan, Some("accept-does-not-raise-promise"));
        assert!(failed.is_some(), "none of {fences}");
    }

    #[test]
    fn what_nobody_holds_is_audited_when_it_is_acknowledged() {
        for seed in 0..10 {
            let mut plan = Plan {
                seed,
                ..testing::plan(5)
            };
            plan.disk.sync = Distribution::Uniform(Span::from_micros(100), Span::from_millis(30));
            let spec = RunSpec {
                bug: Some("reply-before-quorum".to_owned()),
                checks: Checks::Client,
                probe: ProbeLevel::BugsOnly,
                jury: Jury::only([LAST_QUORUM_AUDIT]),
                ..RunSpec::new(plan)
            };
            let record = run(&spec).record;
            assert_eq!(
                record.check.as_deref(),
                Some(LAST_QUORUM_AUDIT),
                "{record:?}"
            );
            assert!(record.client_operations < 10, "{record:?}");
        }
    }

    #[test]
    fn a_promise_that_counts_twice_is_kept_and_fails_its_fork() {
        let bug = "promise-counted-twice";
        // Copies are possible, and none is made but by an audit.
        let copied = |duplicate| {
            move |seed| {
                let mut plan = without_leader(5, seed);
                plan.network.duplicate = duplicate;
                plan
            }
        };
        let (_, failed) = audits(60, copied(0), Some(bug));
        assert_eq!(failed, None, "nothing comes twice where nothing is copied");
        let found = finds(100, copied(1), &[bug]);
        let (fork, _) = found[0].split_once(" (").expect("the check that saw it");
        assert!(fork.starts_with("in a fork where r") && fork.ends_with(" and was heard twice"));
    }
}
