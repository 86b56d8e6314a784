//! Snapshot transfer: sending a snapshot to a replica that needs compacted slots, and fetching one.
//!
//! The receiver drives the transfer. It requests each chunk by its offset, several at a time, and
//! the sender keeps no state for it beyond retaining the snapshot.

use synod_port::files::Bytes;

use super::Replica;
use super::chunk_window::MAX_WINDOW_CHUNKS;
use super::download::Download;
use super::snapshot_write::SnapshotWrite;
use super::snapshots::{RetainedSnapshot, Storage};
use crate::bugs::Bug;
use crate::contract;
use crate::effects::{Destination, Effects};
use crate::fact::Fact;
use crate::ids::{NodeId, Slot};
use crate::io::Halt;
use crate::message::Message;
use crate::probe::Probe;
use crate::snapshot::{SnapshotChunk, SnapshotId};
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

impl From<SnapshotChunk> for Message {
    fn from(SnapshotChunk { of, at, bytes }: SnapshotChunk) -> Self {
        let SnapshotId { below, length, sum } = of;
        Self::SnapshotPart {
            below,
            length,
            sum,
            at,
            bytes,
        }
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Sends the chunk at offset `at` of the snapshot of all slots below `below`. If that snapshot
    /// is gone, offers the newest instead.
    pub(super) fn send_snapshot(&mut self, to: NodeId, below: Slot, at: u64, fx: &mut Effects) {
        let partial = |held: &RetainedSnapshot| held.name.below == below && at < held.name.length;
        match self.snapshots.durable.iter().position(partial) {
            Some(held) => self.send_chunk(to, held, at, fx),
            None => self.offer_snapshot(to, fx),
        }
    }

    /// Sends the first chunk of the newest snapshot.
    pub(super) fn offer_snapshot(&mut self, to: NodeId, fx: &mut Effects) {
        if let Some(newest) = self.snapshots.durable.len().checked_sub(1) {
            self.send_chunk(to, newest, 0, fx);
        }
    }

    fn send_chunk(&mut self, to: NodeId, held: usize, at: u64, fx: &mut Effects) {
        let held = &mut self.snapshots.durable[held];
        held.on_fetch(&mut self.probe);
        let of = held.name;
        let Some(snapshot) = &held.content else {
            return self.snapshots.chunk_requests.push((to, of, at));
        };
        let first = usize::try_from(at).expect("the offset is within a snapshot in memory");
        let rest = &snapshot.state[first..];
        let bytes = rest[..rest.len().min(self.config.message_bytes as usize)].into();
        let chunk = SnapshotChunk { of, at, bytes };
        fx.sends.push((Destination::One(to), chunk.into()));
    }

    /// Handles a chunk from a peer: decides whether it belongs to the snapshot download, and if so
    /// adds it.
    #[expect(
        clippy::too_many_arguments,
        reason = "the arguments are the fields of the message"
    )]
    pub(super) fn on_snapshot_part(
        &mut self,
        now: Mono,
        from: NodeId,
        below: Slot,
        (length, sum): (u64, u32),
        at: u64,
        bytes: &Bytes,
        fx: &mut Effects,
    ) {
        let chosen = self.learner.chosen_below();
        // Ignore the chunk while another snapshot is in progress, if that snapshot is ahead of the
        // commit index, ends a repair (it must be the newest at that time), or has to free disk
        // space first.
        let takes_precedence =
            |awaited: Slot| self.repair.is_some() || self.is_low_on_space() || awaited > chosen;
        if self.pending_snapshot_index().is_some_and(takes_precedence) {
            return;
        }
        let name = SnapshotId { below, length, sum };
        let is_obsolete = below <= chosen;
        let peers = self.catch_up_sources().len();
        let download = &mut self.snapshots.download;
        let other = download.as_ref().filter(|known| known.name != name);
        let is_stalled = other.is_some_and(|known| known.is_stalled(peers));
        let is_other = other.is_some();
        if self.probe.flip(Bug::SnapshotPartsMixed, is_other, false) {
            // The first chunk of another snapshot means that the sender lacks the snapshot being
            // downloaded. Only the current source is believed. Once the download has stalled,
            // possibly because replies arrive after the source has changed, any peer is believed.
            if at > 0 || (!is_stalled && self.chosen_log.source() != Some(from)) {
                return;
            }
            if !is_stalled {
                self.chosen_log.skip_source(now);
                return self.request_catch_up(now, fx);
            }
            if is_obsolete {
                return;
            }
            // The peers may have been unreachable. Ask this peer for the rest before giving up.
            if let Some(partial) = download.as_mut().filter(|partial| !partial.is_last_chance) {
                (partial.unanswered, partial.is_last_chance) = (0, true);
                let request = self.snapshots.next_request(chosen, peers);
                return fx.sends.push((Destination::One(from), request));
            }
            *download = None;
        }
        // A late chunk of a finished or abandoned download starts none.
        if is_obsolete || (at > 0 && download.is_none()) {
            return;
        }
        let partial = download.get_or_insert_with(|| Box::new(Download::new(name, Some(from))));
        if at == partial.received {
            self.on_next_chunk(now, from, name, bytes, fx);
        } else if at > partial.received {
            partial.window.on_early_chunk(at, bytes);
        } else if at == 0 && partial.is_stalled(peers) {
            // A plain catch-up request was answered with the same snapshot, so resume the download.
            partial.unanswered = 0;
            fx.sends.push((Destination::One(from), partial.retry()));
        }
    }

    /// Adds the chunk that continues the download, and the early chunks that follow it. Then
    /// requests more chunks, or completes the download.
    fn on_next_chunk(
        &mut self,
        now: Mono,
        from: NodeId,
        of: SnapshotId,
        bytes: &Bytes,
        fx: &mut Effects,
    ) {
        // Chunks must delay neither a heartbeat by much of an election timeout, nor each other
        // until they are requested again.
        let max_delay = Span(self.config.election_min.0 / 3).min(self.config.retransmit);
        let Some(download) = &mut self.snapshots.download else {
            return;
        };
        let (at, probe) = (download.received, &mut self.probe);
        download
            .window
            .on_next_chunk(at, bytes, now, max_delay, probe);
        let (mut chunks, mut next) = (Vec::new(), Some(bytes.clone()));
        while let Some(chunk) = next {
            download.append(self.executor.machine(), &chunk);
            chunks.push(chunk);
            next = download.window.take_early(download.received, probe);
        }
        (download.unanswered, download.is_last_chance) = (1, false);
        if download.last_sender.replace(from) != Some(from) {
            probe.fact(|| Fact::Resumed);
        }
        self.chosen_log.continue_with_source(from, now);
        if download.received >= of.length {
            return self.complete_download(now, of, fx);
        }
        self.request_chunks(now, from, fx);
        let bytes = match &chunks[..] {
            [only] => only.clone(),
            several => several.concat().into(),
        };
        fx.part = Some(SnapshotChunk { of, at, bytes });
    }

    /// Fills the download's window with requests to `source`.
    pub(super) fn request_chunks(&mut self, now: Mono, source: NodeId, fx: &mut Effects) {
        let download = self.snapshots.download.as_mut();
        let Some(download) = download.filter(|download| !download.is_throttled) else {
            return;
        };
        let (received, length) = (download.received, download.name.length);
        for at in download.window.fill(received, length, now) {
            fx.sends
                .push((Destination::One(source), download.request(at)));
        }
        // The next chunk is requested even if chunks from an earlier source fill the window.
        contract!(
            self.probe,
            ChunkWindowIsBounded,
            download.window.len() <= 2 * MAX_WINDOW_CHUNKS,
            "{} chunks of a snapshot are requested or buffered, but the window is {MAX_WINDOW_CHUNKS}",
            download.window.len()
        );
    }

    /// Saves or installs the downloaded snapshot `name`, unless its checksum is wrong.
    fn complete_download(&mut self, now: Mono, name: SnapshotId, fx: &mut Effects) {
        let Some(download) = self.snapshots.download.take() else {
            return;
        };
        if !self.flip(Bug::SnapshotPartsMixed, download.sum == name.sum, true) {
            return;
        }
        let Ok(loaded) = self.finish_loading(download.loader) else {
            // The checksum matches, so a newer state machine may have written the snapshot.
            fx.halt = Some(Halt::SnapshotForeign);
            return;
        };
        self.bug_crash_mid_install(name.below, fx);
        if self.repair.is_none() {
            let write = SnapshotWrite::fetched(loaded, &mut self.probe);
            return self.begin_snapshot_write(write, fx);
        }
        let is_in_memory = self.snapshots.storage == Storage::Memory;
        let content = is_in_memory.then(|| loaded.save(&mut self.probe));
        self.install_snapshot(now, name.below, loaded, fx);
        self.retain_snapshot(content.as_ref().map_or(name, |it| it.id()), content);
    }
}
