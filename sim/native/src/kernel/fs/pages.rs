//! The content of a sparse file in memory. Clones share their pages until they change them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::kernel::memory::PAGE;

const PAGE_BYTES: usize = PAGE as usize;
const ZEROS: [u8; PAGE_BYTES] = [0; PAGE_BYTES];

/// By offset. A missing page is all zeros.
///
/// Invariant: each key is a multiple of [`PAGE`], and all bytes beyond the file's length are zero. So
/// `abc`, cut to 1 byte and grown to 3, reads as `a\0\0`.
#[derive(Clone, Default)]
pub(crate) struct Pages(BTreeMap<u64, Arc<[u8; PAGE_BYTES]>>);

impl Pages {
    pub fn of(bytes: &[u8]) -> Self {
        let mut pages = Self::default();
        pages.write(0, bytes);
        pages
    }

    /// Returns the bytes from `offset` to the end of its page.
    pub fn rest_of_page(&self, offset: u64) -> &[u8] {
        let page = self.0.get(&(offset - offset % PAGE));
        &page.map_or(&ZEROS, |page| &**page)[(offset % PAGE) as usize..]
    }

    pub fn read(&self, offset: u64, length: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let part = self.rest_of_page(offset + bytes.len() as u64);
            bytes.extend_from_slice(&part[..part.len().min(length - bytes.len())]);
        }
        bytes
    }

    pub fn write(&mut self, mut offset: u64, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let within = (offset % PAGE) as usize;
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE_BYTES - within));
            // A write that changes nothing keeps a hole a hole, and a shared page shared.
            if !self.rest_of_page(offset).starts_with(part) {
                let page = self
                    .0
                    .entry(offset - offset % PAGE)
                    .or_insert_with(|| Arc::new(ZEROS));
                Arc::make_mut(page)[within..within + part.len()].copy_from_slice(part);
            }
            (offset, bytes) = (offset + part.len() as u64, rest);
        }
    }

    pub fn truncate(&mut self, length: u64) {
        self.0.split_off(&length);
        self.write(length, &ZEROS[(length % PAGE) as usize..]);
    }

    pub fn iter(&self) -> impl Iterator<Item = (u64, &[u8])> {
        self.0.iter().map(|(offset, page)| (*offset, &page[..]))
    }

    pub fn stored_bytes(&self) -> u64 {
        self.0.len() as u64 * PAGE
    }
}
