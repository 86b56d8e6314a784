//! Chooses the addresses of large mappings, so that they are the same on every host.
//!
//! Linux puts a mapping at its hint if that range is free, and otherwise at the top of the highest gap. For a
//! small one, that holds in every version. Depending on its version and file system, it aligns a large one to
//! a huge page, and compares the size with the host's memory.

use std::ops::Range;

use crate::kernel::memory::PAGE;

/// The size of a huge page.
pub(super) const LARGE_BYTES: u64 = 2 << 20;
/// The range of addresses for mappings. The stack has the 128 MiB above it.
const MAPPABLE: Range<u64> = 1 << 16..0x7fff_f7ff_f000;

/// Returns the address for `length` bytes, if there is room. `taken` is in ascending order.
pub(super) fn choose(taken: &[Range<u64>], hint: u64, length: u64) -> Option<u64> {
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
