//! Selects the events that determined the value of a log slot: its accepts, commits, applications
//! and replies, and the elections at the ballots of its accepts and of any promise that an accept
//! broke.

use std::collections::BTreeSet;

use synod_adapter::fact::BallotPair;
use synod_check::trace::event_log::{Line, LogDepth};
use synod_check::trace::packed_log::EventLog;

/// Returns the highest slots, at most `most` and in ascending order, that hold operations on `key`.
pub fn slots_of_key(event_log: &EventLog, key: &str, most: usize) -> Vec<u64> {
    let of_key = event_log
        .iter()
        .filter(|line| line.about.key.as_deref() == Some(key));
    let slots: BTreeSet<u64> = of_key
        .filter_map(|line| line.about.slots)
        .map(|(first, _)| first)
        .collect();
    let skipped = slots.len().saturating_sub(most);
    slots.into_iter().skip(skipped).collect()
}

/// Returns the events that determined the value of `slot`, in time order.
pub fn of_slot(log: &EventLog, slot: u64) -> Vec<Line> {
    let is_of_slot =
        |line: &Line| line.depth == LogDepth::Story && line.about.slots == Some((slot, slot));
    let is_of_election = |line: &Line| line.about.slots.is_none() && line.about.ballot.is_some();
    let event_log =
        Vec::from_iter(log.iter().filter(|line| {
            is_of_slot(line) || line.depth == LogDepth::Story && is_of_election(line)
        }));
    let ballots: BTreeSet<BallotPair> = event_log
        .iter()
        .filter(|line| is_of_slot(line))
        .flat_map(|line| [line.about.ballot, broken_promise(&event_log, line)])
        .flatten()
        .collect();
    let is_of_ballot = |line: &Line| line.about.ballot.is_some_and(|it| ballots.contains(&it));
    event_log
        .into_iter()
        .filter(|line| is_of_slot(line) || is_of_ballot(line))
        .collect()
}

/// Returns the highest ballot that a replica promised before `accept`, if that is above the ballot
/// of `accept`.
fn broken_promise(event_log: &[Line], accept: &Line) -> Option<BallotPair> {
    let ballot = accept.about.ballot?;
    event_log
        .iter()
        .take_while(|line| line.number < accept.number)
        .filter(|line| line.about.nodes == accept.about.nodes)
        .filter(|line| line.about.kind.as_deref() == Some("promises"))
        .filter_map(|line| line.about.ballot)
        .max()
        .filter(|promised| *promised > ballot)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_check::trace::tags::LineTags;

    fn line(number: u64, depth: LogDepth, slot: Option<u64>, ballot: Option<BallotPair>) -> Line {
        Line {
            depth,
            time: Instant(number),
            number,
            about: LineTags {
                slots: slot.map(|slot| (slot, slot)),
                ballot,
                key: slot.map(|slot| format!("k{}", slot % 2)),
                ..LineTags::default()
            },
            state: None,
            text: String::new(),
        }
    }

    #[test]
    fn slot_includes_the_promise_that_its_accept_broke() {
        let mut promise = line(0, LogDepth::Story, None, Some((2, 0)));
        promise.about.kind = Some("promises".to_owned());
        let event_log =
            EventLog::from_iter([promise, line(1, LogDepth::Story, Some(7), Some((1, 1)))]);
        assert_eq!(of_slot(&event_log, 7).len(), 2);
    }

    #[test]
    fn slot_includes_the_elections_of_its_ballots() {
        use LogDepth::{Story, Wire};
        let event_log = EventLog::from_iter([
            line(0, Story, None, Some((1, 0))),
            line(1, Story, None, Some((2, 1))),
            line(2, Wire, Some(7), Some((1, 0))),
            line(3, Story, Some(7), Some((2, 1))),
            line(4, Story, Some(8), Some((1, 0))),
            line(5, Story, Some(7), None),
        ]);
        let numbers: Vec<u64> = of_slot(&event_log, 7)
            .iter()
            .map(|line| line.number)
            .collect();
        assert_eq!(numbers, [1, 3, 5], "slot 7 has no accept at ballot 1");
        assert!(of_slot(&event_log, 9).is_empty());
        assert_eq!(slots_of_key(&event_log, "k1", 3), [7]);
        assert_eq!(slots_of_key(&event_log, "k0", 3), [8]);
        assert!(slots_of_key(&event_log, "k0", 0).is_empty());
    }
}
