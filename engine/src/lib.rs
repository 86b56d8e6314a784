//! A multi-Paxos replicated state machine as a sans-IO library: it has no threads, sockets, clock
//! or randomness of its own.
//!
//! A *host* is the program that embeds the engine. The host supplies a
//! [`StateMachine`](state_machine::StateMachine), and runs one [`Node`](node::Node) per replica. It
//! passes each event to [`Node::step`](node::Node::step) as an [`Input`](io::Input), and performs
//! the resulting [`Output`](io::Output)s. Wire formats, checksums, the log and crash recovery are
//! all inside the node, so a simulator that acts as the host tests the code that runs in
//! production.
//!
//! # Example
//!
//! This host runs a one-node cluster with in-memory files and a simulated clock, and reads a key.
//! The crate `synod-host` runs a node on real files and sockets.
//!
//! ```
//! use std::collections::{BTreeMap, VecDeque};
//!
//! use synod_engine::codec::request::{decode_reply, encode_request};
//! use synod_engine::config::Config;
//! use synod_engine::ids::{ClientAddr, ClusterId, NodeId};
//! use synod_engine::io::{Input, Output};
//! use synod_engine::key_value::{KeyValue, Operation, OperationResult};
//! use synod_engine::message::{Outcome, Request};
//! use synod_engine::node::Node;
//! use synod_engine::options::Options;
//! use synod_engine::time::Now;
//! # use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};
//! #
//! # type Files = BTreeMap<FileName, Vec<u8>>;
//! #
//! # fn perform(files: &mut Files, op: DiskOp) -> Result<DiskOk, DiskError> {
//! #     fn open(files: &mut Files, file: FileName) -> Result<&mut Vec<u8>, DiskError> {
//! #         files.get_mut(&file).ok_or(DiskError::NotFound)
//! #     }
//! #     match op {
//! #         DiskOp::List => return Ok(DiskOk::Names(files.keys().copied().collect())),
//! #         DiskOp::Length(file) => return Ok(DiskOk::Length(open(files, file)?.len() as u64)),
//! #         DiskOp::Read { file, offset, length } => {
//! #             let bytes = open(files, file)?.iter().skip(offset as usize);
//! #             return Ok(DiskOk::Data(bytes.take(length as usize).copied().collect()));
//! #         }
//! #         DiskOp::Create(file) if files.contains_key(&file) => return Err(DiskError::Exists),
//! #         DiskOp::Create(file) => drop(files.insert(file, Vec::new())),
//! #         DiskOp::Write { file, offset, data } => {
//! #             let (bytes, end) = (open(files, file)?, offset as usize + data.len());
//! #             bytes.resize(bytes.len().max(end), 0);
//! #             bytes[offset as usize..end].copy_from_slice(&data);
//! #         }
//! #         DiskOp::Truncate { file, length } => open(files, file)?.resize(length as usize, 0),
//! #         DiskOp::Rename { from, to } => {
//! #             let bytes = files.remove(&from).ok_or(DiskError::NotFound)?;
//! #             files.insert(to, bytes);
//! #         }
//! #         DiskOp::Remove(file) => drop(files.remove(&file).ok_or(DiskError::NotFound)?),
//! #         DiskOp::Sync(_) | DiskOp::SyncDir => {}
//! #     }
//! #     Ok(DiskOk::Done)
//! # }
//!
//! let config = Config::new(ClusterId(1), NodeId(0), 1);
//! let mut files = BTreeMap::from_iter(Node::<KeyValue, ()>::format(&config));
//! let mut node = Node::with_options(config.clone(), Options::default(), KeyValue::new(), ())?;
//!
//! let mut operation = Vec::new();
//! Operation::Get { key: b"colour" }.encode(&mut operation);
//! let read = Request::Read { nonce: 1, operation: operation.into() };
//! let frame = encode_request(&mut Vec::new(), config.cluster, &read);
//! let request = || Input::Request { from: ClientAddr(1), bytes: &frame };
//!
//! let mut now = Now::default();
//! let mut inputs = VecDeque::from([Input::Boot { entropy: [7; 32] }]);
//! let result = 'run: loop {
//!     let input = inputs.pop_front().unwrap_or_else(|| {
//!         // The node is idle. Skip to its deadline, and then retry the request.
//!         now.mono = now.mono.max(node.deadline().unwrap_or_default());
//!         inputs.push_back(request());
//!         Input::Deadline
//!     });
//!     let mut outputs = Vec::new();
//!     node.step(now, input, &mut outputs);
//!     for output in outputs {
//!         match output {
//!             // `perform` applies a `DiskOp` to the map of files.
//!             Output::Disk { op, what } => {
//!                 inputs.push_back(Input::Disk { op, result: perform(&mut files, what) });
//!             }
//!             // The node refuses the read until it has elected itself.
//!             Output::Reply { bytes, .. } => {
//!                 if let Outcome::Read { result, .. } = decode_reply(&bytes)?.1.outcome {
//!                     break 'run result;
//!                 }
//!             }
//!             Output::Halt(reason) => return Err(reason.into()),
//!             Output::Send { .. } | Output::Ready => {}
//!         }
//!     }
//! };
//! assert_eq!(OperationResult::decode(&result), Some(OperationResult::Value(None)));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Modules
//!
//! | purpose | modules |
//! |---|---|
//! | hosting a node | [`node`], [`io`], [`config`], [`options`], [`time`], [`drift`], [`ids`] |
//! | changing members and versions | [`membership`] |
//! | operating a cluster | [`status`], [`notification`], [`leadership`] |
//! | the replicated state | [`state_machine`], [`streaming`] for a large one, [`persistent`] for one on disk, and [`key_value`] as a ready-made one |
//! | writing a client | [`client`], [`message`], [`read`], [`codec`] |
//! | the on-disk format and recovery | [`log`], and [`offline`] for the files of a stopped replica |
//! | the protocol | [`replica`] |
//! | testing | [`probe`], [`fact`], [`bugs`] |
//!
//! A node wraps a [`Replica`](replica::Replica), which handles typed messages and log records. The
//! replica is composed of roles, following the decomposition of IronRSL.

#![deny(clippy::float_arithmetic)]

mod boots;
mod budget;
pub mod bugs;
pub mod client;
pub mod codec;
pub mod command;
pub mod config;
pub mod contract;
#[doc(hidden)]
pub mod control;
pub mod drift;
#[doc(hidden)]
pub mod effects;
pub mod fact;
mod hash;
pub mod ids;
#[doc(hidden)]
pub mod internal;
pub mod io;
pub mod key_value;
pub mod leadership;
pub mod log;
pub mod membership;
pub mod message;
pub mod node;
pub mod notification;
pub mod offline;
pub mod options;
mod outbox;
pub mod persistent;
pub mod probe;
mod quorum;
pub mod read;
#[doc(hidden)]
pub mod record;
#[doc(hidden)]
pub mod recovered;
pub mod replica;
pub mod reservation;
#[doc(hidden)]
pub mod rng;
#[doc(hidden)]
pub mod roles;
mod slots;
pub mod snapshot;
mod sorted;
pub mod state_machine;
pub mod status;
pub mod streaming;
pub mod time;

#[cfg(test)]
#[path = "../../sim/unit-tests/sampling.rs"]
mod sampling;
#[cfg(test)]
mod tests;
