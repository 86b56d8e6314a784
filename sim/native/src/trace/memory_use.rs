//! What the host knows about the memory of a tracee.

use std::{fs, io};

use nix::sys::resource::{Resource, getrlimit};
use nix::unistd::Pid;

use super::vdso::CLOCK_PAGE;
use crate::error::RunnerError;
use crate::kernel::memory::PAGE;
use crate::kernel::platform::{MEMORY_BYTES, SharedRegion};

/// Returns the hard limit on the address space that tracees inherit, if there is one.
pub(super) fn address_space_limit() -> Option<u64> {
    let (_, hard) = getrlimit(Resource::RLIMIT_AS).ok()?;
    (hard != libc::RLIM_INFINITY).then_some(hard)
}

pub(super) fn check_resident_size(pid: Pid) -> Result<(), RunnerError> {
    let sizes = fs::read_to_string(format!("/proc/{pid}/statm"))?;
    let pages = sizes
        .split(' ')
        .nth(1)
        .and_then(|field| field.parse::<u64>().ok());
    if pages > Some(MEMORY_BYTES / PAGE) {
        Err(RunnerError::MemoryLimit)
    } else {
        Ok(())
    }
}

pub(super) fn shared_regions(pid: Pid) -> io::Result<Vec<SharedRegion>> {
    let hex = |field: &str| u64::from_str_radix(field, 16).ok();
    let parse = |line: &str| {
        let mut fields = line.split(' ');
        let (range, access) = (
            fields.next()?,
            fields.next().filter(|access| access.ends_with('s'))?,
        );
        let (start, end) = range.split_once('-')?;
        let (offset, device, object) = (fields.next()?, fields.next()?, fields.next()?);
        // Files of the host are on other devices, whose inode numbers can be the same.
        device.starts_with("00:").then_some(SharedRegion {
            addresses: hex(start)?..hex(end)?,
            object: object.parse().ok()?,
            offset: hex(offset)?,
            is_writable: access.contains('w'),
        })
    };
    let maps = fs::read(format!("/proc/{pid}/maps"))?;
    Ok(String::from_utf8_lossy(&maps)
        .lines()
        .filter_map(parse)
        .filter(|region| region.addresses.start != CLOCK_PAGE)
        .collect())
}
