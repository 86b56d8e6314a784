//! Gives an engine several inputs before its outputs are collected, as real hosts do.
//!
//! A bug that needs two inputs between two calls of [`settle`](crate::ReplicatedLog::settle) stays
//! hidden otherwise. An example is a message that waits in the engine's outbox while the engine loses
//! its leadership.

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::process::Setup;
use crate::settings::SubjectOption;

/// The option that enables batching. List it in [`SETTINGS`](crate::ReplicatedLog::SETTINGS) if the
/// engine can take several inputs between two calls of [`settle`](crate::ReplicatedLog::settle).
pub const BATCHING: SubjectOption = SubjectOption {
    name: "batching",
    values: &["off", "seeded"],
    doc: "With `off`, the engine's outputs are collected after every input. With `seeded`, three of \
          four boots collect them only after a random time of up to 1, 2 or 4 ticks.",
};

/// Decides when the outputs of one boot are collected.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Batching {
    seed: u64,
    /// The longest time that a batch stays open, in nanoseconds.
    longest: u64,
    /// The time at which the open batch ends, if there is one.
    pub ends_at: Option<u64>,
}

impl Batching {
    /// Draws the batching of a boot whose ticks are `tick` nanoseconds apart.
    pub fn draw(setup: &Setup, entropy: &[u8; 32], tick: u64) -> Self {
        let seed = xxh3_64_with_seed(entropy, 0);
        let is_enabled = setup.option(BATCHING.name) == Some("seeded");
        Self {
            seed,
            longest: u64::from(is_enabled) * tick * [0, 1, 2, 4][(seed % 4) as usize],
            ends_at: None,
        }
    }

    /// Handles an input at time `now`, and returns whether the outputs are collected after it.
    pub fn ends_batch(&mut self, now: u64) -> bool {
        if self.longest == 0 {
            return true;
        }
        let delay = || xxh3_64_with_seed(&now.to_le_bytes(), self.seed) % self.longest;
        let end = self.ends_at.unwrap_or_else(|| now + delay());
        self.ends_at = Some(end).filter(|end| now < *end);
        self.ends_at.is_none()
    }
}
