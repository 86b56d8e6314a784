//! Maps files into a tracee, and remembers their names. The host's own `maps` has the host's paths.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::sync::Arc;

use syscalls::Sysno;

use super::tracee::Tracee;
use super::vdso::SCRATCH_PAGE;
use super::{cpu, host_instructions, placement, watched_code};
use crate::error::RunnerError;
use crate::kernel::memory::PAGE;
use crate::kernel::platform::AddressSpace;

/// The end and the path of each mapping of a file, by its start. An entry may outlive its mapping.
#[derive(Clone, Default)]
pub(super) struct MappedNames(BTreeMap<u64, (u64, Option<Arc<str>>)>);

impl MappedNames {
    fn insert(&mut self, addresses: Range<u64>, name: Option<Arc<str>>) {
        let covered = Vec::from_iter(self.0.range(addresses.clone()).map(|(start, _)| *start));
        for start in covered {
            if let Some(old) = self.0.remove(&start).filter(|old| old.0 > addresses.end) {
                self.0.entry(addresses.end).or_insert(old);
            }
        }
        self.0.insert(addresses.start, (addresses.end, name));
    }

    /// Returns the path of the file that was last mapped at `address`, if that is one of the host.
    pub fn at(&self, address: u64) -> Option<&str> {
        let mut below = self.0.range(..=address).rev().map(|(_, entry)| entry);
        below.find(|(end, _)| address < *end)?.1.as_deref()
    }
}

/// A file that is open in a tracee.
pub(super) struct OpenedFile<'a> {
    tracee: &'a Tracee,
    file: &'a File,
    name: Option<Arc<str>>,
    descriptor: u64,
}

/// Opens `file` in the process. `name` is the path of a file of the host.
pub(super) fn open<'a>(
    tracee: &'a Tracee,
    file: &'a File,
    name: Option<Arc<str>>,
    may_write: bool,
) -> Result<OpenedFile<'a>, RunnerError> {
    let opened = |descriptor| OpenedFile {
        tracee,
        file,
        name: name.clone(),
        descriptor,
    };
    // A dynamic loader maps each library in four parts.
    if let Some((last, descriptor)) = tracee.last_opened.take() {
        if name.as_ref() == Some(&last) {
            return Ok(opened(descriptor));
        }
        tracee.perform(Sysno::close, [descriptor, 0, 0, 0, 0, 0])??;
    }
    let path = format!("/proc/{}/fd/{}\0", std::process::id(), file.as_raw_fd());
    tracee.write(SCRATCH_PAGE, path.as_bytes())?;
    let access = if may_write {
        libc::O_RDWR
    } else {
        libc::O_RDONLY
    };
    Ok(opened(tracee.perform(
        Sysno::open,
        [SCRATCH_PAGE, access as u64, 0, 0, 0, 0],
    )??))
}

impl OpenedFile<'_> {
    /// Calls `mmap` with `arguments`, but on this file. In private code, the [`host_instructions`] then fault.
    pub fn map(&self, mut arguments: [u64; 6]) -> Result<nix::Result<u64>, RunnerError> {
        arguments[4] = self.descriptor;
        let [_, length, access, flags, _, offset] = arguments;
        let start = match placement::allocate(self.tracee, Sysno::mmap, arguments)? {
            Ok(start) => start,
            error => return Ok(error),
        };
        let addresses = start..start + length.next_multiple_of(PAGE);
        let names = &self.tracee.mapped_names;
        names
            .borrow_mut()
            .insert(addresses.clone(), self.name.clone());
        let is_shared = flags as i32 & libc::MAP_SHARED != 0;
        if access as i32 & libc::PROT_EXEC == 0 || is_shared || !cpu::is_fixed() {
            watched_code::on_protection(self.tracee, addresses, access, is_shared)?;
            return Ok(Ok(start));
        }
        watched_code::on_protection(self.tracee, addresses.clone(), access, false)?;
        let sites = host_instructions::sites_in(self.file)?;
        let address_of = |site: &u64| {
            Some(start + site.checked_sub(offset)?).filter(|it| addresses.contains(it))
        };
        for address in sites.certain.iter().filter_map(address_of) {
            self.tracee.patch(address, host_instructions::INVALID)?;
        }
        for address in sites.possible.iter().filter_map(address_of) {
            watched_code::watch_page(self.tracee, address, access)?;
        }
        Ok(Ok(start))
    }
}

impl Drop for OpenedFile<'_> {
    fn drop(&mut self) {
        match self.name.take() {
            Some(name) => *self.tracee.last_opened.borrow_mut() = Some((name, self.descriptor)),
            // This fails only once the process is gone, which its next step reports.
            None => _ = (self.tracee).perform(Sysno::close, [self.descriptor, 0, 0, 0, 0, 0]),
        }
    }
}
