//! Tests of the last-quorum audit.

use super::broken_engine::{Defect, broken};
use super::*;

/// Checks that every read contains all appends acknowledged before it began.
#[derive(Clone, Default)]
struct LostAppends {
    /// The acknowledged appended values of each key.
    acknowledged: BTreeMap<Text, Vec<Text>>,
    /// For each process, its open call and the number of appends to the key acknowledged before it.
    open: BTreeMap<u32, (Call, usize)>,
    lost: Option<String>,
}

impl Observer for LostAppends {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Invoked { process, call, .. } => {
                let known = self.acknowledged.get(&call.key).map_or(0, Vec::len);
                self.open.insert(*process, ((*call).clone(), known));
            }
            Event::Returned {
                process, outcome, ..
            } => {
                let (call, known) = self
                    .open
                    .remove(process)
                    .expect("every return has an invocation");
                match (&call.action, outcome) {
                    (Action::Append(tag), Outcome::Ok { .. }) => self
                        .acknowledged
                        .entry(call.key)
                        .or_default()
                        .push(tag.clone()),
                    (
                        Action::Get,
                        Outcome::Ok {
                            result: Return::Value(value),
                            ..
                        },
                    ) => {
                        let value = String::from_utf8_lossy(value.as_deref().unwrap_or_default())
                            .into_owned();
                        let tags = self
                            .acknowledged
                            .get(&call.key)
                            .map_or(&[][..], |tags| &tags[..known]);
                        let missing = tags
                            .iter()
                            .map(|tag| String::from_utf8_lossy(tag))
                            .find(|tag| !value.contains(&**tag));
                        self.lost = missing.map(std::borrow::Cow::into_owned);
                        if self.lost.is_some() {
                            return ControlFlow::Break(());
                        }
                    }
                    _ => {}
                }
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

impl TestOracle for LostAppends {
    type Auditor = Self;

    fn failure(&self) -> Option<RunFailure> {
        let reason = FailureReason::text(format!("{} is lost", self.lost.as_ref()?));
        Some(RunFailure::safety("lost-appends", reason))
    }

    fn auditor(&self, sent: &[InFlightReply]) -> Self {
        let mut auditor = self.clone();
        for sent in sent {
            let _ = auditor.on(sent.stamp, &sent.as_event());
        }
        auditor
    }

    fn check_end(&mut self, _: &[Node]) -> Option<RunFailure> {
        self.failure()
    }
}

fn appending(replicas: u8) -> Plan {
    let mut plan = testing::plan(replicas);
    plan.workload.mix = OperationMix {
        get: 1,
        append: 3,
        ..OperationMix::default()
    };
    plan
}

fn primary_copy_record(plan: Plan, seed: u64) -> RunRecord {
    let spec = RunSpec::new(&PrimaryCopy, Plan { seed, ..plan });
    run_with_checker(&spec, LostAppends::default()).record
}

#[test]
fn audit_finds_a_write_held_by_only_one_replica() {
    // The audit must start in the short interval in which an append is on only one disk.
    let of = |seed| primary_copy_record(appending(3), seed);
    let record = (0..20)
        .map(of)
        .find(|record| record.verdict.name() != "pass")
        .expect("one of twenty runs has such an audit");
    assert_eq!(
        (record.verdict.name(), record.check.as_deref()),
        ("safety", Some("last-quorum-audit")),
        "{:?}",
        record.message
    );
    let message = record.message.expect("a failure has a message");
    assert!(
        message.contains("on its own returned a wrong result (lost-appends): p"),
        "{message}"
    );
    // A single replica is its own quorum.
    let record = primary_copy_record(appending(1), 1);
    assert_passes(&record);
    assert!(record.audits > 0);
}

/// A checker that is inconclusive in every audit, and returns `final_result` for the run itself.
#[derive(Clone)]
struct InconclusiveAudits {
    final_result: Option<RunFailure>,
}

impl Observer for InconclusiveAudits {
    fn on(&mut self, _: Stamp, _: &Event<'_>) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

impl TestOracle for InconclusiveAudits {
    type Auditor = Self;

    fn failure(&self) -> Option<RunFailure> {
        None
    }

    fn auditor(&self, _: &[InFlightReply]) -> Self {
        Self {
            final_result: Some(RunFailure::new(
                Verdict::Inconclusive,
                "search",
                FailureReason::text("gave up"),
            )),
        }
    }

    fn check_end(&mut self, _: &[Node]) -> Option<RunFailure> {
        self.final_result.clone()
    }
}

#[test]
fn inconclusive_audit_makes_the_run_inconclusive_unless_it_fails() {
    let ends = |final_result| {
        run_with_checker(&spec(testing::plan(3)), InconclusiveAudits { final_result }).record
    };
    let inconclusive = ends(None);
    assert_eq!(
        (inconclusive.verdict.name(), inconclusive.check.as_deref()),
        ("inconclusive", Some("last-quorum-audit"))
    );
    assert_eq!(
        inconclusive.message.as_deref(),
        Some(
            "the results of the quorum r1, r2 after a power loss could not be verified \
             (search): gave up"
        )
    );
    assert!(
        inconclusive.audits >= 3
            && inconclusive.digest == run(&spec(testing::plan(3))).record.digest,
        "the run must continue after an inconclusive audit"
    );
    let failed = ends(Some(RunFailure::safety("late", FailureReason::text(""))));
    assert_eq!(
        (failed.verdict.name(), failed.check.as_deref()),
        ("safety", Some("late"))
    );
}

#[test]
fn violation_outside_an_audit_ends_the_run() {
    let mut plan = appending(3);
    // In some seeds, the checker finds the violation before any audit is sampled.
    plan.nemesis =
        testing::with(&[(300, 2000, testing::cut(PartitionShape::IsolateLeader))]).nemesis;
    let checks: BTreeSet<String> = (0..20)
        .filter_map(|seed| primary_copy_record(plan.clone(), seed).check)
        .collect();
    assert!(checks.contains("lost-appends"), "{checks:?}");
}

#[test]
fn an_audit_has_a_budget_of_events() {
    let spins = broken(Span(1), Defect::Spin);
    let mut plan = testing::plan(3);
    plan.end.events = 50_000;
    let found = verdict(plan, spins);
    assert_eq!(
        (found.0, &*found.1, &*found.2),
        (
            "inconclusive",
            "last-quorum-audit",
            "the audit of the quorum r1, r2 used up the run's event budget before it had read \
             every key"
        )
    );
}

#[test]
fn a_livelock_in_an_audit_is_a_liveness_failure() {
    for (defect, replicas, text) in [
        (Defect::Spin, 1, "time did not advance"),
        (Defect::Echo, 3, "keep answering each other"),
    ] {
        let (class, check, message) = verdict(testing::plan(replicas), broken(Span(1), defect));
        assert_eq!(
            (class, &*check),
            ("liveness", LAST_QUORUM_AUDIT),
            "{message}"
        );
        assert!(message.contains(text), "{message}");
    }
}

#[test]
fn a_halt_in_a_fork_fails_the_run_although_the_cluster_recovers() {
    // Some ends of these faults start a recovery audit.
    let pause = Fault::on("pause", ReplicaTarget::Nodes(vec![Node(1)]));
    let plan = testing::with(&Vec::from_iter(
        (1..150).map(|at| (at * 5, 1, pause.clone())),
    ));
    let (_, check, message) = verdict(plan, broken(Span(1), Defect::HaltInFork));
    assert_eq!(check, UNEXPLAINED_HALT, "{message}");
    assert!(
        message.contains("in a fork where all faults ended"),
        "{message}"
    );
}
