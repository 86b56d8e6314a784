//! Items for Synod's own crates, which can change in any release.

/// The files of the built-in servers: a path such as `etcd/server.toml`, and the text.
pub struct EmbeddedServers(pub &'static [(&'static str, &'static str)]);

inventory::collect!(EmbeddedServers);
