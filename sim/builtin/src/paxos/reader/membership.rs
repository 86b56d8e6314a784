//! Decodes membership changes. The engine's `codec::membership` module documents the format.
//!
//! The engine numbers its configurations by *era*. Era 1 only raises the cluster version: it keeps
//! the voters, and its command is an ordinary value. Eras 0 and 1 therefore both belong to epoch 0.
//! A later raise is a stop, so the checkers count it as an epoch.

use synod_adapter::fact::value_hash;
use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, Member};
use synod_adapter::process::Stop;

use super::{u32_at, u64_at};

/// The first byte of a value that installs a configuration.
const CHANGE: u8 = 3;
/// The number of rounds in one era.
pub(super) const ERA_ROUNDS: u64 = 10_000_000_000;
/// The offsets of the fields of such a value.
const EPOCH: usize = 1;
const VERSION: usize = 9;
const VOTERS: usize = 27;
/// The bit of the version that is set if the value ends with a machine version (u16).
const HAS_MACHINE_VERSION: u16 = 1 << 15;
/// The size of a member in a list: node (u8) and generation (u32).
const MEMBER_BYTES: usize = 5;
/// The bit of a disk's tag that is set unless the disk belongs to a founder.
const NEW_MEMBER: u64 = 1 << 29;

/// Returns the epoch of the ballots of `round`.
pub(super) const fn epoch_of_round(round: u64) -> u64 {
    (round / ERA_ROUNDS).saturating_sub(1)
}

/// Returns the number of stops that have led to `configuration`.
pub(super) fn ballot_epoch(configuration: &Configuration) -> u64 {
    let later_raises = configuration.version.saturating_sub(2);
    configuration.epoch.saturating_add(later_raises.into())
}

/// Returns the generation of a member, given an incarnation of its disk. The upper half of an
/// incarnation is the disk's tag.
pub(super) const fn generation_of(incarnation: u64) -> u64 {
    let tag = incarnation >> 32;
    if tag & NEW_MEMBER == 0 { 0 } else { tag }
}

/// Decodes a log value, if it is a stop.
#[inline]
pub(super) fn decode_stop(value: &[u8]) -> Option<Stop> {
    if value.first() != Some(&CHANGE) {
        return None;
    }
    let epoch = u64_at(value, EPOCH)?;
    let version = u16::from_le_bytes(*value.get(VERSION..)?.first_chunk()?);
    let machine_raises = match version & HAS_MACHINE_VERSION {
        0 => 0,
        _ => u16::from_le_bytes(*value.last_chunk()?).checked_sub(1)?,
    };
    let version = u32::from(version & !HAS_MACHINE_VERSION) + u32::from(machine_raises);
    let (voters, rest) = decode_members(value.get(VOTERS..)?)?;
    let (learners, _) = decode_members(rest)?;
    let next = Configuration::new(epoch, version, voters, learners);
    (ballot_epoch(&next) > 0).then(|| Stop::new(value_hash(value), next))
}

/// Decodes a list of members, and returns it with the bytes that follow.
fn decode_members(bytes: &[u8]) -> Option<(Vec<Member>, &[u8])> {
    let (count, rest) = bytes.split_first()?;
    let (list, rest) = rest.split_at_checked(usize::from(*count) * MEMBER_BYTES)?;
    let member =
        |bytes: &[u8; MEMBER_BYTES]| Some(Member::new(Node(bytes[0]), u32_at(bytes, 1)?.into()));
    let members: Option<_> = list.as_chunks().0.iter().map(member).collect();
    Some((members?, rest))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A command that makes r1 and a later member on r4 the voters, and r2 a learner.
    pub fn change(epoch: u64) -> Vec<u8> {
        let fields: [&[u8]; 9] = [
            &[CHANGE],
            &epoch.to_le_bytes(),
            &2u16.to_le_bytes(),
            &41u64.to_le_bytes(),
            &0b111u64.to_le_bytes(),
            &[2, 0, 0, 0, 0, 0, 3, 7, 0, 0, 0],
            &[1, 1, 0, 0, 0, 0],
            &[1, 2, 0, 0, 0, 0],
            &0u32.to_le_bytes(),
        ];
        fields.concat()
    }

    #[test]
    fn change_of_members_is_a_stop_but_the_version_raise_is_not() {
        let member = |node, generation| Member::new(Node(node), generation);
        let next = Configuration::new(5, 2, vec![member(0, 0), member(3, 7)], vec![member(1, 0)]);
        let stop = Stop::new(value_hash(&change(5)), next);
        assert_eq!(decode_stop(&change(5)), Some(stop));
        assert_eq!(decode_stop(&change(0)), None);
        assert_eq!(decode_stop(&change(5)[..VOTERS + 8]), None);
        assert_eq!(decode_stop(&[]), None);
    }

    #[test]
    fn raise_to_version_3_is_a_stop() {
        let mut raise = change(0);
        raise[VERSION] = 3;
        assert_eq!(
            decode_stop(&raise).map(|it| ballot_epoch(&it.next)),
            Some(1)
        );
    }

    #[test]
    fn first_two_eras_share_epoch_zero() {
        let epochs = [0, 1, 2, 3].map(|era| epoch_of_round(era * ERA_ROUNDS + 9));
        assert_eq!(epochs, [0, 0, 1, 2]);
    }

    #[test]
    fn only_a_new_member_has_a_generation() {
        assert_eq!(generation_of(77 << 32 | 4), 0);
        assert_eq!(generation_of((NEW_MEMBER | 77) << 32 | 4), NEW_MEMBER | 77);
    }
}
