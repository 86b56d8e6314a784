//! The digest of a run: a 64-bit hash of all simulated events, in order.
//!
//! Recording, probes and instrumentation events never affect the digest. The content of a message
//! is hashed once, with xxh3, when the message is sent.

use xxhash_rust::xxh3::xxh3_64;

/// The kind of an event in the digest. The discriminants are hashed, so add variants at the end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum DigestTag {
    Sent = 1,
    Delivered,
    Dropped,
    Boot,
    Ready,
    Killed,
    PowerLost,
    Halted,
    Paused,
    Resumed,
    DiskSubmitted,
    DiskCompleted,
    Deadline,
    Fault,
    Healed,
    Rotten,
    Invoked,
    Returned,
    DiskLost,
    Connected,
    Disconnected,
    Operator,
    Memory,
}

/// The digest of the events so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Digest(u64);

impl Default for Digest {
    fn default() -> Self {
        Self(0x5359_4e4f_445f_3031)
    }
}

impl Digest {
    /// Mixes in one event. `parties` identifies the replicas, clients or fault involved.
    #[inline]
    pub fn mix(&mut self, mark: DigestTag, time: u64, parties: u64, content: u64) {
        let left = self.0 ^ time.rotate_left(17) ^ ((mark as u64) << 56) ^ parties;
        let right = 0x9e37_79b9_7f4a_7c15 ^ content;
        self.0 = fold(left ^ 0xa076_1d64_78bd_642f, right).wrapping_add(self.0.rotate_left(29));
    }

    /// Hashes `bytes` for use as the content of an event.
    #[inline]
    pub fn content(bytes: &[u8]) -> u64 {
        xxh3_64(bytes)
    }

    pub const fn value(self) -> u64 {
        self.0
    }
}

fn fold(left: u64, right: u64) -> u64 {
    let product = u128::from(left) * u128::from(right);
    let (low, high) = (product as u64, (product >> 64) as u64);
    low ^ high
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_depends_on_order_kind_time_parties_and_content() {
        let of = |events: &[(DigestTag, u64, u64, u64)]| {
            let mut digest = Digest::default();
            for (mark, time, parties, content) in events {
                digest.mix(*mark, *time, *parties, *content);
            }
            digest.value()
        };
        let (one, two) = ((DigestTag::Sent, 1, 2, 3), (DigestTag::Delivered, 4, 5, 6));
        let all = [
            of(&[one, two]),
            of(&[two, one]),
            of(&[(DigestTag::Dropped, 1, 2, 3), two]),
            of(&[(DigestTag::Sent, 9, 2, 3), two]),
            of(&[(DigestTag::Sent, 1, 9, 3), two]),
            of(&[(DigestTag::Sent, 1, 2, 9), two]),
        ];
        for (index, digest) in all.iter().enumerate() {
            assert!(
                !all[..index].contains(digest),
                "{index} repeats an earlier digest"
            );
        }
    }
}
