//! State coverage: the abstract cluster states that a run visited. No check uses them.
//!
//! A cluster state is the unordered set of each replica's status, role, ballot rank, lag level and
//! connectivity. It omits the contents of logs, messages and disks, the clients, slow or lossy
//! links, which pairs of replicas are cut off, and the distances between ballots.

use xxhash_rust::xxh3::xxh3_64;

use super::abstract_state::AbstractClusterState;

/// The maximum number of distinct states per run. Later ones are ignored.
const STATES_MAX: usize = 256;

/// The 32-bit hashes of the visited states, in order of first visit.
#[derive(Clone, Default)]
pub(super) struct VisitedStates(Vec<u32>);

impl VisitedStates {
    /// Records the current cluster state.
    pub fn record(&mut self, standings: &AbstractClusterState) {
        if self.0.len() == STATES_MAX {
            return;
        }
        let (mut words, mut count) = ([0; 9], 0);
        for (place, word) in words.iter_mut().zip(standings.encoded()) {
            *place = word;
            count += 1;
        }
        words[..count].sort_unstable();
        let mut bytes = [0; 18];
        for (pair, word) in bytes.as_chunks_mut().0.iter_mut().zip(words) {
            *pair = word.to_le_bytes();
        }
        let hash = xxh3_64(&bytes[..2 * count]) >> 32;
        let hash = u32::try_from(hash).expect("the upper half of a u64 fits a u32");
        if !self.0.contains(&hash) {
            self.0.push(hash);
        }
    }

    /// Returns the hashes of the recorded states.
    pub fn hashes(&self) -> &[u32] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{applied, fact_event};
    use crate::trace::event::Event;
    use synod_adapter::fact::Fact;
    use synod_adapter::ids::Node;

    /// Returns the states that three replicas visit during `events`.
    fn after(events: &[Event<'_>]) -> VisitedStates {
        let (mut standings, mut states) = (AbstractClusterState::new(3), VisitedStates::default());
        for event in events {
            if standings.on(event) {
                states.record(&standings);
            }
        }
        states
    }

    fn last(events: &[Event<'_>]) -> u32 {
        *after(events)
            .hashes()
            .last()
            .expect("the events visit a state")
    }

    fn reports(node: u8, fact: &Fact) -> Event<'_> {
        fact_event(Node(node), fact)
    }

    #[test]
    fn state_ignores_identities_and_ballot_distances() {
        let [low, high, higher] = [(1, 0), (2, 1), (9, 2)].map(Fact::Promised);
        let [led, leads] = [Fact::Led((2, 1)), Fact::Led((9, 2))];
        assert_eq!(
            last(&[reports(0, &low), reports(1, &high), reports(1, &led)]),
            last(&[
                reports(0, &high),
                reports(1, &low),
                reports(2, &higher),
                reports(2, &leads)
            ]),
            "both have a leader with the highest ballot and two followers with distinct ballots"
        );
    }

    #[test]
    fn status_role_lag_and_connectivity_change_the_state() {
        let node = Node(0);
        let (promised, campaigned, led, far) = (
            Fact::Promised((1, 0)),
            Fact::Campaigned((1, 0)),
            Fact::Led((1, 0)),
            applied(99, 0, 0),
        );
        let near = applied(10, 0, 0);
        let contacts = [[1, 1, 1], [0, 1, 1], [2, 2, 2]];
        let events = [
            Event::Boot { node, boot: 1 },
            Event::Ready(node),
            reports(0, &promised),
            reports(0, &campaigned),
            reports(0, &led),
            reports(0, &near),
            reports(0, &far),
            Event::Contacts(&contacts[0]),
            Event::Contacts(&contacts[1]),
            Event::Paused(node),
            Event::Killed(node),
        ];
        assert_eq!(
            after(&events).hashes().len(),
            events.len(),
            "each event gives a new state"
        );
        let undo = [Event::Resumed(node), Event::Contacts(&contacts[2])];
        let again = [&events[..7], &events[9..10], &undo].concat();
        assert_eq!(
            after(&again).hashes().len(),
            8,
            "resuming returns to a known state"
        );
        let few = after(&[reports(0, &applied(3, 0, 0)), reports(0, &applied(4, 0, 0))]);
        assert!(
            few.hashes().is_empty(),
            "a lag of a few slots does not count"
        );
    }

    #[test]
    fn number_of_states_is_bounded() {
        let mut states = VisitedStates((0..256).collect());
        states.record(&AbstractClusterState::new(3));
        assert_eq!(states.hashes().len(), 256);
    }
}
