//! Tests that compare the checkers with brute force, and the generators that they share.

mod counters_and_drains;
mod exact_machine;
mod many_keys;
pub(super) mod registers;
pub(super) mod small_objects;
pub(crate) mod small_registers;

fn scaled(cases: u32) -> u32 {
    cases / crate::sampling::divisor(20)
}
