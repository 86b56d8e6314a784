//! Limits the size of a [`Page`]. Data furthest from the violation is dropped first, and the page
//! counts what was dropped.

use crate::page::model::{EventPosition, Message, Page, ReportEvent, StateChange};

/// The maximum length of a text, in characters.
const TEXT_MAX: usize = 4_000;
/// The maximum number of header figures and of latency rows.
const LIST_MAX: usize = 600;
/// The maximum number of times that a page is halved.
const HALVINGS_MAX: usize = 40;

impl Page {
    /// Serialises the page as JSON of at most `bytes` bytes. If no reduction fits, the result has
    /// only the title and the verdict.
    pub(crate) fn json_within(&self, bytes: usize) -> String {
        let mut page = self.clone();
        page.clip(TEXT_MAX);
        let mut json = page.json();
        for round in 0..HALVINGS_MAX {
            if json.len() <= bytes {
                return json;
            }
            // Shorten texts last: a few complete events are more useful than many truncated ones.
            if round >= 8 {
                page.clip(TEXT_MAX >> (round - 7).min(8));
            }
            page.halve();
            json = page.json();
        }
        let title = page.title;
        Self {
            title,
            verdict: page.verdict,
            failed: page.failed,
            ..Self::default()
        }
        .json()
    }

    fn json(&self) -> String {
        serde_json::to_string(self).expect("plain data")
    }

    /// Returns the event around which data is kept: the violation, or else the end of the run.
    pub fn centre(&self) -> EventPosition {
        self.violation.unwrap_or(self.end)
    }

    /// Drops the half of each list that is furthest from the centre.
    fn halve(&mut self) {
        let rows = self.messages.len() + self.happenings.len();
        self.narrow(rows / 2);
        let centre = self.centre().number;
        keep_near(&mut self.operations, &mut self.operations_left_out, |one| {
            distance(one.call, one.ret.unwrap_or(one.call), centre)
        });
        keep_near(&mut self.spans, &mut self.spans_left_out, |one| {
            distance(one.from, one.to, centre)
        });
        if let Some(why) = &mut self.explanation {
            let half = why.order.len() / 2;
            why.order_left_out += why.order.drain(..half).len() as u64;
            why.guilty.truncate(8);
        }
        let half = self.bake_in.len() / 2;
        self.bake_in.drain(..half);
    }

    /// Keeps the `rows` messages and other events nearest to the centre. Where possible, three
    /// quarters of them precede the centre.
    pub fn narrow(&mut self, rows: usize) {
        let mut numbers: Vec<u64> = self.messages.iter().map(Message::number).collect();
        numbers.extend(self.happenings.iter().map(|one| one.at.number));
        numbers.sort_unstable();
        if numbers.len() <= rows {
            return;
        }
        let centre = numbers.partition_point(|number| *number <= self.centre().number);
        let last = (centre + rows / 4).min(numbers.len()).max(rows);
        let first = last - rows;
        let low = numbers.get(first).copied().unwrap_or(u64::MAX);
        let high = numbers.get(last).copied().unwrap_or(u64::MAX);
        let events = |from: u64, to: u64| {
            let within = |number: u64| (from..to).contains(&number);
            let messages = self.messages.iter().filter(|one| within(one.number()));
            let happenings = self.happenings.iter().filter(|one| within(one.at.number));
            messages.map(Message::events).sum::<u64>() + happenings.count() as u64
        };
        let (before, behind) = (events(0, low), events(high, u64::MAX));
        self.window.before += before;
        self.window.behind += behind;
        for one in &self.happenings {
            if let Some(state) = one
                .lane
                .and_then(|lane| self.states.get_mut(usize::from(lane)))
                && one.at.number < low
            {
                apply(state, &one.changes);
            }
        }
        let stays = |number: u64| (low..high).contains(&number);
        self.messages.retain(|one| stays(one.number()));
        self.happenings.retain(|one| stays(one.at.number));
        let firsts = self.messages.iter().map(Message::first);
        let ats = firsts.chain(self.happenings.iter().map(|one| one.at));
        if let Some(from) = ats.clone().min() {
            self.window.from = from;
        }
        if high != u64::MAX
            && let Some(to) = ats.max()
        {
            self.window.to = to;
        }
    }

    /// Truncates every text to `most` characters, and overlong lists to [`LIST_MAX`] entries.
    fn clip(&mut self, most: usize) {
        let cut = |text: &mut String| clip(text, most);
        cut(&mut self.title);
        cut(&mut self.verdict);
        [&mut self.check, &mut self.message, &mut self.reproduce]
            .into_iter()
            .flatten()
            .for_each(cut);
        self.figures.truncate(LIST_MAX);
        for (name, value) in &mut self.figures {
            cut(name);
            cut(value);
        }
        self.lanes.iter_mut().for_each(|lane| cut(&mut lane.name));
        self.kinds.iter_mut().for_each(cut);
        self.ballots.iter_mut().for_each(cut);
        self.aspects.iter_mut().for_each(cut);
        self.spans.iter_mut().for_each(|span| cut(&mut span.name));
        self.states
            .iter_mut()
            .flatten()
            .for_each(|(_, value)| cut(value));
        for ReportEvent { text, changes, .. } in &mut self.happenings {
            cut(text);
            changes.iter_mut().for_each(|(_, value)| cut(value));
        }
        self.messages
            .iter_mut()
            .flat_map(|it| &mut it.text)
            .for_each(cut);
        for operation in &mut self.operations {
            cut(&mut operation.text);
            operation.key.iter_mut().for_each(cut);
        }
        if let Some(why) = &mut self.explanation {
            cut(&mut why.text);
        }
        self.waits.truncate(LIST_MAX);
        self.waits.iter_mut().for_each(|(name, _)| cut(name));
    }
}

impl Message {
    /// Returns the send or, if the send precedes the window, the first delivery.
    pub fn first(&self) -> EventPosition {
        let arrived = self.delivered.first().copied();
        self.sent.or(arrived).unwrap_or_default()
    }

    /// Returns the number of the message's events: the send and each delivery.
    pub fn events(&self) -> u64 {
        u64::from(self.sent.is_some()) + self.delivered.len() as u64
    }

    /// Returns the event number of [`Self::first`], by which messages are ordered.
    pub fn number(&self) -> u64 {
        self.first().number
    }
}

/// Applies `changes` to a replica's state.
pub fn apply(state: &mut Vec<StateChange>, changes: &[StateChange]) {
    for (aspect, value) in changes {
        match state.iter_mut().find(|(known, _)| known == aspect) {
            Some((_, old)) => old.clone_from(value),
            None => state.push((*aspect, value.clone())),
        }
    }
}

/// Returns the distance in events from an interval to `centre`, or 0 if the interval contains it.
const fn distance(from: EventPosition, to: EventPosition, centre: u64) -> u64 {
    if centre < from.number {
        from.number - centre
    } else {
        centre.saturating_sub(to.number)
    }
}

/// Keeps the half of `list` with the smallest `far`, in order, and adds the rest to `left_out`.
fn keep_near<T>(list: &mut Vec<T>, left_out: &mut u64, far: impl Fn(&T) -> u64) {
    let half = list.len() / 2;
    let mut distances: Vec<u64> = list.iter().map(&far).collect();
    distances.sort_unstable();
    let Some(limit) = half
        .checked_sub(1)
        .and_then(|last| distances.get(last).copied())
    else {
        *left_out += list.len() as u64;
        list.clear();
        return;
    };
    let before = list.len();
    let mut room = half;
    list.retain(|one| {
        let stays = far(one) <= limit && room > 0;
        room -= usize::from(stays);
        stays
    });
    *left_out += (before - list.len()) as u64;
}

/// Truncates `text` to `most` characters, and appends an ellipsis if it was longer.
pub(crate) fn clip(text: &mut String, most: usize) {
    if text.len() <= most {
        return;
    }
    if let Some((at, _)) = text.char_indices().nth(most) {
        text.truncate(at);
        text.push('…');
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::model::{Lane, Operation, Window};

    fn at(number: u64) -> EventPosition {
        EventPosition {
            number,
            time: number * 1_000,
        }
    }

    fn long(events: u64) -> Page {
        Page {
            title: "a run".to_owned(),
            lanes: vec![Lane::default()],
            states: vec![Vec::new()],
            aspects: vec!["boot".to_owned()],
            end: at(events),
            violation: Some(at(events / 2)),
            window: Window {
                to: at(events),
                ..Window::default()
            },
            happenings: (0..events)
                .map(|number| ReportEvent {
                    at: at(number),
                    lane: Some(0),
                    text: format!("\u{202e}<script>{number}"),
                    changes: vec![(0, number.to_string())],
                    ..ReportEvent::default()
                })
                .collect(),
            operations: (0..1_000)
                .map(|id| Operation {
                    id,
                    call: at(u64::from(id)),
                    text: "x".repeat(5_000),
                    ..Operation::default()
                })
                .collect(),
            ..Page::default()
        }
    }

    #[test]
    fn window_surrounds_the_violation_and_starts_with_the_right_state() {
        let mut page = long(1_000);
        page.narrow(100);
        let numbers: Vec<u64> = page.happenings.iter().map(|one| one.at.number).collect();
        assert_eq!((numbers.len(), numbers[0], numbers[99]), (100, 426, 525));
        assert_eq!(page.states, [[(0, "425".to_owned())]]);
        assert_eq!((page.window.before, page.window.behind), (426, 474));
        assert_eq!((page.window.from, page.window.to), (at(426), at(525)));
    }

    #[test]
    #[ignore = "long"]
    fn json_fits_its_limit_and_counts_omitted_events() {
        let page = long(20_000);
        let whole = page.json_within(usize::MAX);
        for bytes in [whole.len() / 3, 100_000, 20_000, 1_000] {
            let json = page.json_within(bytes);
            assert!(json.len() <= bytes, "{} of {bytes}", json.len());
            let back: Page = serde_json::from_str(&json).expect("JSON");
            assert_eq!(back.title, "a run");
            let total = back.happenings.len() as u64 + back.window.before + back.window.behind;
            assert!(total == 20_000 || bytes == 1_000, "{total} in {bytes}");
        }
    }

    #[test]
    fn nearest_half_keeps_its_order() {
        let (mut list, mut left_out) = (vec![9_u64, 1, 5, 4, 6, 30], 0);
        keep_near(&mut list, &mut left_out, |one| one.abs_diff(5));
        assert_eq!((list, left_out), (vec![5, 4, 6], 3));
    }

    #[test]
    fn text_is_truncated_at_a_character_boundary() {
        let mut text = "äöü".to_owned();
        clip(&mut text, 2);
        assert_eq!(text, "äö…");
    }
}
