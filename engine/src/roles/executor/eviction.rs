//! The limit on all cached replies. The oldest in log order are evicted, so all replicas agree.

use super::snapshot_format::{MIN_REPLY_BYTES, MIN_SESSION_BYTES, REGISTRATION_BYTES};
use super::{Executor, replace_digest};
use crate::ids::Sequence;

impl<M> Executor<M> {
    /// Returns the length of the cached replies in a snapshot.
    #[inline]
    pub(crate) fn reply_bytes(&self) -> u64 {
        let headers =
            self.sessions.len() * MIN_SESSION_BYTES + self.unused.len() * REGISTRATION_BYTES;
        self.session_bytes.saturating_sub(headers as u64)
    }

    /// Ends a slot. No reply is evicted within one, because a prepared batch must be applied whole.
    #[inline]
    pub(crate) fn end_slot(&mut self) {
        if let Some(limit) = self
            .reservation
            .map(|it| it.reply_bytes)
            .filter(|it| self.reply_bytes() > *it)
        {
            // Each eviction visits all replies, so it frees a quarter of the limit.
            self.evict_replies(self.reply_bytes() - (limit - limit / 4));
        }
    }

    /// Evicts at least `bytes`. An evicted reply counts as acknowledged, so a retry never runs again.
    #[cold]
    fn evict_replies(&mut self, mut bytes: u64) {
        let mut replies = Vec::new();
        for (id, session) in self.sessions.iter() {
            let all = session.replies.iter();
            replies.extend(all.map(|(sequence, it)| (it.place, *id, sequence, it.result.len())));
        }
        replies.sort_unstable();
        for (_, id, sequence, length) in replies {
            let Some(session) = self.sessions.get_mut(&id).filter(|_| bytes > 0) else {
                break;
            };
            let (digest, saved_bytes) = (session.digest(id), session.saved_bytes());
            session.answered_below = session.answered_below.max(Sequence(sequence.0 + 1));
            session.drop_replies_below(session.answered_below);
            replace_digest(&mut self.session_digest_sum, digest, session.digest(id));
            self.session_bytes -= saved_bytes - session.saved_bytes();
            bytes = bytes.saturating_sub((MIN_REPLY_BYTES + length) as u64);
        }
    }
}
