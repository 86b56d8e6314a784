//! Runs scenarios from `cargo test`. Most tests use the [`test!`](crate::test) macro.

pub use synod_cli::testing::{Tested, passes, suite_passes};
pub use synod_sweep::settings::{CheckScope, Settings};
