//! Tests of whole clusters. They use only the public API that release 0.1.0 already had, so each can
//! also be run against that release.

mod directory;
mod harness;
mod released;
