//! A source of random decisions that logs every draw.
//!
//! The draws equal those of [`SeededSource`], unless a test maps several labels to one stream.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use synod_scenario::choices::{DecisionSource, DecisionTarget, SeededSource, StreamKey, Topic};

/// The random words drawn for each matter and topic, in order.
pub(crate) type Log = BTreeMap<(DecisionTarget, Topic), Vec<u64>>;

/// Draws from a seed, and appends each word to a shared log.
pub(crate) struct RecordingChoices {
    seeded: SeededSource,
    /// Maps a label to the stream that serves it.
    stream_of: fn(StreamKey) -> StreamKey,
    matter: Option<DecisionTarget>,
    log: Arc<Mutex<Log>>,
}

impl RecordingChoices {
    pub(crate) fn new(
        seed: u64,
        stream_of: fn(StreamKey) -> StreamKey,
        log: Arc<Mutex<Log>>,
    ) -> Self {
        Self {
            seeded: SeededSource::new(seed),
            stream_of,
            matter: None,
            log,
        }
    }
}

impl DecisionSource for RecordingChoices {
    fn draw(&mut self, label: StreamKey, range: u64) -> u64 {
        let word = self.seeded.next_word((self.stream_of)(label));
        let matter = self
            .matter
            .unwrap_or_else(|| panic!("{label:?} was drawn before any call to `about`"));
        let mut log = self.log.lock().expect("the lock is not poisoned");
        log.entry((matter, label.topic)).or_default().push(word);
        u64::try_from((u128::from(word) * u128::from(range)) >> 64)
            .expect("the result is less than `range`")
    }

    fn about(&mut self, matter: DecisionTarget) {
        self.matter = Some(matter);
    }

    fn fork(&self) -> Box<dyn DecisionSource> {
        self.seeded.fork()
    }

    fn branch(&self, salt: u64) -> Box<dyn DecisionSource> {
        self.seeded.branch(salt)
    }
}
