//! Tests of the whole store on a fake disk.

mod both_logs;
mod bugs;
mod corruption;
mod durability;
mod host;
mod ring;
mod salvage;
mod scrubbing;

/// Returns the step of a loop over many cases: 1 in the optimised build of `--lib`, and otherwise a
/// prime, so that the cases still cover every alignment.
fn stride() -> usize {
    match env!("CARGO_PKG_NAME") {
        "synod-unit-tests" => 7,
        _ => 1,
    }
}

fn cases() -> proptest::test_runner::Config {
    proptest::test_runner::Config::with_cases(300 / stride() as u32)
}
