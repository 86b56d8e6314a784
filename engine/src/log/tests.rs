//! Tests of the whole store on a fake disk.

mod both_logs;
mod budget;
mod bugs;
mod corruption;
mod durability;
mod host;
mod ring;
mod salvage;
mod scrubbing;

/// Returns the step of a loop over many cases. A prime still covers every alignment.
fn stride() -> usize {
    crate::sampling::divisor(7) as usize
}

fn cases() -> proptest::test_runner::Config {
    proptest::test_runner::Config::with_cases(300 / stride() as u32)
}
