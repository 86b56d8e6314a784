//! The measurements of `synod bench`. The caller chooses their sizes.
//!
//! [`alone`] measures a single thread: the bare simulator, a cluster under faults, an idle cluster,
//! and copying a run. [`mix`] measures sweeps of the default suite with worker processes.
//!
//! `cargo xtask` looks figures up by name, so a figure's name is part of the output format.

pub mod alone;
pub mod mix;
