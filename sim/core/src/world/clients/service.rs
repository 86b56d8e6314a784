//! The service that clients experience: the responses, their latency, and the longest outage.

use std::hash::{Hash, Hasher};

use synod_adapter::time::{Instant, Span};
use synod_check::trace::event::Outcome;
use synod_linearizability::history::operation::Call;
use synod_reports::record::{Costs, ServiceMetrics as Record};
use xxhash_rust::xxh3::Xxh3Default;

/// The statistics of the operations so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServiceStats {
    /// For each client, a hash of its calls and their outcomes, in order and without times.
    heard: Vec<u64>,
    /// The latency of each acknowledged operation, in microseconds.
    waits: Vec<u32>,
    /// The number of open operations.
    open: u32,
    /// The start of the current period with open operations and no acknowledgement.
    silent_since: Option<Instant>,
    /// The longest such period that has ended.
    longest_silence: Span,
}

impl ServiceStats {
    /// Records the invocation of an operation.
    pub fn on_invoke(&mut self, now: Instant) {
        self.open += 1;
        self.silent_since.get_or_insert(now);
    }

    /// Records the end of an operation that was invoked at `began`.
    pub fn on_complete(
        &mut self,
        now: Instant,
        client: u16,
        began: Instant,
        call: &Call,
        outcome: &Outcome,
    ) {
        let client = usize::from(client);
        if self.heard.len() <= client {
            self.heard.resize(client + 1, 0);
        }
        let mut hash = Xxh3Default::new();
        self.heard[client].hash(&mut hash);
        call.hash(&mut hash);
        match outcome {
            Outcome::Ok { result, .. } => (0u8, Some(result)),
            Outcome::Fail => (1, None),
            Outcome::Unknown => (2, None),
        }
        .hash(&mut hash);
        self.heard[client] = hash.finish();
        if matches!(outcome, Outcome::Ok { .. }) {
            let took = (now - began).0 / 1000;
            self.waits.push(u32::try_from(took).unwrap_or(u32::MAX));
            if let Some(since) = self.silent_since.replace(now) {
                self.longest_silence = self.longest_silence.max(now - since);
            }
        }
        self.open = self.open.saturating_sub(1);
        if self.open == 0
            && let Some(since) = self.silent_since.take()
        {
            self.longest_silence = self.longest_silence.max(now - since);
        }
    }

    /// Returns the statistics in the format of a run's result.
    pub fn record(&self, now: Instant, costs: &Costs) -> Record {
        let mut waits = self.waits.clone();
        waits.sort_unstable();
        let percentile = |percent: usize| {
            let last = waits.len().saturating_sub(1);
            waits.get(last * percent / 100).copied().unwrap_or(0).into()
        };
        let silence = self.silent_since.map_or(Span(0), |since| now - since);
        let mut answers = Xxh3Default::new();
        self.heard.hash(&mut answers);
        Record {
            answers: format!("{:016x}", answers.finish()),
            wait_p50: percentile(50),
            wait_p99: percentile(99),
            wait_max: percentile(100),
            longest_silence: self.longest_silence.max(silence).0 / 1000,
            costs: Costs {
                answered: waits.len() as u64,
                ..*costs
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_linearizability::history::operation::{Action, Return};

    fn at(millis: u64) -> Instant {
        Instant(millis * 1_000_000)
    }

    fn ok() -> Outcome {
        Outcome::Ok {
            result: Return::Value(None),
            place: None,
        }
    }

    fn get(key: &str) -> Call {
        Call {
            key: key.as_bytes().into(),
            action: Action::Get,
        }
    }

    #[test]
    fn latencies_and_outages_count_only_while_requests_are_open() {
        let mut service = ServiceStats::default();
        let call = get("k");
        service.on_invoke(at(10));
        service.on_complete(at(12), 0, at(10), &call, &ok());
        // A long period without open requests is not an outage.
        service.on_invoke(at(500));
        service.on_invoke(at(510));
        service.on_complete(at(540), 1, at(510), &call, &ok());
        service.on_complete(at(600), 0, at(500), &call, &ok());
        service.on_invoke(at(700));
        let record = service.record(at(705), &Costs::default());
        assert_eq!(
            (record.costs.answered, record.wait_p50, record.wait_max),
            (3, 30_000, 100_000)
        );
        assert_eq!(record.longest_silence, 60_000);
        assert_eq!(
            service.record(at(900), &Costs::default()).longest_silence,
            200_000
        );
    }

    #[test]
    fn response_hash_ignores_times_and_the_order_between_clients() {
        let hash = |order: &[(u16, u64, Outcome)], key: &str| {
            let (mut service, call) = (ServiceStats::default(), get(key));
            for (client, millis, outcome) in order {
                service.on_invoke(at(*millis));
                service.on_complete(at(millis + 5), *client, at(*millis), &call, outcome);
            }
            service.record(at(1000), &Costs::default()).answers
        };
        let base = hash(&[(0, 1, ok()), (1, 2, Outcome::Fail)], "k");
        assert_eq!(base, hash(&[(1, 7, Outcome::Fail), (0, 9, ok())], "k"));
        assert_ne!(base, hash(&[(0, 1, ok()), (1, 2, Outcome::Unknown)], "k"));
        assert_ne!(base, hash(&[(0, 1, ok()), (1, 2, Outcome::Fail)], "j"));
        assert_ne!(base, hash(&[(1, 1, ok()), (0, 2, Outcome::Fail)], "k"));
    }
}
