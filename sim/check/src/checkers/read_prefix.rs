//! The `read-prefix` check: a read that is not linearizable still returns the value that its key has
//! after the log prefix that the reply names.
//!
//! The check runs at the end, when the position of every acknowledged write is known. It goes through
//! the reads of each key in log order. Each result must follow from the result before it, by the
//! acknowledged writes in between and any writes whose outcome is unknown.
//!
//! **Needs:** log positions in replies (black-box). `durability` checks that the prefix is committed.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::ids::Node;
use synod_adapter::time::Instant;
use synod_linearizability::history::operation::{Action, Call, Return, Text};

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, Signal, SignalMask};
use crate::trace::event::{Event, Outcome};
use crate::trace::weak_read::WeakRead;

crate::reasons! {
    read_matches_no_prefix(node: Replica, key: Key, below: Number) =
        "{node} returned a value that key {key} does not have after the slots below {below}";
}

/// The effect of a write on its key.
#[derive(Clone, Debug)]
enum Write {
    /// A put, a compare-and-set, or a delete if the value is `None`.
    Set(Option<Text>),
    Append(Text),
}

/// The operations on one key.
#[derive(Clone, Debug, Default)]
struct KeyHistory {
    /// The writes that took effect, with their log positions.
    placed: Vec<((u64, u16), Write)>,
    /// The writes that may have taken effect anywhere, with the times of their invocations.
    unplaced: Vec<(Instant, Write)>,
    /// The reads, with the times of their replies.
    reads: Vec<(Instant, WeakRead)>,
}

/// Checks that a weak read returns the state after a prefix of the log.
#[derive(Clone, Debug, Default)]
pub struct ReadPrefixChecker {
    /// Whether the run has weak reads. If not, nothing is recorded.
    is_active: bool,
    /// Whether the operations are a user's own, whose weak reads `log-replay` checks.
    has_workload: bool,
    /// The writes without a definite outcome, by process.
    pending: BTreeMap<u32, (Text, Instant, Write)>,
    keys: BTreeMap<Text, KeyHistory>,
    recorded: u64,
    checked: u64,
}

impl Checker for ReadPrefixChecker {
    const NAME: &'static str = "read-prefix";
    const SUBSCRIPTIONS: SignalMask = SignalMask::CLIENTS;
    const CLIENT_VISIBLE: bool = true;

    fn new(_: u8) -> Self {
        Self::default()
    }

    #[inline]
    fn check_signal(&mut self, model: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        match *signal {
            _ if !self.is_active => {}
            Signal::Invoked(process, call) => self.on_invoked(model.now(), process, call),
            Signal::Returned(process, outcome) | Signal::Learned(process, outcome) => {
                self.on_outcome(process, outcome);
            }
            _ => {}
        }
        Ok(())
    }

    fn check_event(&mut self, model: &ReferenceModel, event: &Event<'_>) -> CheckResult {
        match *event {
            Event::Workload { .. } => self.has_workload = true,
            _ if self.has_workload => {}
            Event::ReadFeatures {
                positions,
                staleness,
                ..
            } => self.is_active |= positions || staleness,
            Event::WeakRead(read) => {
                let history = self.keys.entry(read.key.clone()).or_default();
                history.reads.push((model.now(), read.clone()));
                self.recorded += 1;
            }
            _ => {}
        }
        Ok(())
    }

    fn check_end(&mut self, _: &ReferenceModel, _: &[Node]) -> CheckResult {
        for (key, invoked, write) in std::mem::take(&mut self.pending).into_values() {
            let history = self.keys.entry(key).or_default();
            history.unplaced.push((invoked, write));
        }
        for history in std::mem::take(&mut self.keys).into_values() {
            self.checked += history.reads.len() as u64;
            history.check()?;
        }
        Ok(())
    }

    fn applies(&self) -> bool {
        self.is_active
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.recorded * size_of::<(Instant, WeakRead)>() as u64
    }
}

impl ReadPrefixChecker {
    fn on_invoked(&mut self, now: Instant, process: u32, call: &Call) {
        let write = match &call.action {
            Action::Get => return,
            Action::Put(new) | Action::Cas { new, .. } => Write::Set(Some(new.clone())),
            Action::Delete => Write::Set(None),
            Action::Append(suffix) => Write::Append(suffix.clone()),
        };
        self.pending.insert(process, (call.key.clone(), now, write));
        self.recorded += 1;
    }

    fn on_outcome(&mut self, process: u32, outcome: &Outcome) {
        if *outcome != Outcome::Unknown
            && let Some((key, invoked, write)) = self.pending.remove(&process)
            && let Outcome::Ok { result, place } = outcome
            && *result == Return::Done
        {
            let history = self.keys.entry(key).or_default();
            match place {
                Some(place) => history.placed.push((*place, write)),
                None => history.unplaced.push((invoked, write)),
            }
        }
    }
}

impl KeyHistory {
    fn check(mut self) -> CheckResult {
        self.placed.sort_by_key(|(place, _)| *place);
        self.reads.sort_by_key(|(_, read)| read.below);
        let (mut value, mut below, mut placed) = (&None, 0, &self.placed[..]);
        for (replied, read) in &self.reads {
            let count = placed.partition_point(|((slot, _), _)| *slot < read.below);
            let between;
            (between, placed) = placed.split_at(count);
            value = match &read.result {
                Return::Value(found) if read.below == below && found == value => found,
                Return::Value(found)
                    if read.below > below
                        && follows(value, between, &mut self.unplaced, *replied, found) =>
                {
                    found
                }
                _ => {
                    return Err(read_matches_no_prefix(
                        read.node,
                        read.key.to_vec(),
                        read.below,
                    ));
                }
            };
            below = read.below;
        }
        Ok(())
    }
}

/// Whether a key can go from `start` to `end` by all of the `placed` writes in order, and by any of
/// the `unplaced` writes that were invoked by `replied`. An unplaced put that is needed is used up.
///
/// The search undoes writes from `end` on. A state is a value, and the number of placed writes that
/// precede it.
fn follows(
    start: &Option<Text>,
    placed: &[((u64, u16), Write)],
    unplaced: &mut Vec<(Instant, Write)>,
    replied: Instant,
    end: &Option<Text>,
) -> bool {
    let mut states = vec![(end.as_deref(), placed.len())];
    let mut visited = BTreeSet::new();
    while let Some((value, count)) = states.pop() {
        if !visited.insert((value.map(<[u8]>::len), count)) {
            continue;
        }
        let mut undo_append = |suffix: &[u8], count| {
            if let Some(rest) = value.and_then(|value| value.strip_suffix(suffix)) {
                states.push((Some(rest), count));
                states.extend(rest.is_empty().then_some((None, count)));
            }
        };
        match placed[..count].last() {
            None if value == start.as_deref() => return true,
            Some((_, Write::Set(set))) if value == set.as_deref() => return true,
            Some((_, Write::Append(suffix))) => undo_append(suffix, count - 1),
            None | Some(_) => {}
        }
        for (index, (invoked, write)) in unplaced.iter().enumerate() {
            match write {
                _ if *invoked > replied => {}
                Write::Append(suffix) => undo_append(suffix, count),
                Write::Set(set) if value != set.as_deref() => {}
                Write::Set(None) => return true,
                Write::Set(Some(_)) => {
                    unplaced.swap_remove(index);
                    return true;
                }
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use synod_adapter::ids::Client;
    use synod_adapter::reads::ReadMode;

    use super::*;
    use crate::testing::{success, text};

    /// Checks `reads`, as (position, value), against `writes`, as (action, slot if acknowledged).
    fn check(writes: &[(Action, Option<u64>)], reads: &[(u64, Option<&str>)]) -> CheckResult {
        let (model, mut checker) = (ReferenceModel::new(3, false), ReadPrefixChecker::new(3));
        checker.check_event(
            &model,
            &Event::ReadFeatures {
                leases: false,
                positions: true,
                staleness: false,
            },
        )?;
        for (process, (action, slot)) in (0..).zip(writes) {
            let (key, action) = (text("k"), action.clone());
            checker.check_signal(&model, &Signal::Invoked(process, &Call { key, action }))?;
            let outcome = slot.map_or(Outcome::Unknown, |slot| {
                success(Return::Done, Some((slot, 0)))
            });
            checker.check_signal(&model, &Signal::Returned(process, &outcome))?;
        }
        for (below, value) in reads {
            let request = (Client(0), text("k"), ReadMode::AtOrAfter(0), Instant(0));
            let read = WeakRead::new(request, (Node(1), *below, Return::Value(value.map(text))));
            checker.check_event(&model, &Event::WeakRead(&read))?;
        }
        checker.check_end(&model, &[])
    }

    fn put(value: &str, slot: Option<u64>) -> (Action, Option<u64>) {
        (Action::Put(text(value)), slot)
    }

    #[test]
    fn read_returns_the_last_write_of_its_prefix() {
        let writes = [
            put("b", Some(4)),
            put("a", Some(1)),
            (Action::Delete, Some(6)),
        ];
        let reads = [(5, Some("b")), (1, None), (4, Some("a")), (7, None)];
        check(&writes, &reads).unwrap();
        assert_eq!(
            check(&writes, &[(5, Some("a"))]).unwrap_err().to_string(),
            "r2 returned a value that key k does not have after the slots below 5"
        );
        check(&writes, &[(4, Some("b"))]).unwrap_err();
        check(&writes, &[(2, None)]).unwrap_err();
    }

    #[test]
    fn write_with_an_unknown_outcome_takes_effect_at_one_position() {
        let writes = [put("a", Some(1)), put("u", None), put("b", Some(6))];
        let (known, unknown) = (Some("a"), Some("u"));
        check(&writes, &[(3, known), (4, unknown), (5, unknown)]).unwrap();
        check(&writes, &[(3, unknown), (4, known)]).unwrap_err();
        check(&writes, &[(3, known), (3, unknown)]).unwrap_err();
        check(&writes, &[(3, unknown), (7, unknown)]).unwrap_err();
    }

    #[test]
    fn appends_appear_in_log_order_without_gaps() {
        let append = |suffix, slot| (Action::Append(text(suffix)), slot);
        let writes = [
            append("a;", Some(1)),
            append("u;", None),
            append("b;", Some(3)),
        ];
        for value in ["a;b;", "u;a;b;", "a;u;b;", "a;b;u;"] {
            check(&writes, &[(4, Some(value))]).unwrap();
        }
        for value in ["b;a;", "b;", "a;", "a;x;b;"] {
            check(&writes, &[(4, Some(value))]).unwrap_err();
        }
        check(&writes, &[(2, Some("u;a;")), (4, Some("a;b;"))]).unwrap_err();
    }
}
