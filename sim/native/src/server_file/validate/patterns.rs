//! Rejects a pattern that matches everything, and so tells nothing apart.

use super::Validator;
use crate::server_file::{OperationRules, Pattern, WireProtocol};

/// The name of a kind of text, and samples that have only their form in common.
type Texts = (&'static str, &'static [&'static str]);

const HTTP: Texts = ("reply", &["200 x", "204 ", "307 ", "404 Q", "503 {}"]);
const RESP: Texts = ("reply", &["+OK", "-ERR x", ":1", "$v", "nil"]);
const SQL: Texts = ("error", &["40001 x", "XX000 Q", "1213 y", "57P01 z"]);
const EVENTS: Texts = ("event", &[r#"{"a":"b"}"#, r#"{"Z":7}"#]);
const LINES: Texts = ("log line", &["x", "7", "[Q]"]);

impl Validator<'_> {
    pub(super) fn check_patterns(&mut self) {
        let (file, client) = (self.file, &self.file.client);
        let replies = match *client.protocol {
            WireProtocol::Resp => RESP,
            WireProtocol::Postgres | WireProtocol::Mysql => SQL,
            _ => HTTP,
        };
        self.check_each(client.txn.iter().flat_map(|it| &it.aborted), replies);
        self.check_each(
            [&client.retry, &client.unknown, &client.missing]
                .into_iter()
                .flatten(),
            replies,
        );
        let operations = [
            &client.get,
            &client.local_get,
            &client.put,
            &client.append,
            &client.cas,
            &client.create,
            &client.delete,
            &client.produce,
            &client.enqueue,
            &client.ack,
        ];
        for rules in operations.into_iter().flatten() {
            self.check_operation(rules, rules.mismatch.as_ref(), replies);
        }
        if let Some(lock) = &client.lock {
            for rules in [&lock.acquire]
                .into_iter()
                .chain(&lock.renew)
                .chain(&lock.release)
            {
                // A lock's `mismatch` sees only the replies that are not `ok`.
                let mismatch = rules.mismatch.as_ref().filter(|_| rules.ok.is_none());
                self.check_operation(rules, mismatch, replies);
            }
        }
        for rules in [&client.watch, &client.fetch, &client.dequeue]
            .into_iter()
            .flatten()
        {
            self.check_each(rules.compacted.iter().chain(&rules.empty), replies);
            self.check_each(&rules.deleted, EVENTS);
        }
        if let Some(leader) = &file.leader {
            self.check_each(
                [&leader.leads]
                    .into_iter()
                    .chain(&leader.follows)
                    .chain(&leader.campaigns),
                LINES,
            );
        }
        self.check_each(file.milestones.values(), LINES);
    }

    fn check_operation(
        &mut self,
        rules: &OperationRules,
        mismatch: Option<&Pattern>,
        replies: Texts,
    ) {
        let earlier = rules.before.iter().flat_map(|it| &it.absent);
        self.check_each(
            rules
                .ok
                .iter()
                .chain(&rules.absent)
                .chain(mismatch)
                .chain(earlier),
            replies,
        );
    }

    fn check_each<'p>(
        &mut self,
        patterns: impl IntoIterator<Item = &'p Pattern>,
        (noun, samples): Texts,
    ) {
        for pattern in patterns {
            self.require(
                !samples.iter().all(|it| pattern.0.is_match(it)),
                pattern.place(),
                &format!("the pattern matches every {noun}"),
                "a pattern may match anywhere, and so may an empty one or an empty alternative; make it specific, or remove the key",
            );
        }
    }
}
