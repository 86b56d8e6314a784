//! The encoding of a [`Membership`], in snapshots and in the command that installs it.
//!
//! | bytes | content |
//! |---|---|
//! | 8 | epoch |
//! | 2 | cluster version, at least 2; the top bit announces the last field |
//! | 8 | first slot |
//! | 8 | the previous epoch's nodes, one bit each |
//! | 1 + 5 each | the number of voters, and each voter's node (u8) and generation (u32) |
//! | 1 + 5 each | the learners, likewise |
//! | 1 + 5 each | the retired members, likewise |
//! | 4 + length | the application's data |
//! | 2, or none | the machine version, if it is above 1 |
//!
//! The command is the byte 3 followed by this encoding. It is the only command in its slot.

use crate::codec::Malformed;
use crate::codec::wire::{Reader, put_bytes, put_slot, put_u8, put_u32, put_u64};
use crate::command::Value;
use crate::ids::{Era, NodeSet};
use crate::membership::{
    ClusterVersion, Generation, MAX_NODES, MachineVersion, MemberId, Membership,
};

/// The command's kind, which follows those of [`command`](crate::codec::command).
const CHANGE: u8 = 3;
/// A build without machine versions takes this bit for an unknown cluster version, and halts.
const HAS_MACHINE_VERSION: u16 = 1 << 15;

/// Returns the value of a slot that installs `membership`.
#[must_use]
pub fn encode_change(membership: &Membership) -> Value {
    let mut out = vec![CHANGE];
    put(&mut out, membership);
    Value(out.into())
}

/// Returns the membership that `value` installs, or `None` if `value` is not such a command of a
/// version that this build supports.
#[must_use]
#[inline]
pub fn decode_change(value: &Value) -> Option<Membership> {
    let mut from = Reader::new(value.0.strip_prefix(&[CHANGE])?);
    get(&mut from).ok().filter(|_| from.is_empty())
}

/// Appends the encoded membership to `out`.
pub(crate) fn put(out: &mut Vec<u8>, membership: &Membership) {
    put_u64(out, membership.epoch);
    let is_raised = membership.machine_version > MachineVersion::FIRST;
    let flag = if is_raised { HAS_MACHINE_VERSION } else { 0 };
    out.extend_from_slice(&(membership.version.0 | flag).to_le_bytes());
    put_slot(out, membership.first_slot);
    put_u64(out, membership.previous.0);
    for members in [
        &membership.voters,
        &membership.learners,
        &membership.retired,
    ] {
        let count = u8::try_from(members.len()).expect("a list has at most 64 members");
        put_u8(out, count);
        for member in members {
            put_u8(out, member.node.0);
            put_u32(out, member.generation.0);
        }
    }
    put_bytes(out, &membership.data);
    if is_raised {
        out.extend_from_slice(&membership.machine_version.0.to_le_bytes());
    }
}

/// Reads a membership.
pub(crate) fn get(from: &mut Reader<'_>) -> Result<Membership, Malformed> {
    let (epoch, version) = (from.counter("epoch")?, from.u16()?);
    let membership = Membership {
        epoch,
        version: ClusterVersion(version & !HAS_MACHINE_VERSION),
        first_slot: from.slot()?,
        previous: NodeSet(from.u64()?),
        voters: members(from)?,
        learners: members(from)?,
        retired: members(from)?,
        data: from.owned_bytes()?,
        machine_version: match version & HAS_MACHINE_VERSION {
            0 => MachineVersion::FIRST,
            _ => Some(MachineVersion(from.u16()?))
                .filter(|it| *it > MachineVersion::FIRST)
                .ok_or(Malformed::Range("machine version"))?,
        },
    };
    if membership.version <= ClusterVersion::FIRST || membership.version > ClusterVersion::LATEST {
        return Err(Malformed::Unknown("cluster version"));
    }
    if membership.era() > Era::MAX {
        return Err(Malformed::Range("epoch"));
    }
    if membership.voters.is_empty() || membership.nodes().len() != membership.members().count() {
        return Err(Malformed::Range("members"));
    }
    Ok(membership)
}

fn members(from: &mut Reader<'_>) -> Result<Vec<MemberId>, Malformed> {
    let count = from.u8()?;
    let member = |_| {
        let (node, generation) = (from.node()?, Generation(from.u32()?));
        (node.0 < MAX_NODES)
            .then_some(MemberId { node, generation })
            .ok_or(Malformed::Range("node"))
    };
    (0..count).map(member).collect()
}
