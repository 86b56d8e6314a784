//! Chooses the addresses of large mappings, so that they are the same on every host.
//!
//! Linux puts a mapping at its hint if that range is free, and otherwise at the top of the highest gap. For a
//! small one, that holds in every version. Depending on its version and file system, it aligns a large one to
//! a huge page, and compares the size with the host's memory.

use std::io;
use std::ops::Range;

use nix::errno::Errno;
use syscalls::Sysno;

use super::memory_use;
use super::tracee::Tracee;
use crate::error::RunnerError;

use crate::kernel::memory::PAGE;

/// The size of a huge page.
pub(super) const LARGE_BYTES: u64 = 2 << 20;
/// The range of addresses for mappings. The stack has the 128 MiB above it.
const MAPPABLE: Range<u64> = 1 << 16..0x7fff_f7ff_f000;

/// Returns the address for `length` bytes, if there is room. `taken` is in ascending order.
fn choose(taken: &[Range<u64>], hint: u64, length: u64) -> Option<u64> {
    let length = length.checked_next_multiple_of(PAGE)?;
    let is_free = |start: &u64| {
        let end = start.saturating_add(length);
        (MAPPABLE.start <= *start && end <= MAPPABLE.end)
            && taken.iter().all(|it| it.end <= *start || end <= it.start)
    };
    let gap_ends = std::iter::once(MAPPABLE.end).chain(taken.iter().rev().map(|it| it.start));
    let below = gap_ends.filter_map(|end| end.checked_sub(length));
    std::iter::once(hint & !(PAGE - 1))
        .chain(below)
        .find(is_free)
}

/// Injects a call that takes address space. A limit of the host must not look like the program's failure.
pub(super) fn allocate(
    tracee: &Tracee,
    number: Sysno,
    arguments: [u64; 6],
) -> Result<nix::Result<u64>, RunnerError> {
    // The machine has reserved no huge pages, whatever the host has.
    if number == Sysno::mmap && arguments[3] as i32 & libc::MAP_HUGETLB != 0 {
        return Ok(Err(Errno::ENOMEM));
    }
    let result = match number {
        Sysno::mmap if arguments[1] >= LARGE_BYTES => map_large(tracee, arguments)?,
        Sysno::mremap if arguments[2] >= LARGE_BYTES => remap_large(tracee, arguments)?,
        _ => tracee.inject(number, arguments)?,
    };
    let limit = (result == Err(Errno::ENOMEM))
        .then(memory_use::address_space_limit)
        .flatten();
    limit.map_or(Ok(result), |bytes| {
        Err(RunnerError::AddressSpaceLimit(bytes))
    })
}

fn free_address(tracee: &Tracee, hint: u64, length: u64) -> io::Result<Option<u64>> {
    let areas = memory_use::areas(tracee.pid, "maps")?;
    let taken = Vec::from_iter(areas.into_iter().map(|it| it.addresses));
    Ok(choose(&taken, hint, length))
}

fn map_large(tracee: &Tracee, mut arguments: [u64; 6]) -> Result<nix::Result<u64>, RunnerError> {
    let [hint, length, _, flags, ..] = &mut arguments;
    *flags |= libc::MAP_NORESERVE as u64;
    // A mere hint is not enough: to align the mapping, ext4 and others look for a larger gap there.
    // Linux refuses a length for which no address is free.
    if *flags as i32 & (libc::MAP_FIXED | libc::MAP_FIXED_NOREPLACE | libc::MAP_32BIT) == 0 {
        let address = free_address(tracee, *hint, *length)?;
        *hint = address.unwrap_or(0);
        *flags |= address.map_or(0, |_| libc::MAP_FIXED_NOREPLACE as u64);
    }
    tracee.inject(Sysno::mmap, arguments)
}

fn remap_large(tracee: &Tracee, arguments: [u64; 6]) -> Result<nix::Result<u64>, RunnerError> {
    let [address, old_length, length, flags, ..] = arguments;
    if flags != libc::MREMAP_MAYMOVE as u64 {
        return tracee.inject(Sysno::mremap, arguments);
    }
    let in_place = tracee.inject(Sysno::mremap, [address, old_length, length, 0, 0, 0])?;
    if in_place == Err(Errno::ENOMEM)
        && let Some(target) = free_address(tracee, 0, length)?
    {
        let flags = flags | libc::MREMAP_FIXED as u64;
        return tracee.inject(
            Sysno::mremap,
            [address, old_length, length, flags, target, 0],
        );
    }
    Ok(in_place)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mapping_takes_its_free_hint_or_the_top_of_the_highest_gap_that_fits() {
        let top = MAPPABLE.end;
        let taken = [top - 9 * PAGE..top - 4 * PAGE, top - 2 * PAGE..top];
        assert_eq!(choose(&taken, 0, PAGE + 1), Some(top - 4 * PAGE));
        assert_eq!(choose(&taken, 0, 3 * PAGE), Some(top - 12 * PAGE));
        assert_eq!(choose(&taken, (1 << 30) + 1, PAGE), Some(1 << 30));
        assert_eq!(choose(&taken, top - 5 * PAGE, PAGE), Some(top - 3 * PAGE));
        assert_eq!(choose(&taken, 1 << 50, PAGE), Some(top - 3 * PAGE));
        assert_eq!(choose(&taken, 0, top), None);
    }
}
