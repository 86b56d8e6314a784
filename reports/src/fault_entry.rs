//! Names one `[[step]]` or `[[nemesis.fault]]` of a scenario file in the fault counters.

use std::fmt;

/// The number of runs without effect that justifies a note about an entry that only some runs draw.
const EVIDENCE_RUNS: u64 = 5;

/// An entry of a scenario file whose effects are counted: a fault, the event of its `until`, a step that
/// ends faults, or an `invoke`.
///
/// The `faults` and `planned` fields of a result have a key for each kind of fault, such as `kill`,
/// and a key for each entry, which is the [`Display`](fmt::Display) form of this type. An effect
/// counts under both.
///
/// ```
/// use synod_reports::FaultEntry;
///
/// let key = FaultEntry::step("kill", 2, 14).to_string();
/// assert_eq!(key, "kill (step 2, line 14)");
/// assert_eq!(FaultEntry::kind_of(&key), Some("kill"));
/// assert_eq!(FaultEntry::kind_of("kill"), None);
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FaultEntry {
    kind: &'static str,
    place: Place,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Place {
    Step { position: usize, line: u32 },
    Nemesis { position: usize },
    WholeNemesis,
}

impl FaultEntry {
    /// The nemesis as a whole.
    pub const NEMESIS: Self = Self {
        kind: "nemesis",
        place: Place::WholeNemesis,
    };

    /// The step at `position`, counted from 1. `line` is 0 if the step comes from `--set`.
    pub const fn step(kind: &'static str, position: usize, line: u32) -> Self {
        let place = Place::Step { position, line };
        Self { kind, place }
    }

    /// The nemesis fault at `position`, counted from 1.
    pub const fn nemesis(kind: &'static str, position: usize) -> Self {
        let place = Place::Nemesis { position };
        Self { kind, place }
    }

    /// The key `kind` of this entry, whose effects are counted separately.
    #[must_use]
    pub const fn part(self, kind: &'static str) -> Self {
        Self { kind, ..self }
    }

    /// The kind of fault if `key` names an entry, and `None` if it names a kind.
    pub fn kind_of(key: &str) -> Option<&str> {
        key.split_once(" (").map(|(kind, _)| kind)
    }

    /// Whether `key` names an entry and not a kind.
    pub fn is_key(key: &str) -> bool {
        Self::kind_of(key).is_some()
    }

    /// Returns whether an entry that occurs in `planned` of a scenario's `runs` had a fair chance
    /// to take effect. A nemesis fault of low weight may be drawn once or twice and miss by chance.
    pub const fn had_a_fair_chance(planned: u64, runs: u64) -> bool {
        planned >= EVIDENCE_RUNS || planned == runs
    }
}

impl fmt::Display for FaultEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind;
        match self.place {
            Place::Step { position, line: 0 } => write!(f, "{kind} (step {position})"),
            Place::Step { position, line } => write!(f, "{kind} (step {position}, line {line})"),
            Place::Nemesis { position } => write!(f, "{kind} (nemesis fault {position})"),
            Place::WholeNemesis => write!(f, "{kind} (no fault drawn)"),
        }
    }
}
