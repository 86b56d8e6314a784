//! Reusable parts for adapters.
//!
//! An engine that only orders commands implements [`ReplicatedLog`](log_replica::ReplicatedLog), and
//! the kit builds a complete replica around it:
//!
//! | Module | Provides |
//! |---|---|
//! | [`log_replica`] | the trait, and the replica that drives it |
//! | [`log_subject`] | the [`Subject`](crate::Subject) for such an engine |
//! | [`host`] | the handle through which the engine sends messages and applies entries |
//! | [`replicated_state`] | the replicated state machine |
//! | [`memory_log`] | an in-memory log that tracks its unsaved changes |
//! | [`voters`] | a simulated operator that requests membership changes |
//! | [`bugs`] | application bugs that can be injected around any such engine |
//! | [`ids`] | a mapping between replica numbers and the engine's node ids |
//!
//! An engine that implements [`Process`](crate::Process) itself can use these parts separately:
//!
//! | Module | Provides |
//! |---|---|
//! | [`client_codec`] | a client protocol, and an encoding of commands and results |
//! | [`key_value`] | the key-value store that clients operate on |
//! | [`reply_cache`] | a reply cache that deduplicates retried requests |
//! | [`ordered_outputs`] | an output queue that lets synchronous code use the asynchronous disk |
//! | [`durable_blob`] | a crash-safe byte string that can be replaced or appended to |
//! | [`frame`] | a minimal binary encoding with a checksum |

pub mod batching;
pub mod bugs;
pub mod client_codec;
pub mod durable_blob;
pub mod frame;
pub mod host;
pub mod ids;
pub mod key_value;
pub mod log_replica;
pub mod log_subject;
pub mod memory_log;
pub mod ordered_outputs;
pub mod replicated_state;
pub mod reply_cache;
pub mod voters;
