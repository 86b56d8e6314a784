//! Constants of the scenario format that both the errors and the warnings depend on.

/// A segment's size is a multiple of this many bytes: the largest block that a disk writes
/// atomically.
pub const SEGMENT_UNIT: i64 = 4 << 10;
/// The default number of replicas.
pub const DEFAULT_REPLICAS: i64 = 3;
/// The default limit on the events of a run.
pub const EVENTS: i64 = 5_000_000;

/// The highest software version and cluster version.
pub const VERSION_MAX: i64 = 65_535;
/// The default of `heal.at` without an `end.time`, in nanoseconds.
pub(crate) const HEAL_AT: i64 = 30_000_000_000;
/// The default of `heal.progress-within` without an `end.time`, in nanoseconds.
pub(crate) const PROGRESS_WITHIN: i64 = 10_000_000_000;
