//! The checks of a run whose clients send a user's own operations.
//!
//! | check | blames | how |
//! |---|---|---|
//! | [`state_machine`] | the user's machine | compares replicas and restored machines with one that never restarts |
//! | [`log_replay`] | the engine | compares the clients' results with a replay of the log |
//! | [`model_history`] | either | checks the client history against the user's sequential model |
//! | [`transaction_history`] | either | checks transactions against an isolation level |

mod applied_log;
mod determinism;
mod diagnosis;
mod drawn_log;
pub(crate) mod fresh_process;
pub(crate) mod log_replay;
mod minimise;
mod model_history;
pub(crate) mod own_history;
mod reference;
mod releases;
mod rules;
mod soak;
pub(crate) mod state_machine;
pub(crate) mod transaction_history;
