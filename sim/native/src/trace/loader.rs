//! Puts a program and its dynamic loader into a new process.
//!
//! Linux would open the loader on the host, and choose addresses by its version and by the file system. So each
//! process starts as a [`stub`], and the runner maps the real files.

use std::fs::File;
use std::io::Write;
use std::ops::Range;
use std::sync::OnceLock;

use elf::abi::{ET_DYN, PF_R, PF_W, PF_X, PT_GNU_STACK};
use elf::segment::ProgramHeader;
use nix::errno::Errno;
use syscalls::Sysno;

use super::first_stack::STACK_END;
use super::tracee::Tracee;
use super::vdso::{self, INJECTOR_CODE};
use super::{file_mappings, placement};
use crate::error::RunnerError;
use crate::kernel::elf_file::{ElfFile, SEGMENT_HEADER_BYTES};
use crate::kernel::memory::PAGE;
use crate::kernel::platform::AddressSpace;

/// Where Linux puts a position-independent program, without address randomisation.
const PROGRAM_BASE: u64 = 0x5555_5555_4000;
/// The heap starts after the stub, and leaves 45 GB for such a program.
const STUB_PAGE: u64 = 0x5560_0000_0000 - PAGE;
const ANONYMOUS: u64 = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
const FIXED: u64 = libc::MAP_FIXED as u64;

/// Returns a program whose only code is the injector.
pub(super) fn stub() -> Result<&'static File, RunnerError> {
    static STUB: OnceLock<File> = OnceLock::new();
    if let Some(file) = STUB.get() {
        return Ok(file);
    }
    let (mut file, code) = (super::memory_file()?, 0x100);
    let image = vdso::elf_header(libc::ET_EXEC, STUB_PAGE + code, 2)
        .ints(&[libc::PT_LOAD, libc::PF_R | libc::PF_X])
        .words(&[0, STUB_PAGE, STUB_PAGE, PAGE, PAGE, PAGE])
        // Without this header, Linux would make all readable memory executable.
        .ints(&[PT_GNU_STACK, libc::PF_R | libc::PF_W])
        .pad_to(code)
        .bytes(&INJECTOR_CODE);
    file.write_all(&image.pad_to(PAGE))?;
    Ok(STUB.get_or_init(|| file))
}

/// The addresses of a loaded program.
pub(super) struct Layout {
    /// The first instruction, which is the loader's if there is one.
    pub start: u64,
    /// The entries of the auxiliary vector that describe the files.
    pub auxiliary: [(u64, u64); 5],
}

/// Replaces the stub in `tracee`. The inner error is that of `execve`.
pub(super) fn load(
    tracee: &Tracee,
    binary: &ElfFile,
    loader: Option<&ElfFile>,
) -> Result<nix::Result<Layout>, RunnerError> {
    tracee.perform(Sysno::munmap, [STUB_PAGE, PAGE, 0, 0, 0, 0])??;
    let alignments = binary.loads().map(|it| it.p_align);
    let alignment = alignments.filter(|it| it.is_power_of_two()).max();
    let base = PROGRAM_BASE & !(alignment.unwrap_or(1) - 1);
    let Ok(bias) = map_file(tracee, binary, base)? else {
        return Ok(Err(Errno::ENOEXEC));
    };
    let entry = bias.wrapping_add(binary.header.e_entry);
    let (loader_bias, start) = match loader.map(|it| (it, map_file(tracee, it, 0))) {
        Some((loader, bias)) => match bias? {
            Ok(bias) => (bias, bias.wrapping_add(loader.header.e_entry)),
            Err(_) => return Ok(Err(Errno::ELIBBAD)),
        },
        None => (0, entry),
    };
    if let Some(stack) = binary
        .segment(PT_GNU_STACK)
        .filter(|it| it.p_flags & PF_X != 0)
    {
        let access = access_of(stack) | libc::PROT_GROWSDOWN as u64;
        tracee.perform(Sysno::mprotect, [STACK_END - PAGE, PAGE, access, 0, 0, 0])??;
    }
    let table = binary.header.e_phoff;
    let holder =
        (binary.loads()).find(|it| (it.p_offset..it.p_offset + it.p_filesz).contains(&table));
    let table = holder.map_or(0, |it| table - it.p_offset + it.p_vaddr);
    Ok(Ok(Layout {
        start,
        auxiliary: [
            (libc::AT_PHDR, bias.wrapping_add(table)),
            (libc::AT_PHENT, SEGMENT_HEADER_BYTES),
            (libc::AT_PHNUM, binary.header.e_phnum.into()),
            (libc::AT_BASE, loader_bias),
            (libc::AT_ENTRY, entry),
        ],
    }))
}

fn access_of(segment: &ProgramHeader) -> u64 {
    let rights = [
        (PF_R, libc::PROT_READ),
        (PF_W, libc::PROT_WRITE),
        (PF_X, libc::PROT_EXEC),
    ];
    let given = rights.iter().filter(|it| segment.p_flags & it.0 != 0);
    given.map(|it| it.1 as u64).sum()
}

fn pages_of(start: u64, length: u64) -> Range<u64> {
    start & !(PAGE - 1)..(start + length).next_multiple_of(PAGE)
}

/// Maps the segments of `elf`, and returns what was added to their addresses. A position-independent file goes
/// to `base`, or with 0 to the highest free address.
fn map_file(tracee: &Tracee, elf: &ElfFile, base: u64) -> Result<nix::Result<u64>, RunnerError> {
    let pages = || elf.loads().map(|it| pages_of(it.p_vaddr, it.p_memsz));
    let lowest = pages().map(|it| it.start).min().unwrap_or(0);
    let length = pages().map(|it| it.end).max().unwrap_or(0) - lowest;
    let start = match (elf.header.e_type, base) {
        (ET_DYN, 0) => {
            match placement::allocate(tracee, Sysno::mmap, [0, length, 0, ANONYMOUS, 0, 0])? {
                Ok(start) => start,
                error => return Ok(error),
            }
        }
        (ET_DYN, _) => base,
        _ => lowest,
    };
    let bias = start.wrapping_sub(lowest);
    let file = file_mappings::open(tracee, &elf.file, elf.host_path.clone(), false)?;
    for segment in elf.loads() {
        let (address, access) = (segment.p_vaddr - lowest + start, access_of(segment));
        let mut stored = pages_of(address, segment.p_filesz);
        if segment.p_filesz == 0 {
            stored.end = stored.start;
        } else {
            let offset = segment.p_offset.wrapping_sub(address - stored.start);
            let (length, flags) = (stored.end - stored.start, libc::MAP_PRIVATE as u64 | FIXED);
            if let error @ Err(_) = file.map([stored.start, length, access, flags, 0, offset])? {
                return Ok(error);
            }
        }
        let (end, zeros) = (
            pages_of(address, segment.p_memsz).end,
            address + segment.p_filesz,
        );
        if segment.p_memsz > segment.p_filesz && segment.p_flags & PF_W != 0 && zeros < stored.end {
            // This fails for a truncated file.
            if let Err(error) = tracee.write(zeros, &vec![0; (stored.end - zeros) as usize]) {
                return Ok(Err(error));
            }
        }
        if end > stored.end {
            let arguments = [
                stored.end,
                end - stored.end,
                access,
                ANONYMOUS | FIXED,
                0,
                0,
            ];
            if let error @ Err(_) = placement::allocate(tracee, Sysno::mmap, arguments)? {
                return Ok(error);
            }
        }
    }
    Ok(Ok(bias))
}
