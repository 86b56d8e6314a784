//! A stable sort that all element types share.
//!
//! Each instantiation of a standard library sort adds thousands of lines of LLVM IR. This one packs
//! each key with its index into a `u128`, so that only the sort of `u128` is compiled.

/// Sorts `items` stably by `key`, which is called once per item. There must be fewer than 2^32 items.
pub(super) fn sort_by_packed_key<T>(items: &mut [T], key: impl Fn(&T) -> (u64, u32)) {
    if items.len() < 2 {
        return;
    }
    let mut packed = Vec::with_capacity(items.len());
    for (index, item) in (0u32..).zip(&*items) {
        let (major, minor) = key(item);
        packed.push(u128::from(major) << 64 | u128::from(minor) << 32 | u128::from(index));
    }
    packed.sort_unstable();
    let index_of = |packed: u128| (packed & u128::from(u32::MAX)) as usize;
    for target in 0..items.len() {
        // An item whose index is below `target` has been swapped away. Follow it.
        let mut source = index_of(packed[target]);
        while source < target {
            source = index_of(packed[source]);
        }
        packed[target] = source as u128;
        items.swap(target, source);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn order_equals_that_of_the_standard_stable_sort(
            mut items in prop::collection::vec((0..4u64, 0..3u32, any::<u8>()), 0..100),
        ) {
            let key = |item: &(u64, u32, u8)| (u64::MAX - item.0, u32::MAX - item.1);
            let mut expected = items.clone();
            expected.sort_by_key(key);
            sort_by_packed_key(&mut items, key);
            prop_assert_eq!(items, expected);
        }
    }
}
