//! Maps members to the disks that hold their accepts.
//!
//! Each disk has one bit in a [`Tally`](crate::checkers::tallies::Tally). The disk that is in a
//! machine now has the bit of that machine. An erased disk moves to a higher bit: its accepts still
//! count for its member, because their acknowledgements may be in flight, but never for its
//! successor.

use std::collections::VecDeque;
use std::ops::Range;

use synod_adapter::ids::Node;
use synod_adapter::membership::Member;

use crate::checkers::signal::PackedBallot;

/// The bits of erased disks. If they run out, the oldest erased disk is forgotten.
const ERASED_BITS: Range<u8> = 16..64;

/// The member that a machine's current disk belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Owner {
    /// The member with this generation.
    Generation(u64),
    /// A new member whose generation is not known.
    NewMember,
    /// Nobody: the disk claims to be the founder, whose own disk was erased after it had promised.
    FalseFounder,
}

/// A disk that was erased after it had stored a promise or an accept.
#[derive(Clone, Copy, Debug)]
struct ErasedDisk {
    member: Member,
    bit: u8,
    /// The disk's last durable promise.
    promised: PackedBallot,
}

/// The current and the erased disks of all machines.
#[derive(Clone, Debug)]
pub struct Disks {
    current: Vec<Owner>,
    /// Oldest first.
    erased: VecDeque<ErasedDisk>,
}

impl Disks {
    /// Creates the disks of `replicas` machines. Those that are not `founders` hold new members.
    pub fn new(replicas: u8, founders: &[Node]) -> Self {
        let owner = |node| {
            if founders.contains(&Node(node)) {
                Owner::Generation(0)
            } else {
                Owner::NewMember
            }
        };
        Self {
            current: (0..replicas).map(owner).collect(),
            erased: VecDeque::new(),
        }
    }

    /// Records the generation of the member on `node`, unless its identity is already known.
    pub fn identify(&mut self, node: Node, generation: u64) {
        if let Some(owner @ Owner::NewMember) = self.current.get_mut(usize::from(node.0)) {
            *owner = Owner::Generation(generation);
        }
    }

    /// Replaces the disk of `node`, on which `promised` is the highest ballot. Returns the new bit
    /// of the old disk, or `None` if nothing can depend on that disk.
    pub fn format(&mut self, node: Node, is_founder: bool, promised: PackedBallot) -> Option<u8> {
        let bit = match *self.current.get(usize::from(node.0))? {
            Owner::Generation(generation) if promised > PackedBallot::NONE => {
                Some(self.erase(Member::new(node, generation), promised))
            }
            _ => None,
        };
        self.current[usize::from(node.0)] = match self.erased_bit(Member::new(node, 0)) {
            _ if !is_founder => Owner::NewMember,
            Some(_) => Owner::FalseFounder,
            None => Owner::Generation(0),
        };
        bit
    }

    fn erase(&mut self, member: Member, promised: PackedBallot) -> u8 {
        let unused = ERASED_BITS.clone().nth(self.erased.len());
        let bit = unused.or_else(|| Some(self.erased.pop_front()?.bit));
        let bit = bit.expect("every bit is unused or belongs to an erased disk");
        self.erased.push_back(ErasedDisk {
            member,
            bit,
            promised,
        });
        bit
    }

    fn erased_bit(&self, member: Member) -> Option<u8> {
        let disk = self.erased.iter().find(|disk| disk.member == member)?;
        Some(disk.bit)
    }

    /// Returns whether the process on `node` takes itself for `member`.
    pub fn claims(&self, node: Node, member: Member) -> bool {
        match self.current.get(usize::from(node.0)) {
            _ if member.node != node => false,
            Some(Owner::Generation(generation)) => member.generation == *generation,
            Some(Owner::NewMember) => member.generation != 0,
            Some(Owner::FalseFounder) => member.generation == 0,
            None => false,
        }
    }

    /// Returns the bits of the disks of `members`.
    pub fn bits(&self, members: &[Member]) -> u64 {
        let bit = |member: &Member| {
            let current = self.claims(member.node, *member).then_some(member.node.0);
            self.erased_bit(*member).or(current)
        };
        let bits = members.iter().filter_map(bit);
        bits.fold(0, |all, bit| all | 1 << bit)
    }

    /// Returns the bits of the erased disks that had promised at least `ballot`.
    pub fn erased_with_promise(&self, ballot: PackedBallot) -> u64 {
        let disks = self.erased.iter().filter(|disk| disk.promised >= ballot);
        disks.fold(0, |all, disk| all | 1 << disk.bit)
    }
}
