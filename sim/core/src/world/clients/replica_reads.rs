//! Gets that any replica may serve. The linearizable ones are part of the history. The others, the
//! *weak* reads, reach only their own checkers.

use std::collections::BTreeMap;

use synod_adapter::ids::{Client, Node};
use synod_adapter::process::Session;
use synod_adapter::reads::ReadMode;
use synod_adapter::time::Instant;
use synod_check::trace::event::{Event, Outcome};
use synod_check::trace::weak_read::WeakRead;
use synod_linearizability::history::operation::Text;
use synod_scenario::choices::{DecisionSource, StreamKey, Topic};

use super::Clients;
use super::client::Request;
use crate::world::context::Context;
use crate::world::counters::Milestone;

#[derive(Clone, Debug)]
struct SentRead {
    key: Text,
    mode: ReadMode,
    invoked: Instant,
    /// [`WeakReads::seen_below`] at the invocation.
    seen_below: u64,
}

/// The weak reads of a run. They are kept after they end, so that a late reply is checked too.
#[derive(Clone, Debug, Default)]
pub(super) struct WeakReads {
    /// By client, session and sequence number.
    sent: BTreeMap<(Client, Session, u64), SentRead>,
    /// One more than the highest slot that any reply has named.
    seen_below: u64,
}

impl WeakReads {
    /// Raises the position of `mode`, if it has one, to the newest that any reply has named.
    pub fn at_newest_position(&self, mode: ReadMode) -> ReadMode {
        match mode {
            ReadMode::AtOrAfter(slot) => ReadMode::AtOrAfter(slot.max(self.seen_below)),
            other => other,
        }
    }

    /// Records a weak read at its first attempt.
    pub fn on_invoked(&mut self, client: Client, request: &Request, mode: ReadMode) {
        let read = SentRead {
            key: request.call.key.clone(),
            mode,
            invoked: request.since.time,
            seen_below: self.seen_below,
        };
        self.sent
            .insert((client, request.session, request.sequence), read);
    }

    /// Notes the acknowledgement of any request. If that is a weak read, passes it to the checkers and
    /// returns `true`.
    #[inline]
    pub fn on_reply(
        &mut self,
        ctx: &mut Context<'_>,
        request: (Client, Session, u64),
        from: Node,
        outcome: &Outcome,
    ) -> bool {
        let Outcome::Ok { result, place } = outcome else {
            return false;
        };
        let below = place.map_or(0, |(slot, _)| slot.saturating_add(1));
        self.seen_below = self.seen_below.max(below);
        let Some(sent) = self.sent.get(&request) else {
            return false;
        };
        if below < sent.seen_below {
            ctx.count_milestone(Milestone::StaleRead);
        }
        let asked = (request.0, sent.key.clone(), sent.mode, sent.invoked);
        let read = WeakRead::new(asked, (from, below, result.clone()));
        ctx.emit(&Event::WeakRead(&read));
        true
    }
}

impl Clients {
    /// Makes every open get that any replica may serve time out now.
    pub fn give_up_replica_reads(&mut self, ctx: &mut Context<'_>) {
        for index in 0..self.each.len() {
            let state = &mut self.each[index];
            let client = state.number.0;
            state.requests.edit_all(|request| {
                if request.read_mode.is_some() {
                    request.give_up_at = ctx.now;
                }
            });
            self.rearm(ctx, client);
        }
    }

    /// Draws how the next request of `client` is performed if it is a get. `None` sends it to the
    /// leader.
    #[inline]
    pub(super) fn draw_read_mode(
        &self,
        choices: &mut dyn DecisionSource,
        client: u16,
    ) -> Option<ReadMode> {
        let reads = self.workload.reads;
        if !reads.mix.has_replica_reads() {
            return None;
        }
        let position = ReadMode::AtOrAfter(self.weak_reads.seen_below);
        let modes = [
            (reads.mix.leader, None),
            (reads.mix.follower, Some(ReadMode::Linearizable)),
            (reads.mix.position, Some(position)),
            (reads.mix.stale, Some(ReadMode::Within(reads.staleness))),
        ];
        let total = modes.iter().map(|(weight, _)| u64::from(*weight)).sum();
        let ticket = choices.draw(StreamKey::link(Topic::Operation, client, 1), total);
        let mut end = 0;
        let mut modes = modes.into_iter();
        let (_, mode) = modes.find(|(weight, _)| {
            end += u64::from(*weight);
            ticket < end
        })?;
        mode
    }
}
