//! The window of snapshot chunks that a download keeps in flight.

use std::collections::BTreeMap;

use synod_port::files::Bytes;

use crate::bugs::Bug;
use crate::probe::Probe;
use crate::replica::window_size::{MAX_REQUESTS, WindowSize};
use crate::time::{Mono, Span};

/// The chunks beyond the received prefix of a snapshot.
#[derive(Clone, Hash, Debug)]
pub(super) struct ChunkWindow {
    size: WindowSize,
    /// The length of the sender's chunks, which its configuration decides. At least 1.
    chunk_bytes: u64,
    /// By offset. A repeated request has no entry, because its round-trip time would be ambiguous.
    chunks: BTreeMap<u64, Chunk>,
}

#[derive(Clone, Hash, Debug)]
enum Chunk {
    Requested {
        at: Mono,
        /// The number of chunks in the window up to and including this one, at the request.
        position: u64,
    },
    /// The chunk has overtaken an earlier one.
    Early(Bytes),
}

impl Default for ChunkWindow {
    fn default() -> Self {
        Self {
            size: WindowSize::default(),
            chunk_bytes: 1,
            chunks: BTreeMap::new(),
        }
    }
}

impl ChunkWindow {
    /// Handles the chunk that continues the received prefix, and adapts the window so that chunks queue for at
    /// most `max_delay`. Returns the round-trip time, if it is known.
    pub(super) fn on_next_chunk(
        &mut self,
        offset: u64,
        bytes: &Bytes,
        now: Mono,
        max_delay: Span,
        probe: &mut impl Probe,
    ) -> Option<Span> {
        self.chunk_bytes = (bytes.len() as u64).max(1);
        let Chunk::Requested { at, position } = self.chunks.remove(&offset)? else {
            return None;
        };
        self.size
            .on_reply((position, now - at), self.chunk_bytes, max_delay, probe);
        Some(now - at)
    }

    /// Buffers a chunk that arrived before an earlier one, if it was requested.
    pub(super) fn on_early_chunk(
        &mut self,
        offset: u64,
        bytes: &Bytes,
        now: Mono,
        max_delay: Span,
        probe: &mut impl Probe,
    ) {
        if let Some(chunk) = self.chunks.get_mut(&offset)
            && let Chunk::Requested { at, position } =
                std::mem::replace(chunk, Chunk::Early(bytes.clone()))
        {
            self.size
                .on_reply((position, now - at), self.chunk_bytes, max_delay, probe);
        }
    }

    /// Removes and returns the buffered chunk that starts at `received`.
    pub(super) fn take_early(&mut self, received: u64, probe: &mut impl Probe) -> Option<Bytes> {
        self.chunks.retain(|offset, _| *offset >= received);
        let (offset, bytes) = self.chunks.iter().find_map(|(offset, chunk)| match chunk {
            Chunk::Early(bytes) => Some((*offset, bytes.clone())),
            Chunk::Requested { .. } => None,
        })?;
        if !probe.flip(Bug::EarlyChunkFillsGap, offset == received, true) {
            return None;
        }
        self.chunks.remove(&offset);
        Some(bytes)
    }

    /// Returns the offsets to request now, given the `received` prefix of `length` bytes.
    pub(super) fn fill(&mut self, received: u64, length: u64, now: Mono) -> Vec<u64> {
        self.chunks.retain(|offset, _| *offset >= received);
        let mut offsets = Vec::new();
        for position in 1..=self.size.get() {
            let offset = received + (position - 1) * self.chunk_bytes;
            // Chunks of another length, from an earlier source, may fill the window.
            let is_full = position > 1 && self.len() >= MAX_REQUESTS.get();
            if offset < length && !is_full && !self.chunks.contains_key(&offset) {
                let chunk = Chunk::Requested { at: now, position };
                self.chunks.insert(offset, chunk);
                offsets.push(offset);
            }
        }
        offsets
    }

    /// Gives up the requests in flight after a timeout, and shrinks the window to one chunk.
    pub(super) fn restart(&mut self) {
        self.size.restart();
        self.chunks
            .retain(|_, chunk| matches!(chunk, Chunk::Early(_)));
    }

    /// The number of chunks that are requested or buffered.
    pub(super) fn len(&self) -> u64 {
        self.chunks.len() as u64
    }

    /// The bytes of the buffered chunks.
    pub(super) fn buffered_bytes(&self) -> u64 {
        let bytes = self.chunks.values().map(|chunk| match chunk {
            Chunk::Early(bytes) => bytes.len() as u64,
            Chunk::Requested { .. } => 0,
        });
        bytes.sum()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    const MAX_DELAY: Span = Span(100);

    /// Transfers 200 chunks over a link with this round-trip latency, which takes `per_chunk` to
    /// carry one chunk. Returns the total time, and the longest round trip.
    fn transfer(latency: u64, per_chunk: u64) -> (u64, u64) {
        let (mut window, bytes) = (ChunkWindow::default(), Bytes::from([0; 10]));
        let mut in_flight = VecDeque::from([(0, 0)]);
        let (mut now, mut longest) = (0, 0);
        while let Some((offset, asked)) = in_flight.pop_front() {
            now = (asked + latency).max(now) + per_chunk;
            longest = longest.max(now - asked);
            window.on_next_chunk(offset, &bytes, Mono(now), MAX_DELAY, &mut ());
            let offsets = window.fill(offset + 10, 2_000, Mono(now));
            in_flight.extend(offsets.into_iter().map(|offset| (offset, now)));
            assert!(window.len() <= MAX_REQUESTS.get());
        }
        (now, longest)
    }

    #[test]
    fn window_hides_the_latency_of_a_fast_link() {
        for latency in [20, 200, 2000] {
            let (total, _) = transfer(latency, 1);
            assert!(total < 200 + 10 * latency, "{total}");
        }
    }

    #[test]
    fn window_keeps_the_queue_of_a_narrow_link_short() {
        for per_chunk in [10, 30, 60, 150] {
            let (_, longest) = transfer(1, per_chunk);
            assert!(
                longest <= 1 + per_chunk + MAX_DELAY.0.max(per_chunk),
                "{longest}"
            );
        }
    }

    #[test]
    fn only_requested_chunks_are_buffered_and_they_survive_a_timeout() {
        let (mut window, bytes) = (ChunkWindow::default(), Bytes::from([7; 10]));
        for offset in [0, 10] {
            window.on_next_chunk(offset, &bytes, Mono(0), MAX_DELAY, &mut ());
            window.fill(offset + 10, 100, Mono(0));
        }
        for offset in [30, 40] {
            window.on_early_chunk(offset, &bytes, Mono(0), MAX_DELAY, &mut ());
        }
        window.restart();
        let taken = [20, 30, 40].map(|received| window.take_early(received, &mut ()));
        assert_eq!(taken, [None, Some(bytes), None]);
    }
}
