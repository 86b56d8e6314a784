//! Reduces the cases of tests that are slow without optimisation.

/// Returns the divisor of a test's cases: `usual`, or 1 with `ALL_CASES=1`, which `.ci/run --full` sets.
#[expect(clippy::disallowed_methods, reason = "only tests read the variable")]
pub fn divisor(usual: u32) -> u32 {
    std::env::var_os("ALL_CASES").map_or(usual, |_| 1)
}
