//! The keys `engine.log` and `engine.ring`, which select the medium of the log.

use std::fmt::{self, Write};

use crate::constants::SEGMENT_UNIT;
use crate::form::{EngineForm, FileForm};
use crate::plan::reproducer_values::unit;
use crate::plan::rng::{PlanKey, PlanRng};
use crate::problem::Problem;
use crate::units::Size;
use crate::value::Keyword;

/// The default of `engine.ring`, in bytes.
const DEFAULT_RING: i64 = 32 << 10;

/// The value of `engine.log`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LogMedium {
    /// Files that are made durable with fsync.
    #[default]
    Files,
    /// Byte-addressable persistent memory.
    PersistentMemory,
}

impl Keyword for LogMedium {
    const WHAT: &'static str = "a medium for the log";
    const WORDS: &'static [(&'static str, Self)] =
        &[("files", Self::Files), ("pmem", Self::PersistentMemory)];
}

impl EngineForm {
    /// Whether some seeds keep the log on persistent memory.
    pub fn may_use_persistent_memory(&self) -> bool {
        let log = self.log.as_ref();
        log.is_some_and(|log| log.get_ref().0.contains(&LogMedium::PersistentMemory))
    }
}

/// Draws the bytes of persistent memory for the log, or `None` for a log in files.
pub(crate) fn draw_ring(engine: &EngineForm, dice: &mut PlanRng) -> Option<u32> {
    let log = dice
        .stream(PlanKey::Log, 0)
        .choice(engine.log.as_ref()?.get_ref());
    (log == LogMedium::PersistentMemory).then(|| {
        let bytes = engine.ring.as_ref().map_or(DEFAULT_RING, |ring| {
            dice.stream(PlanKey::Ring, 0)
                .multiple(ring.get_ref(), SEGMENT_UNIT)
        });
        u32::try_from(bytes).expect("a validated ring size fits in a u32")
    })
}

/// Writes the keys of a reproducer's `[engine]`, unless the log is in files.
pub(crate) fn write_settings(out: &mut String, ring: Option<u32>) -> fmt::Result {
    ring.map_or(Ok(()), |bytes| {
        writeln!(out, "log = \"pmem\"\nring = {}", unit::<Size>(bytes.into()))
    })
}

/// Returns a warning if `engine.ring` can have no effect.
pub(crate) fn ineffective_ring(file: &FileForm) -> Option<Problem> {
    let ring = file
        .engine
        .ring
        .as_ref()
        .filter(|_| !file.engine.may_use_persistent_memory())?;
    let help = "write log = \"pmem\" in [engine]";
    Some(Problem::at(
        ring.span(),
        "the log is not on persistent memory",
        "no effect",
        help,
    ))
}
