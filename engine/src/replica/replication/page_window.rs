//! The catch-up requests in flight, each for a *page* of chosen values.
//!
//! The sender decides where a page ends. A replica that lags by many pages therefore guesses where the later
//! ones start, from the length of the last two. Pages overlap a little, and a gap is requested once it shows.

use std::collections::BTreeMap;

use crate::replica::prelude::*;
use crate::replica::window_size::{WindowSize, max_delay};

/// The pages that are requested from one peer, by first slot.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct PageWindow {
    source: Option<NodeId>,
    size: WindowSize,
    /// The number of slots in the last page that has continued the log.
    last_count: u64,
    pages: BTreeMap<Slot, Page>,
}

#[derive(Clone, Hash, Debug)]
enum Page {
    Requested {
        at: Mono,
        /// The number of pages in the window with this one, at the request.
        position: u64,
    },
    /// The page follows a gap. It is not logged yet, so it needs no disk space.
    Early(Vec<Value>),
}

impl PageWindow {
    #[inline]
    pub fn clear(&mut self) {
        if !self.pages.is_empty() {
            self.pages.clear();
        }
    }

    /// Returns whether the slot `from` must be requested from `source`, because no page in flight may have it.
    pub fn needs_request(&mut self, now: Mono, source: NodeId, from: Slot, is_retry: bool) -> bool {
        if self.source.replace(source) != Some(source) {
            *self = Self {
                source: Some(source),
                ..Self::default()
            };
        }
        if is_retry {
            // The round trip of a repeated request would be ambiguous.
            self.size.restart();
            self.clear();
            return true;
        }
        self.pages
            .retain(|first, page| *first > from || matches!(page, Page::Requested { .. }));
        let is_needed = self.pages.range(..=from).next().is_none();
        if is_needed {
            self.request(now, from);
        }
        is_needed
    }

    fn request(&mut self, at: Mono, first: Slot) {
        let position = self.pages.len() as u64 + 1;
        self.pages.insert(first, Page::Requested { at, position });
    }

    /// Handles a reply, and returns its round-trip time if it was requested. The peer `has_more` slots.
    pub fn on_page(
        &mut self,
        now: Mono,
        (source, first): (NodeId, Slot),
        values: &[Value],
        has_more: bool,
        core: &mut Core<impl Probe>,
    ) -> Option<Span> {
        let is_own = self.source == Some(source) && !values.is_empty();
        let &Page::Requested { at, position } = self.pages.get(&first).filter(|_| is_own)? else {
            return None;
        };
        self.pages.remove(&first);
        if has_more {
            let bytes = values.iter().map(|value| value.0.len() as u64).sum();
            self.size.on_reply(
                (position, now - at),
                bytes,
                max_delay(&core.config),
                &mut core.probe,
            );
        }
        Some(now - at)
    }

    /// Buffers a requested page that follows a gap, and requests the gap after it, if there is one.
    pub fn keep_early(&mut self, now: Mono, first: Slot, values: Vec<Value>, fx: &mut Effects) {
        let end = Slot(first.0 + values.len() as u64);
        let has_gap = self
            .pages
            .range(first..)
            .next()
            .is_some_and(|(next, _)| *next > end);
        self.pages.insert(first, Page::Early(values));
        let has_room = self.pages.len() as u64 <= 2 * self.size.get();
        if let Some(source) = self.source.filter(|_| has_gap && has_room) {
            self.request(now, end);
            fx.send(source, Message::CatchUp { from: end });
        }
    }

    /// Appends to `values`, which start at `first`, the buffered pages that continue them.
    pub fn extend(&mut self, first: Slot, values: &mut Vec<Value>) {
        let end = |values: &[Value]| Slot(first.0 + values.len() as u64);
        let is_early = |page: &Page| matches!(page, Page::Early(_));
        while let Some((&start, _)) = self
            .pages
            .range(..=end(values))
            .find(|(_, page)| is_early(page))
            && let Some(Page::Early(page)) = self.pages.remove(&start)
        {
            let known = end(values).since(start) as usize;
            values.extend(page.into_iter().skip(known));
        }
    }

    /// Requests more pages of about `count` slots, between `from` and `target`.
    pub fn fill(&mut self, now: Mono, (from, target): (Slot, Slot), count: u64, fx: &mut Effects) {
        let count = std::mem::replace(&mut self.last_count, count).clamp(1, count);
        let Some(source) = self
            .source
            .filter(|_| self.size.get() > 1 && target.since(from) > count)
        else {
            return;
        };
        while (self.pages.len() as u64) < self.size.get() {
            let last = self.pages.last_key_value();
            let first = last.map_or(from, |(last, _)| from.max(Slot(last.0 + count - count / 8)));
            if first >= target {
                break;
            }
            self.request(now, first);
            fx.send(source, Message::CatchUp { from: first });
        }
    }

    /// The bytes of the buffered pages.
    pub fn buffered_bytes(&self) -> u64 {
        let values = self.pages.values().flat_map(|page| match page {
            Page::Early(values) => &values[..],
            Page::Requested { .. } => &[],
        });
        values.map(|value| value.0.len() as u64).sum()
    }
}
