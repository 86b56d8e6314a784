//! Reusable parts for adapters.
//!
//! An engine that only orders commands implements [`ReplicatedLog`](service::ReplicatedLog), and
//! the kit builds a complete replica around it:
//!
//! | Module | Provides |
//! |---|---|
//! | [`service`] | the trait, and the replica that drives it |
//! | [`served`] | the [`Subject`](crate::Subject) for such an engine |
//! | [`host`] | the handle through which the engine sends messages and applies entries |
//! | [`machine`] | the replicated state machine |
//! | [`memory_log`] | an in-memory log that tracks its unsaved changes |
//! | [`voters`] | a simulated operator that requests membership changes |
//! | [`bugs`] | application bugs that can be injected around any such engine |
//! | [`ids`] | a mapping between replica numbers and the engine's node ids |
//!
//! An engine that implements [`Process`](crate::Process) itself can use these parts separately:
//!
//! | Module | Provides |
//! |---|---|
//! | [`dialect`] | a client protocol, and an encoding of commands and results |
//! | [`key_value`] | the key-value store that clients operate on |
//! | [`answered`] | a reply cache that deduplicates retried requests |
//! | [`in_order`] | an output queue that lets synchronous code use the asynchronous disk |
//! | [`cell`] | a crash-safe byte string that can be replaced or appended to |
//! | [`frame`] | a minimal binary encoding with a checksum |

pub mod answered;
pub mod bugs;
pub mod cell;
pub mod dialect;
pub mod frame;
pub mod host;
pub mod ids;
pub mod in_order;
pub mod key_value;
pub mod machine;
pub mod memory_log;
pub mod served;
pub mod service;
pub mod voters;
