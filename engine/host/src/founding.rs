//! Remembers the machine version at which a new cluster starts.
//!
//! The log cannot show that a cluster is new. A founder that repairs its log has applied nothing in an
//! old cluster, and one that restarts before the raise has applied slots in a new one. A founder
//! therefore records the newest version of its build before its first boot, and tells its peers.
//! A leader raises the cluster by itself only to the lowest of these versions.

use std::io::{self, ErrorKind, Read, Write};
use std::ops::RangeInclusive;

use rustix::fs::OFlags;
use synod_engine::key_value::KeyValue;
use synod_engine::membership::{ClusterVersion, MachineVersion};
use synod_engine::node::Node;

use crate::data_dir::Manifest;
use crate::directory::Directory;
use crate::error::HostError;

/// Is empty until the first start, and then holds the version.
pub(crate) const FILE: &str = "first-machine-version";

/// Returns the machine version to which the node in `dir`, whose build supports `versions`, raises
/// its cluster by itself.
pub(crate) fn own_version(
    dir: &Directory,
    manifest: &Manifest,
    versions: RangeInclusive<MachineVersion>,
) -> Result<MachineVersion, HostError> {
    let (oldest, newest) = versions.into_inner();
    let may_raise = manifest.version >= ClusterVersion::THIRD.0;
    let first = if may_raise { newest } else { oldest };
    let (text, failed) = (
        format!("{}\n", first.0),
        HostError::file("write", &dir.path().join(FILE)),
    );
    match dir
        .open_file(FILE, OFlags::RDONLY)
        .and_then(io::read_to_string)
    {
        Ok(old) if old.is_empty() => dir.rewrite(FILE.as_ref(), |_| text).map_err(failed)?,
        Ok(old) => {
            return Ok(old
                .trim()
                .parse()
                .map_or(oldest, MachineVersion)
                .clamp(oldest, newest));
        }
        Err(error) if error.kind() == ErrorKind::NotFound && is_unstarted(dir, manifest) => {
            dir.write_new(FILE, |file| file.write_all(text.as_bytes()).map_err(failed))?;
        }
        Err(_) => return Ok(oldest),
    }
    Ok(first)
}

/// Whether `dir` was formatted for a founder, but in the old layout without [`FILE`].
fn is_unstarted(dir: &Directory, manifest: &Manifest) -> bool {
    let files = Node::<KeyValue, ()>::format(&manifest.config());
    let is_unchanged = |name: &str, formatted: &[u8]| {
        let mut bytes = Vec::new();
        let read = dir
            .open_file(name, OFlags::RDONLY)
            .and_then(|mut it| it.read_to_end(&mut bytes));
        read.is_ok() && bytes == formatted
    };
    let is_restored = |name: &std::ffi::OsString| name.as_encoded_bytes().starts_with(b"snap-");
    files
        .iter()
        .all(|(name, bytes)| is_unchanged(name.as_str(), bytes))
        && dir
            .names()
            .is_ok_and(|names| !names.iter().any(is_restored))
}
