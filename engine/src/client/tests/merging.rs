//! Scripted exchanges of a client that merges calls.

use synod_port::files::Bytes;

use super::*;

/// An operation and a result have one byte each. Operations from 100 are sent alone, and each ten
/// below that form a group.
#[derive(Debug)]
struct ByteMerger;

impl Merger for ByteMerger {
    fn group(&self, call: &Call) -> Option<u8> {
        Some(call.operation()[0] / 10).filter(|group| *group < 10)
    }

    fn append(&self, merged: &mut Vec<u8>, operation: &[u8]) {
        merged.extend_from_slice(operation);
    }

    fn take_result<'a>(&self, _: &[u8], results: &mut &'a [u8]) -> Option<&'a [u8]> {
        results.split_off(..1)
    }
}

impl Driver {
    /// Returns a client that has a session at r1, and no pending call.
    fn merging() -> Self {
        let (mut driver, members) = (Self::new(), NodeSet::from_iter([R1, R2, R3]));
        let merger = Arc::new(ByteMerger);
        driver.client =
            ClientCore::with_merger(ClientOptions::default(), members, R1, Some(merger));
        driver.write(0);
        let (_, register) = driver.only();
        driver.reply(R1, register, Outcome::Registered(SESSION));
        let (_, id) = driver.only();
        driver.reply(R1, id, done());
        assert!(driver.sent().is_empty());
        driver.ended.clear();
        driver
    }

    /// Submits a call for each operation, which is also its tag.
    fn submit(&mut self, call: impl Fn(Bytes) -> Call, operations: &[u8]) {
        for &operation in operations {
            self.client
                .submit(self.now, call([operation].into()), operation.into());
        }
    }

    /// Asserts the operations of the requests that are due, and returns their ids.
    #[track_caller]
    fn expect<const N: usize>(&mut self, expected: [&[u8]; N]) -> [RequestId; N] {
        let sent = self.sent();
        let operations = sent.iter().map(|(_, frame)| match frame {
            ClientFrame::Request(
                Request::Apply { operation, .. } | Request::Read { operation, .. },
            )
            | ClientFrame::Read(ReadRequest { operation, .. }) => &**operation,
            ClientFrame::Request(Request::Register { .. }) => b"register",
        });
        assert_eq!(operations.collect::<Vec<_>>(), expected);
        std::array::from_fn(|index| sent[index].1.id())
    }

    /// Lets time pass without any reply, until a call ends.
    fn wait_for_an_end(&mut self) {
        while self.ended.is_empty() {
            self.wait();
            self.sent();
        }
    }
}

fn written(result: &[u8]) -> Outcome {
    let (slot, index, result) = (Slot(8), 0, result.into());
    let place = CommandPosition { slot, index };
    Outcome::Done { place, result }
}

fn read(result: &[u8]) -> Outcome {
    let (below, result) = (Slot(9), result.into());
    Outcome::Read { below, result }
}

fn answer(tag: u32, result: u8) -> (u32, Result<Answer, CallError>) {
    (tag, Ok(Answer::new([result].into(), Slot(9))))
}

#[test]
fn each_call_gets_its_own_result_and_a_later_call_does_not_wait() {
    let mut driver = Driver::merging();
    driver.submit(Call::Write, &[1, 2, 3]);
    let [id] = driver.expect([&[1, 2, 3]]);
    driver.submit(Call::Write, &[4]);
    driver.expect([&[4]]);
    driver.reply(R1, id, written(&[51, 52, 53]));
    driver.expect([]);
    assert_eq!(driver.ended, [answer(1, 51), answer(2, 52), answer(3, 53)]);
}

#[test]
fn only_calls_of_one_group_kind_and_guarantee_are_merged() {
    let at = |freshness, slot| {
        move |operation| Call::ReplicaRead {
            operation,
            freshness,
            min_applied: Slot(slot),
        }
    };
    let mut driver = Driver::merging();
    driver.submit(at(Freshness::Any, 0), &[1]);
    let [id] = driver.expect([&[1]]);
    driver.reply(R1, id, read(&[1]));

    driver.submit(Call::Write, &[1, 11, 100, 2, 12, 101]);
    driver.expect([&[100], &[101], &[1, 2], &[11, 12]]);
    driver.submit(Call::Write, &[1, 2]);
    driver.submit(Call::Read, &[3, 4]);
    driver.expect([&[3, 4], &[1, 2]]);
    driver.submit(at(Freshness::Any, 0), &[1, 2]);
    driver.submit(at(Freshness::Any, 7), &[3, 4]);
    driver.submit(at(Freshness::Linearizable, 7), &[5, 6]);
    let expected = [
        (Freshness::Any, 0, [1, 2]),
        (Freshness::Any, 7, [3, 4]),
        (Freshness::Linearizable, 7, [5, 6]),
    ];
    let expected = (9..)
        .zip(expected)
        .map(|(nonce, (freshness, slot, operation))| {
            let request = ReadRequest::new(nonce, freshness, operation.into());
            (R1, ClientFrame::Read(request.at_or_after(Slot(slot))))
        });
    assert_eq!(driver.sent(), expected.collect::<Vec<_>>());
}

#[test]
fn a_merged_call_is_bounded_in_calls_and_in_bytes() {
    let mut driver = Driver::merging();
    driver.submit(Call::Write, &[1; 300]);
    driver.expect([&[1; 256], &[1; 44]]);
    for length in [12_000, 12_000, 12_000, 17_000] {
        driver.submit(|_| Call::Write(vec![1; length].into()), &[1]);
    }
    driver.expect([&[1; 24_000], &[1; 17_000], &[1; 12_000]]);
}

#[test]
fn calls_with_different_deadlines_are_not_merged() {
    let mut driver = Driver::merging();
    driver.submit(Call::Write, &[1, 2]);
    let expires = driver.now + ClientOptions::default().timeout;
    driver.now = driver.now + Span(1);
    driver.submit(Call::Write, &[3]);
    driver.expect([&[1, 2], &[3]]);
    driver.wait_for_an_end();
    let unknown = || Err(CallError::Unknown(Cause::TimedOut));
    assert_eq!(driver.ended, [(1, unknown()), (2, unknown())]);
    assert_eq!(driver.now, expires);
}

#[test]
fn the_calls_of_a_refused_merged_call_are_sent_alone_and_later_ones_in_smaller_parts() {
    let mut driver = Driver::merging();
    driver.submit(Call::Write, &[1, 2, 3, 4]);
    let [id] = driver.expect([&[1, 2, 3, 4]]);
    driver.reply(R1, id, Outcome::TooLarge);
    let [first, second, ..] = driver.expect([&[1], &[2], &[3], &[4]]);
    driver.reply(R1, first, Outcome::TooLarge);
    driver.reply(R1, second, written(&[52]));
    driver.submit(Call::Write, &[5, 6, 7]);
    let [id, _] = driver.expect([&[5, 6], &[7]]);
    let too_large = Err(CallError::Failed(Cause::TooLarge));
    assert_eq!(driver.ended, [(1, too_large), answer(2, 52)]);

    driver.reply(R1, id, written(&[55, 56]));
    driver.submit(Call::Write, &[1, 2, 3, 4]);
    driver.expect([&[1, 2, 3], &[4]]);
}

#[test]
fn a_merged_write_that_may_have_run_is_never_sent_in_another_form() {
    let mut driver = Driver::merging();
    driver.submit(Call::Write, &[1, 2]);
    let [id] = driver.expect([&[1, 2]]);
    driver.client.on_disconnected(driver.now, R1);
    assert_eq!(driver.expect([&[1, 2]]), [id]);
    driver.reply(R2, id, Outcome::TooLarge);
    driver.submit(Call::Write, &[3, 4]);
    let [id] = driver.expect([&[3, 4]]);
    driver.reply(R2, id, written(&[53]));
    driver.expect([]);
    let unknown = |tag, cause| (tag, Err(CallError::Unknown(cause)));
    let expected = [
        unknown(1, Cause::TooLarge),
        unknown(2, Cause::TooLarge),
        answer(3, 53),
        unknown(4, Cause::MissingResult),
    ];
    assert_eq!(driver.ended, expected);
}

#[test]
fn a_read_without_a_result_is_sent_alone_and_keeps_its_deadline() {
    let mut driver = Driver::merging();
    driver.submit(Call::Read, &[1, 2]);
    let expires = driver.now + ClientOptions::default().timeout;
    let [id] = driver.expect([&[1, 2]]);
    driver.now = driver.now + Span::from_millis(100);
    driver.submit(Call::Read, &[3]);
    driver.expect([&[3]]);
    driver.reply(R1, id, read(&[51]));
    driver.expect([&[2]]);
    assert_eq!(std::mem::take(&mut driver.ended), [answer(1, 51)]);
    driver.wait_for_an_end();
    assert_eq!(driver.ended, [(2, Err(CallError::Failed(Cause::TimedOut)))]);
    assert_eq!(driver.now, expires);
}

#[test]
fn stop_ends_the_calls_of_every_stage() {
    let mut driver = Driver::merging();
    driver.submit(Call::Write, &[1, 2]);
    driver.submit(Call::Read, &[3, 4]);
    let [id, _] = driver.expect([&[3, 4], &[1, 2]]);
    driver.submit(Call::Write, &[5, 6]);
    driver.reply(R1, id, read(&[53]));
    driver.client.stop();
    driver.expect([]);
    let unknown = |tag| (tag, Err(CallError::Unknown(Cause::Stopped)));
    let failed = |tag| (tag, Err(CallError::Failed(Cause::Stopped)));
    let expected = [
        answer(3, 53),
        unknown(1),
        unknown(2),
        failed(4),
        failed(5),
        failed(6),
    ];
    assert_eq!(driver.ended, expected);
    assert_eq!(driver.client.deadline(), None);
}
