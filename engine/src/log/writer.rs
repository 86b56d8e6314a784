//! Appends records to the log: group commit, segments prepared ahead, and a new file after every
//! failure.
//!
//! Records that arrive while a group is being written and synced wait and make the next group
//! together. Durability is told in order, by the last record of a group. After a failed write or
//! sync the file is never trusted again: what was under way is carried into a new segment that cuts
//! the old one. Attempts go on for ever; nothing here grows but the queue, which the replica's
//! window bounds.

use std::collections::VecDeque;
use std::sync::Arc;

use synod_port::files::{Bytes, DiskOp, FileName, OpId};

use self::making::{Making, Rescue};
use self::space::SegmentSize;
use crate::bugs::Bug;
use crate::codec::record;
use crate::config::SECTOR;
use crate::contract;
use crate::effects::Rewritten;
use crate::ids::{Lsn, Slot};
use crate::log::archive::Base;
use crate::log::backoff::Backoff;
use crate::log::disk::{Disk, Ended, Progress};
use crate::log::identity::Identity;
use crate::log::promise::SyncedEnd;
use crate::log::replay::Extent;
use crate::log::sector::{self, GROUP_MAX};
use crate::log::segment::{Grid, log_name};
use crate::probe::Probe;
use crate::record::Record;
use crate::time::{Mono, Now};

/// What the writer starts from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Start {
    pub identity: Identity,
    /// Sectors in the segments to be made.
    pub sectors: u32,
    pub grid: Grid,
    /// No segment of this number or a higher one was ever there.
    pub number: u64,
    /// The highest group that counts and is known to be synced.
    pub synced: u64,
    /// What the first segment of this boot cuts.
    pub cut: u64,
    /// The payload of the group above it, if that one counts.
    pub above: Bytes,
    /// The segments that are there.
    pub extents: Vec<Extent>,
    /// The log is the new one of a repair, and counts only once a snapshot names it.
    pub is_provisional: bool,
    /// The first segment is small, and later ones grow to `sectors`.
    pub begins_small: bool,
}

/// Appends to the log.
#[derive(Clone, Debug)]
pub(crate) struct Writer {
    identity: Identity,
    /// Sectors in a segment, unless what has to go in it takes more.
    sectors: u32,
    grid: Grid,
    /// The number of the next segment that is made.
    number: u64,
    /// The value of [`Header::provisional_since`](crate::log::segment::Header) in new segments.
    provisional_since: u64,
    /// The number of the next group.
    group: u64,
    /// The highest group known to be synced.
    synced: u64,
    /// Where the next group goes; none while the log moves to a new file.
    active: Option<Place>,
    /// A segment that is ready for use.
    spare: Option<Place>,
    /// A segment that is being prepared: for the rescue if there is one, else as the spare.
    making: Option<Making>,
    rescue: Option<Rescue>,
    backoff: Backoff,
    /// The segments that were used, oldest first; the active one is the last.
    extents: Vec<Extent>,
    /// The first group that is in the active segment alone, until it was told that this is synced.
    sole: u64,
    /// A synced group may be in one segment alone, until that was told.
    untold: bool,
    /// Another segment was begun early, and there are so many that a snapshot is worth its while, until that was
    /// told.
    pub(crate) crowded: bool,
    /// What is being rewritten, into this segment and later ones.
    rewritten: Option<(Rewritten, u64)>,
    /// The space that the groups of this boot have taken.
    logged_bytes: u64,
    segment_size: SegmentSize,
    /// A snapshot needs the space that is left.
    is_paused: bool,
    queue: VecDeque<Record>,
    /// The last record that left the queue.
    taken: Lsn,
    flight: Option<Flight>,
    /// Kept empty between uses.
    payload: Vec<u8>,
    buffer: Vec<u8>,
}

#[derive(Clone, Copy, Debug)]
struct Place {
    segment: u64,
    /// The segment's name, made once.
    file: FileName,
    sector: u32,
    /// Sectors in the segment.
    end: u32,
}

impl Place {
    /// How long a payload may be that begins here.
    const fn capacity(&self) -> usize {
        let left = self.end - self.sector;
        let group = if left < GROUP_MAX { left } else { GROUP_MAX };
        group as usize * sector::PAYLOAD
    }
}

/// The group that is being written.
#[derive(Clone, Debug)]
struct Flight {
    file: FileName,
    group: u64,
    last: Lsn,
    data: Bytes,
    op: OpId,
    syncing: bool,
    /// Sectors that are written after a first sync; only a planted bug leaves any.
    rest: Option<(u64, Bytes)>,
}

/// What the writer has to tell.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Wrote {
    /// The first segment of this boot is in use.
    Opened,
    /// All records up to this one are durable.
    Durable(Lsn),
}

impl Writer {
    /// Starts a boot: prepares the segment that cuts what does not count and carries what does.
    pub(crate) fn open<P: Probe>(start: Start, disk: &mut Disk<'_>, probe: &mut P) -> Self {
        let rescue = Rescue::new(start.cut, start.above, None);
        let mut writer = Self {
            identity: start.identity,
            sectors: start.sectors,
            grid: start.grid,
            number: start.number,
            provisional_since: if start.is_provisional {
                start.number
            } else {
                0
            },
            group: start.synced + 1,
            synced: start.synced,
            active: None,
            spare: None,
            making: None,
            rescue: Some(rescue),
            backoff: Backoff::default(),
            extents: start.extents,
            sole: u64::MAX,
            untold: false,
            crowded: false,
            rewritten: None,
            logged_bytes: 0,
            segment_size: SegmentSize::UpTo(start.sectors),
            is_paused: false,
            queue: VecDeque::new(),
            taken: Lsn(0),
            flight: None,
            payload: Vec::new(),
            buffer: Vec::new(),
        };
        if start.begins_small {
            writer.let_segments_grow();
        }
        writer.make(disk, probe);
        writer
    }

    /// The highest group that is known to be synced, and its segment.
    pub(crate) fn synced_end(&self) -> SyncedEnd {
        let mut bases = self.extents.iter().map(|extent| extent.base);
        let holder = bases.rfind(|base| base.group <= self.synced);
        SyncedEnd {
            group: self.synced,
            segment: holder.map_or(0, |base| base.segment),
        }
    }

    /// A durable snapshot names the log, so it is no longer provisional.
    pub(crate) const fn confirm(&mut self) {
        self.provisional_since = 0;
    }

    /// Whether since this was asked last a segment got its first synced group: without it the log would seem
    /// to end before.
    pub(crate) const fn has_begun_another(&mut self) -> bool {
        let begun = self.synced >= self.sole;
        if begun {
            self.sole = u64::MAX;
        }
        std::mem::replace(&mut self.untold, false) || begun
    }

    /// Puts a record at the end of the queue. [`pump`](Self::pump) starts writing.
    pub(crate) fn append(&mut self, record: Record) {
        self.queue.push_back(record);
    }

    /// The records that are appended next make up for what the segments before the present one say of their slots.
    pub(crate) fn rewrites(&mut self, rewritten: Rewritten) {
        let present = self.extents.last().map(|extent| extent.base.segment);
        self.rewritten = present.map(|segment| (rewritten, segment));
    }

    /// All records up to this one are durable: no segment is needed for what they have rewritten.
    pub(crate) fn let_go(&mut self, durable: Lsn) {
        let done = self.rewritten.take_if(|(some, _)| some.last <= durable);
        if let Some((Rewritten { from, .. }, segment)) = done {
            let extents = self.extents.iter_mut();
            for extent in extents.take_while(|extent| extent.base.segment < segment) {
                extent.end = extent.end.min(from);
            }
        }
    }

    /// Where the log goes on for whoever knows all slots below this one.
    pub(crate) fn base<P: Probe>(&self, below: Slot, probe: &mut P) -> Base {
        let needed = self.extents.iter().find(|extent| extent.end > below);
        let (last, any) = (self.extents.last(), needed.is_some());
        let forgets = probe.flip(Bug::LogCutThroughOpenVotes, false, any && needed != last);
        let needed = needed.filter(|_| !forgets).or(last);
        needed.map_or(Base::default(), |extent| extent.base)
    }

    /// The first segment that is there.
    pub(crate) fn begins_at(&self) -> Option<Base> {
        self.extents.first().map(|extent| extent.base)
    }

    /// No segment below this one is needed any more.
    pub(crate) fn forget(&mut self, segment: u64, disk: &mut Disk<'_>) {
        let gone = self
            .extents
            .partition_point(|extent| extent.base.segment < segment);
        for extent in self.extents.drain(..gone) {
            disk.remove(log_name(extent.base.segment));
        }
    }

    /// Another segment is in use from the next group on.
    fn enter(&mut self, segment: u64) {
        let group = self.group;
        self.extents.push(Extent {
            base: Base { segment, group },
            end: Slot(0),
            early: false,
            record_bytes: 0,
        });
    }

    /// A segment that was prepared is in use from the next group on.
    fn go_on_in(&mut self, place: Place) {
        // The last one may have got its only group just now.
        self.untold |= self.synced >= self.sole;
        self.active = Some(place);
        self.enter(place.segment);
        self.sole = self.group;
    }

    /// Starts a group if there is something to write and nothing under way.
    pub(crate) fn pump<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if self.flight.is_some() || self.rescue.is_some() || self.is_paused {
            return;
        }
        // The last one was damaged.
        if self.active.is_none()
            && let Some(place) = self.spare.take()
        {
            self.go_on_in(place);
        }
        if self.queue.is_empty() {
            return;
        }
        let Some(place) = self.room(disk, probe) else {
            return;
        };
        contract!(
            probe,
            OneGroupAboveWatermark,
            self.group == self.synced + 1,
            "group {} is begun when {} is synced",
            self.group,
            self.synced
        );
        let count = self.fill(place);
        self.taken.0 += count;
        let data = self.frame(place);
        let (whole, rest) = self.split(data, place, probe);
        let offset = u64::from(place.sector) * SECTOR as u64;
        let op = disk.submit(DiskOp::Write {
            file: place.file,
            offset,
            data: whole.clone(),
        });
        self.flight = Some(Flight {
            file: place.file,
            group: self.group,
            last: self.taken,
            data: whole,
            op,
            syncing: false,
            rest,
        });
        self.group += 1;
        if self.active.is_some_and(|active| self.wants_spare(active)) {
            self.prepare_spare(disk, probe);
        }
    }

    /// Takes a completion, if it is one of its own.
    pub(crate) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        ended: &Ended,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Wrote> {
        if let Some(flight) = self.flight.as_ref().filter(|flight| flight.op == op) {
            return if flight.syncing {
                self.on_synced(ended.is_ok(), disk, probe)
            } else {
                self.on_written(ended.is_ok(), disk, probe)
            };
        }
        match self.making.as_mut()?.script.on_disk(op, ended, disk)? {
            Progress::Step(_) => None,
            Progress::Done => self.on_made(disk, probe),
            Progress::Failed(step) => {
                self.keep_named(step, disk);
                self.abandon(disk);
                self.backoff.wait(now.mono);
                if let Some(rescue) = &mut self.rescue
                    && probe.flip(
                        Bug::SecondRescueForgetsGroup,
                        false,
                        !rescue.payload.is_empty(),
                    )
                {
                    rescue.payload = [].into();
                }
                None
            }
        }
    }

    /// Makes another attempt when it is time for it.
    pub(crate) fn on_deadline<P: Probe>(&mut self, now: Now, disk: &mut Disk<'_>, probe: &mut P) {
        if self.backoff.over(now.mono) {
            self.make(disk, probe);
        }
    }

    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    /// Whether nothing is written, nor waits to be.
    pub(crate) fn is_idle(&self) -> bool {
        self.flight.is_none() && self.rescue.is_none() && self.queue.is_empty()
    }

    /// Roughly the bytes that wait here.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        let queued: usize = self
            .queue
            .iter()
            .map(|record| record::encoded_len(record) + size_of::<Record>())
            .sum();
        let flying = self.flight.as_ref().map_or(0, |flight| flight.data.len());
        (queued
            + flying
            + self
                .rescue
                .as_ref()
                .map_or(0, |rescue| rescue.payload.len())) as u64
    }

    /// Where the first record of the queue fits; sees to a new segment if there is no such place.
    fn room<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) -> Option<Place> {
        let next = record::encoded_len(self.queue.front()?);
        let fits = |place: &Place| place.capacity() >= next;
        if let Some(place) = self.active.filter(fits) {
            return Some(place);
        }
        let spare = self.spare.take();
        if let Some(place) = spare.filter(fits) {
            self.go_on_in(place);
            return Some(place);
        }
        if let Some(short) = spare {
            disk.remove(short.file);
        }
        self.prepare_spare(disk, probe);
        None
    }

    /// Encodes as many records as fit; says how many.
    fn fill(&mut self, place: Place) -> u64 {
        let capacity = place.capacity();
        let mut count = 0;
        self.payload.clear();
        while let Some(next) = self.queue.front() {
            if self.payload.len() + record::encoded_len(next) > capacity {
                break;
            }
            record::put(&mut self.payload, next);
            if let Some(extent) = self.extents.last_mut() {
                extent.hold(next);
            }
            self.queue.pop_front();
            count += 1;
        }
        count
    }

    /// Frames the payload for a place, and moves on behind it.
    fn frame(&mut self, place: Place) -> Bytes {
        self.buffer.clear();
        sector::put_group(
            &mut self.buffer,
            place.segment,
            place.sector,
            self.group,
            self.synced,
            &self.payload,
        );
        let data: Bytes = Arc::from(self.buffer.as_slice());
        let sector = self.behind(place.sector, &self.payload);
        self.logged_bytes += u64::from(sector - place.sector) * SECTOR as u64;
        self.active = Some(Place { sector, ..place });
        self.buffer.clear();
        self.payload.clear();
        data
    }

    /// Where the next group begins behind one that begins here.
    fn behind(&self, sector: u32, payload: &[u8]) -> u32 {
        self.grid.from(sector + sector::sectors(payload.len()))
    }

    /// What is written at first, and what is left for later: nothing, unless a bug is planted.
    fn split<P: Probe>(
        &self,
        data: Bytes,
        place: Place,
        probe: &mut P,
    ) -> (Bytes, Option<(u64, Bytes)>) {
        if probe.flip(Bug::BatchAckedAfterFirstRecord, false, data.len() > SECTOR) {
            let rest = (
                u64::from(place.sector + 1) * SECTOR as u64,
                Arc::from(&data[SECTOR..]),
            );
            return (Arc::from(&data[..SECTOR]), Some(rest));
        }
        (data, None)
    }

    fn on_written<P: Probe>(
        &mut self,
        well: bool,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Wrote> {
        if !well {
            self.fail(disk, probe);
            return None;
        }
        let flight = self.flight.as_mut()?;
        flight.op = disk.submit(DiskOp::Sync(flight.file));
        flight.syncing = true;
        probe
            .flip(Bug::AcceptedBeforeFsync, false, true)
            .then_some(Wrote::Durable(flight.last))
    }

    fn on_synced<P: Probe>(
        &mut self,
        well: bool,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Wrote> {
        let flight = self.flight.as_mut()?;
        if !probe.flip(Bug::FsyncErrorIgnored, well, true) {
            if probe.flip(Bug::FsyncRetryTrusted, false, true) {
                flight.op = disk.submit(DiskOp::Sync(flight.file));
            } else if probe.flip(Bug::WriteAfterFailedFsyncAcked, false, true) {
                self.flight = None;
                self.pump(disk, probe);
            } else {
                self.fail(disk, probe);
            }
            return None;
        }
        let last = flight.last;
        if let Some((offset, rest)) = flight.rest.take() {
            flight.op = disk.submit(DiskOp::Write {
                file: flight.file,
                offset,
                data: rest.clone(),
            });
            flight.syncing = false;
            flight.data = [&*flight.data, &*rest].concat().into();
            return Some(Wrote::Durable(last));
        }
        self.synced = flight.group;
        self.flight = None;
        let waiting = self.queue.len() as u64;
        let all = probe.flip(Bug::SyncCoversWhatCameLater, false, waiting > 0);
        self.pump(disk, probe);
        Some(Wrote::Durable(Lsn(last.0 + if all { waiting } else { 0 })))
    }
}

mod lemmas;
mod making;
mod scrubbed;
mod space;
