//! Corruption of messages.

use std::sync::Arc;

use synod_port::files::Bytes;

/// Returns a copy of `bytes` that is truncated (one time in four) or has one to three bit flips.
pub(super) fn corrupt(bytes: &Bytes, seed: u64) -> Bytes {
    if bytes.is_empty() {
        return bytes.clone();
    }
    // A linear congruential generator, so that the message uses only one random draw of the run.
    let mut state = seed | 1 << 40;
    let mut below = |bound: usize| {
        state = state
            .wrapping_mul(0x5851_f42d_4c95_7f2d)
            .wrapping_add(0x1405_7b7e_f767_814f);
        usize::try_from((u128::from(state >> 16) * bound as u128) >> 48)
            .expect("the result is less than the bound")
    };
    if below(4) == 0 {
        return Arc::from(&bytes[..below(bytes.len())]);
    }
    let mut copy = bytes.to_vec();
    for _ in 0..=below(3) {
        copy[below(bytes.len())] ^= 1 << below(8);
    }
    copy.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corruption_truncates_or_flips_up_to_three_bits() {
        let original: Bytes = Arc::from(&b"sixteen bytes ok"[..]);
        let (mut truncated, mut flipped) = (0, 0);
        for seed in 0..1000u64 {
            let corrupted = corrupt(&original, seed << 22 | seed);
            if corrupted.len() < original.len() {
                assert_eq!(*corrupted, original[..corrupted.len()]);
                truncated += 1;
            } else {
                let pairs = original.iter().zip(corrupted.iter());
                let bits: u32 = pairs.map(|(a, b)| (a ^ b).count_ones()).sum();
                assert!(bits <= 3);
                flipped += 1;
            }
        }
        assert!(
            truncated > 150 && flipped > 500,
            "{truncated} truncated, {flipped} flipped"
        );
        assert!(corrupt(&Arc::from(&b""[..]), 7).is_empty());
    }
}
