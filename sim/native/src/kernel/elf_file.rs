//! The headers of a program or of its dynamic loader, as elf(5) describes them.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use elf::abi::{EI_NIDENT, EM_X86_64, ET_DYN, ET_EXEC, PT_INTERP, PT_LOAD};
use elf::endian::LittleEndian;
use elf::file::{Class, FileHeader, parse_ident};
use elf::segment::{ProgramHeader, SegmentTable};
use nix::errno::Errno::{self, ENOEXEC};

use super::call::{Outcome, require, unsupported};
use super::text;

const HEADER_BYTES: u64 = 64;
pub(crate) const SEGMENT_HEADER_BYTES: u64 = 56;
/// The end of a process's addresses.
const ADDRESS_END: u64 = 1 << 47;

/// An x86-64 program.
pub(crate) struct ElfFile {
    pub file: Arc<File>,
    /// The path of a file of the host.
    pub host_path: Option<Arc<str>>,
    pub header: FileHeader<LittleEndian>,
    pub segments: Vec<ProgramHeader>,
}

fn read(file: &File, offset: u64, length: u64) -> Result<Vec<u8>, Errno> {
    let mut bytes = vec![0; length as usize];
    let result = file.read_exact_at(&mut bytes, offset);
    result.map(|()| bytes).map_err(|_| ENOEXEC)
}

impl ElfFile {
    pub(super) fn read(file: Arc<File>, host_path: Option<Arc<str>>) -> Outcome<Self> {
        let start = read(&file, 0, HEADER_BYTES)?;
        let (ident, rest) = start.split_at(EI_NIDENT);
        let header = parse_ident(ident).and_then(|it| FileHeader::parse_tail(it, rest));
        let header = header.map_err(|_| ENOEXEC)?;
        if header.class == Class::ELF32 {
            return unsupported("32-bit code");
        }
        let is_program = header.e_machine == EM_X86_64
            && [ET_EXEC, ET_DYN].contains(&header.e_type)
            && u64::from(header.e_phentsize) == SEGMENT_HEADER_BYTES;
        require(is_program, ENOEXEC)?;
        let length = u64::from(header.e_phnum) * SEGMENT_HEADER_BYTES;
        let table = read(&file, header.e_phoff, length)?;
        let table = SegmentTable::new(LittleEndian, Class::ELF64, &table);
        let it = Self {
            file,
            host_path,
            header,
            segments: table.iter().collect(),
        };
        let is_valid = |it: &ProgramHeader| {
            it.p_filesz <= it.p_memsz && it.p_vaddr.max(it.p_memsz).max(it.p_offset) < ADDRESS_END
        };
        require(it.loads().count() > 0 && it.loads().all(is_valid), ENOEXEC)?;
        Ok(it)
    }

    pub fn segment(&self, kind: u32) -> Option<&ProgramHeader> {
        self.segments.iter().find(|it| it.p_type == kind)
    }

    /// Returns the segments that go into memory.
    pub fn loads(&self) -> impl Iterator<Item = &ProgramHeader> {
        self.segments.iter().filter(|it| it.p_type == PT_LOAD)
    }

    /// Returns the path of the dynamic loader, unless the program is linked statically.
    pub(super) fn loader_path(&self) -> Result<Option<String>, Errno> {
        let path_in = |it: &ProgramHeader| {
            require(it.p_filesz <= libc::PATH_MAX as u64, ENOEXEC)?;
            let bytes = read(&self.file, it.p_offset, it.p_filesz)?;
            let path = bytes.split(|byte| *byte == 0).next();
            Ok(text::decode(path.unwrap_or_default()))
        };
        self.segment(PT_INTERP).map(path_in).transpose()
    }
}
