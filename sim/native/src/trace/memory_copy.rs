//! Copies a tracee for another machine. `fork` copies its private memory, and the rest is mapped anew.

use std::collections::btree_map::Entry;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use syscalls::Sysno;

use super::memory_file;
use super::memory_use::{self, Area};
use super::tracee::Tracee;
use crate::error::RunnerError;
use crate::kernel::memory::PAGE;
use crate::kernel::platform::{AddressSpace, CopiedMemory, MEMORY_BYTES};

const PAGE_BYTES: usize = PAGE as usize;
const READ_BYTES: usize = 1 << 18;

pub(super) fn copy(original: &Tracee, shared: &mut CopiedMemory) -> Result<Tracee, RunnerError> {
    let areas = memory_use::areas(original.pid, "smaps")?;
    advise_wiped(original, &areas, libc::MADV_KEEPONFORK)?;
    let copy = original.fork_process()?;
    advise_wiped(original, &areas, libc::MADV_WIPEONFORK)?;
    advise_wiped(&copy, &areas, libc::MADV_WIPEONFORK)?;
    for area in &areas {
        let Some(object) = area.object else { continue };
        if let Some(file) = shared.files.get(&object) {
            remap(&copy, area, file)?;
            if !area.is_shared() {
                copy_private_stores(original, &copy, area)?;
            }
        } else if area.is_shared() {
            let (file, copied) = match shared.unnamed.entry(object) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert((memory_file()?, Default::default())),
            };
            if copied.insert((area.offset, area.length())) {
                copy_to_file(original, area, file)?;
            }
            remap(&copy, area, file)?;
        }
    }
    Ok(copy)
}

/// Gives `advice` for the areas that a fork would zero.
fn advise_wiped(tracee: &Tracee, areas: &[Area], advice: i32) -> Result<(), RunnerError> {
    for area in areas.iter().filter(|area| area.flags.contains("wf")) {
        tracee.perform(
            Sysno::madvise,
            [area.addresses.start, area.length(), advice as u64, 0, 0, 0],
        )??;
    }
    Ok(())
}

fn remap(tracee: &Tracee, area: &Area, file: &File) -> Result<(), RunnerError> {
    let rights = [
        ('r', libc::PROT_READ),
        ('w', libc::PROT_WRITE),
        ('x', libc::PROT_EXEC),
    ];
    let access: i32 = rights
        .map(|(letter, bit)| if area.access.contains(letter) { bit } else { 0 })
        .iter()
        .sum();
    let flags = libc::MAP_FIXED
        | if area.is_shared() {
            libc::MAP_SHARED
        } else {
            libc::MAP_PRIVATE
        };
    let arguments = [
        area.addresses.start,
        area.length(),
        access as u64,
        flags as u64,
        0,
        area.offset,
    ];
    tracee.map(file, None, area.flags.contains("mw"), arguments)??;
    Ok(())
}

/// Opens the memory of `tracee`. That file ignores the protection of pages.
fn memory_of(tracee: &Tracee) -> io::Result<File> {
    File::options()
        .read(true)
        .write(true)
        .open(format!("/proc/{}/mem", tracee.pid))
}

/// Visits each page of `area` with its offset there, up to the end of the mapped file. Returns that end.
fn read_pages(
    tracee: &Tracee,
    area: &Area,
    mut visit: impl FnMut(u64, &[u8]) -> io::Result<()>,
) -> Result<u64, RunnerError> {
    let (memory, mut buffer, mut offset) = (memory_of(tracee)?, vec![0; READ_BYTES], 0);
    let wanted = |offset: u64| READ_BYTES.min((area.length() - offset) as usize);
    while let Ok(count @ 1..) =
        memory.read_at(&mut buffer[..wanted(offset)], area.addresses.start + offset)
    {
        for page in buffer[..count].chunks(PAGE_BYTES) {
            visit(offset, page)?;
            offset += PAGE;
        }
        if offset > MEMORY_BYTES {
            return Err(RunnerError::MemoryLimit);
        }
    }
    Ok(offset)
}

fn copy_to_file(original: &Tracee, area: &Area, file: &File) -> Result<(), RunnerError> {
    let end = read_pages(original, area, |offset, page| {
        if page == [0; PAGE_BYTES] {
            Ok(())
        } else {
            file.write_all_at(page, area.offset + offset)
        }
    })?;
    Ok(file.set_len(file.metadata()?.len().max(area.offset + end))?)
}

fn copy_private_stores(original: &Tracee, copy: &Tracee, area: &Area) -> Result<u64, RunnerError> {
    let (memory, mut of_file) = (memory_of(copy)?, [0; PAGE_BYTES]);
    read_pages(original, area, |offset, page| {
        let address = area.addresses.start + offset;
        memory.read_exact_at(&mut of_file, address)?;
        if page == of_file {
            Ok(())
        } else {
            memory.write_all_at(page, address)
        }
    })
}
