//! Feeds (watches, logs and queues), and the messages of their consumers.
//!
//! A write to a feed is an ordinary [`Call`](crate::Call) on a reserved key.

mod messages;

pub use self::messages::{ConsumerOperation, ConsumerReply, ConsumerRequest, FeedEvent};
use crate::ids::Client;

/// A source of events that consumers read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Feed {
    /// The ordered changes of keys.
    Watch,
    /// An ordered log of values.
    Log,
    /// An at-least-once queue.
    Queue,
}

impl Feed {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::Watch, Self::Log, Self::Queue];
    /// Their names in scenarios.
    pub const NAMES: [&str; 3] = ["watch", "log", "queue"];

    /// Returns the name in scenarios.
    pub const fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    /// Returns the key of the writes. For a watch, it is the prefix of the keys.
    pub const fn key(self) -> &'static str {
        ["watched", "@log", "@queue"][self as usize]
    }
}

/// The declared freedoms and promises of a watch or a log.
#[derive(Clone, Copy, Default, Debug)]
pub struct StreamRules {
    /// Whether consecutive events may have one position.
    pub shares_positions: bool,
    /// Whether a write may appear again at later positions.
    pub has_duplicates: bool,
    /// Whether a reply may begin with events below the requested position.
    pub sends_whole_batches: bool,
    /// The number of newest writes that no compaction removes.
    pub keeps_newest: u32,
    /// Whether nothing is compacted before the first maintenance command.
    pub keeps_until_maintenance: bool,
}

/// The first position of each [`Feed`] that an engine has.
#[derive(Clone, Copy, Default, Debug)]
pub struct Feeds(pub [Option<u64>; 3]);

impl Feeds {
    /// Returns the feeds that exist.
    pub fn iter(self) -> impl Iterator<Item = Feed> {
        Feed::ALL
            .into_iter()
            .filter(move |feed| self.0[*feed as usize].is_some())
    }

    /// Returns whether no feed exists.
    pub const fn is_empty(&self) -> bool {
        matches!(self.0, [None, None, None])
    }

    /// Returns the log or the queue whose writes have `key`.
    pub fn of_message(self, key: &[u8]) -> Option<Feed> {
        self.iter()
            .find(|feed| *feed != Feed::Watch && feed.key().as_bytes() == key)
    }

    /// Returns whether `client` is a consumer.
    pub const fn is_consumer(&self, client: Client) -> bool {
        client.0 >= FIRST_CONSUMER.0 && !self.is_empty()
    }
}

/// The first consumer, `c1001`. Other clients have lower numbers.
pub const FIRST_CONSUMER: Client = Client(1000);
