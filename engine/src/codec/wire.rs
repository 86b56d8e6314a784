//! Encoding primitives: little-endian integers and length-prefixed byte strings.

use std::sync::Arc;

use synod_port::files::Bytes;

use crate::codec::Malformed;
use crate::command::Value;
use crate::ids::{Ballot, NodeId, Slot};

/// The exclusive bound on slots. It keeps a session id, which packs a slot and an index into 64
/// bits, from overflowing.
const SLOT_END: u64 = 1 << 47;
/// The exclusive bound on rounds, sequence numbers and other counters.
const COUNT_END: u64 = 1 << 62;
/// The exclusive bound on node ids, so that a set of nodes fits in a `u64`.
const NODE_END: u8 = 64;

#[inline]
pub(crate) fn put_u8(out: &mut Vec<u8>, n: u8) {
    out.push(n);
}

#[inline]
pub(crate) fn put_u32(out: &mut Vec<u8>, n: u32) {
    out.extend_from_slice(&n.to_le_bytes());
}

#[inline]
pub(crate) fn put_u64(out: &mut Vec<u8>, n: u64) {
    out.extend_from_slice(&n.to_le_bytes());
}

/// Appends several numbers, faster than separate calls would.
#[inline]
pub(crate) fn put_u64s<const N: usize>(out: &mut Vec<u8>, numbers: [u64; N]) {
    out.extend_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
}

#[inline]
pub(crate) fn put_slot(out: &mut Vec<u8>, slot: Slot) {
    put_u64(out, slot.0);
}

#[inline]
pub(crate) fn put_ballot(out: &mut Vec<u8>, ballot: Ballot) {
    let mut bytes = [0; 9];
    bytes[..8].copy_from_slice(&ballot.round.to_le_bytes());
    bytes[8] = ballot.node.0;
    out.extend_from_slice(&bytes);
}

/// Appends the length (u32) and then the bytes.
#[inline]
pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_u32(
        out,
        u32::try_from(bytes.len())
            .expect("the configuration keeps batches and operations below 4 GiB"),
    );
    out.extend_from_slice(bytes);
}

/// Appends the number of items that follow (u32).
pub(crate) fn put_count(out: &mut Vec<u8>, count: usize) {
    put_u32(
        out,
        u32::try_from(count).expect("a message holds fewer than 2^32 items"),
    );
}

/// Decodes values from the front of a slice.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub(crate) const fn new(rest: &'a [u8]) -> Self {
        Self { rest }
    }

    pub(crate) const fn rest(&self) -> &'a [u8] {
        self.rest
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    #[inline]
    pub(crate) fn take(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        let (taken, rest) = self.rest.split_at_checked(length).ok_or(Malformed::Short)?;
        self.rest = rest;
        Ok(taken)
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (taken, rest) = self.rest.split_first_chunk().ok_or(Malformed::Short)?;
        self.rest = rest;
        Ok(*taken)
    }

    #[inline]
    pub(crate) fn u8(&mut self) -> Result<u8, Malformed> {
        Ok(u8::from_le_bytes(self.array()?))
    }

    #[inline]
    pub(crate) fn u16(&mut self) -> Result<u16, Malformed> {
        Ok(u16::from_le_bytes(self.array()?))
    }

    #[inline]
    pub(crate) fn u32(&mut self) -> Result<u32, Malformed> {
        Ok(u32::from_le_bytes(self.array()?))
    }

    #[inline]
    pub(crate) fn u64(&mut self) -> Result<u64, Malformed> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    /// Reads a counter below [`COUNT_END`]. `name` identifies the counter in the error.
    #[inline]
    pub(crate) fn counter(&mut self, name: &'static str) -> Result<u64, Malformed> {
        self.u64().and_then(|n| {
            if n < COUNT_END {
                Ok(n)
            } else {
                Err(Malformed::Range(name))
            }
        })
    }

    #[inline]
    pub(crate) fn flag(&mut self) -> Result<bool, Malformed> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(Malformed::Unknown("flag")),
        }
    }

    #[inline]
    pub(crate) fn node(&mut self) -> Result<NodeId, Malformed> {
        self.u8().and_then(|n| {
            if n < NODE_END {
                Ok(NodeId(n))
            } else {
                Err(Malformed::Range("node"))
            }
        })
    }

    #[inline]
    pub(crate) fn slot(&mut self) -> Result<Slot, Malformed> {
        self.u64().and_then(|n| {
            if n < SLOT_END {
                Ok(Slot(n))
            } else {
                Err(Malformed::Range("slot"))
            }
        })
    }

    #[inline]
    pub(crate) fn ballot(&mut self) -> Result<Ballot, Malformed> {
        Ok(Ballot {
            round: self.counter("round")?,
            node: self.node()?,
        })
    }

    /// Reads a length-prefixed byte string without copying it.
    #[inline]
    pub(crate) fn bytes(&mut self) -> Result<&'a [u8], Malformed> {
        let length = self.u32()?;
        self.take(usize::try_from(length).map_err(|_| Malformed::Short)?)
    }

    /// Reads a length-prefixed byte string into a new buffer.
    pub(crate) fn owned_bytes(&mut self) -> Result<Bytes, Malformed> {
        self.bytes().map(Arc::from)
    }

    pub(crate) fn value(&mut self) -> Result<Value, Malformed> {
        self.owned_bytes().map(Value)
    }

    /// Reads a number of items that take at least `least` bytes each. Fails if that many cannot fit
    /// in the remaining input, which bounds the caller's allocation.
    pub(crate) fn count(&mut self, least: usize) -> Result<usize, Malformed> {
        let count = usize::try_from(self.u32()?).map_err(|_| Malformed::Short)?;
        if count > self.rest.len() / least {
            Err(Malformed::Short)
        } else {
            Ok(count)
        }
    }

    /// Fails if any input remains.
    pub(crate) const fn end(&self) -> Result<(), Malformed> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(Malformed::Long)
        }
    }
}
