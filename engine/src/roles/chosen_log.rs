//! The chosen log: stores committed values for lagging peers, and tracks this replica's own
//! catch-up.
//!
//! Only the catch-up request for the next slot has a timer. After a timeout it goes to the next peer, so an
//! unresponsive source does not block progress. Only the source of a snapshot gets a second request
//! first, or each lost chunk would cost a timeout for every peer that is down.
//!
//! Every retry is answered in full, so the timeout persists across requests. It grows while replies
//! are late, until a request that was not retried gives a new round-trip time (Karn and Partridge,
//! SIGCOMM '87), or a duplicate reply shows that the first request was answered.

use crate::bugs::Bug;
use crate::command::Value;
use crate::ids::{NodeId, Slot};
use crate::probe::Probe;
use crate::safety_contract;
use crate::slots::SlotVec;
use crate::time::{Mono, Span};

/// A catch-up request in flight.
#[derive(Clone, Copy, Hash, Debug)]
struct CatchUpRequest {
    source: NodeId,
    /// The first requested slot.
    from: Slot,
    /// When the first of the consecutive requests was sent.
    asked_at: Mono,
    again_at: Mono,
    /// The number of consecutive timeouts.
    failures: u32,
    /// Whether `source` sent a snapshot chunk just before this request.
    follows_chunk: bool,
}

/// The gap between the local log and a peer's commit index. It is discarded once it is closed,
/// because the peer that reported it may be lagging by the time of the next gap.
#[derive(Clone, Copy, Hash, Debug)]
struct CatchUpState {
    /// The highest commit index that a peer has reported.
    below: Slot,
    /// The peer to ask next: the first to report the gap, or the last to reply and have more.
    next_source: NodeId,
    fetch: Option<CatchUpRequest>,
}

/// The committed values, and the state of catch-up.
#[derive(Clone, Hash, Debug)]
pub struct ChosenLog {
    /// The committed values that are not compacted yet.
    chosen: SlotVec<Value>,
    missing: Option<CatchUpState>,
    /// The current timeout of a catch-up request.
    timeout: Span,
    /// The minimum and maximum of `patience`.
    timeout_range: (Span, Span),
    /// The time from the first request to the latest reply, if that request was repeated.
    ambiguous_round_trip: Option<Span>,
}

impl ChosenLog {
    /// Creates an empty log. The catch-up timeout starts at `least`, and grows to at most 8 times
    /// that or `slowest`, whichever is longer.
    pub fn new(least: Span, slowest: Span) -> Self {
        Self {
            chosen: SlotVec::starting_at(Slot(0)),
            missing: None,
            timeout: least,
            ambiguous_round_trip: None,
            timeout_range: (least, least.backed_off(u32::MAX).max(slowest)),
        }
    }

    /// The first stored slot. Earlier slots have been compacted.
    pub const fn first(&self) -> Slot {
        self.chosen.first()
    }

    /// Drops the values below `slot`.
    pub fn compact_below(&mut self, slot: Slot) {
        self.chosen.remove_below(slot);
    }

    /// Drops all values and the request in flight. The log continues at `slot`.
    pub fn restart(&mut self, slot: Slot) {
        self.chosen = SlotVec::starting_at(slot);
        if let Some(missing) = &mut self.missing {
            missing.fetch = None;
        }
        self.end_catch_up_if_done();
    }

    /// Ends catch-up if the log has reached the highest reported commit index.
    fn end_catch_up_if_done(&mut self) {
        let end = self.end();
        self.missing.take_if(|missing| missing.below <= end);
    }

    fn fetch(&self) -> Option<CatchUpRequest> {
        self.missing.and_then(|missing| missing.fetch)
    }

    /// The peer that has the request in flight.
    pub fn source(&self) -> Option<NodeId> {
        self.fetch().map(|fetch| fetch.source)
    }

    /// Adapts the timeout to the round-trip time of the request just answered, unless it was a
    /// retry.
    pub fn measure_round_trip(&mut self, now: Mono) {
        let Some(fetch) = self.fetch() else {
            return;
        };
        self.ambiguous_round_trip = (fetch.failures > 0).then(|| now - fetch.asked_at);
        if fetch.failures == 0 {
            self.set_timeout_to_twice(now - fetch.asked_at);
        }
    }

    /// Whether the request in flight follows a timeout.
    pub(crate) fn is_retrying(&self) -> bool {
        self.fetch().is_some_and(|fetch| fetch.failures > 0)
    }

    /// Sets the timeout, also of the request in flight, from the round-trip time of a pipelined request.
    pub(crate) fn on_round_trip(&mut self, took: Span) {
        self.set_timeout_to_twice(took);
        self.extend_timer();
    }

    /// Notes a second reply to a request. If that was repeated, then nothing was lost, and the timeout is too short.
    pub(crate) fn on_duplicate_reply(&mut self) {
        if let Some(took) = self
            .ambiguous_round_trip
            .take()
            .filter(|it| it.twice() > self.timeout)
        {
            self.on_round_trip(took);
        }
    }

    fn extend_timer(&mut self) {
        let fetch = self.missing.as_mut().and_then(|it| it.fetch.as_mut());
        if let Some(fetch) = fetch.filter(|it| it.failures == 0) {
            fetch.again_at = fetch.again_at.max(fetch.asked_at + self.timeout);
        }
    }

    fn set_timeout_to_twice(&mut self, span: Span) {
        let (least, most) = self.timeout_range;
        self.timeout = span.twice().clamp(least, most);
    }

    /// Notes that `source` has sent a snapshot chunk, and that the next request goes to it now.
    pub fn continue_with_source(&mut self, source: NodeId, now: Mono) {
        self.measure_round_trip(now);
        let from = self.end();
        if let Some(missing) = &mut self.missing {
            missing.next_source = source;
            missing.fetch = Some(CatchUpRequest {
                source,
                from,
                asked_at: now,
                again_at: now + self.timeout,
                failures: 0,
                follows_chunk: true,
            });
        }
    }

    /// Lets the next peer be asked at once, because the current source lacks the data.
    pub const fn skip_source(&mut self, now: Mono) {
        if let Some(CatchUpState {
            fetch: Some(fetch), ..
        }) = &mut self.missing
        {
            fetch.again_at = now;
            fetch.failures = 0;
            fetch.follows_chunk = false;
        }
    }

    /// Lets the source be asked again at once, because this replica could not use its reply.
    pub(crate) const fn ask_again(&mut self, now: Mono) {
        if let Some(CatchUpState {
            fetch: Some(fetch), ..
        }) = &mut self.missing
        {
            (fetch.again_at, fetch.failures, fetch.follows_chunk) = (now, 0, true);
        }
    }

    /// Whether the request in flight went to `source` and starts at slot `from`.
    pub fn awaits(&self, source: NodeId, from: Slot) -> bool {
        let asked = self.fetch().map(|fetch| (fetch.source, fetch.from));
        asked == Some((source, from))
    }

    /// The slot after the last stored value.
    pub const fn end(&self) -> Slot {
        self.chosen.end()
    }

    /// The value of `slot`, if it is committed and not compacted.
    pub fn get(&self, slot: Slot) -> Option<&Value> {
        self.chosen.get(slot)
    }

    /// Appends the value of `slot`, which must be the [end](Self::end) of the log.
    pub fn push<P: Probe>(&mut self, slot: Slot, value: Value, probe: &mut P) {
        safety_contract!(
            probe,
            ChosenPrefixIsContiguous,
            slot == self.chosen.end(),
            "slot {slot} is appended to the chosen log, but the next slot of that log is {}",
            self.chosen.end()
        );
        self.chosen.push(value);
        self.end_catch_up_if_done();
    }

    /// The highest commit index known, whether of this replica or reported by a peer.
    pub fn target(&self) -> Slot {
        self.missing.map_or(self.end(), |missing| missing.below)
    }

    /// Returns the values from slot `from` on that fit in `bytes`. The first value is always
    /// included.
    pub fn page(&self, from: Slot, bytes: u32) -> Vec<Value> {
        let mut left = u64::from(bytes);
        let mut page = Vec::new();
        for (_, value) in self.chosen.from(from) {
            let size = value.0.len() as u64 + 16;
            if !page.is_empty() && size > left {
                break;
            }
            left = left.saturating_sub(size);
            page.push(value.clone());
        }
        page
    }

    /// Notes that a peer has reported the commit index `below`.
    pub fn on_peer_commit_index(&mut self, below: Slot, peer: NodeId) {
        if below > self.target() {
            let missing = self.missing.get_or_insert(CatchUpState {
                below,
                next_source: peer,
                fetch: None,
            });
            missing.below = below;
        }
    }

    /// Returns the peer to send a catch-up request to now, and starts the request's timer. Returns
    /// `None` if no slot is missing or the request in flight has not timed out.
    pub fn start_request(
        &mut self,
        now: Mono,
        mut peers: impl Iterator<Item = NodeId> + Clone,
        probe: &mut impl Probe,
    ) -> Option<NodeId> {
        let from = self.end();
        let missing = self.missing?;
        let source = match missing.fetch {
            Some(fetch) if now < fetch.again_at => return None,
            Some(fetch) if fetch.follows_chunk => fetch.source,
            Some(fetch) if !probe.flip(Bug::CatchupSourceNeverRotates, true, false) => fetch.source,
            Some(fetch) => {
                let next = peers.clone().find(|peer| *peer > fetch.source);
                next.or_else(|| peers.next())?
            }
            None => missing.next_source,
        };
        let failures = missing.fetch.map_or(0, |fetch| fetch.failures + 1);
        // A single timeout may be a lost message, so back off only after every second timeout.
        let twice = failures > 0 && failures % 2 == 0;
        if probe.flip(Bug::QuestionsPileUp, twice, false) {
            self.set_timeout_to_twice(self.timeout);
        }
        let fetch = Some(CatchUpRequest {
            source,
            from,
            asked_at: missing
                .fetch
                .filter(|it| it.from == from)
                .map_or(now, |it| it.asked_at),
            again_at: now + self.timeout,
            failures,
            follows_chunk: false,
        });
        self.missing = Some(CatchUpState { fetch, ..missing });
        Some(source)
    }

    /// Completes the request in flight. The next request goes to `source` if that peer `has_more`.
    pub const fn on_reply(&mut self, source: NodeId, has_more: bool) {
        if let Some(missing) = &mut self.missing {
            missing.fetch = None;
            if has_more {
                missing.next_source = source;
            }
        }
    }

    /// When the request in flight times out.
    pub fn deadline(&self) -> Option<Mono> {
        self.fetch().map(|fetch| fetch.again_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::FullProbe;

    fn empty() -> ChosenLog {
        ChosenLog::new(Span(5), Span(5))
    }

    fn value(length: usize) -> Value {
        Value(vec![7; length].into())
    }

    #[test]
    fn page_is_bounded_in_bytes_but_has_at_least_one_value() {
        let (mut librarian, mut probe) = (empty(), FullProbe::default());
        for slot in 0..4 {
            librarian.push(Slot(slot), value(100), &mut probe);
        }
        assert_eq!(
            [
                librarian.page(Slot(0), 250).len(),
                librarian.page(Slot(3), 1).len(),
                librarian.page(Slot(4), 250).len()
            ],
            [2, 1, 0]
        );
    }

    #[test]
    fn request_goes_to_the_next_peer_after_a_timeout() {
        let (mut librarian, mut probe) = (empty(), FullProbe::default());
        let peers = [NodeId(1), NodeId(2)];
        librarian.on_peer_commit_index(Slot(3), NodeId(2));
        let mut ask = |now| librarian.start_request(Mono(now), peers.into_iter(), &mut probe);
        assert_eq!(
            [ask(0), ask(4), ask(5), ask(10)],
            [Some(NodeId(2)), None, Some(NodeId(1)), Some(NodeId(2))]
        );
        let awaits = [(1, 0), (2, 0), (2, 1)]
            .map(|(source, from)| librarian.awaits(NodeId(source), Slot(from)));
        assert_eq!(awaits, [false, true, false]);
    }

    #[test]
    fn source_of_a_snapshot_is_asked_twice_unless_it_lacks_the_data() {
        let peers = [NodeId(1), NodeId(2)];
        let ask = |log: &mut ChosenLog, now| {
            log.start_request(Mono(now), peers.into_iter(), &mut FullProbe::default())
        };
        let mut log = empty();
        log.on_peer_commit_index(Slot(3), NodeId(2));
        log.continue_with_source(NodeId(2), Mono(0));
        assert_eq!(ask(&mut log, 5), Some(NodeId(2)));
        assert_eq!(ask(&mut log, 10), Some(NodeId(1)));

        log.continue_with_source(NodeId(1), Mono(11));
        log.skip_source(Mono(12));
        assert_eq!(ask(&mut log, 12), Some(NodeId(2)));
    }

    #[test]
    fn source_of_a_closed_gap_is_not_asked_for_the_next_gap() {
        let (mut librarian, mut probe) = (empty(), FullProbe::default());
        librarian.on_peer_commit_index(Slot(1), NodeId(1));
        assert_eq!(librarian.target(), Slot(1));
        librarian.push(Slot(0), Value::noop(), &mut probe);
        let nobody = std::iter::empty();
        assert_eq!(
            librarian.start_request(Mono(0), nobody.clone(), &mut probe),
            None
        );
        librarian.on_peer_commit_index(Slot(1), NodeId(1));
        librarian.on_peer_commit_index(Slot(3), NodeId(2));
        librarian.on_peer_commit_index(Slot(4), NodeId(1));
        assert_eq!(librarian.target(), Slot(4));
        let source = librarian.start_request(Mono(0), nobody, &mut probe);
        assert_eq!(source, Some(NodeId(2)));
        librarian.restart(Slot(4));
        assert_eq!((librarian.source(), librarian.target()), (None, Slot(4)));
    }

    #[test]
    fn unanswered_requests_back_off() {
        let (mut librarian, mut probe) = (empty(), FullProbe::default());
        librarian.on_peer_commit_index(Slot(3), NodeId(1));
        let mut ask = |now| librarian.start_request(Mono(now), [NodeId(1)].into_iter(), &mut probe);
        let asked: Vec<_> = (0..200).filter(|now| ask(*now).is_some()).collect();
        assert_eq!(asked, [0, 5, 10, 20, 30, 50, 70, 110, 150, 190]);
    }

    #[test]
    fn timeout_adapts_to_the_round_trip_time() {
        let (mut librarian, mut probe) =
            (ChosenLog::new(Span(5), Span(1000)), FullProbe::default());
        librarian.on_peer_commit_index(Slot(9), NodeId(1));
        let mut now = 0;
        let mut requests = |takes| {
            let ask = |now: &u64| {
                let source =
                    librarian.start_request(Mono(*now), [NodeId(1)].into_iter(), &mut probe);
                source.is_some()
            };
            let asked = (now..now + takes).filter(ask).count();
            now += takes;
            librarian.measure_round_trip(Mono(now));
            librarian.on_reply(NodeId(1), true);
            asked
        };
        assert_eq!([400; 4].map(&mut requests), [11, 3, 2, 2]);
        assert_eq!(
            [1, 6].map(requests),
            [1, 2],
            "a fast reply shortens the timeout"
        );
    }

    #[test]
    fn source_with_more_values_is_asked_again() {
        let (mut librarian, mut probe) = (empty(), FullProbe::default());
        let peers = [NodeId(1), NodeId(2)];
        librarian.on_peer_commit_index(Slot(9), NodeId(2));
        let mut ask = |librarian: &mut ChosenLog, now| {
            librarian.start_request(Mono(now), peers.into_iter(), &mut probe)
        };
        assert_eq!(
            [0, 5].map(|now| ask(&mut librarian, now)),
            [Some(NodeId(2)), Some(NodeId(1))]
        );
        librarian.on_reply(NodeId(1), true);
        assert_eq!(ask(&mut librarian, 6), Some(NodeId(1)));
    }

    #[test]
    #[should_panic(expected = "contract ChosenPrefixIsContiguous")]
    fn skipping_a_slot_fails_an_assertion() {
        empty().push(Slot(1), Value::noop(), &mut FullProbe::default());
    }
}
