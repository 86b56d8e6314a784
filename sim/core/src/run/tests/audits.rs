//! Tests of the last-quorum audit.

use super::broken_engine::{Broken, What};
use super::*;

/// Every acknowledged append must be in every later read.
#[derive(Clone, Default)]
struct LostAppends {
    /// Tags that were acknowledged, by key.
    acknowledged: BTreeMap<Text, Vec<Text>>,
    /// By process, what it asks, and how many tags of the key were acknowledged when it began.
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
                let (call, known) = self.open.remove(process).expect("what returns was invoked");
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

impl Judge for LostAppends {
    type Auditor = Self;

    fn violation(&self) -> Option<Violation> {
        self.lost.as_ref().map(|tag| Violation {
            check: "lost-appends",
            message: format!("{tag} is lost"),
        })
    }

    fn auditor(&self, sent: &[Sent]) -> Self {
        let mut auditor = self.clone();
        for sent in sent {
            let _ = auditor.on(sent.stamp, &sent.as_event());
        }
        auditor
    }

    fn close(&mut self, _: &[Node]) -> Closing {
        self.violation().map_or(Closing::Passed, Closing::Failed)
    }
}

fn appending(replicas: u8) -> Plan {
    let mut plan = testing::plan(replicas);
    plan.workload.mix = Mix {
        get: 1,
        append: 3,
        ..Mix::default()
    };
    plan
}

#[test]
fn an_audit_finds_what_only_one_replica_remembers() {
    // An audit must fall into the little time in which an append is on one disk only.
    let of = |seed| {
        let plan = Plan {
            seed,
            ..appending(3)
        };
        run_judged(&spec(plan), &PrimaryCopy, LostAppends::default()).record
    };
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
    let message = record.message.expect("a failure says what it is");
    assert!(
        message.contains("alone answered wrongly (lost-appends): p"),
        "{message}"
    );
    // With one replica there is nobody to disagree.
    let record = run_judged(&spec(appending(1)), &PrimaryCopy, LostAppends::default()).record;
    assert_eq!((record.verdict.name(), &record.message), ("pass", &None));
    assert!(record.audits > 0);
}

/// Cannot say anything of audits, and fails the run in the end or does not.
#[derive(Clone)]
struct Undecided {
    in_the_end: Closing,
}

impl Observer for Undecided {
    fn on(&mut self, _: Stamp, _: &Event<'_>) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

impl Judge for Undecided {
    type Auditor = Self;

    fn violation(&self) -> Option<Violation> {
        None
    }

    fn auditor(&self, _: &[Sent]) -> Self {
        Self {
            in_the_end: Closing::Unknown {
                check: "search",
                message: "gave up".to_owned(),
            },
        }
    }

    fn close(&mut self, _: &[Node]) -> Closing {
        self.in_the_end.clone()
    }
}

#[test]
fn an_audit_that_nobody_can_decide_leaves_the_run_inconclusive_unless_it_fails() {
    let ends =
        |in_the_end| run_judged(&spec(testing::plan(3)), &Synod, Undecided { in_the_end }).record;
    let doubtful = ends(Closing::Passed);
    assert_eq!(
        (doubtful.verdict.name(), doubtful.check.as_deref()),
        ("inconclusive", Some("last-quorum-audit"))
    );
    assert_eq!(
        doubtful.message.as_deref(),
        Some("whether r1, r2 alone answered rightly is not known (search): gave up")
    );
    assert!(
        doubtful.audits >= 3 && doubtful.digest == run(&spec(testing::plan(3))).record.digest,
        "the run goes on"
    );
    let failed = ends(Closing::Failed(Violation {
        check: "late",
        message: String::new(),
    }));
    assert_eq!(
        (failed.verdict.name(), failed.check.as_deref()),
        ("safety", Some("late"))
    );
}

#[test]
fn a_judge_that_has_seen_enough_ends_the_run() {
    let mut plan = appending(3);
    // No audits get in first: the run is over before one is drawn, or it is not.
    plan.nemesis = testing::with(&[(300, 2000, testing::cut(Cut::IsolateLeader))]).nemesis;
    let checks: BTreeSet<String> = (0..20)
        .filter_map(|seed| {
            run_judged(
                &spec(Plan {
                    seed,
                    ..plan.clone()
                }),
                &PrimaryCopy,
                LostAppends::default(),
            )
            .record
            .check
        })
        .collect();
    assert!(checks.contains("lost-appends"), "{checks:?}");
}

#[test]
fn an_audit_has_a_budget_of_events() {
    static SPINS: Broken = Broken {
        after: Span(1),
        what: What::Spin,
    };
    let found = verdict(testing::plan(3), &SPINS);
    assert_eq!(
        (found.0, &*found.1, &*found.2),
        (
            "inconclusive",
            "last-quorum-audit",
            "r1, r2 alone came to no end within a run's events"
        )
    );
}
