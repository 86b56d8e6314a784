//! Fetching a snapshot from the peers, for a replica that needs compacted slots.
//!
//! The receiver drives the transfer. It requests each chunk by its offset, several at a time, and
//! the sender keeps no state for it beyond retaining the snapshot.

mod chunk_window;
mod download;

use crate::replica::prelude::*;
use crate::replica::window_size::{MAX_REQUESTS, max_delay};
use crate::roles::executor::snapshot_loader::SnapshotLoader;
use crate::snapshot::SnapshotChunk;
use crate::status::DownloadProgress;
use download::Download;

/// The snapshot that a replica is fetching, if there is one.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Downloads<M> {
    current: Option<Box<Download<M>>>,
}

/// What a replica must do about a chunk.
pub(crate) enum ChunkAction {
    /// The chunk continues the download.
    Append,
    /// Send this request to the chunk's sender.
    Ask(Message),
    /// The source lacks the snapshot, so ask the next peer.
    SkipSource,
}

impl<M: StreamingStateMachine> Downloads<M> {
    pub const NONE: Self = Self { current: None };

    #[inline]
    pub const fn is_running(&self) -> bool {
        self.current.is_some()
    }

    pub fn progress(&self) -> Option<DownloadProgress> {
        self.current.as_ref().map(|download| DownloadProgress {
            below: download.name.below,
            received_bytes: download.received,
            total_bytes: download.name.length,
        })
    }

    /// The received bytes that wait to be decoded.
    pub fn buffered_bytes(&self) -> u64 {
        let bytes = |it: &Download<M>| it.loader.pending_bytes() + it.window.buffered_bytes();
        self.current.as_deref().map_or(0, bytes)
    }

    /// Frees the partly loaded state of a download that the commit index `chosen` has reached.
    pub fn drop_below(&mut self, chosen: Slot) {
        self.current.take_if(|it| it.name.below <= chosen);
    }

    /// Returns the request with which a replica whose commit index is `from` starts or retries its
    /// catch-up: the next chunk of the download, or a plain catch-up request if there is no
    /// download or it has stalled.
    pub fn next_request(&mut self, from: Slot, peers: usize) -> Message {
        self.drop_below(from);
        match &mut self.current {
            Some(download) if !download.is_stalled(peers) => download.retry(),
            _ => Message::CatchUp { from },
        }
    }

    /// Continues a download from bytes that were saved before a restart. A download that has
    /// started since takes them only if it is of the same snapshot.
    pub fn resume(&mut self, saved: &SnapshotChunk, machine: &M) {
        let end = saved.at + saved.bytes.len() as u64;
        if end >= saved.of.length {
            return;
        }
        let download = &mut self.current;
        if saved.at == 0 {
            download.get_or_insert_with(|| Box::new(Download::new(saved.of, None)));
        }
        if let Some(download) = download
            && download.name == saved.of
            && (saved.at..end).contains(&download.received)
        {
            let known = usize::try_from(download.received - saved.at).expect("it is in `saved`");
            download.append(machine, &saved.bytes[known..]);
            (download.last_sender, download.unanswered) = (None, 0);
        }
    }

    /// Decides whether a chunk belongs to the download. The replica can ask `peers` peers.
    pub fn on_chunk(
        &mut self,
        now: Mono,
        from: NodeId,
        chunk: &SnapshotChunk,
        peers: usize,
        core: &mut Core<impl Probe>,
    ) -> Option<ChunkAction> {
        let (name, at, chosen) = (chunk.of, chunk.at, core.chosen_below());
        let is_obsolete = name.below <= chosen;
        let download = &mut self.current;
        let other = download.as_ref().filter(|known| known.name != name);
        let is_stalled = other.is_some_and(|known| known.is_stalled(peers));
        let is_other = other.is_some();
        if core.flip(Bug::SnapshotPartsMixed, is_other, false) {
            // The first chunk of another snapshot means that the sender lacks the snapshot being
            // downloaded. Only the current source is believed. Once the download has stalled,
            // possibly because replies arrive after the source has changed, any peer is believed.
            if at > 0 || (!is_stalled && core.chosen_log.source() != Some(from)) {
                return None;
            }
            if !is_stalled {
                return Some(ChunkAction::SkipSource);
            }
            if is_obsolete {
                return None;
            }
            // The peers may have been unreachable. Ask this peer for the rest before giving up.
            if let Some(partial) = download.as_mut().filter(|partial| !partial.is_last_chance) {
                (partial.unanswered, partial.is_last_chance) = (0, true);
                return Some(ChunkAction::Ask(self.next_request(chosen, peers)));
            }
            *download = None;
        }
        // A late chunk of a finished or abandoned download starts none.
        if is_obsolete || (at > 0 && download.is_none()) {
            return None;
        }
        let partial = download.get_or_insert_with(|| Box::new(Download::new(name, Some(from))));
        if at == partial.received {
            return Some(ChunkAction::Append);
        } else if at > partial.received {
            partial.window.on_early_chunk(
                at,
                &chunk.bytes,
                now,
                max_delay(&core.config),
                &mut core.probe,
            );
        } else if at == 0 && partial.is_stalled(peers) {
            // A plain catch-up request was answered with the same snapshot, so resume the download.
            partial.unanswered = 0;
            return Some(ChunkAction::Ask(partial.retry()));
        } else {
            core.chosen_log.on_duplicate_reply();
        }
        None
    }

    /// Notes a chunk that the replica cannot take yet. Returns whether it continues the download, which then
    /// has not stalled.
    pub fn on_deferred(&mut self, chunk: &SnapshotChunk) -> bool {
        let download = self.current.as_mut();
        let Some(download) = download.filter(|it| (it.name, it.received) == (chunk.of, chunk.at))
        else {
            return false;
        };
        (download.unanswered, download.is_last_chance) = (1, false);
        true
    }

    /// Adds the chunk that continues the download, and the early chunks that follow it. Then
    /// requests more chunks, or returns the complete snapshot unless its checksum is wrong.
    pub fn append(
        &mut self,
        now: Mono,
        from: NodeId,
        chunk: &SnapshotChunk,
        machine: &M,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) -> Option<SnapshotLoader<M>> {
        let (download, of, at) = (self.current.as_mut()?, chunk.of, chunk.at);
        let window = &mut download.window;
        let max_delay = max_delay(&core.config);
        if let Some(took) = window.on_next_chunk(at, &chunk.bytes, now, max_delay, &mut core.probe)
        {
            core.chosen_log.on_round_trip(took);
        }
        let (mut chunks, mut next) = (Vec::new(), Some(chunk.bytes.clone()));
        while let Some(chunk) = next {
            download.append(machine, &chunk);
            chunks.push(chunk);
            next = download
                .window
                .take_early(download.received, &mut core.probe);
        }
        (download.unanswered, download.is_last_chance) = (1, false);
        if download.last_sender.replace(from) != Some(from) {
            core.probe.fact(|| Fact::Resumed);
        }
        if download.received >= of.length {
            let download = self.current.take()?;
            let is_intact = core.flip(Bug::SnapshotPartsMixed, download.sum == of.sum, true);
            return is_intact.then_some(download.loader);
        }
        self.request_chunks(now, from, &core.probe, fx);
        let bytes = match &chunks[..] {
            [only] => only.clone(),
            several => several.concat().into(),
        };
        fx.part = Some(SnapshotChunk { of, at, bytes });
        None
    }

    /// Stops requesting chunks while the disk is behind with those received, and then resumes.
    pub fn throttle(&mut self, now: Mono, is_behind: bool, probe: &impl Probe, fx: &mut Effects) {
        if let Some(download) = &mut self.current
            && std::mem::replace(&mut download.is_throttled, is_behind)
            && let Some(source) = download.last_sender
        {
            self.request_chunks(now, source, probe, fx);
        }
    }

    /// Fills the download's window with requests to `source`.
    fn request_chunks(&mut self, now: Mono, source: NodeId, probe: &impl Probe, fx: &mut Effects) {
        let download = self.current.as_mut();
        let Some(download) = download.filter(|download| !download.is_throttled) else {
            return;
        };
        let (received, length) = (download.received, download.name.length);
        for at in download.window.fill(received, length, now) {
            fx.send(source, download.request(at));
        }
        // The next chunk is requested even if chunks from an earlier source fill the window.
        contract!(
            probe,
            ChunkWindowIsBounded,
            download.window.len() <= 2 * MAX_REQUESTS.get(),
            "{} chunks of a snapshot are requested or buffered, but the window is {}",
            download.window.len(),
            MAX_REQUESTS.get()
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_value::KeyValue;
    use crate::snapshot::SnapshotId;

    #[test]
    fn stalled_download_falls_back_to_catch_up() {
        let name = SnapshotId {
            below: Slot(9),
            length: 10,
            sum: 0,
        };
        let mut download = Download::new(name, Some(NodeId(1)));
        download.append(&KeyValue::new(), &[1]);
        let current = Some(Box::new(download));
        let mut downloads = Downloads { current };
        let more = Message::FetchSnapshot {
            below: Slot(9),
            at: 1,
        };
        for _ in 0..8 {
            assert_eq!(downloads.next_request(Slot(2), 2), more);
        }
        let catch_up = Message::CatchUp { from: Slot(2) };
        assert_eq!(downloads.next_request(Slot(2), 2), catch_up);
    }
}
