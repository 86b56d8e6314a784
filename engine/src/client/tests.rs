//! Scripted exchanges between a client and its nodes.

mod merging;

use super::*;
use crate::ids::{CommandPosition, Slot};
use crate::read::Freshness;
use crate::tests::first_in;

const R1: NodeId = NodeId(0);
const R2: NodeId = NodeId(1);
const R3: NodeId = NodeId(2);
const SESSION: SessionId = SessionId(1 << 16);

/// A client whose connections open at once, unless their node is down.
struct Driver {
    client: ClientCore<u32>,
    now: Mono,
    down: NodeSet,
    ended: Vec<(u32, Result<Answer, CallError>)>,
}

impl Driver {
    fn new() -> Self {
        let members = NodeSet::from_iter([R1, R2, R3]);
        Self {
            client: ClientCore::new(ClientOptions::default(), members, R1),
            now: Mono(0),
            down: NodeSet::default(),
            ended: Vec::new(),
        }
    }

    /// Returns a client that has sent write 0 to r1, in `SESSION`.
    fn writing() -> (Self, RequestId) {
        let mut driver = Self::new();
        driver.write(0);
        let (_, register) = driver.only();
        driver.reply(R1, register, Outcome::Registered(SESSION));
        let (_, id) = driver.only();
        (driver, id)
    }

    fn write(&mut self, tag: u32) {
        self.client.submit(self.now, Call::Write([1].into()), tag);
    }

    fn sent(&mut self) -> Vec<(NodeId, ClientFrame)> {
        let mut sent = Vec::new();
        while let Some(action) = self.client.poll(self.now) {
            match action {
                ClientAction::Connect(to) if self.down.contains(to) => {
                    self.client.on_disconnected(self.now, to);
                }
                ClientAction::Connect(to) => self.client.on_connected(to),
                ClientAction::Send { to, frame } => sent.push((to, frame)),
                ClientAction::Complete(tag, result) => self.ended.push((tag, result)),
            }
        }
        sent
    }

    fn only(&mut self) -> (NodeId, RequestId) {
        match &self.sent()[..] {
            [(to, frame)] => (*to, frame.id()),
            other => panic!("{other:?}"),
        }
    }

    fn reply(&mut self, from: NodeId, to: RequestId, outcome: Outcome) {
        self.now = self.now + Span(1);
        self.client.on_reply(self.now, from, Reply { to, outcome });
    }

    fn wait(&mut self) {
        let deadline = self.client.deadline().unwrap();
        assert!(deadline > self.now);
        self.now = deadline;
    }

    /// Answers every request with `outcome`, or not at all, until a call ends.
    fn error_after(&mut self, outcome: Option<&Outcome>) -> CallError {
        loop {
            let sent = self.sent();
            if let Some((_, result)) = self.ended.pop() {
                return result.unwrap_err();
            }
            match (sent.first(), outcome) {
                (Some((to, frame)), Some(outcome)) => self.reply(*to, frame.id(), outcome.clone()),
                _ => self.wait(),
            }
        }
    }
}

fn done() -> Outcome {
    let place = first_in(Slot(4));
    Outcome::Done {
        place,
        result: [7].into(),
    }
}

const NO_LEADER: Outcome = Outcome::NotLeader { hint: None };

#[test]
fn a_write_keeps_its_session_and_number_across_a_failover() {
    let (mut driver, id) = Driver::writing();
    driver.client.on_disconnected(driver.now, R1);
    assert_eq!(driver.only(), (R2, id));
    driver.reply(R2, id, Outcome::NotLeader { hint: Some(R3) });
    assert_eq!(driver.only(), (R3, id));
    driver.reply(R3, id, done());
    assert!(driver.sent().is_empty());
    assert_eq!(driver.ended, [(0, Ok(Answer::new([7].into(), Slot(5))))]);
    assert_eq!(driver.client.deadline(), None);
}

#[test]
fn a_write_has_failed_only_if_every_attempt_was_refused() {
    let (mut driver, id) = Driver::writing();
    driver.reply(R1, id, NO_LEADER);
    assert_eq!(
        driver.error_after(Some(&NO_LEADER)),
        CallError::Failed(Cause::TimedOut)
    );

    let (mut driver, _) = Driver::writing();
    assert_eq!(
        driver.error_after(Some(&NO_LEADER)),
        CallError::Unknown(Cause::TimedOut)
    );
}

#[test]
fn a_write_that_was_never_sent_has_failed() {
    let mut driver = Driver::new();
    driver.down = NodeSet::from_iter([R1, R2, R3]);
    driver.write(0);
    assert_eq!(driver.error_after(None), CallError::Failed(Cause::TimedOut));
}

#[test]
fn a_write_moves_to_a_new_session_only_if_it_cannot_have_executed() {
    let (mut driver, id) = Driver::writing();
    driver.reply(R1, id, Outcome::SessionGone);
    let (_, register) = driver.only();
    driver.reply(R1, register, Outcome::Registered(SessionId(9)));
    assert_eq!(
        driver.only().1,
        RequestId::Numbered(SessionId(9), Sequence(0))
    );
    assert!(!driver.client.uses_session(SESSION));

    let (mut driver, _) = Driver::writing();
    let error = driver.error_after(Some(&Outcome::SessionGone));
    assert_eq!(error, CallError::Unknown(Cause::SessionExpired));
}

#[test]
fn a_session_that_was_only_full_stays_in_use() {
    let (mut driver, first) = Driver::writing();
    driver.write(1);
    let (_, second) = driver.only();
    driver.reply(R1, first, done());
    driver.reply(R1, second, Outcome::SessionGone);
    assert_eq!(driver.only().1, RequestId::Numbered(SESSION, Sequence(2)));
}

#[test]
fn a_session_carries_at_most_256_writes_from_its_oldest_open_one() {
    let (mut driver, first) = Driver::writing();
    (1..300).for_each(|tag| driver.write(tag));
    let sent = driver.sent();
    let (writes, others): (Vec<_>, Vec<_>) = sent.iter().partition(|it| it.1.session().is_some());
    assert_eq!((writes.len(), others.len()), (255, 1));
    for (to, frame) in writes {
        driver.reply(*to, frame.id(), done());
    }
    assert!(driver.sent().is_empty());
    driver.reply(R1, first, done());
    let sent = driver.sent();
    assert_eq!(sent.len(), 44);
    assert!(matches!(
        sent[0].1,
        ClientFrame::Request(Request::Apply {
            answered_below: Sequence(256),
            ..
        })
    ));
}

#[test]
fn a_new_target_gets_one_call_until_it_has_answered() {
    let (mut driver, id) = Driver::writing();
    (1..10).for_each(|tag| driver.write(tag));
    assert_eq!(driver.sent().len(), 9);
    driver.wait();
    assert_eq!(driver.only(), (R2, id));
    driver.reply(R2, id, done());
    assert_eq!(driver.sent().len(), 9);
}

#[test]
fn a_lost_call_is_repeated_at_a_node_that_answers_others() {
    let (mut driver, lost) = Driver::writing();
    driver.write(1);
    let (_, second) = driver.only();
    driver.reply(R1, second, done());
    driver.sent();
    driver.wait();
    assert_eq!(driver.only(), (R1, lost));
}

#[test]
fn a_node_that_stays_busy_is_left() {
    let (mut driver, id) = Driver::writing();
    let mut to = R1;
    while to == R1 {
        assert!(driver.now < Mono(400_000_000));
        driver.reply(R1, id, Outcome::Busy);
        to = match driver.sent().first() {
            Some((to, _)) => *to,
            None => {
                driver.wait();
                driver.only().0
            }
        };
    }
    assert!(driver.now >= Mono(300_000_000));
}

#[test]
fn replica_reads_stay_at_their_node_when_writes_move() {
    let (mut driver, id) = Driver::writing();
    driver.reply(R1, id, Outcome::NotLeader { hint: Some(R3) });
    let (operation, freshness, min_applied) = ([2].into(), Freshness::Any, Slot(0));
    driver.client.submit(
        driver.now,
        Call::ReplicaRead {
            operation,
            freshness,
            min_applied,
        },
        1,
    );
    let targets: Vec<_> = driver.sent().iter().map(|(to, _)| *to).collect();
    assert_eq!(targets, [R3, R1]);
}

#[test]
fn stopping_ends_every_call() {
    let (mut driver, _) = Driver::writing();
    driver.write(1);
    driver.client.stop();
    assert!(driver.sent().is_empty());
    let errors = [
        CallError::Unknown(Cause::Stopped),
        CallError::Failed(Cause::Stopped),
    ];
    assert_eq!(driver.ended, [(0, Err(errors[0])), (1, Err(errors[1]))]);
}

#[test]
fn full_disks_end_a_write_unless_an_attempt_may_still_take_effect() {
    let (mut driver, id) = Driver::writing();
    driver.client.on_no_space(driver.now, R1, id);
    assert!(driver.sent().is_empty() && driver.ended.is_empty());
    driver.reply(R1, id, Outcome::Busy);
    driver.client.on_no_space(driver.now, R1, id);
    assert!(driver.sent().is_empty());
    assert_eq!(driver.ended, [(0, Err(CallError::Failed(Cause::NoSpace)))]);
}

#[test]
fn calls_that_expire_before_their_attempts_still_leave_a_silent_node() {
    let mut driver = Driver::new();
    let options = ClientOptions {
        timeout: Span::from_millis(200),
        ..ClientOptions::default()
    };
    driver.client = ClientCore::new(options, NodeSet::from_iter([R1, R2, R3]), R1);
    for node in [R1, R2, R3] {
        driver.client.submit(driver.now, Call::Read([1].into()), 0);
        assert_eq!(driver.only().0, node);
        assert_eq!(driver.error_after(None), CallError::Failed(Cause::TimedOut));
    }
}
