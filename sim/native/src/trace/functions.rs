//! Finds the function that contains an address of an ELF file, from its unwind table or from Go's table, and its caller.

use std::ops::Range;

use elf::abi::{PT_GNU_EH_FRAME, PT_LOAD};
use elf::segment::ProgramHeader;
use gimli::{
    BaseAddresses, CfaRule, EhFrame, EhFrameHdr, EndianSlice, FrameDescriptionEntry, LittleEndian,
    RegisterRule, UnwindContext, UnwindSection, X86_64,
};
use memchr::memmem;

use crate::kernel::crashes::Frame;

type Table<'a> = EndianSlice<'a, LittleEndian>;

/// What follows the version byte in the header of Go's table on x86-64.
const GO_MAGIC: &[u8] = b"\xff\xff\xff\0\0\x01\x08";

/// The functions of one file. Addresses are those at which it was linked.
pub(crate) struct Functions<'a> {
    file: &'a [u8],
    segments: &'a [ProgramHeader],
    /// The starts of Go's functions in ascending order, and the end of the last one.
    go_starts: Vec<u64>,
}

impl<'a> Functions<'a> {
    pub fn of(file: &'a [u8], segments: &'a [ProgramHeader]) -> Self {
        let mut functions = Self {
            file,
            segments,
            go_starts: Vec::new(),
        };
        // The table has no section of its own in a position-independent program.
        let tables = memmem::find_iter(file, GO_MAGIC).filter_map(|at| at.checked_sub(1));
        let is_loaded = |address: Option<&u64>| {
            address.is_some_and(|it| functions.bytes_from(it.wrapping_sub(1)).is_some())
        };
        let starts = tables
            .filter_map(|at| functions.read_go_table(at))
            .find(|it| it.is_sorted() && is_loaded(it.first()) && is_loaded(it.last()));
        functions.go_starts = starts.unwrap_or_default();
        functions
    }

    /// Returns the bytes from `address` to the end of its segment.
    pub fn bytes_from(&self, address: u64) -> Option<&'a [u8]> {
        self.segments
            .iter()
            .filter(|it| it.p_type == PT_LOAD)
            .find_map(|it| {
                let skipped = address
                    .checked_sub(it.p_vaddr)
                    .filter(|skipped| *skipped < it.p_filesz)?;
                let segment = self
                    .file
                    .get(it.p_offset as usize..)?
                    .get(..it.p_filesz as usize)?;
                Some(&segment[skipped as usize..])
            })
    }

    pub fn containing(&self, address: u64) -> Option<Range<u64>> {
        let next = self.go_starts.partition_point(|start| *start <= address);
        match self.go_starts.get(next).filter(|_| next > 0) {
            Some(end) => Some(self.go_starts[next - 1]..*end),
            None => self.unwound(address),
        }
    }

    fn unwound(&self, address: u64) -> Option<Range<u64>> {
        let (_, _, entry) = self.unwind_entry(address)?;
        // The entry of a signal trampoline starts one byte before its code.
        (!entry.is_signal_trampoline()).then(|| entry.initial_address()..entry.end_address())
    }

    /// Returns the frame that has called `frame`, which is at `address`. `word` reads the stack.
    pub fn caller(
        &self,
        address: u64,
        frame: Frame,
        word: &dyn Fn(u64) -> Option<u64>,
    ) -> Option<Frame> {
        let ((frames, bases, entry), mut context) =
            (self.unwind_entry(address)?, UnwindContext::new());
        let row = entry
            .unwind_info_for_address(&frames, &bases, &mut context, address)
            .ok()?;
        let stack = match *row.cfa() {
            CfaRule::RegisterAndOffset {
                register: X86_64::RSP,
                offset,
            } => frame.stack.wrapping_add_signed(offset),
            CfaRule::RegisterAndOffset {
                register: X86_64::RBP,
                offset,
            } => frame.base.wrapping_add_signed(offset),
            _ => return None,
        };
        let saved = |register| match row.register(register)? {
            RegisterRule::Offset(offset) => word(stack.wrapping_add_signed(offset)),
            _ => None,
        };
        Some(Frame {
            instruction: saved(X86_64::RA)?,
            stack,
            base: saved(X86_64::RBP).unwrap_or(frame.base),
        })
    }

    fn unwind_entry(
        &self,
        address: u64,
    ) -> Option<(
        EhFrame<Table<'a>>,
        BaseAddresses,
        FrameDescriptionEntry<Table<'a>>,
    )> {
        let index = self
            .segments
            .iter()
            .find(|it| it.p_type == PT_GNU_EH_FRAME)?
            .p_vaddr;
        let bases = BaseAddresses::default().set_eh_frame_hdr(index);
        let header = EhFrameHdr::new(self.bytes_from(index)?, LittleEndian)
            .parse(&bases, 8)
            .ok()?;
        let start = header.eh_frame_ptr().direct().ok()?;
        let (frames, bases) = (
            EhFrame::new(self.bytes_from(start)?, LittleEndian),
            bases.set_eh_frame(start),
        );
        let entry = header
            .table()?
            .fde_for_address(&frames, &bases, address, EhFrame::cie_from_offset)
            .ok()?;
        Some((frames, bases, entry))
    }

    /// Reads the addresses in the `pclntab` at this offset of the file. Go's package `debug/gosym` has its layouts.
    fn read_go_table(&self, at: usize) -> Option<Vec<u64>> {
        let table = &self.file[at..];
        let (base, offset, width) = match table[0] {
            0xfb => (0, 16, 8),
            0xfa => (0, word(table, 7)?, 8),
            0xf0 | 0xf1 => (
                self.go_text(at as u64, word(table, 4)?)?,
                word(table, 8)?,
                4,
            ),
            _ => return None,
        };
        // Each function has its address and an offset. One more address ends the list.
        let length = (word(table, 1)? as usize)
            .checked_mul(2 * width)?
            .checked_add(width)?;
        let entries = table.get(offset as usize..)?.get(..length)?;
        let address = |entry: &[u8]| {
            let mut bytes = [0; 8];
            bytes[..width].copy_from_slice(&entry[..width]);
            base.wrapping_add(u64::from_le_bytes(bytes))
        };
        Some(entries.chunks(2 * width).map(address).collect())
    }

    /// Returns the field `text` of Go's `moduledata`, which starts with the addresses of the table and its `names`.
    fn go_text(&self, table: u64, names: u64) -> Option<u64> {
        let contains = |it: &&ProgramHeader| {
            it.p_type == PT_LOAD && table.wrapping_sub(it.p_offset) < it.p_filesz
        };
        let segment = self.segments.iter().find(contains)?;
        let address = segment
            .p_vaddr
            .wrapping_add(table.wrapping_sub(segment.p_offset));
        let start = [address, address.wrapping_add(names)].map(u64::to_le_bytes);
        word(
            &self.file[memmem::find(self.file, start.as_flattened())?..],
            22,
        )
    }
}

fn word(bytes: &[u8], index: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(8 * index..)?.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::memory::Record;

    #[test]
    fn each_layout_of_the_go_table_gives_the_same_functions() {
        let header = |version: u8| Record::new().bytes(&[version]).bytes(GO_MAGIC).words(&[2]);
        let wide = [0x1100, 0, 0x1120, 0, 0x1180];
        let module = Record::new()
            .words(&[0x1000, 0x1048])
            .pad_to(22 * 8)
            .words(&[0x1100]);
        for table in [
            header(0xfb).words(&wide),
            header(0xfa).pad_to(56).words(&[64]).words(&wide),
            header(0xf1)
                .words(&[0, 0, 0x48])
                .pad_to(64)
                .words(&[72])
                .ints(&[0, 0, 0x20, 0, 0x80])
                .bytes(&module),
        ] {
            let file = table.pad_to(0x200);
            let segment = ProgramHeader {
                p_type: PT_LOAD,
                p_offset: 0,
                p_vaddr: 0x1000,
                p_paddr: 0,
                p_filesz: 0x200,
                p_memsz: 0x200,
                p_flags: 0,
                p_align: 0,
            };
            let functions = Functions::of(&file, std::slice::from_ref(&segment));
            let found =
                [0x10ff, 0x1100, 0x117f, 0x1180].map(|address| functions.containing(address));
            assert_eq!(
                found,
                [None, Some(0x1100..0x1120), Some(0x1120..0x1180), None]
            );
        }
    }
}
