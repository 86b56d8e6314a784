//! Runs scenarios from `cargo test`. The [`test!`](crate::test) macro is the usual way in.

pub use synod_cli::testing::{Tested, passes};
pub use synod_sweep::settings::{Judges, Settings};
