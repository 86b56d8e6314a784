//! Evaluates the rings and snapshots that recovery has read: the node resumes, starts a repair or
//! halts.

use synod_port::files::FileName;

use super::evaluate::select_snapshots;
use super::{RecoveredFiles, Recovery};
use crate::io::Halt;
use crate::log::replay::Replayed;
use crate::log::ring::{RecoveredRing, RingHead, RingImage, RingState, file_name};
use crate::log::snapshot_file::SnapshotFile;
use crate::log::snapshot_files::{RETAINED_SNAPSHOTS, needed_from};
use crate::probe::Probe;

impl Recovery {
    /// Evaluates the files as they have been read so far. At least one ring must exist.
    pub(super) fn evaluate_ring(&self, probe: &mut impl Probe) -> Result<RecoveredFiles, Halt> {
        if !self.segments.is_empty() || !self.copies.is_empty() {
            return Err(Halt::Foreign);
        }
        // An older ring may have an older promise, so only the newest one counts.
        let number = self.rings.keys().next_back().copied().unwrap_or_default();
        let newest = self.ring_head(number, probe).map_err(|halt| match halt {
            Halt::PromiseLost if self.is_ring_unread(number) => Halt::Unreadable,
            halt => halt,
        })?;
        let mut files = self.clone();
        files.copies.push(newest.header.promise);
        files.mark_unread_snapshots_corrupt()?;
        // The node neither promised nor accepted during a repair that wrote no snapshot.
        let is_abandoned =
            newest.header.replaces != 0 && files.replay_position() < newest.header.tail;
        let source = if is_abandoned {
            newest.header.replaces
        } else {
            number
        };
        let head = match self.ring_head(source, probe) {
            Err(Halt::PromiseLost) => Err(Halt::LogDamaged {
                segment: source,
                sector: 0,
            }),
            head => head,
        };
        let cause = match head.and_then(|head| files.resume_ring(&newest, &head, probe)) {
            Err(_) if self.unsupported().is_some() => return Err(Halt::Foreign),
            Err(cause @ (Halt::LogDamaged { .. } | Halt::SnapshotLost)) => cause,
            result => return result,
        };
        let may_repair = files.others_may_form_quorum();
        if self.is_ring_unread(source) && !self.unreadable_means_corrupt() {
            return Err(Halt::Unreadable);
        }
        if !may_repair {
            return Err(if self.unread.is_empty() {
                cause
            } else {
                Halt::Unreadable
            });
        }
        let mut found = files.start_ring_repair(&newest, source, head.ok(), probe);
        found.lost = Some(cause);
        if !found.lost_is_chosen && !self.unread.is_empty() {
            found.reread = Some(Box::new(self.clone()));
        }
        Ok(found)
    }

    fn ring_image(&self, number: u64) -> RingImage<'_> {
        let bytes = self.rings.get(&number).map_or(&[][..], |file| &file.image);
        RingImage { number, bytes }
    }

    fn ring_head(&self, number: u64, probe: &mut impl Probe) -> Result<RingHead, Halt> {
        let head = self.ring_image(number).head(probe)?;
        self.identity.check_matches(head.header.promise.identity)?;
        Ok(head)
    }

    /// Returns the position at which replay starts after the newest intact snapshot, or 0.
    fn replay_position(&self) -> u64 {
        let newest = self.snapshots.values().next_back();
        newest.map_or(0, |newest| newest.base.group)
    }

    /// Replays the ring with this `head`, and selects the files to remove. Fails if data that the
    /// node needs is corrupt.
    fn resume_ring(
        &self,
        newest: &RingHead,
        head: &RingHead,
        probe: &mut impl Probe,
    ) -> Result<RecoveredFiles, Halt> {
        let (source, tail, start) = (head.header.number, head.header.tail, self.replay_position());
        if start < tail {
            return Err(Halt::SnapshotLost);
        }
        // Corruption before `start` costs only the older snapshot.
        let image = self.ring_image(source);
        let (mut state, torn) = match image.replay(head, tail, probe) {
            Ok(whole) if whole.0.end >= start => whole,
            _ => image.replay(head, start, probe)?,
        };
        state.start_replay_at(start);
        let snapshots = self.snapshots.values().copied().collect();
        let (snapshots, useless) = select_snapshots(snapshots, |base| {
            (state.header.tail..=start).contains(&base.group)
        });
        let records = state.records_from(start);
        self.check_installed(&records, &snapshots, probe)?;
        self.report_fallback(&snapshots, probe);
        let mut unusable = self.corrupt_snapshots.clone();
        unusable.extend(useless.iter().map(SnapshotFile::name));
        let (obsolete_files, corrupt_files) = if snapshots.len() >= RETAINED_SNAPSHOTS {
            (unusable, Vec::new())
        } else {
            (Vec::new(), unusable)
        };
        let is_usable = source == newest.header.number
            && head.is_redundant
            && state.header.tail == tail
            && !self.is_ring_unread(source);
        state.header.replaces = 0;
        let mut old_files = vec![file_name(source), file_name(newest.header.number)];
        old_files.dedup();
        let ring = RecoveredRing {
            state,
            needed_from: needed_from(snapshots.iter().map(|file| file.base)).group,
            full_capacity: head.header.capacity.max(newest.header.capacity),
            is_usable,
            old_files,
            next_number: self.number,
        };
        Ok(RecoveredFiles {
            log: Replayed {
                records,
                torn,
                ..Replayed::empty_after(0)
            },
            snapshots,
            obsolete_files,
            corrupt_files,
            ..self.with_ring(newest, source, ring)
        })
    }

    /// Returns the starting point of a repair of ring `source`: the newest intact snapshot and the
    /// salvaged records.
    fn start_ring_repair(
        &self,
        newest: &RingHead,
        source: u64,
        head: Option<RingHead>,
        probe: &mut impl Probe,
    ) -> RecoveredFiles {
        let full_capacity = head
            .map_or(0, |it| it.header.capacity)
            .max(newest.header.capacity);
        let head = head.filter(|_| self.corrupt_snapshots.is_empty());
        let image = self.ring_image(source);
        let salvaged = head.and_then(|head| image.salvage(&head, self.replay_position(), probe));
        let positions = self.snapshots.values().map(|file| file.base.group);
        let provisional = Some(newest.header.number).filter(|number| *number != source);
        let ring = RecoveredRing {
            state: RingState::for_repair(newest.header, source, positions.max().unwrap_or(0)),
            needed_from: 0,
            full_capacity,
            is_usable: false,
            old_files: provisional.map(file_name).into_iter().collect(),
            next_number: self.number,
        };
        let mut corrupt_files = vec![file_name(source)];
        corrupt_files.extend(self.snapshots.values().map(SnapshotFile::name));
        corrupt_files.extend(&self.corrupt_snapshots);
        RecoveredFiles {
            lost_is_chosen: salvaged.is_some(),
            log: Replayed {
                records: salvaged.unwrap_or_default(),
                ..Replayed::empty_after(0)
            },
            snapshots: self
                .snapshots
                .values()
                .next_back()
                .copied()
                .into_iter()
                .collect(),
            corrupt_files,
            ..self.with_ring(newest, source, ring)
        }
    }

    /// Returns a result without records or snapshots. The promise is that of the `newest` ring, and
    /// the log comes from ring `source`.
    fn with_ring(&self, newest: &RingHead, source: u64, ring: RecoveredRing) -> RecoveredFiles {
        let is_superseded = |number: &u64| ![source, newest.header.number].contains(number);
        let superseded: Vec<FileName> = self
            .rings
            .keys()
            .copied()
            .filter(is_superseded)
            .map(file_name)
            .collect();
        RecoveredFiles {
            promise: newest.header.promise,
            promise_files: Vec::new(),
            unreported_promises: Vec::new(),
            log: Replayed::empty_after(0),
            ring: Some(Box::new(ring)),
            snapshots: Vec::new(),
            superseded_segments: superseded,
            obsolete_files: Vec::new(),
            corrupt_files: Vec::new(),
            lost: None,
            lost_is_chosen: false,
            reread: None,
            part: self.part,
            number: self.number,
        }
    }
}
