//! The stage between a client's callers and its requests, which merges calls and splits results.

use std::collections::VecDeque;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use synod_assert::{Limit, limit};

use super::{Answer, Call, CallError, Cause, Merger};
use crate::time::Mono;

/// The most calls in a merged call. More would not lower the cost per call noticeably.
const MAX_CALLS: Limit<usize> = limit!("merged-calls", 256, 2..=4);
/// The most bytes of operations in a merged call.
const MAX_BYTES: Limit<usize> = limit!("merged-bytes", 32 << 10, 24..=256);

/// The callers that wait for one request.
#[derive(Clone, Debug)]
pub(super) enum Callers<T> {
    One(T),
    Merged {
        /// The index in [`Merging::groups`].
        group: usize,
        calls: Vec<(Call, T)>,
    },
}

/// A call that is ready to become a request.
#[derive(Clone, Debug)]
pub(super) struct Outgoing<T> {
    pub call: Call,
    pub callers: Callers<T>,
    pub expires: Mono,
}

/// The calls that will form the next merged call of one group.
#[derive(Clone, Debug)]
struct Group<T> {
    key: (Discriminant<Call>, u8),
    calls: Vec<(Call, T)>,
    /// The total length of their operations.
    bytes: usize,
    /// The deadline that they all share.
    expires: Mono,
    /// The current limit on `calls`. It falls when calls must be sent again alone, and grows by one
    /// with each complete result, so that few calls pay for a second round trip.
    max_calls: usize,
}

impl<T> Group<T> {
    fn has_room_for(&self, call: &Call, expires: Mono) -> bool {
        self.calls.first().is_none_or(|(first, _)| {
            !MAX_CALLS.is_reached_by(self.calls.len())
                && self.calls.len() < self.max_calls
                && !MAX_BYTES.is_exceeded_by(self.bytes + call.operation().len())
                && self.expires == expires
                && first.replica_guarantees() == call.replica_guarantees()
        })
    }
}

/// Turns calls into outgoing calls, and the ends of those into results. Without a [`Merger`], both
/// pass through unchanged.
#[derive(Clone, Debug)]
pub(super) struct Merging<T> {
    merger: Option<Arc<dyn Merger>>,
    groups: Vec<Group<T>>,
    outgoing: VecDeque<Outgoing<T>>,
    completed: VecDeque<(T, Result<Answer, CallError>)>,
}

impl<T> Merging<T> {
    pub(super) const fn new(merger: Option<Arc<dyn Merger>>) -> Self {
        Self {
            merger,
            groups: Vec::new(),
            outgoing: VecDeque::new(),
            completed: VecDeque::new(),
        }
    }

    /// Takes a new call. If it can be merged, it stays here until the next [`flush`](Self::flush).
    pub(super) fn add(&mut self, call: Call, tag: T, expires: Mono) {
        let bytes = call.operation().len();
        let merger = self
            .merger
            .as_ref()
            .filter(|_| !MAX_BYTES.is_exceeded_by(2 * bytes));
        let Some(group) = merger.and_then(|merger| merger.group(&call)) else {
            return self.send_alone((call, tag), expires);
        };
        let index = self.group_index((discriminant(&call), group));
        if !self.groups[index].has_room_for(&call, expires) {
            self.flush_group(index);
        }
        let group = &mut self.groups[index];
        group.calls.push((call, tag));
        (group.bytes, group.expires) = (group.bytes + bytes, expires);
    }

    /// Makes all calls outgoing.
    pub(super) fn flush(&mut self) {
        for index in 0..self.groups.len() {
            if !self.groups[index].calls.is_empty() {
                self.flush_group(index);
            }
        }
    }

    pub(super) fn next_outgoing(&mut self) -> Option<Outgoing<T>> {
        self.outgoing.pop_front()
    }

    pub(super) fn next_completed(&mut self) -> Option<(T, Result<Answer, CallError>)> {
        self.completed.pop_front()
    }

    /// Takes the end of an outgoing call. Each of its calls is completed, or is outgoing again.
    pub(super) fn complete(
        &mut self,
        callers: Callers<T>,
        expires: Mono,
        result: Result<Answer, CallError>,
    ) {
        let (group, calls) = match callers {
            Callers::One(tag) => return self.completed.push_back((tag, result)),
            Callers::Merged { group, calls } => (group, calls),
        };
        match result {
            Ok(answer) => self.split(group, calls, expires, &answer),
            Err(
                error @ (CallError::Unknown(_)
                | CallError::Failed(Cause::TimedOut | Cause::Stopped)),
            ) => {
                let errors = calls.into_iter().map(|(_, tag)| (tag, Err(error)));
                self.completed.extend(errors);
            }
            // The merged call will never take effect, and the cause may not apply to its calls.
            Err(CallError::Failed(_)) => {
                self.set_max_calls(group, calls.len() / 2);
                for call in calls {
                    self.send_alone(call, expires);
                }
            }
        }
    }

    fn split(&mut self, group: usize, calls: Vec<(Call, T)>, expires: Mono, answer: &Answer) {
        let (total, mut answered, mut results) = (calls.len(), 0, &*answer.result);
        for (index, (call, tag)) in calls.into_iter().enumerate() {
            let merger = self.merger.as_ref().filter(|_| answered == index);
            match merger.and_then(|it| it.take_result(call.operation(), &mut results)) {
                Some(result) => {
                    let own = Answer::new(result.into(), answer.position);
                    self.completed.push_back((tag, Ok(own)));
                    answered += 1;
                }
                // A missing result does not prove that the write has not run.
                None if matches!(call, Call::Write(_)) => {
                    let error = CallError::Unknown(Cause::MissingResult);
                    self.completed.push_back((tag, Err(error)));
                }
                None => self.send_alone((call, tag), expires),
            }
        }
        let raised = self.groups[group].max_calls + 1;
        self.set_max_calls(group, if answered < total { answered } else { raised });
    }

    /// The limit stays above one, because only a merged call can raise it again.
    fn set_max_calls(&mut self, group: usize, calls: usize) {
        self.groups[group].max_calls = calls.clamp(2, MAX_CALLS.get());
    }

    fn group_index(&mut self, key: (Discriminant<Call>, u8)) -> usize {
        let known = self.groups.iter().position(|group| group.key == key);
        known.unwrap_or_else(|| {
            self.groups.push(Group {
                key,
                calls: Vec::new(),
                bytes: 0,
                expires: Mono(0),
                max_calls: MAX_CALLS.get(),
            });
            self.groups.len() - 1
        })
    }

    fn flush_group(&mut self, index: usize) {
        let group = &mut self.groups[index];
        let next = Vec::with_capacity(group.calls.len());
        let (calls, expires) = (std::mem::replace(&mut group.calls, next), group.expires);
        let bytes = std::mem::take(&mut group.bytes);
        let (Some(merger), [(first, _), _, ..]) = (&self.merger, &calls[..]) else {
            for call in calls {
                self.send_alone(call, expires);
            }
            return;
        };
        let mut merged = Vec::with_capacity(bytes);
        for (call, _) in &calls {
            merger.append(&mut merged, call.operation());
        }
        self.outgoing.push_back(Outgoing {
            call: first.with_operation(merged.into()),
            callers: Callers::Merged {
                group: index,
                calls,
            },
            expires,
        });
    }

    fn send_alone(&mut self, (call, tag): (Call, T), expires: Mono) {
        self.outgoing.push_back(Outgoing {
            call,
            callers: Callers::One(tag),
            expires,
        });
    }
}
