//! A search in a sorted slice that starts at a guess.
//!
//! Prefixes are hashes, so their positions can be interpolated. A binary search would wait for a load at each
//! step, whereas the loads around a guess overlap.

/// Returns the start of the `WIDTH` items around `guess`, in a slice of `len`.
#[inline(always)]
pub(super) fn window_start<const WIDTH: usize>(guess: usize, len: usize) -> usize {
    guess
        .saturating_sub(WIDTH / 2)
        .min(len.saturating_sub(WIDTH))
}

/// Returns the same as [`slice::partition_point`]. It is faster if that is within `WIDTH / 2` of `guess`.
#[inline(always)]
pub(super) fn partition_point_near<const WIDTH: usize, T>(
    items: &[T],
    guess: usize,
    is_before: impl Fn(&T) -> bool,
) -> usize {
    let start = window_start::<WIDTH>(guess, items.len());
    if let Some(window) = items[start..].first_chunk::<WIDTH>() {
        let count: usize = window.iter().map(|it| usize::from(is_before(it))).sum();
        if (count > 0 || start == 0) && (count < WIDTH || start + WIDTH == items.len()) {
            return start + count;
        }
    }
    items.partition_point(is_before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_does_not_depend_on_the_guess() {
        for len in 0..12 {
            let items = Vec::from_iter(0..len);
            for (point, guess) in (0..=len).flat_map(|it| (0..20).map(move |guess| (it, guess))) {
                let found = partition_point_near::<4, _>(&items, guess, |it| *it < point);
                assert_eq!(found, point, "{len} items, guess {guess}");
            }
        }
    }
}
