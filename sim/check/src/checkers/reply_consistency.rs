//! The `answers` check: all replies to one request agree.
//!
//! A late or duplicate reply must carry the same result and log position as the first reply. A
//! request that definitely failed never takes effect, and the reverse. A session must not expire
//! while the session table cannot have been full.
//!
//! **Needs:** nothing (black-box).
//!
//! **Exceptions:** Sessions do not cache reads, so a retried read may return another value. Without
//! sessions a request may be executed twice, so only a mix of success and definite failure is a
//! violation.

use synod_adapter::ids::Client;
use synod_linearizability::history::operation::Return;
use xxhash_rust::xxh3::Xxh3;

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, Signal, SignalMask};
use crate::cow_vec::SessionTable;
use crate::trace::event::Outcome;

crate::reasons! {
    session_expired_early(client: Client, session: Session) =
        "{client} was told that its session {session} expired, although the session table was \
         never full";
    success_after_failure(client: Client, request: Request, session: Session) =
        "{client} received conflicting replies to request {request} of session {session}: first a \
         definite failure, then success";
    failure_after_success(client: Client, request: Request, session: Session) =
        "{client} received conflicting replies to request {request} of session {session}: first \
         success, then a definite failure";
    conflicting_positions(
        client: Client, request: Request, session: Session, first: Detail, second: Detail
    ) =
        "{client} received conflicting replies to request {request} of session {session}: first \
         log position {first}, then {second}";
    conflicting_results(client: Client, request: Request, session: Session) =
        "{client} received conflicting replies to request {request} of session {session}: the \
         results differ";
}

/// A summary of a reply.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
enum ReplySummary {
    /// No reply yet.
    #[default]
    Nothing,
    /// The request definitely did not take effect.
    Failed,
    /// The request was a read and returned a value.
    Read,
    /// The request took effect: the hash of its result, and its log position.
    Done(u64, Option<(u64, u16)>),
}

/// Checks that all replies to one request agree.
#[derive(Clone, Debug)]
pub struct ReplyConsistencyChecker {
    first_replies: SessionTable<ReplySummary>,
    checked: u64,
}

impl Checker for ReplyConsistencyChecker {
    const NAME: &'static str = "answers";
    const SUBSCRIPTIONS: SignalMask = SignalMask::CLIENTS;
    const CLIENT_VISIBLE: bool = true;

    fn new(_: u8) -> Self {
        Self {
            first_replies: SessionTable::default(),
            checked: 0,
        }
    }

    fn check_signal(&mut self, _: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        match *signal {
            Signal::Answered(client, request, outcome) => {
                self.check_reply(client, request, outcome)
            }
            Signal::SessionGone(client, session) => Err(session_expired_early(client, session)),
            _ => Ok(()),
        }
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.first_replies.bytes()
    }
}

impl ReplyConsistencyChecker {
    fn check_reply(
        &mut self,
        client: Client,
        (session, sequence): (u64, u64),
        outcome: &Outcome,
    ) -> CheckResult {
        // Without sessions each client counts its own requests.
        let owner = if session == 0 {
            u64::MAX - u64::from(client.0)
        } else {
            session
        };
        let Some(first) = self.first_replies.entry(owner, sequence) else {
            return Ok(());
        };
        let reply = summarize(outcome);
        if *first == ReplySummary::Nothing {
            *first = reply;
            return Ok(());
        }
        self.checked += 1;
        match (*first, reply) {
            (first, reply) if first == reply => Ok(()),
            (ReplySummary::Failed, _) => Err(success_after_failure(client, sequence, session)),
            (_, ReplySummary::Failed) => Err(failure_after_success(client, sequence, session)),
            _ if session == 0 => Ok(()),
            (ReplySummary::Done(one, before), ReplySummary::Done(other, now)) if one == other => {
                let (first, second) = (position_text(before), position_text(now));
                Err(conflicting_positions(
                    client, sequence, session, first, second,
                ))
            }
            _ => Err(conflicting_results(client, sequence, session)),
        }
    }
}

fn position_text(position: Option<(u64, u16)>) -> String {
    position.map_or_else(
        || "none".to_owned(),
        |(slot, index)| format!("{slot}.{index}"),
    )
}

fn summarize(outcome: &Outcome) -> ReplySummary {
    match outcome {
        Outcome::Unknown => ReplySummary::Nothing,
        Outcome::Fail => ReplySummary::Failed,
        Outcome::Ok {
            result: Return::Value(_),
            ..
        } => ReplySummary::Read,
        Outcome::Ok { result, place } => ReplySummary::Done(hash(result), *place),
    }
}

fn hash(result: &Return) -> u64 {
    let (kind, value) = match result {
        Return::Value(value) => (0, value.as_ref()),
        Return::Done => (1, None),
        Return::Mismatch(saw) => (2, saw.as_ref()),
    };
    let mut hash = Xxh3::new();
    hash.update(&[kind, u8::from(value.is_some())]);
    hash.update(value.map_or(&[], |value| value));
    hash.digest()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::success;
    use synod_linearizability::history::operation::Text;

    fn ok(result: Return, place: (u64, u16)) -> Outcome {
        success(result, Some(place))
    }

    fn saw(text: &str) -> Return {
        Return::Mismatch(Some(Text::from(text.as_bytes())))
    }

    fn read(text: &str) -> Outcome {
        let value = Return::Value(Some(Text::from(text.as_bytes())));
        ok(value, (4, u16::MAX))
    }

    /// Returns the finding for two replies to request 2, with replies to other requests in between.
    fn twice(session: u64, first: &Outcome, second: &Outcome) -> CheckResult {
        let (model, mut answers) = (
            ReferenceModel::new(3, false),
            ReplyConsistencyChecker::new(3),
        );
        let mut feed = |client, session, sequence, outcome: &Outcome| {
            answers.check_signal(
                &model,
                &Signal::Answered(Client(client), (session, sequence), outcome),
            )
        };
        feed(0, session, 2, first).unwrap();
        feed(0, session, 3, second).unwrap();
        feed(1, if session == 0 { 0 } else { session + 1 }, 2, second).unwrap();
        let finding = feed(0, session, 2, second);
        assert_eq!(answers.checked(), 1);
        finding
    }

    #[test]
    fn unexplained_session_expiry_fails() {
        let (model, mut answers) = (
            ReferenceModel::new(3, false),
            ReplyConsistencyChecker::new(3),
        );
        let finding = answers.check_signal(&model, &Signal::SessionGone(Client(1), 65536));
        assert!(
            finding.is_err_and(|found| found.to_string().contains("its session 65536 expired"))
        );
    }

    #[test]
    fn consistent_duplicate_replies_pass() {
        let done = ok(Return::Done, (4, 1));
        twice(9, &done, &done).unwrap();
        twice(9, &ok(saw("a"), (4, 1)), &ok(saw("a"), (4, 1))).unwrap();
        twice(9, &read("a"), &read("b")).unwrap();
        twice(0, &done, &ok(saw("a"), (5, 1))).unwrap();
    }

    #[test]
    fn conflicting_replies_fail() {
        let done = ok(Return::Done, (4, 1));
        let error = |first: &Outcome, second: &Outcome| twice(9, first, second).unwrap_err();
        assert_eq!(
            error(&done, &ok(Return::Done, (4, 2))),
            "c1 received conflicting replies to request 2 of session 9: first log position 4.1, \
             then 4.2"
        );
        assert_eq!(
            error(&done, &ok(saw("a"), (4, 1))),
            "c1 received conflicting replies to request 2 of session 9: the results differ"
        );
        error(&ok(saw("a"), (4, 1)), &ok(saw("b"), (4, 1)));
        error(&done, &read("a"));
        assert_eq!(
            error(&Outcome::Fail, &done),
            "c1 received conflicting replies to request 2 of session 9: first a definite failure, \
             then success"
        );
        twice(0, &Outcome::Fail, &done).unwrap_err();
    }
}
