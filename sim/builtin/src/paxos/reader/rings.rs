//! Decodes the rings of a log on persistent memory. The engine's `log::ring` module documents the
//! format.
//!
//! - A record is durable once a durable switch covers its batch, and the batch itself is durable.
//! - A promise is durable once a durable switch selects a slot in which both copies hold it.
//! - Only the newest ring with a durable name counts. The records of a provisional ring are reported
//!   together with the repair's snapshot.

use std::rc::Rc;

use crc_fast::crc32_iscsi;
use synod_adapter::process::{DurableRecord, Stop};
use synod_port::files::FileName;

use super::media::decode_records;
use super::membership::generation_of;
use super::sectors::{SECTOR, parse_decimal, u64_at};

const MAGIC: &[u8] = b"SRG1";
const LINE: u64 = 64;
/// The sector at which the batches start.
const FIRST_DATA_SECTOR: u64 = 3;
const BATCH_HEAD: usize = 16;

/// The fields of a header that matter here.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Header {
    tail: u64,
    capacity: u64,
    incarnation: u64,
    ballot: (u64, u8),
    is_provisional: bool,
    salt: u64,
}

/// The durable content of one ring's file.
#[derive(Clone, Debug, Default)]
struct Ring {
    number: u64,
    /// `None` stands for zeros.
    sectors: Vec<Option<Rc<[u8]>>>,
    /// The position up to which the records were decoded.
    decoded: u64,
    /// The records of a provisional ring. They are decoded at once, before corruption can hit them.
    withheld: Vec<DurableRecord>,
}

/// The rings of one replica.
#[derive(Clone, Debug, Default)]
pub(super) struct Rings {
    /// The newest ring with a durable name, and any newer ones, oldest first.
    rings: Vec<Rc<Ring>>,
    /// The number of the newest ring with a durable name.
    current: Option<u64>,
    /// The tail of the current ring when the last snapshot became durable. It identifies a repair.
    confirmed_tail: Option<u64>,
    /// The promise that was last reported.
    promised: Option<(u64, u8)>,
    /// The member's generation, from the active header.
    pub generation: Option<u64>,
}

/// Returns the number of a ring's file, under its temporary or its final name.
pub(super) fn ring_number(file: FileName) -> Option<u64> {
    let name = file.as_bytes();
    parse_decimal(
        name.strip_prefix(b"log-pmem-")
            .or_else(|| name.strip_prefix(b"tmp-pmem-"))?,
    )
}

impl Rings {
    /// Records sectors of ring `number` that have become durable.
    pub(super) fn synced(&mut self, file: FileName, number: u64, sectors: &[(u32, &[u8])]) {
        let is_temporary = file.as_bytes().starts_with(b"tmp-");
        if is_temporary && sectors.first().is_some_and(|(index, _)| *index == 0) {
            // A power loss can free a number for another file.
            self.rings.retain(|ring| ring.number != number);
        }
        if !is_temporary && self.current.is_none() {
            self.current = Some(number);
        }
        let at = self.rings.binary_search_by_key(&number, |ring| ring.number);
        let at = at.unwrap_or_else(|at| {
            self.rings.insert(
                at,
                Rc::new(Ring {
                    number,
                    ..Ring::default()
                }),
            );
            at
        });
        let ring = Rc::make_mut(&mut self.rings[at]);
        for (index, bytes) in sectors.iter().filter(|(_, bytes)| bytes.len() == SECTOR) {
            let index = *index as usize;
            ring.sectors.resize(ring.sectors.len().max(index + 1), None);
            ring.sectors[index] = (**bytes != [0; SECTOR]).then(|| Rc::from(*bytes));
        }
    }

    /// Selects the newest ring among the durable `names`.
    pub(super) fn on_names_durable(&mut self, names: &[FileName]) {
        let named = names
            .iter()
            .filter(|name| name.as_bytes().starts_with(b"log-"));
        self.current = named.filter_map(|name| ring_number(*name)).max();
        self.rings.retain(|ring| Some(ring.number) >= self.current);
    }

    /// Notes that a snapshot has become durable, which ends a repair.
    pub(super) fn on_snapshot_durable(&mut self) {
        let ring = self.rings.iter().find(|it| Some(it.number) == self.current);
        self.confirmed_tail = ring
            .and_then(|ring| ring.active())
            .map(|(header, _)| header.tail);
    }

    /// Appends the records and the promise that have become durable since the last call.
    pub(super) fn report(&mut self, found: &mut Vec<DurableRecord>, stops: &mut Vec<Stop>) {
        let Some(ring) = self
            .rings
            .iter_mut()
            .find(|it| Some(it.number) == self.current)
        else {
            return;
        };
        let Some((header, end)) = ring.active() else {
            return;
        };
        self.generation = Some(generation_of(header.incarnation));
        if self.promised.replace(header.ballot) != Some(header.ballot) {
            found.push(DurableRecord::Promise(header.ballot));
        }
        let is_withheld = header.is_provisional && self.confirmed_tail != Some(header.tail);
        if !is_withheld && !ring.withheld.is_empty() {
            found.append(&mut Rc::make_mut(ring).withheld);
        }
        let (first, mut position) = (found.len(), ring.decoded.max(header.tail));
        while let Some(batch) = ring.batch(&header, position, end) {
            decode_records(&batch[BATCH_HEAD..], found, stops);
            position += (batch.len() as u64).next_multiple_of(LINE);
        }
        if position != ring.decoded {
            let ring = Rc::make_mut(ring);
            ring.decoded = position;
            if is_withheld {
                ring.withheld.extend(found.drain(first..));
            }
        }
    }
}

impl Ring {
    fn sector(&self, index: u64) -> &[u8] {
        let sector = usize::try_from(index)
            .ok()
            .and_then(|it| self.sectors.get(it)?.as_deref());
        sector.unwrap_or(&[0; SECTOR])
    }

    /// Returns the header that the switch selects, and the end of the log.
    fn active(&self) -> Option<(Header, u64)> {
        // A switch at a wrong offset is decoded too, so that it is judged by its effects.
        let word = [0, 4].into_iter().find_map(|offset| {
            let word = &self.sector(0)[offset..offset + 8];
            let mut summed = [0; 12];
            summed[..8].copy_from_slice(&self.number.to_le_bytes());
            summed[8..].copy_from_slice(&word[..4]);
            (crc32_iscsi(&summed).to_le_bytes() == word[4..]).then(|| u64_at(word, 0))
        })?;
        let (slot, lines) = (word & 1, (word & 0xffff_ffff) >> 1);
        let first = self.sector(1 + slot);
        let header = Header {
            tail: u64_at(first, 8),
            capacity: u64_at(first, 72),
            incarnation: u64_at(first, 24),
            ballot: (u64_at(first, 32), first[48]),
            is_provisional: u64_at(first, 80) != 0,
            salt: u64_at(first, 88),
        };
        let second = self.sector(FIRST_DATA_SECTOR + header.capacity / SECTOR as u64 + slot);
        let is_intact = first == second
            && &first[4..8] == MAGIC
            && crc32_iscsi(&first[4..]).to_le_bytes() == first[..4];
        is_intact.then_some((header, header.tail + lines * LINE))
    }

    /// Returns `length` bytes from `position` on.
    fn read(&self, header: &Header, position: u64, length: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let offset = (position + bytes.len() as u64) % header.capacity;
            let sector = self.sector(FIRST_DATA_SECTOR + offset / SECTOR as u64);
            let rest = &sector[(offset % SECTOR as u64) as usize..];
            bytes.extend_from_slice(&rest[..rest.len().min(length - bytes.len())]);
        }
        bytes
    }

    /// Returns the batch at `position` without its padding, if it is intact and ends by `end`.
    fn batch(&self, header: &Header, position: u64, end: u64) -> Option<Vec<u8>> {
        let head = (position < end).then(|| self.read(header, position, BATCH_HEAD))?;
        let length = BATCH_HEAD as u64 + (u64_at(&head, 0) >> 32);
        if u64_at(&head, 8) ^ header.salt != position || position + length > end {
            return None;
        }
        let batch = self.read(header, position, usize::try_from(length).ok()?);
        (crc32_iscsi(&batch[4..]).to_le_bytes() == batch[..4]).then_some(batch)
    }
}
