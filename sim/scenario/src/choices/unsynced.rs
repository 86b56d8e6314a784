//! Names for unsynced disk state, so that a reproducer can list the parts that survive a crash.
//!
//! | Name | Meaning |
//! |---|---|
//! | `log-00000002#7` | sector 7, written but not synced |
//! | `log-00000002#7+` | sector 7, in a write that is still in flight |
//! | `log-pmem-00000001#w7` | the eighth 8-byte word of a mapped file, stored but not durable |
//! | `log-00000002#length` | the file's new length |
//! | `log-00000002#length+` | a truncation that is still in flight |
//! | `log-00000002#create`, `#rename`, `#remove` | a directory operation on this name |
//!
//! An in-flight operation that is listed as surviving a power loss both completes and becomes
//! durable. Two directory operations of the same kind on the same file name are not distinguished.

use std::fmt;

use serde::{Deserialize, Serialize};
use synod_port::files::FileName;

/// A piece of unsynced disk state, which may or may not survive a crash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct UnsyncedItem {
    /// The file's current name, or its last name if it was removed.
    pub file: FileName,
    /// The unsynced part of the file.
    pub part: UnsyncedPart,
}

/// An unsynced part of a file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum UnsyncedPart {
    /// A sector of a completed write, or a [word](Self::word) of a mapped file.
    Sector(u32),
    /// A sector of a write in flight.
    Landing(u32),
    /// The file's new length.
    Length,
    /// A truncation in flight.
    Resizing,
    /// The creation of the file under this name.
    Create,
    /// A rename of the file to this name.
    Rename,
    /// The removal of this name.
    Remove,
}

/// Marks the index of a word. No file has this many sectors, and a variant for words would break
/// programs that match the enum.
const WORD_FLAG: u32 = 1 << 31;

impl UnsyncedPart {
    /// Returns the aligned 8-byte word of a mapped file with this index.
    pub const fn word(index: u32) -> Self {
        Self::Sector(WORD_FLAG | index)
    }

    /// Returns the index of the word, if this is one.
    pub const fn as_word(self) -> Option<u32> {
        match self {
            Self::Sector(index) if index >= WORD_FLAG => Some(index - WORD_FLAG),
            _ => None,
        }
    }

    /// Returns whether this part survives if `listed` is to survive. An in-flight operation becomes
    /// unsynced state when it completes, so listing the operation covers that state too.
    #[inline]
    pub fn survives_with(self, listed: Self) -> bool {
        match (self, listed) {
            (Self::Sector(one), Self::Landing(other)) => one == other,
            (Self::Length, Self::Resizing) => true,
            _ => self == listed,
        }
    }

    /// Replaces a sector index by the index of its block, for blocks of `sectors` sectors.
    #[inline]
    #[must_use]
    pub const fn in_blocks_of(self, sectors: u32) -> Self {
        match self {
            Self::Sector(sector) if sector < WORD_FLAG => Self::Sector(sector / sectors),
            Self::Landing(sector) => Self::Landing(sector / sectors),
            other => other,
        }
    }
}

impl fmt::Display for UnsyncedItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.file, self.part)
    }
}

impl fmt::Display for UnsyncedPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(word) = self.as_word() {
            return write!(f, "w{word}");
        }
        match self {
            Self::Sector(sector) => write!(f, "{sector}"),
            Self::Landing(sector) => write!(f, "{sector}+"),
            Self::Length => f.write_str("length"),
            Self::Resizing => f.write_str("length+"),
            Self::Create => f.write_str("create"),
            Self::Rename => f.write_str("rename"),
            Self::Remove => f.write_str("remove"),
        }
    }
}

impl From<UnsyncedItem> for String {
    fn from(loose: UnsyncedItem) -> Self {
        loose.to_string()
    }
}

impl TryFrom<String> for UnsyncedItem {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let read = || {
            let (file, part) = text.rsplit_once('#')?;
            let part = match part {
                "length" => UnsyncedPart::Length,
                "length+" => UnsyncedPart::Resizing,
                "create" => UnsyncedPart::Create,
                "rename" => UnsyncedPart::Rename,
                "remove" => UnsyncedPart::Remove,
                word if word.starts_with('w') => UnsyncedPart::word(word[1..].parse().ok()?),
                number => match number.strip_suffix('+') {
                    Some(landing) => UnsyncedPart::Landing(landing.parse().ok()?),
                    None => UnsyncedPart::Sector(number.parse().ok()?),
                },
            };
            let file = FileName::new(file)?;
            Some(Self { file, part })
        };
        read().ok_or_else(|| {
            format!(
                "`{text}` is not a name of unsynced data: write FILE#7 for a sector, FILE#7+ for a \
                 sector of a write in flight, FILE#w7 for a word of a mapped file, or FILE#length, \
                 FILE#create, FILE#rename, FILE#remove"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_malformed_names_are_rejected() {
        for text in [
            "log-00000002#7",
            "log-00000002#7+",
            "a#w7",
            "a#length",
            "a#length+",
            "a#create",
            "a#rename",
            "a#b#remove",
        ] {
            let loose = UnsyncedItem::try_from(text.to_owned()).expect(text);
            assert_eq!(loose.to_string(), text);
        }
        for text in ["", "a", "a#", "a#x", "a#-1", "a/b#1", "#1", "a#1++"] {
            let error = UnsyncedItem::try_from(text.to_owned()).expect_err(text);
            assert!(error.contains("FILE#7"), "{error}");
        }
    }
}
