//! The planted bugs: mutants that measure the harness. Each is one guard, asked through
//! [`Probe::flip`](crate::probe::Probe::flip).

#[macro_use]
mod card;
mod catalog;

pub use card::Card;
pub use catalog::Bug;

impl Bug {
    /// The bug of that name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL
            .iter()
            .copied()
            .find(|bug| bug.card().name == name)
    }
}
