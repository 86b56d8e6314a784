//! Tests that compare the checkers with brute force, and the generators that they share.

mod counters_and_drains;
mod exact_machine;
mod many_keys;
pub(super) mod registers;
pub(super) mod small_objects;
pub(crate) mod small_registers;

use crate::checker::partition::{Partition, TimedOperation, ValueRenumbering};
use crate::history::values::{ValueId, Values};

pub(super) fn partition_of(
    operations: impl Iterator<Item = TimedOperation> + Clone,
    initial: ValueId,
    values: &Values,
) -> Partition<'_> {
    let mut renumbering = ValueRenumbering::default();
    Partition::new(operations, initial, values, &mut renumbering)
}

fn scaled(cases: u32) -> u32 {
    cases / crate::sampling::divisor(20)
}
