//! Kernel objects by id. Objects refer to each other only by id, so a clone shares nothing that can change.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut, Index, IndexMut};

/// The key of a `T`. It is never reused.
pub(crate) struct Id<T>(pub u64, PhantomData<fn() -> T>);

impl<T> Id<T> {
    pub const FIRST: Self = Self(1, PhantomData);
}

impl<T> fmt::Debug for Id<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

impl<T> Copy for Id<T> {}

impl<T> Clone for Id<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Eq for Id<T> {}

impl<T> PartialEq for Id<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T> Ord for Id<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.cmp(&other.0)
    }
}

impl<T> PartialOrd for Id<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Invariant: every key is in `1..=added`, so the order of the keys is that of creation.
#[derive(Clone)]
pub(crate) struct Table<T> {
    objects: BTreeMap<Id<T>, T>,
    added: u64,
}

impl<T> Table<T> {
    pub fn add(&mut self, object: T) -> Id<T> {
        self.added += 1;
        let id = Id(self.added, PhantomData);
        self.objects.insert(id, object);
        id
    }

    /// Returns the objects that `selects` accepts, oldest first.
    pub fn ids(&self, selects: impl Fn(&T) -> bool) -> impl Iterator<Item = Id<T>> {
        self.objects
            .iter()
            .filter(move |(_, object)| selects(object))
            .map(|(id, _)| *id)
    }

    pub fn find(&self, selects: impl Fn(&T) -> bool) -> Option<Id<T>> {
        self.ids(selects).next()
    }
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Self {
            objects: BTreeMap::new(),
            added: 0,
        }
    }
}

impl<T> Deref for Table<T> {
    type Target = BTreeMap<Id<T>, T>;

    fn deref(&self) -> &Self::Target {
        &self.objects
    }
}

impl<T> DerefMut for Table<T> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.objects
    }
}

impl<T> Index<Id<T>> for Table<T> {
    type Output = T;

    fn index(&self, id: Id<T>) -> &T {
        self.objects.get(&id).expect("a referenced object exists")
    }
}

impl<T> IndexMut<Id<T>> for Table<T> {
    fn index_mut(&mut self, id: Id<T>) -> &mut T {
        self.objects
            .get_mut(&id)
            .expect("a referenced object exists")
    }
}
