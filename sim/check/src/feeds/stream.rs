//! Checks that the consumers of a watch or a log see one order, which agrees with real time.
//!
//! Positions may have holes. A consumer that asks from position `a` and gets an event at `b` therefore proves only
//! that the stream has no event in `a..b`. An acknowledged write that no consumer has seen may lie in any range that
//! none has read, such as a compacted one. The order of the calls is the order in real time.

use std::collections::BTreeMap;

/// The number of earlier writes.
pub type WriteId = usize;

/// A position that only one event has. Where events share the server's positions, it includes an index.
pub type Place = u128;

/// The first event that a consumer has received at or after the position `from`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Delivery<S> {
    pub write: WriteId,
    pub from: Place,
    pub position: Place,
    /// Identifies the delivery for the caller.
    pub source: S,
}

/// A violation. Of two deliveries, the first is at fault.
#[derive(PartialEq, Eq, Debug)]
pub enum Anomaly<S> {
    /// The position is below the one that the consumer has reached.
    StepBack(Delivery<S>),
    /// One write has two positions.
    Duplicate(Delivery<S>, Delivery<S>),
    /// One position has two writes.
    Conflict(Delivery<S>, Delivery<S>),
    /// The first delivery skips the event of the second.
    Gap(Delivery<S>, Delivery<S>),
    /// The first write has the lower position, but began after the second had taken effect.
    Reordered(Delivery<S>, Delivery<S>),
    /// The stream lacks an acknowledged write, which must precede this delivery.
    Lost(Delivery<S>, WriteId),
}

#[derive(Clone, Copy, Debug)]
struct Write {
    /// The first write that began after this one was acknowledged or delivered.
    first_later: WriteId,
    /// The lowest position at which it was delivered.
    position: Option<Place>,
}

/// The writes and the deliveries of one stream.
#[derive(Clone, Debug)]
pub struct StreamHistory<S> {
    pub first_position: Place,
    /// Whether a write may have further copies, at any later position.
    has_duplicates: bool,
    writes: Vec<Write>,
    /// For each position, the delivery with the lowest `from`.
    events: BTreeMap<Place, Delivery<S>>,
}

impl<S: Copy> StreamHistory<S> {
    pub const fn new(first_position: Place, has_duplicates: bool) -> Self {
        Self {
            first_position,
            has_duplicates,
            writes: Vec::new(),
            events: BTreeMap::new(),
        }
    }

    /// Records the start of the next write.
    pub fn invoke(&mut self) {
        self.writes.push(Write {
            first_later: WriteId::MAX,
            position: None,
        });
    }

    pub fn acknowledge(&mut self, write: WriteId) {
        self.writes[write].first_later = self.writes[write].first_later.min(self.writes.len());
    }

    /// Returns whether `later` began after `write` was acknowledged or delivered.
    pub fn precedes(&self, write: WriteId, later: WriteId) -> bool {
        self.writes[write].first_later <= later
    }

    pub fn positions(&self) -> impl ExactSizeIterator<Item = Place> {
        self.events.keys().copied()
    }

    pub fn events_from(&self, position: Place) -> impl Iterator<Item = &Delivery<S>> {
        self.events.range(position..).map(|(_, it)| it)
    }

    pub fn first_event_of(&self, write: WriteId) -> Option<Delivery<S>> {
        self.writes[write].position.map(|it| self.events[&it])
    }

    /// Returns for each write whether it has taken effect, and is known to have no event at or after `oldest`.
    pub fn absent_from(&self, oldest: Place) -> Vec<bool> {
        let mut end = oldest;
        for event in self.events_from(oldest) {
            if event.from <= end {
                end = event.position + 1;
            }
        }
        let newest = self.events.range(..end).map(|(_, it)| it.write).max();
        let mut absent = Vec::from_iter(self.writes.iter().map(|it| {
            Some(it.first_later) <= newest || it.position.is_some() && !self.has_duplicates
        }));
        for event in self.events_from(oldest) {
            absent[event.write] = false;
        }
        absent
    }

    /// Compares `new` with the earlier deliveries.
    pub fn deliver(&mut self, new: Delivery<S>) -> Result<(), Anomaly<S>> {
        if new.position < new.from {
            return Err(Anomaly::StepBack(new));
        }
        if let Some(other) = self.writes[new.write]
            .position
            .filter(|it| *it != new.position && !self.has_duplicates)
        {
            return Err(Anomaly::Duplicate(new, self.events[&other]));
        }
        match self.events.range(new.from..).next().map(|(_, old)| *old) {
            Some(old) if old.position < new.position => return Err(Anomaly::Gap(new, old)),
            Some(old) if (old.from..old.position).contains(&new.position) => {
                return Err(Anomaly::Gap(old, new));
            }
            Some(old) if old.position == new.position && old.write != new.write => {
                return Err(Anomaly::Conflict(new, old));
            }
            Some(old) if old.position == new.position && old.from <= new.from => return Ok(()),
            _ => {}
        }
        self.events.insert(new.position, new);
        let lowest = self.writes[new.write].position.get_or_insert(new.position);
        *lowest = new.position.min(*lowest);
        self.acknowledge(new.write);
        Ok(())
    }

    /// Compares the order of the events with real time, in two passes over the history.
    pub fn check_real_time(&self) -> Result<(), Anomaly<S>> {
        // For each write, the last position that it must follow.
        let mut follows = vec![None; self.writes.len()];
        // For each range without an unread hole, its last position and the newest write up to there.
        let mut ranges: Vec<(Place, &Delivery<S>)> = Vec::new();
        let mut is_placed = vec![false; self.writes.len()];
        for event in self.events.values() {
            let first_later = self.writes[event.write].first_later;
            let newest = ranges
                .last()
                .map(|it| it.1)
                .filter(|it| it.write > event.write)
                .unwrap_or(event);
            if newest.write < first_later {
                is_placed[event.write] = true;
            } else if !self.has_duplicates {
                return Err(Anomaly::Reordered(*newest, *event));
            }
            // Later writes need not follow an event that may be a copy.
            if !self.has_duplicates
                && let Some(bound) = follows.get_mut(first_later)
            {
                *bound = Some(event.position);
            }
            ranges.pop_if(|(end, _)| event.from <= *end + 1);
            ranges.push((event.position, newest));
        }

        let first = self.events.values().next();
        let mut bound = first
            .filter(|it| it.from <= self.first_position)
            .map(|it| it.position);
        let mut range = 0;
        for (id, write) in self.writes.iter().enumerate() {
            bound = bound.max(follows[id]);
            let (Some(bound), false) = (bound, is_placed[id]) else {
                continue;
            };
            while ranges[range].0 < bound {
                range += 1;
            }
            // The earliest place for the write is the hole after this range.
            if ranges[range].1.write >= write.first_later {
                let first_later = self
                    .events
                    .values()
                    .find(|it| it.write >= write.first_later);
                let later = *first_later.unwrap_or(ranges[range].1);
                return Err(match self.first_event_of(id) {
                    Some(event) => Anomaly::Reordered(later, event),
                    None => Anomaly::Lost(later, id),
                });
            }
        }
        Ok(())
    }
}
