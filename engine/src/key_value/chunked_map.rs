//! An ordered map of entries in copy-on-write chunks. A clone copies two pointers per chunk.
//!
//! The boundaries of the chunks depend only on the sequence of changes, and not on the clones.

use std::sync::Arc;

use synod_assert::{Limit, limit};

use super::entry::LargeEntry;
use super::page::{Page, Prefix, Stored};
use super::search::partition_point_near;

/// The most entries in a chunk, unless they all have one prefix.
const MAX_CHUNK_ENTRIES: Limit<usize> = limit!("store-chunk-entries", 64, 1..=16);
/// The most bytes of entries in a chunk, unless they all have one prefix. A snapshot saves a chunk in
/// one step.
const MAX_CHUNK_BYTES: Limit<usize> = limit!("store-chunk-bytes", 256 << 10, 16..=4096);
/// A shared page is copied once the changed entries are this fraction of it.
/// Fixed: it is a ratio, which small pages reach.
const COPY_AT_ONE_IN: usize = 4;

/// Entries sorted by the key's hash and then by the key.
#[derive(Clone, Debug, Default)]
pub(super) struct ChunkedMap {
    /// The lower bound of each chunk's prefixes. The first is 0.
    bounds: Vec<Prefix>,
    chunks: Vec<Chunk>,
}

#[derive(Clone, Debug, Default)]
struct Chunk {
    base: Arc<Page>,
    /// Entries that were written while a clone shared `base`, and that override it. Without this page,
    /// scattered writes during a snapshot would copy the whole map.
    changed: Option<Arc<Page>>,
    len: usize,
    /// The sum of the entries' sizes.
    size: usize,
}

impl ChunkedMap {
    #[inline]
    pub(super) fn get(&self, prefix: Prefix, key: &[u8]) -> Option<Stored<'_>> {
        self.chunks[self.chunk_index(prefix)?].get(prefix, key)
    }

    /// Loads the memory of these entries into the processor's cache. Each pass follows one pointer
    /// for all of them, so that their cache misses overlap.
    pub(super) fn prefetch(&self, prefixes: impl Iterator<Item = Prefix>) {
        let pages: Vec<(Prefix, &Page)> = prefixes
            .filter_map(|prefix| Some((prefix, &*self.chunks[self.chunk_index(prefix)?].base)))
            .collect();
        std::hint::black_box(pages.iter().map(|(_, page)| page.len()).sum::<usize>());
        (pages.iter()).for_each(|(prefix, page)| page.prefetch_slots(*prefix));
        let entries = pages.iter().map(|(prefix, page)| page.bytes_of(*prefix));
        let entries: Vec<&[u8]> = entries.collect();
        let ends = entries
            .iter()
            .filter_map(|it| Some(it.first()? ^ it.last()?));
        std::hint::black_box(ends.fold(0, |all, it| all ^ it));
    }

    /// Inserts or replaces the entry of `key`. `replace` gets the old entry, and returns the new one.
    #[inline]
    pub(super) fn put<'a>(
        &mut self,
        prefix: Prefix,
        key: &[u8],
        replace: impl FnOnce(Option<Stored<'_>>) -> Stored<'a>,
    ) {
        let index = self.chunk_index(prefix).unwrap_or_else(|| {
            self.bounds.push(0);
            self.chunks.push(Chunk::default());
            0
        });
        let chunk = &mut self.chunks[index];
        let (page, overridden) = chunk.page_to_write();
        let found = page.lookup(prefix, key);
        let old = found
            .ok()
            .or_else(|| overridden?.lookup(prefix, key).ok())
            .map(|(_, old)| old);
        let (old_size, stored) = (old.map(|old| old.entry().size()), replace(old));
        match (found, stored) {
            (Ok((at, Stored::Plain(old))), Stored::Plain(new))
                if old.value.len() == new.value.len()
                    && old.metadata.len() == new.metadata.len() =>
            {
                page.overwrite(at, new)
            }
            _ => page.put(found.map(|(at, _)| at), prefix, stored),
        }
        chunk.len += usize::from(old_size.is_none());
        chunk.size = chunk.size + stored.entry().size() - old_size.unwrap_or(0);
        self.split(index);
    }

    /// Calls `change` on the entry of `key` if that is large and can be changed in place.
    pub(super) fn change_large<T>(
        &mut self,
        prefix: Prefix,
        key: &[u8],
        change: impl FnOnce(&mut LargeEntry) -> T,
    ) -> Option<T> {
        let index = self.chunk_index(prefix)?;
        let chunk = &mut self.chunks[index];
        let (at, page) = (chunk.changed.iter_mut().chain([&mut chunk.base]))
            .find_map(|page| Some((page.find(prefix, key).ok()?, page)))?;
        let large = Arc::get_mut(page)?.unshared_large(at)?;
        chunk.size -= large.entry().size();
        let result = change(large);
        chunk.size += large.entry().size();
        self.split(index);
        Some(result)
    }

    pub(super) fn remove(&mut self, prefix: Prefix, key: &[u8]) -> Option<()> {
        let index = self.chunk_index(prefix)?;
        let chunk = &mut self.chunks[index];
        chunk.size -= chunk.get(prefix, key)?.entry().size();
        chunk.len -= 1;
        let page = chunk.merged();
        page.remove(page.find(prefix, key).ok()?);
        if chunk.len == 0 {
            self.chunks.remove(index);
            self.bounds.remove(index);
            *self.bounds.first_mut()? = 0;
        }
        Some(())
    }

    pub(super) const fn count_chunks(&self) -> usize {
        self.chunks.len()
    }

    /// Returns the entries of chunk `number`, or none if there is no such chunk.
    pub(super) fn chunk(&self, number: usize) -> impl Iterator<Item = (Prefix, Stored<'_>)> {
        self.chunks.get(number).into_iter().flat_map(Chunk::iter)
    }

    /// Returns the entries whose prefix is at least `first`, in order.
    pub(super) fn iter_from(&self, first: Prefix) -> impl Iterator<Item = (Prefix, Stored<'_>)> {
        let chunks = &self.chunks[self.chunk_index(first).unwrap_or(0)..];
        let entries = chunks.iter().flat_map(Chunk::iter);
        entries.skip_while(move |(prefix, _)| *prefix < first)
    }

    /// Returns the index of the chunk for `prefix`, or `None` if the map is empty.
    #[inline]
    fn chunk_index(&self, prefix: Prefix) -> Option<usize> {
        // Each step interpolates the rest of the distance. The first bound is 0.
        let (len, mut guess) = (self.bounds.len() as i64, 0);
        for _ in 0..3 {
            let distance = i64::from(prefix) - i64::from(*self.bounds.get(guess as usize)?);
            guess = (guess + (distance.wrapping_mul(len) >> Prefix::BITS)).clamp(0, len - 1);
        }
        let is_before = |bound: &Prefix| *bound <= prefix;
        partition_point_near::<8, _>(&self.bounds, guess as usize, is_before).checked_sub(1)
    }

    /// Splits a chunk until its parts are within the limits.
    #[inline(always)]
    fn split(&mut self, index: usize) {
        let chunk = &self.chunks[index];
        if MAX_CHUNK_ENTRIES.is_exceeded_by(chunk.len) || MAX_CHUNK_BYTES.is_exceeded_by(chunk.size)
        {
            self.split_oversized(index);
        }
    }

    #[cold]
    fn split_oversized(&mut self, index: usize) {
        if let Some(upper) = self.chunks[index].split_off_half() {
            self.bounds.insert(index + 1, upper.base.prefix(0));
            self.chunks.insert(index + 1, upper);
            self.split(index + 1);
            self.split(index);
        }
    }
}

/// Compares only the entries, because chunk boundaries depend on insertion order.
impl PartialEq for ChunkedMap {
    fn eq(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|map| map.iter_from(0).map(|(_, it)| it.entry()));
        own.eq(other)
    }
}

impl Eq for ChunkedMap {}

impl Chunk {
    #[inline]
    fn get(&self, prefix: Prefix, key: &[u8]) -> Option<Stored<'_>> {
        let mut pages = self.changed.iter().chain([&self.base]);
        pages.find_map(|page| Some(page.lookup(prefix, key).ok()?.1))
    }

    fn iter(&self) -> impl Iterator<Item = (Prefix, Stored<'_>)> {
        // Each changed entry, with its place in the base.
        let changes = self.changed.iter().flat_map(|page| {
            (0..page.len()).map(|at| {
                let (prefix, stored) = (page.prefix(at), page.get(at));
                (self.base.find(prefix, stored.entry().key), prefix, stored)
            })
        });
        let (mut changes, mut at) = (changes.peekable(), 0);
        std::iter::from_fn(move || {
            if let Some((place, prefix, stored)) =
                changes.next_if(|(Ok(place) | Err(place), ..)| *place == at)
            {
                at += usize::from(place.is_ok());
                return Some((prefix, stored));
            }
            let next = (at < self.base.len()).then(|| (self.base.prefix(at), self.base.get(at)));
            at += 1;
            next
        })
    }

    /// Returns the page that takes a write, and the page that it overrides.
    #[inline]
    fn page_to_write(&mut self) -> (&mut Page, Option<&Page>) {
        let changes = self.changed.as_ref().map_or(0, |page| page.len());
        if Arc::strong_count(&self.base) > 1 && (changes + 1) * COPY_AT_ONE_IN < self.base.len() {
            (
                Arc::make_mut(self.changed.get_or_insert_default()),
                Some(&self.base),
            )
        } else {
            (self.merged(), None)
        }
    }

    /// Moves the changed entries into a base that is not shared, and returns that.
    #[inline(always)]
    fn merged(&mut self) -> &mut Page {
        let base = Arc::make_mut(&mut self.base);
        if let Some(changed) = self.changed.take() {
            for (prefix, stored) in
                (0..changed.len()).map(|at| (changed.prefix(at), changed.get(at)))
            {
                base.put(base.find(prefix, stored.entry().key), prefix, stored);
            }
        }
        base
    }

    /// Splits off about half of the entries. Returns `None` if all have one prefix.
    fn split_off_half(&mut self) -> Option<Self> {
        if self.len < 2 {
            return None;
        }
        let page = self.merged();
        let middle = page.prefix(page.len() / 2);
        let at = match page.count_below(middle) {
            0 => page.count_below(middle.checked_add(1)?),
            at => at,
        };
        let upper = (at < page.len()).then(|| page.split_off(at))?;
        let len = upper.len();
        let size = (0..len).map(|at| upper.get(at).entry().size()).sum();
        (self.len, self.size) = (self.len - len, self.size - size);
        Some(Self {
            base: Arc::new(upper),
            changed: None,
            len,
            size,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::super::entry::{Entry, hash};
    use super::*;

    type Model = BTreeMap<(Prefix, u64, [u8; 2]), Vec<u8>>;

    fn put(map: &mut ChunkedMap, prefix: Prefix, key: &[u8], value: &[u8]) {
        let entry = Entry {
            key,
            value,
            metadata: &[],
        };
        map.put(prefix, key, |_| Stored::Plain(entry));
    }

    fn assert_matches(map: &ChunkedMap, model: &Model) {
        let stored = map.iter_from(0).map(|(prefix, it)| (prefix, it.entry()));
        let stored = stored.map(|(prefix, it)| (prefix, it.key, it.value));
        let expected = model
            .iter()
            .map(|(id, value)| (id.0, &id.2[..], &value[..]));
        assert!(stored.eq(expected));
        for chunk in &map.chunks {
            let (prefixes, sizes): (Vec<_>, Vec<_>) = chunk
                .iter()
                .map(|(prefix, it)| (prefix, it.entry().size()))
                .unzip();
            assert_eq!((chunk.len, chunk.size), (sizes.len(), sizes.iter().sum()));
            let fits = chunk.len <= MAX_CHUNK_ENTRIES.get() && chunk.size <= MAX_CHUNK_BYTES.get();
            assert!(fits || prefixes[0] == prefixes[chunk.len - 1]);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn behaves_like_a_btree_map_and_clones_keep_their_content(
            steps in prop::collection::vec((0u8..100, 0u32..300, 0u8..3, 0usize..150), 0..2000),
        ) {
            let (mut map, mut never_cloned) = (ChunkedMap::default(), ChunkedMap::default());
            let (mut model, mut clones) = (Model::new(), Vec::new());
            for (at, (action, prefix, key, length)) in steps.into_iter().enumerate() {
                // One prefix has many keys.
                let (prefix, key) = if prefix < 30 { (7, [key, at as u8]) } else { (prefix, [key, 0]) };
                let id = (prefix, hash(&key), key);
                match action {
                    0 => clones.push((map.clone(), model.clone())),
                    1 => clones.drain(..).for_each(|(map, model)| assert_matches(&map, &model)),
                    2..20 => {
                        map.remove(prefix, &key);
                        never_cloned.remove(prefix, &key);
                        model.remove(&id);
                    }
                    _ => {
                        let value = vec![at as u8; if action == 20 { length << 10 } else { length }];
                        put(&mut map, prefix, &key, &value);
                        put(&mut never_cloned, prefix, &key, &value);
                        model.insert(id, value);
                    }
                }
                map.prefetch([0, prefix, Prefix::MAX].into_iter());
                let found = map.get(prefix, &key).map(|found| found.entry().value);
                prop_assert_eq!(found, model.get(&id).map(Vec::as_slice));
            }
            assert_matches(&map, &model);
            prop_assert_eq!(map.bounds, never_cloned.bounds);
        }
    }

    #[test]
    fn scattered_writes_copy_no_page_that_a_clone_shares() {
        let mut map = ChunkedMap::default();
        (0..1000).for_each(|prefix| put(&mut map, prefix, b"x", b"old"));
        let clone = map.clone();
        (0..100).for_each(|prefix| put(&mut map, prefix * 10, b"x", b"new"));
        assert_eq!(clone.get(500, b"x").unwrap().entry().value, b"old");
        assert_eq!(map.get(500, b"x").unwrap().entry().value, b"new");
        let mut pairs = map.chunks.iter().zip(&clone.chunks);
        assert!(pairs.all(|(one, other)| Arc::ptr_eq(&one.base, &other.base)));
    }
}
