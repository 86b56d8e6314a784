//! What every adapter of an engine needs and no engine is about. Take what is of use: all of it for a
//! crate that only puts commands into an order, some of it for an engine that has clients of its own.
//!
//! - [`service`]: a whole replica around such a crate, of which the adapter writes the engine's side, and
//!   [`served`], the subject; [`host`] is what the engine hands things to, and [`bugs`] what can be
//!   planted there;
//! - [`voters`]: an operator who changes its configuration;
//! - [`machine`]: its replicated state: the store, and what was answered;
//! - [`memory_log`]: the log that such a crate reads, and what of it the disk does not have yet;
//! - [`dialect`]: what clients say and hear, where the engine has no client protocol of its own, and
//!   the bytes of a command for a replicated log;
//! - [`key_value`]: the state machine that the commands mean;
//! - [`answered`]: what was answered to whom, so that a retried command is done once;
//! - [`ids`]: what an engine calls the replicas;
//! - [`in_order`]: a synchronous engine on an asynchronous disk;
//! - [`cell`]: durable bytes: saved as a whole, or added to;
//! - [`frame`]: packed words and strings, with a checksum.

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
