//! The scripts that `EVALSHA` can run. They are replicated, so a client may load a script at one node and
//! run it at another.

use std::cell::Cell;
use std::cmp::Reverse;

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use synod_engine::key_value::{Entry, KeyValue};
use synod_engine::state_machine::StateMachine;

use super::{CommandError, Script};

/// The most bytes of scripts. The least recently used ones make room for a new one.
pub(super) const CAPACITY_BYTES: usize = 1 << 20;
/// The bytes that a script counts besides its text.
const OVERHEAD_BYTES: usize = 1 << 10;

/// A script is ageing once the scripts with a later noted use have this many bytes.
const AGEING_BYTES: usize = CAPACITY_BYTES / 16;
/// No script is ageing in a cache with fewer bytes.
const ROOMY_BYTES: usize = CAPACITY_BYTES / 4;

thread_local! {
    /// The digest of a cache, and the latest noted use of an ageing script in it.
    static AGEING: Cell<Option<(u64, Option<u64>)>> = const { Cell::new(None) };
}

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

    /// Whether a script with this [`last_use`](Self::last_use) is no longer among the most recent ones.
    pub(super) fn is_ageing(&self, last_use: u64) -> bool {
        let known = AGEING.get().filter(|(digest, _)| *digest == self.digest());
        let latest = known.map_or_else(|| self.latest_ageing_use(), |(_, latest)| latest);
        AGEING.set(Some((self.digest(), latest)));
        Some(last_use) <= latest
    }

    fn latest_ageing_use(&self) -> Option<u64> {
        let mut scripts = Vec::from_iter(
            self.entries()
                .map(|it| (Reverse(it.metadata), size(it.value))),
        );
        if scripts.iter().map(|(_, bytes)| bytes).sum::<usize>() < ROOMY_BYTES {
            return None;
        }
        scripts.sort_unstable();
        let mut newer = 0;
        let (Reverse(last_use), _) = scripts.into_iter().find(|(_, bytes)| {
            newer += bytes;
            newer - bytes >= AGEING_BYTES
        })?;
        Some(u64::from_be_bytes(last_use.try_into().ok()?))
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

    pub(super) fn saved_bytes(&self) -> Option<u64> {
        self.0.saved_bytes()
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
