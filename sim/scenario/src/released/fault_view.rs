//! Converts between a [`FaultSpec`] and its released view, a [`Fault`]. A new kind needs no entry.

use crate::fault::{
    Burst, Fault, LinkFault, MessageFault, MessageFilter, Reconfiguration, ReplicaTarget,
    SectorSelection,
};
use crate::fault_spec::{FaultSpec, Field, Renumber, Value};
use crate::kinds::{self, FaultKind};
use crate::qualifiers::lifted_keys;

/// Each row has a kind, its variant, and its keys in the order of a reproducer. The variant serves
/// as both a pattern and an expression. A key before `;` is the target.
macro_rules! variants {
    ($($name:literal: { $($variant:tt)+ } [$($target:ident)?; $($key:ident),*],)+) => {
        #[expect(unused_variables, reason = "each pattern binds all keys of its variant")]
        impl Fault {
            /// Returns the fault's entry in the registry.
            #[doc(hidden)]
            #[must_use]
            pub const fn definition(&self) -> &'static FaultKind {
                match self {
                    $($($variant)+ => const { kinds::named($name) },)+
                    Self::Suspend(_) => const { kinds::named("pause") },
                    Self::Reconfigure(change) => match &change.added {
                        Some(added) => added.kind,
                        None => const { kinds::named("reconfigure") },
                    },
                    Self::Before(_, fault) | Self::OnFiles(_, fault) => fault.definition(),
                }
            }

            /// Returns the target of a process, disk or clock fault, and `None` for a fault of the
            /// network or of the whole cluster.
            #[must_use]
            pub const fn target(&self) -> Option<&ReplicaTarget> {
                match self {
                    $($($variant)+ => optional!($($target)?),)+
                    Self::Suspend(who) => Some(who),
                    Self::Reconfigure(change) => match &change.added {
                        Some(added) => first_replicas!(added.values.as_slice()),
                        None => None,
                    },
                    Self::OnFiles(_, fault) => fault.target(),
                    Self::Before(..) => None,
                }
            }

            /// As [`Fault::target`], mutably.
            #[doc(hidden)]
            pub const fn target_mut(&mut self) -> Option<&mut ReplicaTarget> {
                match self {
                    $($($variant)+ => optional!($($target)?),)+
                    Self::Suspend(who) => Some(who),
                    Self::Reconfigure(change) => match &mut change.added {
                        Some(added) => first_replicas!(added.values.as_mut_slice()),
                        None => None,
                    },
                    Self::OnFiles(_, fault) => fault.target_mut(),
                    Self::Before(..) => None,
                }
            }

            /// Returns the fault's keys and values, without those of [`Fault::Before`].
            #[doc(hidden)]
            #[must_use]
            pub fn spec(&self) -> FaultSpec {
                let new = |values: &[_]| FaultSpec::new(self.definition(), values);
                match self {
                    $($($variant)+ => new(&[
                        $((stringify!($target), $target.to_value()),)?
                        $((stringify!($key), $key.to_value()),)*
                    ]),)+
                    Self::Suspend(who) => Self::Pause(who.clone()).spec().with("suspended", &true),
                    Self::Reconfigure(change) => change.added.clone().unwrap_or_else(|| new(&[
                        ("voters", change.voters.to_value()),
                        ("learners", change.learners.to_value()),
                        ("add", change.add.to_value()),
                        ("remove", change.remove.to_value()),
                        ("force", change.force.then_some(Value::Flag(true))),
                        ("shut-down", change.shut_down.then_some(Value::Flag(true))),
                    ])),
                    Self::OnFiles(files, fault) => fault.spec().with("files", files),
                    Self::Before(_, fault) => fault.spec(),
                }
            }

            fn variant_of(spec: FaultSpec) -> Self {
                match spec.kind.key.name {
                    "pause" if spec.get("suspended") => Self::Suspend(spec.get("replicas")),
                    $($name => {
                        $(let $target = spec.get(stringify!($target));)?
                        $(let $key = spec.get(stringify!($key));)*
                        $($variant)+
                    })+
                    "reconfigure" => Self::Reconfigure(Box::new(Reconfiguration::of(&spec))),
                    _ => Self::Reconfigure(Box::new(Reconfiguration {
                        added: Some(spec),
                        ..Reconfiguration::default()
                    })),
                }
            }
        }
    };
}

macro_rules! optional {
    () => {
        None
    };
    ($value:ident) => {
        Some($value)
    };
}

/// The target of a kind without a variant is its first key, if that is `replicas` or `replica`.
macro_rules! first_replicas {
    ($values:expr) => {
        match $values {
            [(key, Value::Replicas(who)), ..]
                if kinds::is_same(key, "replicas") || kinds::is_same(key, "replica") =>
            {
                Some(who)
            }
            _ => None,
        }
    };
}

variants! {
    "partition": { Self::Partition(partition) } [; partition],
    "clog": { Self::Links { from, to, fault: LinkFault::Clog } } [; from, to],
    "slow-link": { Self::Links { from, to, fault: LinkFault::Slow(by) } } [; from, to, by],
    "lose": { Self::Messages {
        aim: MessageFilter { from, to, kinds: kind, nth },
        fault: MessageFault::Lose(rate),
    } } [; from, to, kind, nth, rate],
    "duplicate": { Self::Messages {
        aim: MessageFilter { from, to, kinds: kind, nth },
        fault: MessageFault::Duplicate { ppm: rate, later },
    } } [; from, to, kind, nth, rate, later],
    "corrupt": { Self::Messages {
        aim: MessageFilter { from, to, kinds: kind, nth },
        fault: MessageFault::Corrupt(rate),
    } } [; from, to, kind, nth, rate],
    "delay": { Self::Messages {
        aim: MessageFilter { from, to, kinds: kind, nth },
        fault: MessageFault::Delay(by),
    } } [; from, to, kind, nth, by],
    "hold-back": { Self::Messages {
        aim: MessageFilter { from, to, kinds: kind, nth },
        fault: MessageFault::HoldBack(until),
    } } [; from, to, kind, nth, until],
    "kill": { Self::Kill { who: replicas, boundary } } [replicas; boundary],
    "power-loss": { Self::PowerLoss { who: replicas, keep, boundary } } [replicas; keep, boundary],
    "pause": { Self::Pause(replicas) } [replicas;],
    "campaign": { Self::Campaign(replicas) } [replicas;],
    "snapshot": { Self::Snapshot(replicas) } [replicas;],
    "replace": { Self::Replace(replicas) } [replicas;],
    "upgrade": { Self::Upgrade(replicas) } [replicas;],
    "rollback": { Self::Rollback(replicas) } [replicas;],
    "transfer": { Self::Transfer(replicas) } [replicas;],
    "disk-full": { Self::DiskFull(replicas) } [replicas;],
    "disk-stall": { Self::DiskStall(replicas) } [replicas;],
    "misdirected-write": { Self::MisdirectedWrite(replicas) } [replicas;],
    "disk-loss": { Self::DiskLoss(replicas) } [replicas;],
    "diverge": { Self::Diverge(replicas) } [replicas;],
    "reformat": { Self::Reformat(replicas) } [replicas;],
    "slow-cpu": { Self::SlowCpu { who: replicas, by } } [replicas; by],
    "slow-disk": { Self::SlowDisk { who: replicas, by } } [replicas; by],
    "late-writes": { Self::LateWrites { who: replicas, by } } [replicas; by],
    "clock-jump": { Self::ClockJump { who: replicas, by } } [replicas; by],
    "sync-failure": { Self::SyncFailure { who: replicas, ppm: rate } } [replicas; rate],
    "write-failure": { Self::WriteFailure { who: replicas, ppm: rate } } [replicas; rate],
    "read-failure": { Self::ReadFailure { who: replicas, ppm: rate } } [replicas; rate],
    "clock-drift": { Self::ClockDrift { who: replicas, ppm: rate } } [replicas; rate],
    "bit-rot": { Self::BitRot {
        who: replicas,
        spots: SectorSelection { sectors, files, tail },
    } } [replicas; sectors, files, tail],
    "sector-error": { Self::SectorError {
        who: replicas,
        spots: SectorSelection { sectors, files, tail },
    } } [replicas; sectors, files, tail],
    "raise-version": { Self::RaiseVersion(version) } [; version],
    "burst": { Self::Burst(Burst { operations, concurrency, hot }) } [; operations, concurrency, hot],
}

impl From<FaultSpec> for Fault {
    fn from(spec: FaultSpec) -> Self {
        let files = spec.get::<Option<String>>("files");
        match files.filter(|_| lifted_keys(spec.kind.key.name).contains(&"files")) {
            Some(files) => Self::OnFiles(files, Box::new(Self::variant_of(spec))),
            None => Self::variant_of(spec),
        }
    }
}

impl Fault {
    /// Returns variants of the fault without its trigger, with fewer targets or with less randomness.
    #[doc(hidden)]
    #[must_use]
    pub fn simpler(&self) -> Vec<Self> {
        let Self::Before(trigger, fault) = self else {
            let simpler = (self.definition().simpler)(&self.spec());
            return simpler.into_iter().map(Self::from).collect();
        };
        let triggered = |fault| Self::Before(trigger.clone(), Box::new(fault));
        let simpler = fault.simpler().into_iter().map(triggered);
        [Self::clone(fault)].into_iter().chain(simpler).collect()
    }

    /// Restricts the fault to the remaining replicas. Returns `false` if it has no effect on them.
    #[doc(hidden)]
    pub fn restrict(&mut self, renumber: &Renumber<'_>) -> bool {
        let mut spec = self.spec();
        let remains = (spec.kind.restrict)(&mut spec, renumber);
        *self.without_trigger_mut() = spec.into();
        remains
    }

    /// Returns the value of `key` in a fault that has no variant.
    pub(crate) fn added_value(&self, key: &str) -> Option<&Value> {
        match self.without_trigger() {
            Self::Reconfigure(change) => change.added.as_ref()?.value(key),
            _ => None,
        }
    }
}

impl Reconfiguration {
    pub(crate) fn of(spec: &FaultSpec) -> Self {
        Self {
            voters: spec.get("voters"),
            learners: spec.get("learners"),
            add: spec.get("add"),
            remove: spec.get("remove"),
            force: spec.get("force"),
            shut_down: spec.get("shut-down"),
            added: None,
        }
    }
}
