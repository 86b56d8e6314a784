//! Gives `cargo run` the dependency features of `cargo test --workspace`, so that the tests reuse its build.
//!
//! Cargo combines the features of all default members, and this empty crate is one of them. Nothing
//! depends on it, so users of the libraries get none of these features.
//! `cargo xtask check-shared-build` fails if one is missing.
