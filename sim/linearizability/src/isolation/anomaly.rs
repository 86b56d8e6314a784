//! The anomalies that violate an isolation level. A transaction is an index into the history's operations, and a read or
//! a write is an index into [`Transactions::steps`](super::Transactions::steps).

/// A read that no order of the transactions can explain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadAnomaly {
    /// It returns a value that no transaction has written.
    Garbage,
    /// It returns the element of the other step twice.
    Duplicate,
    /// It returns the write of an aborted transaction (G1a).
    Aborted,
    /// It returns a write that its transaction has followed with another (G1b).
    Intermediate,
    /// It returns a later write of its own transaction.
    Future,
    /// It misses the last write of its own transaction.
    MissesOwnWrite,
    /// It sees other transactions' writes differently from an earlier read of its own transaction.
    NonRepeatable,
    /// Neither this list nor that of the other read is a prefix of the other.
    IncompatibleOrder,
    /// It returns an append without the earlier append of the same transaction before it.
    MissesEarlierAppend,
}

/// The reason why one transaction precedes another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DependencyKind {
    /// The later transaction has written after this write of the earlier one.
    WriteWrite(u32),
    /// This read of the later transaction returns a write of the earlier one.
    WriteRead(u32),
    /// This read of the earlier transaction misses a write of the later one.
    ReadWrite(u32),
    /// This read returns a write of the later transaction, although a write of the earlier one was visible to it.
    Visible(u32),
    /// One process has run both.
    Process,
    /// The earlier transaction had ended when the later one began.
    RealTime,
}

/// An edge of a cycle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Dependency {
    /// The earlier transaction.
    pub from: u32,
    /// The later transaction.
    pub to: u32,
    /// The reason.
    pub kind: DependencyKind,
    /// Whether the edge rests on an order of two writes that no read shows.
    pub is_assumed: bool,
}

/// A violation of an isolation level.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Anomaly {
    /// A read, and the step that it conflicts with. That is the read itself if there is no other.
    Read(ReadAnomaly, [u32; 2]),
    /// These reads return the same version of a key, and both transactions write that key.
    LostUpdate([u32; 2]),
    /// Each transaction precedes the next, and the last precedes the first.
    Cycle(Vec<Dependency>),
    /// Whichever of two writes comes first, the cycle at the same index follows.
    NoOrder([u32; 2], [Vec<Dependency>; 2]),
}

impl Anomaly {
    /// Returns the name that Adya or Elle uses, such as `G2-item`.
    #[must_use]
    pub fn name(&self) -> String {
        let name = match self {
            Self::Read(ReadAnomaly::Garbage, _) => "garbage-read",
            Self::Read(ReadAnomaly::Duplicate, _) => "duplicate-elements",
            Self::Read(ReadAnomaly::Aborted, _) => "G1a",
            Self::Read(ReadAnomaly::Intermediate, _) => "G1b",
            Self::Read(ReadAnomaly::Future, _) => "future-read",
            Self::Read(ReadAnomaly::MissesOwnWrite | ReadAnomaly::NonRepeatable, _) => "internal",
            Self::Read(ReadAnomaly::IncompatibleOrder | ReadAnomaly::MissesEarlierAppend, _) => {
                "incompatible-order"
            }
            Self::LostUpdate(_) => "lost-update",
            Self::Cycle(cycle) | Self::NoOrder(_, [cycle, _]) => return name_of(cycle),
        };
        name.to_owned()
    }

    /// Returns the cycles that show the anomaly.
    #[must_use]
    pub fn cycles(&self) -> &[Vec<Dependency>] {
        match self {
            Self::Read(..) | Self::LostUpdate(_) => &[],
            Self::Cycle(cycle) => std::slice::from_ref(cycle),
            Self::NoOrder(_, cycles) => cycles,
        }
    }
}

fn name_of(cycle: &[Dependency]) -> String {
    use DependencyKind::{Process, ReadWrite, RealTime, Visible, WriteRead};
    let has = |wanted: fn(DependencyKind) -> bool| cycle.iter().any(|it| wanted(it.kind));
    let is_missed = |at: &usize| matches!(cycle[at % cycle.len()].kind, ReadWrite(_));
    let missed = Vec::from_iter((0..cycle.len()).filter(is_missed));
    let name = match missed.len() {
        _ if has(|it| matches!(it, Visible(_))) => return "cyclic-versions".to_owned(),
        0 if has(|it| matches!(it, WriteRead(_))) => "G1c",
        0 => "G0",
        1 => "G-single-item",
        _ if missed.iter().any(|at| is_missed(&(at + 1))) => "G2-item",
        _ => "G-nonadjacent-item",
    };
    let order = match (has(|it| it == RealTime), has(|it| it == Process)) {
        (true, _) => "-realtime",
        (false, true) => "-process",
        (false, false) => "",
    };
    format!("{name}{order}")
}
