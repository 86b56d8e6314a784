//! Triggers every violation message and compares its fingerprint with that of the 0.1.0 wording.
//!
//! A failure here means that a violation no longer matches the row of its kind in
//! `reports/src/fingerprint/kinds.tsv`.

use crate::reason::FailureReason;
use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::{Client, Node};
use synod_adapter::process::{Acknowledgement, Claim, Promise, PromiseEntry};
use synod_linearizability::history::operation::{Action, Return};
use synod_reports::fingerprint::fingerprint;

use super::agreement::AgreementChecker;
use super::ballots::BallotChecker;
use super::before_durable::SendAfterSyncChecker;
use super::checker::Checker;
use super::convergence::ConvergenceChecker;
use super::durability::DurabilityChecker;
use super::exactly_once::ExactlyOnceChecker;
use super::log_order::LogOrderChecker;
use super::prefix::PrefixChecker;
use super::promises::PromiseChecker;
use super::proposals::ProposalChecker;
use super::reference_model::{NAME, ReferenceModel};
use super::reply_consistency::ReplyConsistencyChecker;
use super::session_order::SessionOrderChecker;
use super::signal::Signal;
use super::stability::StabilityChecker;
use crate::testing::{
    self, Step, call_on, fact, leak, proposal, stored_accept, stored_promise, success, text, voted,
};
use crate::trace::event::Outcome;

const R1: Node = Node(0);
const R2: Node = Node(1);
const R3: Node = Node(2);
const LOW: BallotPair = (1, 0);
const HIGH: BallotPair = (2, 1);
const TOP: BallotPair = (3, 2);
/// A slot or request number beyond the checkers' bound.
const HUGE: u64 = 1 << 40;
/// The index in the log position of a read.
const READ: u16 = u16::MAX;

#[track_caller]
fn assert_same_fingerprint(check: &str, reason: &FailureReason, released: &str) {
    assert_eq!(
        reason.former_fingerprint(check, None),
        fingerprint(check, released),
        "{reason}"
    );
}

/// Asserts that checker `C` finds a violation in `steps` that has the fingerprint of `released`.
#[track_caller]
fn check<C: Checker>(steps: &[Step], released: &str) {
    let (mut model, mut checker) = (ReferenceModel::new(3, true), C::new(3));
    let finding = steps.iter().try_for_each(|step| {
        // The reference model may reject the step too; only the checker is under test.
        let _ = model.check_signal(step);
        checker.check_signal(&model, step)
    });
    let finding = finding.and_then(|()| checker.check_end(&model, &[R1, R2]));
    assert_same_fingerprint(C::NAME, &finding.expect_err(released), released);
}

/// Like [`check`], for the reference model.
#[track_caller]
fn check_model(steps: &[Step], released: &str) {
    let mut model = ReferenceModel::new(3, true);
    let finding = steps.iter().try_for_each(|step| model.check_signal(step));
    assert_same_fingerprint(NAME, &finding.expect_err(released), released);
}

fn recovered(promised: BallotPair, chosen_below: u64) -> Step {
    fact(R1, testing::recovered(promised, chosen_below))
}

fn accepted(ballot: BallotPair) -> Step {
    fact(R1, voted(0, ballot, 7))
}

fn committed(node: Node, slot: u64, value: u64) -> Step {
    fact(node, Fact::Chosen { slot, value })
}

fn applied(node: Node, slot: u64, state: u64) -> Step {
    fact(node, testing::applied(slot, 8, state))
}

fn executed(slot: u64, sequence: u64) -> Step {
    fact(R1, testing::executed((slot, 0), (9, sequence)))
}

fn repaired(ballot: BallotPair, below: u64) -> Step {
    fact(R1, Fact::Repaired { ballot, below })
}

/// A promise of [`TOP`] that reports slot 0 at a ballot, and as chosen or not.
fn promise(report: Option<(BallotPair, bool)>) -> Promise {
    let report = report.map(|(ballot, chosen)| PromiseEntry {
        slot: 0,
        ballot,
        value: 7,
        chosen,
    });
    Promise {
        ballot: TOP,
        from: 0,
        next: None,
        reports: report.into_iter().collect(),
    }
}

fn sent_promise(report: Option<(BallotPair, bool)>) -> Step {
    Signal::Claim(R1, leak(Claim::Promise(promise(report))))
}

fn reply(slot: u64, sequence: u64, result: u64) -> Step {
    let done = Acknowledgement::Done {
        session: 9,
        sequence,
        slot,
        index: 0,
        result,
    };
    Signal::Acknowledged(R1, leak(done))
}

fn invoked(process: u32, action: Action) -> Step {
    Signal::Invoked(process, leak(call_on("my key", action)))
}

fn ok(result: Return, place: (u64, u16)) -> &'static Outcome {
    leak(success(result, Some(place)))
}

fn done(process: u32, place: (u64, u16)) -> Step {
    Signal::Returned(process, ok(Return::Done, place))
}

fn read(process: u32, value: &str, place: (u64, u16)) -> Step {
    Signal::Returned(process, ok(Return::Value(Some(text(value))), place))
}

#[test]
fn agreement_keeps_its_fingerprints() {
    check::<AgreementChecker>(
        &[committed(R1, HUGE, 7)],
        "r1 knows a value of slot 9, which nobody can have reached",
    );
    check::<AgreementChecker>(
        &[committed(R1, 4, 7), committed(R2, 4, 8)],
        "r2 has another value in slot 4 than r1",
    );
}

#[test]
fn answers_keeps_its_fingerprints() {
    check::<ReplyConsistencyChecker>(
        &[Signal::SessionGone(Client(0), 9)],
        "session 9 of c1 is said to be gone, and fewer were opened than are kept",
    );
    let (done, failed) = (ok(Return::Done, (4, 1)), &Outcome::Fail);
    let without_position = leak(success(Return::Done, None));
    for (first, second, released) in [
        (failed, done, "done, and it was definitely refused"),
        (done, failed, "definitely refused, and it was done"),
        (done, ok(Return::Done, (4, 2)), "done at another place"),
        (done, without_position, "done at another place"),
        (
            done,
            ok(Return::Mismatch(None), (4, 1)),
            "answered with another result",
        ),
    ] {
        check::<ReplyConsistencyChecker>(
            &[first, second].map(|outcome| Signal::Answered(Client(0), (9, 2), outcome)),
            &format!("request 2 of session 9 of c1 is {released}"),
        );
    }
}

#[test]
fn ballots_keeps_its_fingerprints() {
    let led = |ballot| fact(R1, Fact::Led(ballot));
    check::<BallotChecker>(
        &[stored_promise(R1, HIGH), stored_promise(R1, LOW)],
        "r1 replaces its durable promise 2.r2 by 1.r1",
    );
    check::<BallotChecker>(
        &[stored_promise(R1, HIGH), recovered(LOW, 0)],
        "r1 comes back with the promise 1.r1, and 2.r2 is durable",
    );
    check::<BallotChecker>(
        &[led((2, 0)), recovered(LOW, 0)],
        "r1 comes back with the promise 1.r1, and has led 2.r1",
    );
    check::<BallotChecker>(
        &[HIGH, LOW].map(|ballot| fact(R1, Fact::Promised(ballot))),
        "r1 lowers its promise from 2.r2 to 1.r1",
    );
    check::<BallotChecker>(&[led(HIGH)], "r1 leads 2.r2, which is not its own");
    check::<BallotChecker>(&[led(LOW), led(LOW)], "r1 leads 1.r1 after 1.r1");
    check::<BallotChecker>(&[Signal::Boot(Node(8))], "r9 is not one of the cluster");
}

#[test]
fn before_durable_keeps_its_fingerprints() {
    let sent_accept = Signal::Claim(R1, leak(Claim::Votes(TOP, vec![0])));
    for step in [sent_promise(None), sent_accept] {
        check::<SendAfterSyncChecker>(
            &[step],
            "r1 speaks for ballot 3.r3 with the durable promise 0.r1",
        );
    }
    check::<SendAfterSyncChecker>(
        &[stored_promise(R1, TOP), sent_accept],
        "r1 says that it voted in slot 0 at 3.r3 before that vote is durable",
    );
}

#[test]
fn convergence_keeps_its_fingerprints() {
    check::<ConvergenceChecker>(
        &[applied(R1, 7, 1), applied(R2, 3, 1)],
        "r2 has applied the slots below 4 at the end, and r1 those below 8",
    );
    check::<ConvergenceChecker>(
        &[applied(R1, 7, 1), applied(R2, 7, 2)],
        "r2 and r1 have applied the same slots and differ in their state at the end",
    );
}

#[test]
fn durability_keeps_its_fingerprints() {
    let sent = |reply| Signal::Acknowledged(R1, leak(reply));
    for (step, request) in [
        (sent(Acknowledgement::Registered { slot: 2 }), "a session"),
        (reply(2, 0, 0), "an operation"),
        (sent(Acknowledgement::Read { below: 3 }), "a read"),
    ] {
        check::<DurabilityChecker>(
            &[step],
            &format!("r1 acknowledges {request} of slot 2, and slot 0 is not durably chosen"),
        );
    }
}

#[test]
fn exactly_once_keeps_its_fingerprints() {
    for (step, verb) in [
        (executed(7, HUGE), "executes"),
        (reply(7, HUGE, 0), "acknowledges"),
    ] {
        check::<ExactlyOnceChecker>(
            &[step],
            &format!("r1 {verb} request 1 of session 9, which nobody can have made"),
        );
    }
    for (first, past) in [
        (executed(4, 0), "executed"),
        (reply(4, 0, 0), "acknowledged"),
    ] {
        for (second, verb) in [
            (executed(7, 0), "executes"),
            (reply(7, 0, 0), "acknowledges"),
        ] {
            check::<ExactlyOnceChecker>(
                &[first, second],
                &format!("r1 {verb} request 0 of session 9 at place 7.0, and r1 {past} it at 4.0"),
            );
        }
    }
    for (value, released) in [
        ("x", "bytes that nobody appended"),
        (
            "p1.1;p1.1;",
            "the tag p1.1; 2 times, and it was appended 1 times",
        ),
        ("", "no tag p1.1;, and its append was acknowledged before"),
    ] {
        let steps = [
            invoked(1, Action::Append(text("p1.1;"))),
            done(1, (0, 0)),
            invoked(2, Action::Get),
            read(2, value, (0, READ)),
        ];
        check::<ExactlyOnceChecker>(&steps, &format!("a read of key my key shows {released}"));
    }
}

#[test]
fn log_order_keeps_its_fingerprints() {
    let earlier = [((3, 0), "3.0"), ((3, READ), "a read of slot 3")];
    for (later, later_name) in [((4, 1), "4.1"), ((4, READ), "a read of slot 4")] {
        let start = [invoked(1, Action::Get), done(1, later)];
        let then = |place| [start, [invoked(2, Action::Get), done(2, place)]].concat();
        check::<LogOrderChecker>(
            &then((3, READ)),
            &format!(
                "a read saw the log up to slot 3, and began after {later_name} was acknowledged"
            ),
        );
        check::<LogOrderChecker>(
            &then((3, 0)),
            &format!(
                "an operation took effect at 3.0, and began after {later_name} was acknowledged"
            ),
        );
        for (place, name) in earlier {
            let steps = [
                invoked(1, Action::Put(text("v"))),
                invoked(2, Action::Get),
                done(1, later),
                read(2, "v", place),
            ];
            check::<LogOrderChecker>(
                &steps,
                &format!("an answer names {name}, and shows what was put at {later_name}"),
            );
        }
    }
}

#[test]
fn prefix_keeps_its_fingerprints() {
    let installed = |below| fact(R1, Fact::Installed { below, state: 1 });
    check::<PrefixChecker>(
        &[installed(5), installed(3)],
        "r1 goes back to a snapshot of slot 3",
    );
    check::<PrefixChecker>(
        &[fact(R1, Fact::Decided { below: 0 }), applied(R1, 0, 1)],
        "r1 applies slot 0, and knows only those below 0 to be decided",
    );
    check::<PrefixChecker>(
        &[applied(R1, 0, 1), applied(R1, 2, 1)],
        "r1 applies slot 2 where slot 1 is next",
    );
    check::<PrefixChecker>(
        &[applied(R1, 2, 1)],
        "r1 begins to apply at slot 2, having recovered 0",
    );
    check::<PrefixChecker>(
        &[installed(HUGE)],
        "r1 applies slot 9, which nobody can have reached",
    );
    check::<PrefixChecker>(
        &[applied(R1, 0, 1), applied(R2, 0, 0xabcd_efab << 32)],
        "r2 has another state after slot 0 than r1",
    );
}

#[test]
fn promises_keeps_its_fingerprints() {
    let stored = [LOW, HIGH].map(|ballot| stored_accept(R1, 0, ballot, 7));
    for (report, released) in [
        (
            Some((LOW, true)),
            "reports a value as chosen in slot 0, which is not",
        ),
        (Some(((4, 0), false)), "reports a vote in slot 0 at 4.r1"),
        (
            Some((TOP, false)),
            "reports a vote in slot 0 at 3.r3 for a value that was not proposed there",
        ),
        (None, "leaves out its vote in slot 0 at 2.r2"),
        (
            Some((LOW, false)),
            "reports a vote in slot 0 at 1.r1, and has voted at 2.r2",
        ),
    ] {
        check::<PromiseChecker>(
            &[stored[0], stored[1], sent_promise(report)],
            &format!("r1 promises 3.r3 and {released}"),
        );
    }
    check::<PromiseChecker>(
        &[Signal::Ready(R1), stored[1], stored[0]],
        "r1 votes in slot 0 at 1.r1, after it voted at 2.r2",
    );
    check::<PromiseChecker>(
        &[sent_promise(None), stored[0]],
        "r1 has a vote in slot 0 at 1.r1, of which its promise of 3.r3 says nothing",
    );
}

#[test]
fn proposals_keeps_its_fingerprints() {
    check::<ProposalChecker>(
        &[proposal(R1, 0, TOP, 8)],
        "r1 proposes in slot 0 at 3.r3, which is not its own",
    );
    check::<ProposalChecker>(
        &[proposal(R3, 0, TOP, 8)],
        "r3 proposes in slot 0 at 3.r3, and no majority has promised that and told it of the slot",
    );
    let report = Some((LOW, false));
    check::<ProposalChecker>(
        &[
            stored_promise(R3, TOP),
            sent_promise(report),
            Signal::Heard(R3, R1, leak(promise(report))),
            proposal(R3, 0, TOP, 8),
        ],
        "r3 proposes a value in slot 0 at 3.r3 that no majority of the promises allows",
    );
}

#[test]
fn session_order_keeps_its_fingerprints() {
    check::<SessionOrderChecker>(
        &[executed(4, 0), executed(3, 1)],
        "r1 executes place 3.0 after 4.0",
    );
    check::<SessionOrderChecker>(
        &[reply(4, 0, 5), reply(4, 0, 6)],
        "r1 gives request 0 of session 9 another result than was given before",
    );
    for (first, second) in [(0, 0), (0, READ), (READ, 0), (READ, READ)] {
        check::<SessionOrderChecker>(
            &[done(1, (4, first)), done(1, (3, second))],
            &format!(
                "a client's operation took effect at 3.{second}, after its earlier one at 4.{first}"
            ),
        );
    }
}

#[test]
fn stability_keeps_its_fingerprint() {
    let period = |round| [fact(R1, Fact::Campaigned((round, 0))), Signal::Lull];
    check::<StabilityChecker>(
        &(1..=6).flat_map(period).collect::<Vec<_>>(),
        "ballots rose in each of 5 lulls, from 1.r1 to 6.r1, long after the core was healed",
    );
}

#[test]
fn model_keeps_the_fingerprints_of_proposals_and_accepts() {
    let chosen_at = |ballot| [R1, R2].map(|node| stored_accept(node, 0, ballot, 7));
    let [first, second] = chosen_at(LOW);
    for (step, verb) in [
        (proposal as fn(_, _, _, _) -> _, "proposes"),
        (stored_accept, "votes for"),
    ] {
        check_model(
            &[step(R3, HUGE, LOW, 8)],
            &format!("r3 {verb} a value in slot 9, which nobody can have reached"),
        );
        check_model(
            &[first, second, step(R3, 0, HIGH, 8)],
            &format!("r3 {verb} another value in slot 0 at 2.r2 than the one chosen at 1.r1"),
        );
        check_model(
            &[first, step(R3, 0, LOW, 8)],
            "slot 0 has two values at ballot 1.r1, the second one by r3",
        );
    }
    let other_value = [R2, R3].map(|node| stored_accept(node, 0, LOW, 8));
    check_model(
        &[chosen_at(HIGH), other_value].concat(),
        "two values are chosen in slot 0, at 2.r2 and at 1.r1",
    );
    check_model(
        &[proposal(R2, 0, HIGH, 8), first, second],
        "slot 0 is chosen at 1.r1, and another value is proposed at 2.r2",
    );
    check_model(
        &[stored_promise(R1, HIGH), Signal::Ready(R1), first],
        "r1 voted in slot 0 at 1.r1, below 2.r2, which it had promised before it booted",
    );
    check_model(
        &[fact(R1, Fact::Promised(HIGH)), accepted(LOW)],
        "r1 votes in slot 0 at 1.r1, below its promise 2.r2",
    );
    check_model(
        &[accepted(LOW)],
        "r1 votes in slot 0 at 1.r1, which nobody leads",
    );
    check_model(
        &[fact(R1, Fact::Led(LOW))],
        "r1 leads 1.r1 with durable promises of 0 of 3 replicas",
    );
}

#[test]
fn model_keeps_the_fingerprints_of_commits_and_recovery() {
    let [first, second] = [R1, R2].map(|node| stored_accept(node, 0, LOW, 7));
    for (step, verb) in [
        (committed(R1, 0, 8), "takes for chosen"),
        (applied(R1, 0, 1), "applies"),
    ] {
        check_model(
            &[step],
            &format!("r1 {verb} a value in slot 0, where nothing is chosen"),
        );
        check_model(
            &[first, second, step],
            &format!("r1 {verb} another value in slot 0 than the one that is chosen"),
        );
    }
    check_model(
        &[first, recovered((0, 0), 0)],
        "r1 comes back with the promise 0.r1, and has voted at 1.r1",
    );
    check_model(
        &[recovered(LOW, 1)],
        "r1 comes back taking slot 0 for chosen, and it is not",
    );
    check_model(
        &[repaired((0, 0), 1)],
        "r1 had a damaged log and takes slot 0 for chosen, and it is not",
    );
    check_model(
        &[stored_promise(R1, HIGH), repaired(HIGH, 0)],
        "r1 is repaired by 2.r2, whose quorum may have counted on it: it had promised 2.r2",
    );
    check_model(
        &[first, second, repaired(HIGH, 0)],
        "r1 had a damaged log and is taken for a witness again by 2.r2, with all slots below 0, \
         and slot 0 was chosen at 1.r1",
    );
    check_model(
        &[first, repaired(HIGH, 0), second],
        "slot 0 is chosen at 1.r1 with the vote of r1, which had a damaged log and may have lost \
         it",
    );
}
