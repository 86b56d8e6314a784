//! The encoding of a [`Reservation`], in snapshots and in the command that installs it.
//!
//! | bytes | content |
//! |---|---|
//! | 8 each | the limits on a snapshot, the window and the cached replies; the ceiling |
//! | 1 | whether a voter limits the state |
//! | 1, or none | that voter |
//!
//! The command is the byte 4 followed by this encoding. It is the only command in its slot.

use crate::budget::Capacity;
use crate::codec::Malformed;
use crate::codec::wire::{Reader, put_u8, put_u64s};
use crate::command::Value;
use crate::reservation::Reservation;

/// The command's kind, which follows that of [`membership`](crate::codec::membership).
const RESERVE: u8 = 4;

/// Returns the value of a slot that installs `reservation`.
pub(crate) fn encode(reservation: &Reservation) -> Value {
    let mut out = vec![RESERVE];
    put(&mut out, reservation);
    Value(out.into())
}

/// Returns the reservation that `value` installs, or `None` if `value` is no such command.
#[inline]
pub(crate) fn decode(value: &Value) -> Option<Reservation> {
    let mut from = Reader::new(value.0.strip_prefix(&[RESERVE])?);
    get(&mut from).ok().filter(|_| from.is_empty())
}

pub(crate) fn put(out: &mut Vec<u8>, it: &Reservation) {
    put_u64s(
        out,
        [
            it.snapshot_bytes,
            it.window_bytes,
            it.reply_bytes,
            it.ceiling,
        ],
    );
    put_u8(out, u8::from(it.limited_by.is_some()));
    out.extend(it.limited_by.map(|node| node.0));
}

pub(crate) fn get(from: &mut Reader<'_>) -> Result<Reservation, Malformed> {
    Ok(Reservation {
        snapshot_bytes: get_size(from)?,
        window_bytes: get_size(from)?,
        reply_bytes: get_size(from)?,
        ceiling: get_size(from)?,
        limited_by: from.flag()?.then(|| from.node()).transpose()?,
    })
}

pub(crate) fn get_capacity(from: &mut Reader<'_>) -> Result<Capacity, Malformed> {
    Ok(Capacity::new(get_size(from)?, get_size(from)?))
}

/// Reads a size of at most [`MAX_ROOM`](crate::budget::MAX_ROOM).
pub(crate) fn get_size(from: &mut Reader<'_>) -> Result<u64, Malformed> {
    Some(from.u64()?)
        .filter(|it| *it <= crate::budget::MAX_ROOM)
        .ok_or(Malformed::Range("size"))
}
