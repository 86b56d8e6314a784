//! The file operations that a sans-IO replica requests from its host, and their results.
//!
//! A replica emits a [`DiskOp`](files::DiskOp) with an [`OpId`](files::OpId). The host performs the
//! operation in the replica's directory, and passes back the id with a [`DiskOk`](files::DiskOk) or
//! a [`DiskError`](files::DiskError). [`memory`] adds the operations on persistent memory.
//!
//! The engine and the simulator share these types, so no conversion is needed between them. The
//! crate has no dependencies and performs no I/O. Each side defines its own inputs, outputs and
//! clocks.

#![deny(clippy::float_arithmetic)]

pub mod files;
pub mod memory;
