//! Finds out whether the member of a data directory already runs elsewhere.
//!
//! The engine lets only one of two clones continue. If neither is behind, that is the one that booted
//! last. Asking first keeps a clone from taking the place of a healthy node.

use std::time::Duration;

use crate::data_dir::Manifest;
use crate::names::{Address, MemberName};
use crate::net::Transport;
use crate::net::handshake::{self, Hello, Role};

/// The longest delay of a start, if nothing answers at an address.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the member of the manifest's cluster that answers at `address`, if one does.
pub(crate) async fn member_at(
    transport: &dyn Transport,
    manifest: &Manifest,
    address: &Address,
) -> Option<MemberName> {
    let hello = Hello::new(manifest.cluster.id, &manifest.node.to_string(), Role::Admin);
    let dial = handshake::dial(transport, address, &hello, Some(&manifest.cluster.secret));
    let (_, welcome) = tokio::time::timeout(TIMEOUT, dial).await.ok()?.ok()?;
    Some(welcome.member)
}
