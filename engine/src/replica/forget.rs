//! Snapshots: when one is taken, what may be forgotten then, and how a replica that lags behind what the
//! others still know gets one.
//!
//! A snapshot counts once it is durable, a fetched one as well as one's own: before that nothing is
//! forgotten, and nothing is installed.

use synod_port::files::Bytes;

use super::Replica;
use super::snapshots::{Download, Held};
use crate::bugs::Bug;
use crate::codec::Malformed;
use crate::command::Value;
use crate::contract;
use crate::effects::{Effects, To};
use crate::fact::Fact;
use crate::ids::{NodeId, Slot};
use crate::io::Halt;
use crate::message::Message;
use crate::probe::Probe;
use crate::roles::executor::Executor;
use crate::snapshot::{Name, Part, Snapshot};
use crate::state_machine::StateMachine;
use crate::time::Mono;

impl<M: StateMachine, P: Probe> Replica<M, P> {
    /// Counts a value that was applied, and says whether a snapshot is due behind it: at the same slots on
    /// all replicas, whenever they apply them.
    pub(super) fn count_for_snapshot(&mut self, value: &Value) -> bool {
        let below = self.executor.applied_below();
        let (slots, bytes) = (self.config.snapshot_slots, self.config.snapshot_bytes);
        self.snapshots.applied += value.0.len() as u64;
        let is_due = (slots > 0 && below.0.is_multiple_of(slots))
            || (bytes > 0 && self.snapshots.applied >= bytes);
        if is_due {
            self.snapshots.applied = 0;
            self.overruled.forget();
        }
        is_due
    }

    /// A snapshot is wanted now, beside those that are due.
    pub fn on_snapshot(&mut self, fx: &mut Effects) {
        let newest = self.snapshots.durable.back();
        if newest.is_none_or(|newest| newest.name.below < self.executor.applied_below()) {
            self.take_snapshot(fx);
        }
    }

    /// Something is damaged that a snapshot of all slots below this one makes up for.
    pub(crate) fn on_damage(&mut self, below: Slot, fx: &mut Effects) {
        // One that is on its way to the disk already may rest on what is damaged.
        let late = self.is_saving();
        self.take_snapshot(fx);
        if late || self.awaited().unwrap_or_default() < below {
            self.snapshots.wanted = self.snapshots.wanted.max(Some(below));
        }
    }

    /// Takes the snapshot that is wanted, once it does without what is damaged.
    pub(super) fn make_up_for_damage(&mut self, fx: &mut Effects) {
        let applied = self.executor.applied_below();
        if self.snapshots.wanted.is_some_and(|below| below <= applied) {
            self.take_snapshot(fx);
        }
    }

    /// Takes a snapshot, unless one is to become durable already.
    pub(super) fn take_snapshot(&mut self, fx: &mut Effects) {
        // One that is durable says that nothing is lost.
        if !self.awaits_snapshot() && self.lost.is_none() {
            self.freeze(fx);
        }
    }

    /// Begins a snapshot of what is applied.
    pub(super) fn freeze(&mut self, fx: &mut Effects) {
        self.frozen = Some(self.executor.freeze(&mut self.probe));
        self.write_down(fx);
    }

    /// Writes down as much of a state as goes into a message. A large one takes many steps, and others come
    /// between them. At its end the log says as much as the snapshot does: if that is damaged one day, the one
    /// before and the log make up for it.
    pub(super) fn write_down(&mut self, fx: &mut Effects) {
        self.bug_unfrozen_snapshot();
        let most = self.config.message_bytes as usize;
        let Some(frozen) = self.frozen.take_if(|frozen| frozen.write(most)) else {
            return;
        };
        let snapshot = frozen.snapshot();
        contract!(
            self.probe,
            SnapshotRestoresState,
            self.load(&snapshot.state)
                .is_ok_and(|loaded| frozen.is_where(&loaded)),
            "loading the snapshot at slot {} does not restore the state from which it was taken",
            snapshot.below
        );
        let applied = self.executor.applied_below();
        // On a full disk a needless record could begin a segment, and so make another snapshot due.
        let is_needless = self.is_low_on_space() && self.logged_chosen >= applied;
        if self.lost.is_none() && !is_needless {
            self.log_chosen(applied, fx);
        }
        self.save(snapshot.clone(), fx);
    }

    /// The snapshot that is to become durable is of all slots below this one.
    fn awaited(&self) -> Option<Slot> {
        let saving = self.snapshots.saving.as_ref();
        let saving = saving.map(|saving| saving.name.below);
        let frozen = self.frozen.as_ref();
        frozen.map(|frozen| frozen.snapshot().below).or(saving)
    }

    pub(super) fn save(&mut self, snapshot: Snapshot, fx: &mut Effects) {
        let chosen = self.learner.chosen_below();
        contract!(
            self.probe,
            LocalSnapshotIsNotInterrupted,
            !self.awaits_snapshot() || snapshot.below > chosen,
            "a local snapshot at slot {} replaces a snapshot that is still being written",
            snapshot.below
        );
        self.frozen = None;
        let wanted = &mut self.snapshots.wanted;
        wanted.take_if(|below| *below <= snapshot.below);
        self.snapshots.saving = Some(snapshot.clone().into());
        fx.snapshot = Some(snapshot);
    }

    /// The snapshot of all slots below is durable.
    pub fn on_saved(&mut self, now: Mono, below: Slot, fx: &mut Effects) {
        let saving = &mut self.snapshots.saving;
        let Some(saved) = saving.take_if(|saving| saving.name.below == below) else {
            return;
        };
        let chosen = self.learner.chosen_below();
        if self.flip(Bug::InstallOlderSnapshot, below > chosen, below != chosen) {
            self.install(now, &saved.snapshot, fx);
        } else if self.logged_chosen < below && self.has_unlogged_values() {
            self.log_installed(below, fx);
        } else if self.logged_chosen < below && self.lost.is_none() {
            // It was fetched, and values that came meanwhile do as well.
            self.log_chosen(below, fx);
        }
        self.keep(saved.snapshot);
        self.end_repair();
        self.make_up_for_damage(fx);
    }

    pub(super) fn keep(&mut self, snapshot: Snapshot) {
        let kept_from = self.snapshots.keep(snapshot);
        let kept_from = self.bug_snapshot_restart_loop(kept_from);
        self.librarian.forget_below(kept_from);
    }

    /// Goes on from a snapshot of a peer.
    pub(super) fn install(&mut self, now: Mono, snapshot: &Snapshot, fx: &mut Effects) {
        let Ok(executor) = self.load(&snapshot.state) else {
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
        // It lags, so others have led.
        self.step_down(now, fx);
        self.executor = executor;
        self.snapshots.applied = 0;
        self.learner.skip_to(below, &mut self.probe);
        self.librarian.restart(below);
        self.acceptor.forget_below(below, &mut self.probe);
        self.bug_install_resets_promise();
        self.log_installed(below, fx);
        let state = self.executor.digest();
        self.probe.fact(|| Fact::Installed { below, state });
        self.advance(now, fx);
        self.fetch(now, fx);
    }

    pub(super) fn load(&self, state: &[u8]) -> Result<Executor<M>, Malformed> {
        Executor::load(state, self.config.sessions as usize, self.executor.salt())
    }

    /// Goes on with a snapshot that was begun, from a byte on; if it is gone, begins with the newest.
    pub(super) fn send_snapshot(&mut self, to: NodeId, below: Slot, at: u64, fx: &mut Effects) {
        let begun = |held: &Held| held.name.below == below && at < held.name.length;
        match self.snapshots.durable.iter().position(begun) {
            Some(held) => self.send_part(to, held, at, fx),
            None => self.offer_snapshot(to, fx),
        }
    }

    /// Sends the beginning of the newest snapshot.
    pub(super) fn offer_snapshot(&mut self, to: NodeId, fx: &mut Effects) {
        if let Some(newest) = self.snapshots.durable.len().checked_sub(1) {
            self.send_part(to, newest, 0, fx);
        }
    }

    fn send_part(&mut self, to: NodeId, held: usize, at: u64, fx: &mut Effects) {
        let held = &mut self.snapshots.durable[held];
        let first = usize::try_from(at).expect("it is below the length of what is in memory");
        let most = self.config.message_bytes as usize;
        let bytes = held.lend(first, most, &mut self.probe);
        let Name { below, length, sum } = held.name;
        let part = Message::SnapshotPart {
            below,
            length,
            sum,
            at,
            bytes,
        };
        fx.sends.push((To::One(to), part));
    }

    /// A peer was sending this snapshot when the node stopped, and these are its first bytes. It may have begun
    /// to come anew meanwhile.
    pub(crate) fn on_begun(&mut self, name: Name, bytes: Vec<u8>) {
        let is_needed = name.below > self.learner.chosen_below();
        let is_part = (bytes.len() as u64) < name.length;
        let download = self.snapshots.download.as_ref();
        let is_more =
            download.is_none_or(|other| other.name == name && other.bytes.len() < bytes.len());
        if is_needed && is_part && is_more {
            self.snapshots.download = Some(Download {
                name,
                bytes,
                by: None,
                asked: 0,
                is_last_chance: false,
            });
        }
    }

    #[expect(
        clippy::too_many_arguments,
        reason = "the fields of a part, taken apart by the caller"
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
        // The one that ends a repair is the newest when it does.
        // On a full disk, the local one makes room for the peer's.
        let later =
            |awaited: Slot| self.lost.is_some() || self.is_low_on_space() || awaited > chosen;
        if below <= chosen || self.awaited().is_some_and(later) {
            return;
        }
        let name = Name { below, length, sum };
        let peers = self.config.peers().count();
        let download = &mut self.snapshots.download;
        let other = download.as_ref().filter(|known| known.name != name);
        let in_vain = other.is_some_and(|known| known.is_in_vain(peers));
        let is_other = other.is_some();
        if self.probe.flip(Bug::SnapshotPartsMixed, is_other, false) {
            // Only who is asked at present can say that it has no more of the one that was begun. Once all were
            // asked in vain, perhaps because their answers come later than the next question, anybody can.
            if at > 0 || (!in_vain && self.librarian.source() != Some(from)) {
                return;
            }
            if !in_vain {
                self.librarian.pass_on(now);
                return self.fetch(now, fx);
            }
            // Perhaps nobody was within reach. Who answers now is asked for the rest of it first.
            if let Some(begun) = download.as_mut().filter(|begun| !begun.is_last_chance) {
                (begun.asked, begun.is_last_chance) = (0, true);
                let more = self.snapshots.question(chosen, peers);
                return fx.sends.push((To::One(from), more));
            }
            *download = None;
        }
        let begun = download.get_or_insert_with(|| Download {
            name,
            bytes: Vec::new(),
            by: Some(from),
            asked: 0,
            is_last_chance: false,
        });
        if at != begun.bytes.len() as u64 {
            // Who was asked for whatever helps offers this one again.
            if at == 0 && begun.is_in_vain(peers) {
                begun.asked = 0;
                let more = self.snapshots.question(chosen, peers);
                fx.sends.push((To::One(from), more));
            }
            return;
        }
        (begun.asked, begun.is_last_chance) = (0, false);
        begun.bytes.extend_from_slice(bytes);
        if begun.by.replace(from) != Some(from) {
            self.probe.fact(|| Fact::Resumed);
        }
        self.librarian.stay(from, now);
        if (begun.bytes.len() as u64) < length {
            let more = self.snapshots.question(chosen, peers);
            fx.sends.push((To::One(from), more));
            let (of, bytes) = (name, bytes.clone());
            fx.part = Some(Part { of, at, bytes });
            return;
        }
        let snapshot = Snapshot::new(below, std::mem::take(&mut begun.bytes));
        *download = None;
        let sound = snapshot.sum == sum;
        if self.flip(Bug::SnapshotPartsMixed, sound, true) {
            if self.load(&snapshot.state).is_err() {
                // It is what the peer has. A newer state machine may have written it.
                fx.halt = Some(Halt::SnapshotForeign);
                return;
            }
            self.bug_crash_mid_install(below, fx);
            if self.lost.is_some() {
                self.install(now, &snapshot, fx);
                self.keep(snapshot);
            } else {
                self.save(snapshot, fx);
            }
        }
    }
}
