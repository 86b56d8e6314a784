//! Entries in parts, which copies share until one of them changes a part: a copy costs a pointer for each
//! part, and the first change of a part behind it that part.

use std::sync::Arc;

use super::entry::Entry;

/// A part has at most so many entries, unless their keys have equal hashes.
const MOST: usize = 64;

/// Entries in order of their keys' hashes, which are quickly compared, and then of the keys: nobody gains by
/// keys that collide.
#[derive(Clone, Debug, Default)]
pub(super) struct Parts {
    all: Vec<Part>,
    /// By the highest byte, which is all that some dozen parts differ in.
    hints: Hints<7>,
}

#[derive(Clone, Debug, Default)]
struct Part {
    /// No hash in it is lower, and all in the part before are; 0 in the first part.
    first: u64,
    pairs: Arc<Pairs>,
}

/// The hashes of the keys lie side by side: a search looks at nothing else.
#[derive(Clone, Debug, Default)]
struct Pairs {
    hashes: Vec<u64>,
    all: Vec<Entry>,
    /// The highest bytes are alike within a part, and the lowest tell little.
    hints: Hints<4>,
}

/// By one byte of a hash, the place at which the last change with that byte was made. It is checked, and mostly
/// spares a search, in which each look waits for the one before.
#[derive(Clone, Debug)]
struct Hints<const BYTE: usize>([u8; 256]);

impl<const BYTE: usize> Default for Hints<BYTE> {
    fn default() -> Self {
        Self([0; 256])
    }
}

impl<const BYTE: usize> Hints<BYTE> {
    fn of(&self, hash: u64) -> usize {
        self.0[usize::from(hash.to_le_bytes()[BYTE])].into()
    }

    fn note(&mut self, hash: u64, place: usize) {
        self.0[usize::from(hash.to_le_bytes()[BYTE])] = place as u8;
    }
}

impl Parts {
    /// The entry of a key, which has this hash.
    pub(super) fn get(&self, hash: u64, key: &[u8]) -> Option<&Entry> {
        let pairs = &self.all[self.part_of(hash)?].pairs;
        let at = pairs.find(hash, key).ok()?;
        Some(&pairs.all[at])
    }

    /// The entry of a key, which is made where there is none.
    #[inline]
    pub(super) fn entry(&mut self, hash: u64, key: &[u8]) -> &mut Entry {
        let mut part = self.part_of(hash).unwrap_or_else(|| {
            self.all.push(Part::default());
            0
        });
        let parts = &mut self.all;
        let at = parts[part].pairs.find(hash, key).unwrap_or_else(|mut at| {
            if parts[part].pairs.all.len() >= MOST
                && let Some(upper) = parts[part].split()
            {
                if hash >= upper.first {
                    at -= parts[part].pairs.all.len();
                    part += 1;
                    parts.insert(part, upper);
                } else {
                    parts.insert(part + 1, upper);
                }
            }
            let pairs = Arc::make_mut(&mut parts[part].pairs);
            pairs.hashes.insert(at, hash);
            pairs.all.insert(at, Entry::new(key));
            at
        });
        self.hints.note(hash, part);
        let pairs = Arc::make_mut(&mut parts[part].pairs);
        pairs.hints.note(hash, at);
        &mut pairs.all[at]
    }

    /// Takes the entry of a key out.
    pub(super) fn remove(&mut self, hash: u64, key: &[u8]) -> Option<Entry> {
        let part = self.part_of(hash)?;
        let parts = &mut self.all;
        let at = parts[part].pairs.find(hash, key).ok()?;
        let pairs = Arc::make_mut(&mut parts[part].pairs);
        pairs.hashes.remove(at);
        let gone = pairs.all.remove(at);
        if pairs.all.is_empty() {
            parts.remove(part);
            if let Some(first) = parts.first_mut() {
                first.first = 0;
            }
        }
        Some(gone)
    }

    /// How many parts there are.
    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// The entries of a part; none behind the last.
    pub(super) fn part(&self, number: usize) -> &[Entry] {
        self.all.get(number).map_or(&[], |part| &part.pairs.all)
    }

    /// All entries, in order.
    fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.all.iter().flat_map(|part| &part.pairs.all)
    }

    /// The part that a hash belongs to; none when there are no parts.
    fn part_of(&self, hash: u64) -> Option<usize> {
        let reaches = |part: &Part| part.first <= hash;
        let hinted = self.hints.of(hash);
        if self.all.get(hinted).is_some_and(reaches)
            && !self.all.get(hinted + 1).is_some_and(reaches)
        {
            return Some(hinted);
        }
        self.all.partition_point(reaches).checked_sub(1)
    }
}

/// Where they are cut depends on how they came.
impl PartialEq for Parts {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Parts {}

impl Part {
    /// Takes the upper half out; nothing when the hashes up to there are equal.
    fn split(&mut self) -> Option<Self> {
        let hashes = &self.pairs.hashes;
        let first = hashes[hashes.len() / 2];
        let at = hashes.partition_point(|hash| *hash < first);
        if at == 0 {
            return None;
        }
        let pairs = Arc::make_mut(&mut self.pairs);
        let upper = Pairs {
            hashes: pairs.hashes.split_off(at),
            all: pairs.all.split_off(at),
            hints: Hints::default(),
        };
        Some(Self {
            first,
            pairs: Arc::new(upper),
        })
    }
}

impl Pairs {
    /// Where a key is, or where it belongs.
    fn find(&self, hash: u64, key: &[u8]) -> Result<usize, usize> {
        let hinted = self.hints.of(hash);
        if self.hashes.get(hinted) == Some(&hash) && self.all[hinted].key() == key {
            return Ok(hinted);
        }
        let at = self.hashes.partition_point(|other| *other < hash);
        if self.hashes.get(at) != Some(&hash) {
            return Err(at);
        }
        // Mostly it is the only one with this hash.
        if self.all[at].key() == key {
            return Ok(at);
        }
        let end = self.hashes.partition_point(|other| *other <= hash);
        let place = self.all[at..end].binary_search_by_key(&key, Entry::key);
        place.map(|place| at + place).map_err(|place| at + place)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use proptest::prelude::*;

    /// Keys by their hashes, and parts that may be cut anywhere.
    fn is_sound(parts: &Parts) -> bool {
        let in_place = parts.all.iter().enumerate().all(|(at, part)| {
            let next = parts.all.get(at + 1).map_or(u64::MAX, |next| next.first);
            let Pairs { hashes, all, .. } = &*part.pairs;
            (at > 0 || part.first == 0)
                && !all.is_empty()
                && hashes.len() == all.len()
                && hashes.iter().all(|hash| (part.first..=next).contains(hash))
        });
        in_place && keys(parts).is_sorted_by(|one, next| one < next)
    }

    fn keys(parts: &Parts) -> impl Iterator<Item = (u64, &[u8])> {
        let hashes = parts.all.iter().flat_map(|part| &part.pairs.hashes);
        hashes.copied().zip(parts.iter().map(Entry::key))
    }

    proptest! {
        #[test]
        fn they_do_what_a_map_does(
            steps in prop::collection::vec((0u8..4, 0u64..300, 0u8..3), 0..2000),
        ) {
            let (mut parts, mut map) = (Parts::default(), BTreeMap::new());
            for (at, (what, hash, key)) in steps.into_iter().enumerate() {
                // A few hashes have many keys.
                let (hash, key) = if hash < 4 { (hash, [key, at as u8]) } else { (hash, [key, 0]) };
                if what == 0 {
                    let gone = parts.remove(hash, &key).map(|gone| gone.hash);
                    prop_assert_eq!(gone, map.remove(&(hash, key)));
                } else {
                    parts.entry(hash, &key).hash = at as u64;
                    map.insert((hash, key), at as u64);
                }
                let found = parts.get(hash, &key).map(|found| found.hash);
                prop_assert_eq!(found, map.get(&(hash, key)).copied());
            }
            prop_assert!(is_sound(&parts));
            let all = keys(&parts).zip(parts.iter().map(|entry| entry.hash));
            prop_assert!(all.eq(map.iter().map(|((hash, key), at)| ((*hash, &key[..]), *at))));
        }
    }

    #[test]
    fn a_copy_shares_what_neither_has_changed() {
        let mut parts = Parts::default();
        for hash in 0..1000 {
            parts.entry(hash, b"x");
        }
        let copy = parts.clone();
        parts.entry(500, b"x").hash = 1;
        assert_eq!(copy.get(500, b"x").map(|entry| entry.hash), Some(0));
        let mut both = parts.all.iter().zip(&copy.all);
        let apart = both
            .by_ref()
            .filter(|(one, other)| !Arc::ptr_eq(&one.pairs, &other.pairs));
        assert_eq!(apart.count(), 1);
    }
}
