//! The generator behind each stream of random decisions.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// One ChaCha8 stream.
///
/// The generator's code is generic, so the crate that calls it compiles it. This type keeps those
/// calls in a crate that the dev profile optimises, and its methods must not be `#[inline]`.
#[derive(Clone)]
pub struct RandomStream(Box<ChaCha8Rng>);

impl RandomStream {
    /// Returns the stream with this number under `key`.
    pub fn new(key: [u8; 32], number: u64) -> Self {
        let mut generator = ChaCha8Rng::from_seed(key);
        generator.set_stream(number);
        Self(Box::new(generator))
    }

    /// Returns the stream's next 64 bits.
    pub fn next_word(&mut self) -> u64 {
        self.0.next_u64()
    }
}
