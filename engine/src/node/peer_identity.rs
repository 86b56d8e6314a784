//! Checks the incarnation in a peer's frame: it must not be from an earlier boot, from a founder's
//! disk that was formatted again, or from an old copy of a disk.

use super::{Body, Node, injected};
use crate::control::Control;
use crate::effects::Destination;
use crate::ids::{Incarnation, NodeId};
use crate::io::Sink;
use crate::membership::Generation;
use crate::probe::Probe;
use crate::record::Record;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Whether the node takes frames with this incarnation from `peer`. Counts a refusal.
    #[inline]
    pub(super) fn admits_peer(
        &mut self,
        now: Mono,
        peer: NodeId,
        incarnation: Incarnation,
    ) -> bool {
        self.latest_incarnation(peer) == Some(incarnation)
            || self.admits_new_incarnation(now, peer, incarnation)
    }

    /// Passes a well-formed frame to the boot exchange. Returns whether the replica gets it, and
    /// counts a refusal.
    #[inline]
    pub(super) fn admits_boot(
        &mut self,
        now: Mono,
        sender: (NodeId, Incarnation),
        body: &Body,
    ) -> bool {
        let (Some(boots), Some(replica)) = (&mut self.boots, &mut self.replica) else {
            return true;
        };
        let screening = boots.screen(now, sender, body, &mut replica.core, &mut self.effects);
        if screening.needs_greeting {
            replica.greet(sender.0);
        }
        self.drops.stale += u64::from(!screening.is_admitted);
        screening.is_admitted
    }

    /// Tells the boot exchange of `records` that are about to be appended, and of what is durable.
    #[inline]
    pub(super) fn note_progress(&mut self, records: &[Record]) {
        if let (Some(boots), Some(replica)) = (&mut self.boots, &self.replica) {
            // The next boot discards the log of an unfinished repair.
            if !records.is_empty() && !replica.is_repairing() {
                boots.on_append(records, replica.core.outbox.last_record());
            }
            boots.observe(&replica.core);
        }
    }

    /// Reports this node's progress and stores that of its peers, if either is due.
    pub(super) fn report_boots(&mut self, now: Mono, out: &mut impl Sink) {
        if let (Some(boots), Some(replica)) = (&mut self.boots, &mut self.replica)
            && let Some(ledger) = boots.on_deadline(now, &mut replica.core)
        {
            self.with_store(out, |store, disk, probe| {
                store.save_boots(&ledger, disk, probe);
                None
            });
        }
    }

    /// Notes the incarnation of a well-formed frame that the node has admitted.
    #[inline]
    pub(super) fn on_peer_frame(
        &mut self,
        peer: NodeId,
        incarnation: Incarnation,
        out: &mut impl Sink,
    ) {
        if self.latest_incarnation(peer) != Some(incarnation) {
            self.on_new_incarnation(peer, incarnation, out);
        }
    }

    #[inline]
    fn latest_incarnation(&self, peer: NodeId) -> Option<Incarnation> {
        *self.peer_incarnations.get(usize::from(peer.0))?
    }

    #[cold]
    fn admits_new_incarnation(
        &mut self,
        now: Mono,
        peer: NodeId,
        incarnation: Incarnation,
    ) -> bool {
        let is_founder = incarnation.generation() == Generation::FOUNDER;
        if peer.0 >= self.config.nodes && (is_founder || !self.options.has_controls()) {
            self.drops.misdirected += 1;
            return false;
        }
        let latest = self.latest_incarnation(peer);
        let latest =
            latest.filter(|&latest| latest.disk() == incarnation.disk() && incarnation < latest);
        let boots = self.boots.as_ref();
        let stored = boots.and_then(|boots| boots.known_incarnation(peer, incarnation));
        let later = latest.max(stored.filter(|stored| incarnation < *stored));
        if let (Some(later), Some(boots), Some(replica)) =
            (later, &mut self.boots, &mut self.replica)
        {
            boots.on_earlier_boot(now, peer, later, &mut replica.core);
        }
        let is_earlier_boot = later.is_some();
        let known = self.store.as_ref().and_then(|it| it.founder_disk(peer));
        let is_other_disk = is_founder && known.is_some_and(|known| known != incarnation.disk());
        let is_other_disk = injected::reformatted_founder_admitted(is_other_disk, self.probe_mut());
        if let Some(replica) = self.replica.as_mut().filter(|_| is_other_disk) {
            let unknown = Control::UnknownDisk { incarnation };
            replica.core.send_control(Destination::One(peer), unknown);
        }
        self.drops.stale += u64::from(is_earlier_boot || is_other_disk);
        !is_earlier_boot && !is_other_disk
    }

    #[cold]
    fn on_new_incarnation(&mut self, peer: NodeId, incarnation: Incarnation, out: &mut impl Sink) {
        let index = usize::from(peer.0);
        if index >= self.peer_incarnations.len() {
            self.peer_incarnations.resize(index + 1, None);
        }
        self.peer_incarnations[index] = Some(incarnation);
        if let Some(replica) = &mut self.replica {
            replica.on_peer_restart(peer);
        }
        if incarnation.generation() == Generation::FOUNDER && self.options.has_controls() {
            self.with_store(out, |store, disk, probe| {
                store.remember_founder(peer, incarnation.disk(), disk, probe);
                None
            });
        }
    }
}
