//! The [`Host`](crate::kernel::fs::host::Host)s from which machines get their programs.
//!
//! `synod run` sees the [`RealHost`]. A server sees a [`RecordedHost`], which is the same wherever its programs
//! and its folder are, and which lists each path that it was asked for in a manifest.

mod bundle;
mod installations;
mod mounts;
mod python_cache;
mod real;
mod recorded;

pub use self::bundle::Bundle;
pub(crate) use self::installations::is_standard_program;
pub(crate) use self::real::RealHost;
pub(crate) use self::recorded::{RecordedHost, feed};
