//! Compaction: taking snapshots, dropping the values that they cover, and transferring a snapshot
//! to a replica that needs compacted slots.
//!
//! A local or fetched snapshot takes effect only once it is durable. Until then, no value is
//! dropped and the snapshot is not installed. The exception is a snapshot that is fetched during a
//! log repair, which is installed in memory at once.

use synod_port::files::Bytes;

use super::Replica;
use super::snapshots::{Download, RetainedSnapshot};
use crate::bugs::Bug;
use crate::codec::Malformed;
use crate::command::Value;
use crate::contract;
use crate::effects::{Destination, Effects};
use crate::fact::Fact;
use crate::ids::{NodeId, Slot};
use crate::io::Halt;
use crate::message::Message;
use crate::probe::Probe;
use crate::roles::executor::Executor;
use crate::snapshot::{Snapshot, SnapshotChunk, SnapshotId};
use crate::state_machine::StateMachine;
use crate::time::Mono;

impl<M: StateMachine, P: Probe> Replica<M, P> {
    /// Counts an applied value and returns whether a snapshot is due after it. The result depends
    /// only on the log, so all replicas take snapshots at the same slots.
    pub(super) fn count_for_snapshot(&mut self, value: &Value) -> bool {
        let below = self.executor.applied_below();
        let (slots, bytes) = (self.config.snapshot_slots, self.config.snapshot_bytes);
        self.snapshots.applied_bytes += value.0.len() as u64;
        let is_due = (slots > 0 && below.0.is_multiple_of(slots))
            || (bytes > 0 && self.snapshots.applied_bytes >= bytes);
        if is_due {
            self.snapshots.applied_bytes = 0;
            self.superseded.reset();
        }
        is_due
    }

    /// Takes an extra snapshot now. Does nothing if the newest snapshot is up to date, another is
    /// in progress, or the log is being repaired.
    pub fn on_snapshot(&mut self, fx: &mut Effects) {
        let newest = self.snapshots.durable.back();
        if newest.is_none_or(|newest| newest.name.below < self.executor.applied_below()) {
            self.take_snapshot(fx);
        }
    }

    /// Handles corruption that a snapshot of all slots below `below` will make obsolete.
    pub(crate) fn on_corruption(&mut self, below: Slot, fx: &mut Effects) {
        // A snapshot that is already being saved may depend on the corrupt file.
        let was_saving = self.is_saving();
        self.take_snapshot(fx);
        if was_saving || self.pending_snapshot_index().unwrap_or_default() < below {
            self.snapshots.replacement_index = self.snapshots.replacement_index.max(Some(below));
        }
    }

    /// Takes the snapshot that replaces corrupt data, once enough slots are applied.
    pub(super) fn take_replacement_snapshot(&mut self, fx: &mut Effects) {
        let applied = self.executor.applied_below();
        if self
            .snapshots
            .replacement_index
            .is_some_and(|below| below <= applied)
        {
            self.take_snapshot(fx);
        }
    }

    /// Starts a snapshot, unless another is in progress or the log is being repaired.
    pub(super) fn take_snapshot(&mut self, fx: &mut Effects) {
        // Any durable snapshot ends a repair, so take none while repairing.
        if !self.awaits_snapshot() && self.repair.is_none() {
            self.start_snapshot(fx);
        }
    }

    /// Starts a snapshot of the applied state.
    pub(super) fn start_snapshot(&mut self, fx: &mut Effects) {
        self.frozen = Some(self.executor.freeze(&mut self.probe));
        self.continue_snapshot(fx);
    }

    /// Serialises about `message_bytes` more of the snapshot in progress, so that a large state
    /// does not block other work. At the end, logs the commit index and saves the snapshot. If the
    /// snapshot is corrupted later, the previous snapshot and the log can then restore the same
    /// state.
    pub(super) fn continue_snapshot(&mut self, fx: &mut Effects) {
        self.bug_unfrozen_snapshot();
        let max_bytes = self.config.message_bytes as usize;
        let Some(frozen) = self.frozen.take_if(|frozen| frozen.write(max_bytes)) else {
            return;
        };
        let snapshot = frozen.snapshot();
        contract!(
            self.probe,
            SnapshotRestoresState,
            self.load_snapshot(&snapshot.state)
                .is_ok_and(|loaded| frozen.matches(&loaded)),
            "loading the snapshot at slot {} does not restore the state from which it was taken",
            snapshot.below
        );
        let applied = self.executor.applied_below();
        // On a full disk a needless record could begin a segment, and so make another snapshot due.
        let is_needless = self.is_low_on_space() && self.logged_chosen >= applied;
        if self.repair.is_none() && !is_needless {
            self.log_commit_index(applied, fx);
        }
        self.save_snapshot(snapshot.clone(), fx);
    }

    /// The first slot after the snapshot that is being serialised or saved, if there is such a
    /// snapshot.
    fn pending_snapshot_index(&self) -> Option<Slot> {
        let saving = self.snapshots.saving.as_ref();
        let saving = saving.map(|saving| saving.name.below);
        let frozen = self.frozen.as_ref();
        frozen.map(|frozen| frozen.snapshot().below).or(saving)
    }

    /// Asks the disk to make `snapshot` durable, in place of any snapshot in progress.
    pub(super) fn save_snapshot(&mut self, snapshot: Snapshot, fx: &mut Effects) {
        let chosen = self.learner.chosen_below();
        contract!(
            self.probe,
            LocalSnapshotIsNotInterrupted,
            !self.awaits_snapshot() || snapshot.below > chosen,
            "a local snapshot at slot {} replaces a snapshot that is still being written",
            snapshot.below
        );
        self.frozen = None;
        let wanted = &mut self.snapshots.replacement_index;
        wanted.take_if(|below| *below <= snapshot.below);
        self.snapshots.saving = Some(snapshot.clone().into());
        fx.snapshot = Some(snapshot);
    }

    /// Handles the news that the snapshot of all slots below `below` is durable.
    pub fn on_saved(&mut self, now: Mono, below: Slot, fx: &mut Effects) {
        let saving = &mut self.snapshots.saving;
        let Some(saved) = saving.take_if(|saving| saving.name.below == below) else {
            return;
        };
        let chosen = self.learner.chosen_below();
        if self.flip(Bug::InstallOlderSnapshot, below > chosen, below != chosen) {
            self.install_snapshot(now, &saved.snapshot, fx);
        } else if self.logged_chosen < below && self.has_unlogged_values() {
            self.log_installed(below, fx);
        } else if self.logged_chosen < below && self.repair.is_none() {
            // The snapshot was fetched, but catch-up has meanwhile logged the same slots.
            self.log_commit_index(below, fx);
        }
        self.retain_snapshot(saved.snapshot);
        self.end_repair();
        self.activate_era(now, fx);
        self.take_replacement_snapshot(fx);
    }

    /// Retains `snapshot` for peers, and drops the values that no retained snapshot needs.
    pub(super) fn retain_snapshot(&mut self, snapshot: Snapshot) {
        let kept_from = self.snapshots.retain(snapshot);
        let kept_from = self.bug_snapshot_restart_loop(kept_from);
        self.chosen_log.compact_below(kept_from);
    }

    /// Replaces the applied state with a snapshot that is ahead of the commit index.
    pub(super) fn install_snapshot(&mut self, now: Mono, snapshot: &Snapshot, fx: &mut Effects) {
        let Ok(executor) = self.load_snapshot(&snapshot.state) else {
            return;
        };
        contract!(
            self.probe,
            NoInstallDuringSnapshotWrite,
            !self.awaits_snapshot(),
            "the snapshot at slot {} is installed while another snapshot is being written",
            snapshot.below
        );
        let (below, chosen) = (snapshot.below, self.learner.chosen_below());
        contract!(
            self.probe,
            InstalledSnapshotIsNewer,
            below > chosen,
            "the installed snapshot at slot {below} is not ahead of the commit index {chosen}"
        );
        // Another leader must have chosen the slots that this replica lacks.
        self.step_down(now, fx);
        self.executor = executor;
        self.snapshots.applied_bytes = 0;
        self.learner.skip_to(below, &mut self.probe);
        self.chosen_log.restart(below);
        self.acceptor.truncate_below(below, &mut self.probe);
        self.bug_install_resets_promise();
        self.log_installed(below, fx);
        let state = self.executor.digest();
        self.probe.fact(|| Fact::Installed { below, state });
        self.apply_chosen(now, fx);
        self.request_catch_up(now, fx);
    }

    /// Deserialises the state in a snapshot.
    pub(super) fn load_snapshot(&self, state: &[u8]) -> Result<Executor<M>, Malformed> {
        let loaded = Executor::load(state, self.config.sessions as usize, self.executor.salt())?;
        match loaded.membership() {
            Some(it) if it.version > self.options.max_version => {
                Err(Malformed::Unknown("cluster version"))
            }
            _ => Ok(loaded),
        }
    }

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
        let first = usize::try_from(at).expect("the offset is within a snapshot in memory");
        let max_bytes = self.config.message_bytes as usize;
        let bytes = held.read_chunk(first, max_bytes, &mut self.probe);
        let SnapshotId { below, length, sum } = held.name;
        let part = Message::SnapshotPart {
            below,
            length,
            sum,
            at,
            bytes,
        };
        fx.sends.push((Destination::One(to), part));
    }

    /// Resumes a snapshot download from `bytes`, which were saved before a restart. A download that
    /// has started since is replaced only if it is a shorter prefix of the same snapshot.
    pub(crate) fn resume_download(&mut self, name: SnapshotId, bytes: Vec<u8>) {
        let is_needed = name.below > self.learner.chosen_below();
        let is_part = (bytes.len() as u64) < name.length;
        let download = self.snapshots.download.as_ref();
        let is_more =
            download.is_none_or(|other| other.name == name && other.bytes.len() < bytes.len());
        if is_needed && is_part && is_more {
            self.snapshots.download = Some(Download {
                name,
                bytes,
                last_sender: None,
                unanswered: 0,
                is_last_chance: false,
            });
        }
    }

    /// Adds a chunk to the snapshot download, and then requests the next chunk or saves the
    /// snapshot.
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
        if below <= chosen || self.pending_snapshot_index().is_some_and(takes_precedence) {
            return;
        }
        let name = SnapshotId { below, length, sum };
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
            // The peers may have been unreachable. Ask this peer for the rest before giving up.
            if let Some(partial) = download.as_mut().filter(|partial| !partial.is_last_chance) {
                (partial.unanswered, partial.is_last_chance) = (0, true);
                let request = self.snapshots.next_request(chosen, peers);
                return fx.sends.push((Destination::One(from), request));
            }
            *download = None;
        }
        let partial = download.get_or_insert_with(|| Download {
            name,
            bytes: Vec::new(),
            last_sender: Some(from),
            unanswered: 0,
            is_last_chance: false,
        });
        if at != partial.bytes.len() as u64 {
            // A plain catch-up request was answered with the same snapshot, so resume the download.
            if at == 0 && partial.is_stalled(peers) {
                partial.unanswered = 0;
                let request = self.snapshots.next_request(chosen, peers);
                fx.sends.push((Destination::One(from), request));
            }
            return;
        }
        (partial.unanswered, partial.is_last_chance) = (0, false);
        partial.bytes.extend_from_slice(bytes);
        if partial.last_sender.replace(from) != Some(from) {
            self.probe.fact(|| Fact::Resumed);
        }
        self.chosen_log.continue_with_source(from, now);
        if (partial.bytes.len() as u64) < length {
            let request = self.snapshots.next_request(chosen, peers);
            fx.sends.push((Destination::One(from), request));
            let (of, bytes) = (name, bytes.clone());
            fx.part = Some(SnapshotChunk { of, at, bytes });
            return;
        }
        let snapshot = Snapshot::new(below, std::mem::take(&mut partial.bytes));
        *download = None;
        let is_intact = snapshot.sum == sum;
        if self.flip(Bug::SnapshotPartsMixed, is_intact, true) {
            if self.load_snapshot(&snapshot.state).is_err() {
                // The checksum matches, so a newer state machine may have written the snapshot.
                fx.halt = Some(Halt::SnapshotForeign);
                return;
            }
            self.bug_crash_mid_install(below, fx);
            if self.repair.is_some() {
                self.install_snapshot(now, &snapshot, fx);
                self.retain_snapshot(snapshot);
            } else {
                self.save_snapshot(snapshot, fx);
            }
        }
    }
}
