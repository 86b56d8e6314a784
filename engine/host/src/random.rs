//! Secure random bytes.

use ring::rand::{SecureRandom, SystemRandom};

/// Returns bytes from the operating system's secure generator.
pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new()
        .fill(&mut bytes)
        .expect("the operating system supplies random bytes");
    bytes
}
