//! File names, disk operations and their results. Each node has one flat directory.

use std::cmp::Ordering;
use std::sync::Arc;

/// An immutable byte buffer that is cheap to clone.
pub type Bytes = Arc<[u8]>;

/// The name of a file in a node's directory: 1 to 23 bytes of ASCII, stored inline.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct FileName(
    /// The name's bytes, padded with zeros. The last byte is the length.
    [[u8; 8]; 3],
);

impl FileName {
    /// Returns the name, or `None` unless it is 1 to 23 bytes of ASCII without a slash.
    #[must_use]
    pub fn new(name: &str) -> Option<Self> {
        Self::joined(name, "")
    }

    /// Returns the concatenation of two strings as a name, with the limits of [`new`](Self::new).
    #[must_use]
    pub fn joined(one: &str, two: &str) -> Option<Self> {
        let length = one.len() + two.len();
        if length == 0 || length > 23 {
            return None;
        }
        let mut name = [[0; 8]; 3];
        let bytes = name.as_flattened_mut();
        bytes[..one.len()].copy_from_slice(one.as_bytes());
        bytes[one.len()..length].copy_from_slice(two.as_bytes());
        let fits = |byte: &u8| byte.is_ascii() && *byte != b'/';
        if !bytes[..length].iter().all(fits) {
            return None;
        }
        bytes[23] = u8::try_from(length).ok()?;
        Some(Self(name))
    }

    /// Returns the name's bytes, which are ASCII.
    #[must_use]
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        let bytes = self.0.as_flattened();
        &bytes[..usize::from(bytes[23])]
    }

    /// Returns the name as a string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(self.as_bytes()).unwrap_or("")
    }
}

/// Lexicographic order. Names are compared as two integers, because lookups by name are frequent.
impl Ord for FileName {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let numbers = |name: &Self| {
            let [first, second, last] = name.0.map(u64::from_be_bytes);
            ((u128::from(first) << 64) | u128::from(second), last)
        };
        numbers(self).cmp(&numbers(other))
    }
}

impl PartialOrd for FileName {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl std::fmt::Debug for FileName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::fmt::Display for FileName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Identifies a disk operation within one boot. The host passes it back with the result.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct OpId(pub u64);

/// A disk operation that the host performs for a node.
///
/// Several operations may run at once and complete in any order. No change is durable until a
/// [`Sync`](Self::Sync) or [`SyncDir`](Self::SyncDir) covers it. An operation succeeds with
/// [`DiskOk::Done`] unless its description names another result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskOp {
    /// Lists the directory. Succeeds with [`DiskOk::Names`].
    List,
    /// Queries the length of a file. Succeeds with [`DiskOk::Length`].
    Length(FileName),
    /// Reads `length` bytes, or fewer only if the file ends first. Succeeds with [`DiskOk::Data`].
    Read {
        /// The file.
        file: FileName,
        /// The offset of the first byte.
        offset: u64,
        /// The maximum number of bytes.
        length: u32,
    },
    /// Creates an empty file. Fails with [`DiskError::Exists`] if the name is taken.
    Create(FileName),
    /// Writes all of `data` to an existing file. The file grows as needed, and any gap reads as
    /// zeros.
    Write {
        /// The file.
        file: FileName,
        /// The offset of the first byte.
        offset: u64,
        /// The bytes to write.
        data: Bytes,
    },
    /// Sets the length of a file. New bytes read as zeros. The host may allocate them (`fallocate`)
    /// or leave a hole (`ftruncate`), in which a later write can fail with [`DiskError::NoSpace`].
    Truncate {
        /// The file.
        file: FileName,
        /// The new length in bytes.
        length: u64,
    },
    /// Renames a file, and atomically replaces any file that has the new name.
    Rename {
        /// The current name.
        from: FileName,
        /// The new name.
        to: FileName,
    },
    /// Removes a file.
    Remove(FileName),
    /// Fsyncs a file: makes the data and length of the writes that completed before this was
    /// submitted durable. It does not make the file's name durable.
    Sync(FileName),
    /// Fsyncs the directory: makes the creations, renames and removals that completed before this
    /// was submitted durable.
    SyncDir,
}

/// The result of a successful disk operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskOk {
    /// The operation returns no data.
    Done,
    /// The result of [`DiskOp::List`]: all file names, sorted.
    Names(Vec<FileName>),
    /// The result of [`DiskOp::Length`], in bytes.
    Length(u64),
    /// The result of [`DiskOp::Read`].
    Data(Bytes),
}

/// The reason why a disk operation failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskError {
    /// The file does not exist.
    NotFound,
    /// A file with that name already exists.
    Exists,
    /// The disk is full. A write may have stored a prefix of its data, and an fsync has failed as with
    /// [`Io`](Self::Io). Any other operation had no effect.
    NoSpace,
    /// Any other error. A write may be partly done. After a failed fsync, the data that it covered
    /// may or may not be durable.
    Io,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_must_be_short_ascii_without_a_slash() {
        let longest = "a".repeat(23);
        for good in ["a", "log-00000001", &longest] {
            assert_eq!(
                FileName::new(good).expect("the name is valid").as_str(),
                good
            );
        }
        for bad in ["", "a/b", "/", "é", &"a".repeat(24)] {
            assert_eq!(FileName::new(bad), None, "{bad}");
        }
    }

    #[test]
    fn names_sort_lexicographically() {
        let names =
            "a a\0 aa log-00000009 log-00000010 longest-000000000000001 longest-000000000000002";
        let names = names.split(' ').map(FileName::new);
        assert!(names.is_sorted_by(|one, next| one.is_some() && one < next));
    }

    #[test]
    fn joined_validates_the_concatenation() {
        assert_eq!(FileName::joined("log-", "7"), FileName::new("log-7"));
        assert_eq!(FileName::joined("", ""), None);
        assert_eq!(FileName::joined("a", "/b"), None);
        assert_eq!(FileName::joined(&"a".repeat(12), &"b".repeat(12)), None);
    }
}
