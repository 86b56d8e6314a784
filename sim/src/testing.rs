//! Runs scenarios from `cargo test`. Most tests use the [`test!`](crate::test) macro.

#[doc(hidden)]
pub use synod_cli::testing::allow_fresh_process;
pub use synod_cli::testing::{Tested, passes, suite_passes};
pub use synod_sweep::settings::{CheckScope, Settings};
