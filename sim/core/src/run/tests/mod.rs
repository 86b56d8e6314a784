//! Whole runs, each with the verdict that it must have.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use synod_adapter::fact::Fact;
use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_adapter::process::{Dialect, Input, Now, Output, Process};
use synod_adapter::time::{Instant, Span};
use synod_builtin::paxos::Synod;
use synod_builtin::primary_copy::PrimaryCopy;
use synod_check::checkers::roster::Violation;
use synod_check::trace::event::{Event, Outcome, Sent, Stamp};
use synod_check::trace::observer::Observer;
use synod_check::verdict::Closing;
use synod_linearizability::history::operation::{Action, Call, Return, Text};
use synod_port::files::FileName;
use synod_scenario::fault::{
    Boundary, Cut, DamageBudget, Fault, Outside, Partition, Side, Spots, Who,
};
use synod_scenario::library::Library;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::{Expectation, Expected, Healing, Mix, Step as PlanStep, Verb, When};

use super::*;
use crate::glossary::names;
use crate::ping::Ping;
use crate::world::clock::EPOCH;
use crate::world::testing;

mod beyond_fault_budget;
mod chained_catch_up;
mod check_coverage;
mod commands_and_effects;
mod declared_assumptions;
mod expectations;
mod failure_precedence;
mod forks_and_branches;
mod leaderless;
mod overrides;
mod recording_choices;
mod replica_lag;
mod script_order;
mod stream_independence;
mod targeted_faults;

fn spec(plan: Plan) -> RunSpec {
    RunSpec::new(plan)
}

/// (verdict, check, message).
fn verdict(plan: Plan, subject: &'static dyn Subject) -> (&'static str, String, String) {
    let record = run_judged(&spec(plan), subject, ()).record;
    (
        record.verdict.name(),
        record.check.unwrap_or_default(),
        record.message.unwrap_or_default(),
    )
}

#[test]
fn a_run_passes_on_quiet_days() {
    for replicas in [1, 3, 5] {
        let outcome = run(&spec(testing::plan(replicas)));
        let record = &outcome.record;
        assert_eq!((record.verdict.name(), &record.message), ("pass", &None));
        assert!(
            record.client_operations >= 66 && record.audits >= 1,
            "{record:?}"
        );
        assert!(outcome.history.is_none() && outcome.tale.is_empty());
    }
    let nobody = run(&RunSpec {
        subject: "nobody".to_owned(),
        ..spec(testing::plan(3))
    })
    .record;
    assert_eq!(nobody.verdict.name(), "inconclusive");
}

#[test]
fn the_same_digest_comes_out_however_a_run_is_watched() {
    let mut digests = BTreeMap::new();
    for seed in 0..6 {
        let plain = run(&spec(testing::storm(seed))).record;
        assert_eq!(plain, run(&spec(testing::storm(seed))).record);
        let recorded = run(&RunSpec {
            record: Recording::Everything,
            ..spec(testing::storm(seed))
        });
        assert_eq!(plain, recorded.record);
        let seen = recorded.spacetime.expect("it was recorded");
        assert!(seen.rows().count() > 1_000);
        let history = recorded.history.expect("it was recorded");
        assert!(history.lines().count() > 100 && !recorded.tale.is_empty());
        for probe in [ProbeLevel::Nothing, ProbeLevel::BugsOnly] {
            let watched = run(&RunSpec {
                probe,
                ..spec(testing::storm(seed))
            })
            .record;
            // Only memory, and what facts tell of, show how closely it was watched.
            assert_eq!(plain.checks["progress"], watched.checks["progress"]);
            let mut seen = RunRecord {
                accounted_bytes: watched.accounted_bytes,
                checks: watched.checks.clone(),
                deliveries: watched.deliveries.clone(),
                cells: watched.cells.clone(),
                states: watched.states.clone(),
                ..plain.clone()
            };
            seen.milestones.retain(|name, _| {
                !["recovered-with-log", "torn-tail-cut"].contains(&name.as_str())
            });
            assert_eq!(seen, watched);
        }
        let judged = run_judged(&spec(testing::storm(seed)), &Synod, Counting::default()).record;
        assert_eq!(plain.digest, judged.digest);
        digests.insert(plain.digest, seed);
    }
    assert_eq!(digests.len(), 6, "seeds differ");
}

/// Watches everything and has nothing against it.
#[derive(Clone, Default)]
struct Counting(u64);

impl Observer for Counting {
    fn on(&mut self, stamp: Stamp, _: &Event<'_>) -> ControlFlow<()> {
        assert_eq!(stamp.number, self.0, "events are numbered without gaps");
        self.0 += 1;
        ControlFlow::Continue(())
    }
}

impl Judge for Counting {
    type Auditor = ();

    fn violation(&self) -> Option<Violation> {
        None
    }

    fn auditor(&self, _: &[Sent]) -> Self::Auditor {}

    fn close(&mut self, ready_core: &[Node]) -> Closing {
        // None of a fork is.
        assert!(ready_core.is_empty() || ready_core.len() == 3);
        Closing::Passed
    }
}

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

fn text(text: &str) -> Text {
    Arc::from(text.as_bytes())
}

fn scripted(verbs: Vec<Verb>) -> Plan {
    let mut plan = testing::plan(3);
    plan.workload.operations = 0;
    plan.script = (1..)
        .zip(verbs)
        .map(|(line, verb)| PlanStep {
            when: When::Next,
            verb,
            line,
        })
        .collect();
    plan
}

fn expect(what: Expectation) -> Verb {
    Verb::Expect {
        what,
        within: Some(Span::from_secs(3)),
        throughout: None,
    }
}

fn invoke(client: u16, action: Action, expect: Vec<Expected>) -> Verb {
    Verb::Invoke {
        client: Client(client),
        call: Call {
            key: text("x"),
            action,
        },
        expect,
        background: false,
    }
}

/// The old primary is cut off with a client; the others choose a new value.
fn stale_read(expected: Vec<Expected>) -> Plan {
    let side = |who, client| Side {
        replicas: vec![who],
        clients: vec![Client(client)],
    };
    let cut = Fault::Partition(Partition::Groups(vec![
        side(Who::Leader, 0),
        side(Who::Others, 1),
    ]));
    scripted(vec![
        expect(Expectation::Leader(Who::All)),
        invoke(0, Action::Put(text("1")), vec![Expected::Ok]),
        Verb::Inject {
            number: FaultNumber(1),
            fault: cut,
            hold: None,
        },
        expect(Expectation::Leader(Who::Others)),
        invoke(1, Action::Put(text("2")), vec![Expected::Ok]),
        invoke(0, Action::Get, expected),
        Verb::Heal(Healing::All),
    ])
}

#[test]
fn a_script_shows_the_stale_read() {
    let found = verdict(
        stale_read(vec![Expected::Timeout, Expected::Refused]),
        &PrimaryCopy,
    );
    assert_eq!(
        found,
        (
            "expectation",
            "expectation".to_owned(),
            "line 6: the operation of c1 ended as ok with \"1\"".to_owned()
        )
    );
    let found = verdict(
        stale_read(vec![Expected::Value(Some(text("1")))]),
        &PrimaryCopy,
    );
    assert_eq!(found.0, "pass", "{}", found.2);
}

#[test]
fn a_script_waits_kills_restarts_and_reads() {
    let value = |is: &str| Expectation::Value {
        key: text("x"),
        is: Some(text(is)),
    };
    let who = Who::Nodes(vec![Node(2)]);
    let plan = |last: &str| {
        scripted(vec![
            expect(Expectation::Ready(Who::All)),
            expect(Expectation::Leader(Who::Nodes(vec![Node(0)]))),
            expect(Expectation::NoLeader(Who::Nodes(vec![Node(1), Node(2)]))),
            invoke(0, Action::Put(text("1")), vec![Expected::Ok]),
            invoke(
                0,
                Action::Cas {
                    expected: None,
                    new: text("2"),
                },
                vec![Expected::Mismatch],
            ),
            Verb::Inject {
                number: FaultNumber(2),
                fault: Fault::Kill {
                    who: who.clone(),
                    boundary: Boundary::InStep,
                },
                hold: None,
            },
            Verb::Sleep(Span::from_millis(50)),
            Verb::Restart(who.clone()),
            expect(Expectation::Ready(who.clone())),
            Verb::Inject {
                number: FaultNumber(3),
                fault: Fault::Pause(who.clone()),
                hold: None,
            },
            Verb::Resume(who.clone()),
            Verb::Expect {
                what: value("1"),
                within: None,
                throughout: Some(Span::from_millis(200)),
            },
            expect(value(last)),
        ])
    };
    let found = verdict(plan("1"), &PrimaryCopy);
    assert_eq!(found.0, "pass", "{}", found.2);
    let found = verdict(plan("2"), &PrimaryCopy);
    assert_eq!(
        (found.0, &*found.2),
        (
            "expectation",
            "line 13: expected \"x\" to be \"2\" within 3s; it is \"1\""
        )
    );
}

/// Primary-copy, but something happens in the first step of a replica after this long.
struct Broken {
    after: Span,
    what: What,
}

#[derive(Clone, Copy)]
enum What {
    Panic(&'static str),
    /// It panics, and does so again when it is asked anything then; in any boot, or in one that begins late.
    Tear {
        in_late_boot: bool,
    },
    Torn,
    Distrust,
    Quit,
    /// Sends to a replica that there is not.
    Stray,
    /// Replies to a client that there is not.
    StrayReply,
    /// Wakes up without end, in a boot that begins then or later: those of audits begin late.
    Spin,
    /// It panics when the run is over and it is dropped.
    Drop,
    /// Its copies panic, and it does not.
    Fork {
        is_copy: bool,
    },
}

struct BrokenProcess {
    inner: Box<dyn Process>,
    after: Span,
    what: What,
    begins_late: bool,
}

impl Process for BrokenProcess {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let is_late = now.wall >= EPOCH + self.after.0;
        self.begins_late |= is_late && matches!(input, Input::Boot { .. });
        self.inner.step(now, input, out);
        if !is_late {
            return;
        }
        match self.what {
            What::Panic(message) => panic!("{message}"),
            What::Tear { in_late_boot } if in_late_boot && !self.begins_late => {}
            What::Tear { .. } | What::Torn => {
                self.what = What::Torn;
                panic!("in the middle of a step");
            }
            What::Fork { is_copy } => assert!(!is_copy, "a copy is another thing"),
            What::Distrust => out.push(Output::Halt {
                reason: "a bad sector".to_owned(),
                damaged: true,
            }),
            What::Quit => out.push(Output::Halt {
                reason: "enough".to_owned(),
                damaged: false,
            }),
            What::Stray => out.push(Output::Send {
                to: Node(7),
                bytes: b"anybody there?"[..].into(),
            }),
            What::StrayReply => out.push(Output::Reply {
                to: Client(199),
                bytes: b"anybody there?"[..].into(),
            }),
            What::Spin | What::Drop => {}
        }
    }

    fn deadline(&self) -> Option<u64> {
        match self.what {
            What::Spin if self.begins_late => Some(0),
            _ => self.inner.deadline(),
        }
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        let What::Fork { .. } = self.what else {
            return None;
        };
        Some(Box::new(Self {
            inner: self.inner.fork()?,
            what: What::Fork { is_copy: true },
            ..*self
        }))
    }

    fn facts(&mut self, _: &mut Vec<Fact>) {}

    fn bug(&self) -> (u64, u64) {
        assert!(!matches!(self.what, What::Torn), "half of it is gone");
        (0, 0)
    }
}

impl Drop for BrokenProcess {
    fn drop(&mut self) {
        assert!(!matches!(self.what, What::Drop), "left in a mess");
    }
}

impl Subject for Broken {
    fn name(&self) -> &'static str {
        "broken"
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        PrimaryCopy.format(setup, node)
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(BrokenProcess {
            inner: PrimaryCopy.make(setup, node),
            after: self.after,
            what: self.what,
            begins_late: false,
        })
    }

    fn dialect(&self) -> &'static dyn Dialect {
        PrimaryCopy.dialect()
    }
}

#[test]
fn a_panic_and_a_broken_contract_are_told_apart() {
    static PANICS: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Panic("index out of bounds"),
    };
    static BREAKS: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Panic("contract VotePrecedesMaxBal: voted too high"),
    };
    let found = verdict(testing::plan(3), &PANICS);
    assert!(
        found.0 == "panic"
            && found.1 == "panic"
            && found.2.starts_with("index out of bounds (")
            && found.2.contains("tests/mod.rs:"),
        "{found:?}"
    );
    let found = verdict(testing::plan(3), &BREAKS);
    assert!(
        found.0 == "safety"
            && found.1 == "contract"
            && found.2.starts_with("contract VotePrecedesMaxBal"),
        "{found:?}"
    );
    let [one, two] = [0, 1].map(|_| run_judged(&spec(testing::plan(3)), &PANICS, ()).record);
    assert!(one == two && one.events > 0 && one.digest.len() == 16);
}

#[test]
fn a_process_that_a_panic_has_torn_does_not_hide_that_panic() {
    const fn tears(after: u64, in_late_boot: bool) -> Broken {
        let (after, what) = (Span::from_millis(after), What::Tear { in_late_boot });
        Broken { after, what }
    }
    static IN_THE_RUN: Broken = tears(700, false);
    static IN_AN_AUDIT: Broken = tears(1, true);
    let spec = RunSpec {
        bug: Some("any".to_owned()),
        ..spec(testing::plan(3))
    };
    let fork = "in a fork where all lost their power: ";
    for (subject, place) in [(&IN_THE_RUN, ""), (&IN_AN_AUDIT, fork)] {
        let court = Court::new(3, None, Checks::Client, Jury::only([LAST_QUORUM_AUDIT]));
        let record = run_judged(&spec, subject, court).record;
        let message = record.message.unwrap_or_default();
        let first = format!("{place}in the middle of a step (");
        assert!(message.starts_with(&first), "{message}");
        assert!(record.events > 0, "the run is told of as it was");
        assert_eq!(record.bug, None, "what the bug did is not known");
    }
}

#[test]
fn a_panic_in_an_audit_has_the_story_of_its_fork() {
    static IN_A_BOOT: Broken = Broken {
        after: Span::from_millis(1),
        what: What::Tear { in_late_boot: true },
    };
    static IN_A_QUORUM: Broken = Broken {
        after: Span(0),
        what: What::Fork { is_copy: false },
    };
    let spec = RunSpec {
        record: Recording::Story,
        ..spec(testing::plan(3))
    };
    for (subject, fork) in [
        (&IN_A_BOOT, "all lost their power"),
        (&IN_A_QUORUM, "nobody but r1, r2 is left"),
    ] {
        let RunOutcome { record, tale, .. } = run_judged(&spec, subject, ());
        let message = record.message.unwrap_or_default();
        assert!(
            message.starts_with(&format!("in a fork where {fork}: ")),
            "{message}"
        );
        assert!(
            tale.iter().any(|line| line.text.contains(fork)),
            "{tale:#?}"
        );
    }
}

#[test]
fn a_panic_at_the_very_end_is_one_of_the_run() {
    static DROPS: Broken = Broken {
        after: Span(0),
        what: What::Drop,
    };
    let record = run_judged(&spec(testing::plan(3)), &DROPS, ()).record;
    assert_eq!(record.check.as_deref(), Some("panic"));
    let message = record.message.unwrap_or_default();
    assert!(message.starts_with("left in a mess ("), "{message}");
    assert!(record.events > 0, "the run is told of as it was");
}

#[test]
fn what_fails_in_a_branch_alone_is_no_pass() {
    static COPIED: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Fork { is_copy: false },
    };
    let spec = RunSpec {
        jury: Jury::nobody(),
        ..spec(testing::plan(3))
    };
    let court = || Court::new(3, None, Checks::Client, Jury::nobody());
    let record = run_branching(&spec, &COPIED, &court, &mut BTreeMap::new()).record;
    assert_eq!(record.verdict, Verdict::Nondeterministic, "{record:?}");
}

#[test]
fn a_halt_is_excused_by_damage_alone() {
    static DISTRUSTS: Broken = Broken {
        after: Span::from_millis(1200),
        what: What::Distrust,
    };
    let kill = (
        1000,
        500,
        Fault::Kill {
            who: Who::All,
            boundary: Boundary::Now,
        },
    );
    let rot = (
        900,
        0,
        Fault::BitRot {
            who: Who::All,
            spots: Spots::anywhere(200),
        },
    );
    let found = verdict(testing::with(std::slice::from_ref(&kill)), &DISTRUSTS);
    assert_eq!((found.0, &*found.1), ("safety", "unexplained-halt"));
    let found = verdict(testing::with(&[rot, kill]), &DISTRUSTS);
    assert_eq!((found.0, &*found.1), ("excused", "progress"), "{}", found.2);
    assert!(found.2.contains("of 2 clients had a write answered"));
}

#[test]
fn a_process_that_stops_the_clock_is_a_stall() {
    static SPINS: Broken = Broken {
        after: Span::from_millis(0),
        what: What::Spin,
    };
    let record = run_judged(&spec(testing::plan(3)), &SPINS, ()).record;
    assert_eq!(record.verdict, Verdict::Liveness);
    assert_eq!(record.check.as_deref(), Some("progress"));
    assert!(record.events < 1_000_000, "{}", record.events);
    let said = record.message.unwrap_or_default();
    assert!(
        said.contains("for 500000 events: r1 asks to be woken at 0"),
        "{said}"
    );
    // No damage explains it, and where progress is no matter it is no long run either.
    let mut plan = testing::plan(3);
    plan.budget = DamageBudget::None;
    assert_eq!(verdict(plan, &SPINS).0, "liveness");
    let unjudged = RunSpec {
        jury: Jury::only(["agreement"]),
        ..spec(testing::plan(3))
    };
    let record = run_judged(&unjudged, &SPINS, ()).record;
    assert_eq!(record.verdict, Verdict::Inconclusive);
    let said = record.message.unwrap_or_default();
    assert!(said.contains("r1 asks to be woken"), "{said}");
}

#[test]
fn what_a_bug_does_after_the_last_read_counts_if_the_run_fails_by_it() {
    let library = Library::open(None, &names()).expect("it is built in");
    let scenario = library.get("liveness/many-elections").expect("it is there");
    // In this seed the second snapshot is durable while the core catches up.
    let spec = RunSpec {
        bug: Some("log-cut-behind-newest".to_owned()),
        ..spec(draw(&scenario, 97_200_077))
    };
    let record = run(&spec).record;
    let (_, triggered) = record.bug.expect("one is planted");
    assert_eq!(record.verdict, Verdict::Safety);
    assert!(triggered > 0);
}

#[test]
fn a_message_to_nobody_is_the_subjects_fault() {
    static STRAYS: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Stray,
    };
    let found = verdict(testing::plan(3), &STRAYS);
    assert_eq!((found.0, &*found.1), ("panic", "port"));
    assert_eq!(found.2, "r1 sends to r8, and there are 3 replicas");
    static REPLIES: Broken = Broken {
        after: Span::from_millis(700),
        what: What::StrayReply,
    };
    let found = verdict(testing::plan(3), &REPLIES);
    assert_eq!(found.2, "r1 replies to c200, and there is no such client");
}

#[test]
fn a_replica_that_halts_without_a_reason_fails_at_that_moment() {
    static QUITS: Broken = Broken {
        after: Span::from_millis(1200),
        what: What::Quit,
    };
    // The kill would start it again, and the run would end well, if nobody minded the halt.
    let kill = (
        1500,
        500,
        Fault::Kill {
            who: Who::All,
            boundary: Boundary::Now,
        },
    );
    let record = run_judged(&spec(testing::with(&[kill])), &QUITS, ()).record;
    assert_eq!(record.verdict, Verdict::Safety);
    assert_eq!(record.check.as_deref(), Some("unexplained-halt"));
    assert!(record.virtual_seconds < 1.5, "{}", record.virtual_seconds);
    // A disk that failed in the same boot is a reason, until the next boot.
    let fails = (
        1,
        1400,
        Fault::SyncFailure {
            who: Who::All,
            ppm: 1_000_000,
        },
    );
    let record = run_judged(&spec(testing::with(&[fails])), &QUITS, ()).record;
    assert_eq!(record.check.as_deref(), Some("unexplained-halt"));
    assert!(record.virtual_seconds > 1.4, "{}", record.virtual_seconds);
}

#[test]
fn silence_is_a_stall_and_a_budget_that_runs_out_is_neither() {
    let found = verdict(testing::plan(3), &Ping);
    assert_eq!((found.0, &*found.1), ("liveness", "progress"));
    assert_eq!(
        found.2,
        "0 of 2 clients had a write answered within 5s; 4 requests that were under way at the heal \
         have no answer; r1 has not recovered; r2 has not recovered; r3 has not recovered"
    );
    let mut plan = testing::plan(3);
    plan.budget = DamageBudget::None;
    assert_eq!(verdict(plan, &Ping).1, "progress", "nothing is damaged");
    let mut plan = testing::plan(3);
    plan.end.events = 500;
    assert_eq!(verdict(plan, &PrimaryCopy).0, "inconclusive");
    let mut plan = scripted(vec![Verb::Sleep(Span::from_secs(100))]);
    plan.end.time = plan.heal.at;
    assert_eq!(verdict(plan, &PrimaryCopy).0, "inconclusive");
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

#[test]
fn who_does_not_judge_ends_nothing() {
    static DISTRUSTS: Broken = Broken {
        after: Span::from_millis(1200),
        what: What::Distrust,
    };
    let kill = (
        1000,
        500,
        Fault::Kill {
            who: Who::All,
            boundary: Boundary::Now,
        },
    );
    let by = |names: &[&str], plan: Plan, subject: &'static dyn Subject| {
        let record = run_judged(
            &RunSpec {
                jury: Jury::only(names.iter().copied()),
                ..spec(plan)
            },
            subject,
            (),
        )
        .record;
        (record.verdict.name(), record.check.unwrap_or_default())
    };
    let stalls = |names: &[&str]| by(names, testing::plan(3), &Ping);
    assert_eq!(
        stalls(&["closing-audit"]),
        ("liveness", "closing-audit".to_owned())
    );
    assert_eq!(
        stalls(&["closing-audit", "progress"]),
        ("liveness", "progress".to_owned())
    );
    assert_eq!(stalls(&["agreement"]), ("pass", String::new()));
    let halts = |names: &[&str]| {
        by(
            names,
            testing::with(std::slice::from_ref(&kill)),
            &DISTRUSTS,
        )
    };
    assert_eq!(
        halts(&["unexplained-halt"]),
        ("safety", "unexplained-halt".to_owned())
    );
    assert_eq!(
        halts(&["progress"]),
        ("liveness", "progress".to_owned()),
        "a halt that nobody explains excuses no stall"
    );
    let quiet = run(&RunSpec {
        jury: Jury::only(["prefix"]),
        ..spec(testing::plan(3))
    })
    .record;
    assert_eq!((quiet.verdict.name(), quiet.audits), ("pass", 0));
}

#[test]
fn every_check_has_a_name_of_its_own() {
    let names: BTreeSet<&str> = checks().collect();
    assert_eq!(names.len(), checks().count());
    assert!(
        [
            "agreement",
            "contract",
            "last-quorum-audit",
            "linearizability",
            "progress"
        ]
        .iter()
        .all(|name| names.contains(name))
    );
    let visible: Vec<&str> = checks().filter(|name| is_client_visible(name)).collect();
    assert!(
        visible.contains(&"exactly-once")
            && !visible.contains(&"ghost")
            && !visible.contains(&"contract")
    );
}

/// Each of three replicas is outside the core once, and goes on like this: whether the next one, and the one
/// after that, still hear it long after the heal.
fn are_heard(others: Outside) -> [[bool; 2]; 3] {
    let mut lost = false;
    let heard = [0, 1, 2].map(|outside: u8| {
        let core = [(outside + 1) % 3, (outside + 2) % 3];
        let mut plan = testing::plan(3);
        let soon = plan.heal.at + Span::from_millis(300);
        (plan.heal.core, plan.heal.others) = (core.map(Node).into(), others);
        let outcome = run(&RunSpec {
            record: Recording::Story,
            ..spec(plan)
        });
        assert_eq!(
            (outcome.record.verdict.name(), &outcome.record.message),
            ("pass", &None)
        );
        lost |= outcome.record.faults.contains_key("partition");
        let (tale, outside) = (&outcome.tale, Node(outside));
        let killed = format!("{outside} is killed");
        assert!(!tale.iter().any(|line| line.text.ends_with(&killed)));
        core.map(|node| {
            let text = format!("{} gets from {outside}", Node(node));
            let late = tale.iter().filter(|line| line.time > soon);
            late.map(|line| &line.text)
                .any(|line| line.starts_with(&text))
        })
    });
    assert!(lost, "what is said on a link that is cut is lost");
    heard
}

#[test]
fn those_outside_the_core_go_on_deaf_mute_or_at_the_end_of_a_chain() {
    assert_eq!(are_heard(Outside::Deaf), [[true, true]; 3]);
    assert_eq!(are_heard(Outside::Mute), [[false, false]; 3]);
    assert_eq!(are_heard(Outside::Chained), [[true, false]; 3]);
}

#[test]
fn those_outside_the_core_are_gone_for_good() {
    let mut plan = testing::plan(3);
    plan.heal.core = vec![Node(1), Node(2)];
    let outcome = run(&RunSpec {
        record: Recording::Story,
        ..spec(plan)
    });
    assert_eq!(
        (outcome.record.verdict.name(), &outcome.record.message),
        ("pass", &None)
    );
    assert!(
        !outcome.record.faults.contains_key("kill"),
        "taking the rest away is no fault"
    );
    assert!(
        outcome
            .tale
            .iter()
            .any(|line| line.text.ends_with("r1 is killed"))
    );
}

#[test]
fn a_replica_whose_disk_is_damaged_or_lost_is_repaired_or_halts_and_the_others_carry_on() {
    let one = || Who::Nodes(vec![Node(0)]);
    let kill = (
        1000,
        100,
        Fault::Kill {
            who: one(),
            boundary: Boundary::Now,
        },
    );
    let errors = Fault::SectorError {
        who: one(),
        spots: Spots::anywhere(200).of("log-"),
    };
    for (fault, ends) in [
        (Fault::DiskLoss(one()), "halted"),
        (Fault::MisdirectedWrite(one()), "repaired"),
        (errors, "repaired"),
    ] {
        let kind = fault.kind();
        let mut plan = testing::with(&[(500, 300, fault), kill.clone()]);
        plan.workload.operations = 300;
        // What cannot be read is tried for some seconds.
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
        assert_eq!(record.milestones.get(ends), Some(&1), "{kind}");
        let fails = record.faults.get("read-failure");
        assert_eq!(fails, None, "{kind}: no fault fails reads");
    }
}

#[test]
fn a_network_that_ignores_its_weather_makes_a_sweep_vacuous() {
    use synod_reports::line::ResultLine;
    use synod_reports::summary::{Cost, FLOOR_RUNS};
    use synod_reports::tally::Tally;

    let vacuous = |ignores: bool| {
        let spec = spec(testing::storm(3));
        let mut run = Run::begin(&spec, &Synod, ());
        if ignores {
            run.world.ignore_weather();
        }
        run.whole();
        let outcome = run.outcome(&spec);
        assert_eq!(outcome.record.verdict.name(), "pass");
        let mut line = ResultLine::new(outcome.record);
        line.planned = synod_sweep::source::planned(&spec.plan, None, outcome.in_weather);
        let mut tally = Tally::new();
        for seed in 0..FLOOR_RUNS {
            line.record.seed = seed;
            tally.add(&line);
        }
        let vacuous = tally
            .finish(&BTreeMap::new(), Cost::default(), false)
            .vacuous;
        vacuous
            .into_iter()
            .filter(|one| one.what == "fault")
            .map(|one| one.name)
            .filter(|name| name.starts_with("network."))
            .collect::<Vec<_>>()
    };
    assert!(vacuous(false).is_empty());
    assert_eq!(
        vacuous(true),
        ["network.corrupt", "network.duplicate", "network.loss"]
    );
}

#[test]
fn what_a_bug_did_in_whoever_an_audit_leaves_out_counts() {
    for bug in ["promise-pair-unnamed", "torn-tail-not-truncated"] {
        let spec = RunSpec {
            bug: Some(bug.to_owned()),
            checks: Checks::Client,
            probe: ProbeLevel::BugsOnly,
            ..spec(testing::plan(3))
        };
        let record = run(&spec).record;
        assert_eq!(record.verdict, Verdict::Pass, "{bug}: {record:?}");
        assert!(record.audits > 0, "{bug}");
    }
}
