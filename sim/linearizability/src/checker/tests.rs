//! Tests that compare the checkers with brute force, and the generators that they share.

mod counters_and_drains;
mod exact_machine;
mod many_keys;
pub(super) mod registers;
pub(super) mod small_objects;
pub(crate) mod small_registers;

/// Returns `cases` in the optimised build of `--lib`, and a twentieth without optimisation.
pub(crate) fn scaled(cases: u32) -> u32 {
    match env!("CARGO_PKG_NAME") {
        "synod-unit-tests" => cases.div_ceil(20),
        _ => cases,
    }
}
