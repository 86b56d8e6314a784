//! The scripts that `EVALSHA` can run. They are replicated, so a client may load a script at one node and
//! run it at another.

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use synod_engine::key_value::{Entry, KeyValue};
use synod_engine::state_machine::StateMachine;

use super::{CommandError, Script};

/// The most bytes of scripts. The least recently used ones make room for a new one.
pub(super) const CAPACITY_BYTES: usize = 1 << 20;
/// The bytes that a script counts besides its text.
const OVERHEAD_BYTES: usize = 1 << 10;

/// The text of each script by its digest. The metadata is the store's revision at the last use.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct ScriptCache(KeyValue);

impl ScriptCache {
    pub(super) const fn of(scripts: KeyValue) -> Self {
        Self(scripts)
    }

    pub(super) fn get(&self, digest: &[u8]) -> Option<&[u8]> {
        self.0.get(&digest.to_ascii_lowercase())
    }

    pub(super) fn source_of<'a>(&'a self, script: Script<'a>) -> Result<&'a [u8], CommandError> {
        match script {
            Script::Source(source) => Ok(source),
            Script::Digest(digest) => self.get(digest).ok_or(CommandError::UnknownScript),
        }
    }

    /// Returns the revision that the last [`insert`](Self::insert) of a script has noted.
    pub(super) fn last_use(&self, digest: &[u8]) -> Option<u64> {
        Some(u64::from_be_bytes(
            self.0.entry(digest)?.metadata.try_into().ok()?,
        ))
    }

    /// Adds a script or notes its use, and returns its digest.
    pub(super) fn insert(&mut self, source: &[u8], revision: u64) -> String {
        let digest = sha1_hex(source);
        while self.0.get(digest.as_bytes()).is_none()
            && self.entries().map(|it| size(it.value)).sum::<usize>() + size(source)
                > CAPACITY_BYTES
            && let Some(oldest) = self
                .entries()
                .min_by_key(|it| it.metadata)
                .map(|it| it.key.to_vec())
        {
            self.0.delete(&oldest);
        }
        (self.0).put_with_metadata(digest.as_bytes(), source, &revision.to_be_bytes());
        digest
    }

    pub(super) fn digest(&self) -> u64 {
        self.0.digest()
    }

    pub(super) fn save(&self) -> Vec<u8> {
        let (mut bytes, mut piece) = (Vec::new(), 0);
        while self.0.save(piece, &mut bytes) {
            piece += 1;
        }
        bytes
    }

    fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        self.0.entries_from(0).map(|(_, entry)| entry)
    }
}

const fn size(source: &[u8]) -> usize {
    source.len() + OVERHEAD_BYTES
}

pub(super) fn sha1_hex(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes))
}
