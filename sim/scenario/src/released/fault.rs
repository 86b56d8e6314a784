//! The released [`Fault`]. A new kind, key or trigger needs no entry here.
//!
//! A fault that no variant shows exactly appears as a [`Fault::Reconfigure`] that changes nothing and carries
//! it. [`Fault::kind`] returns its name, and it is run, printed and shrunk like any other.

use synod_adapter::process::Subject;
use synod_adapter::time::Span;

use super::targets::{MessageFilter, Partition, ReplicaTarget};
use super::trigger::{CrashTiming, Trigger};
use crate::fault_spec::{FaultSpec, Field, Renumber, Value};
use crate::internal::fault::{
    self as open, Burst, LinkFault, MessageFault, SectorSelection, UnsyncedSurvival,
};
use crate::internal::kinds::{self, FaultKind, Trait};
use crate::internal::{View, facade};

/// A fault in a plan. When its hold expires the fault ends, and a crashed replica restarts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// Partitions the network.
    Partition(Partition),
    /// Affects the links between replicas from `from` to `to`.
    Links {
        from: ReplicaTarget,
        to: ReplicaTarget,
        fault: LinkFault,
    },
    /// Affects selected messages between replicas.
    Messages {
        aim: MessageFilter,
        fault: MessageFault,
    },
    /// Kills processes. They restart when the hold expires.
    Kill {
        who: ReplicaTarget,
        boundary: CrashTiming,
    },
    /// Cuts the power. The replicas restart when the hold expires.
    PowerLoss {
        who: ReplicaTarget,
        keep: UnsyncedSurvival,
        boundary: CrashTiming,
    },
    /// Tells replicas to start an election, as an operator would.
    Campaign(ReplicaTarget),
    /// Tells replicas to take a snapshot, as an operator would.
    Snapshot(ReplicaTarget),
    /// Makes the operator change the members of the cluster.
    Reconfigure(Box<Reconfiguration>),
    /// Makes the operator wipe machines and add them to the cluster as new members.
    Replace(ReplicaTarget),
    /// Kills founders and formats their disks again under their old identity. The processes restart
    /// when the hold expires.
    Reformat(ReplicaTarget),
    /// Restarts replicas with the newest software.
    Upgrade(ReplicaTarget),
    /// Restarts replicas with the software of the current cluster version.
    Rollback(ReplicaTarget),
    /// Makes the operator raise the cluster version to this value.
    RaiseVersion(u32),
    /// Asks the leader to hand the leadership to the first of these replicas that does not lead.
    Transfer(ReplicaTarget),
    /// Pauses processes. Their clocks keep running.
    Pause(ReplicaTarget),
    /// Pauses processes and stops their clocks, as suspending a virtual machine does.
    Suspend(ReplicaTarget),
    /// Makes each input take time to handle: outputs are delayed and further inputs queue.
    SlowCpu { who: ReplicaTarget, by: Span },
    /// Makes fsyncs fail. Any part of the data that a failed fsync covered may be lost, although
    /// reads may still return it.
    SyncFailure { who: ReplicaTarget, ppm: u32 },
    /// Makes writes and directory operations fail. A failed operation may still have taken effect.
    WriteFailure { who: ReplicaTarget, ppm: u32 },
    /// Makes reads fail with an I/O error.
    ReadFailure { who: ReplicaTarget, ppm: u32 },
    /// Makes writes that need new space fail.
    DiskFull(ReplicaTarget),
    /// Adds latency to every disk operation.
    SlowDisk { who: ReplicaTarget, by: Span },
    /// Blocks all disk operations until the fault ends.
    DiskStall(ReplicaTarget),
    /// Corrupts durable sectors.
    BitRot {
        who: ReplicaTarget,
        spots: SectorSelection,
    },
    /// Makes durable sectors unreadable until they are fully overwritten (latent sector errors).
    SectorError {
        who: ReplicaTarget,
        spots: SectorSelection,
    },
    /// Sends one of the next writes to the wrong offset; the intended offset keeps its old data.
    /// The corruption becomes visible after the file's next fsync.
    MisdirectedWrite(ReplicaTarget),
    /// Kills the process and replaces its disk with an empty one. The process restarts when the
    /// hold expires.
    DiskLoss(ReplicaTarget),
    /// Changes the state machine's data without a command, in a way that no client can see.
    Diverge(ReplicaTarget),
    /// Steps the wall clock forwards or backwards.
    ClockJump { who: ReplicaTarget, by: i64 },
    /// Changes the rate of the clocks.
    ClockDrift { who: ReplicaTarget, ppm: i32 },
    /// A fault that starts when the trigger fires; see [`Fault::triggering_replicas`]. It ends when
    /// its hold expires, even if the trigger never fired. A crash has [`CrashTiming::Before`] instead.
    Before(Trigger, Box<Self>),
    /// Lets writes that are in flight at a kill land later, possibly after the restarted process
    /// has read the file. Without this fault they land at the kill or never.
    LateWrites { who: ReplicaTarget, by: Span },
    /// A slow, stalled or failing disk, restricted to the files whose name has this prefix.
    OnFiles(String, Box<Self>),
    /// Makes the workload's clients invoke extra operations without a pause.
    Burst(Burst),
}

/// A change of the members that the operator wants the cluster to have.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Reconfiguration {
    /// The new voters. With `None`, the voters stay.
    pub voters: Option<ReplicaTarget>,
    /// The new learners. With `None`, the learners stay unless `voters` is set.
    pub learners: Option<ReplicaTarget>,
    /// The replicas that also become voters.
    pub add: Option<ReplicaTarget>,
    /// The replicas that leave the cluster.
    pub remove: Option<ReplicaTarget>,
    /// Whether the engine must make the change even if the new voters have no reachable quorum.
    pub force: bool,
    /// Whether removed machines are powered off once the change is complete.
    pub shut_down: bool,
    /// A fault that no variant of [`Fault`] shows. The other fields then change nothing.
    carried: Option<Carried>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Carried {
    fault: open::Fault,
    /// The view of its target, which [`Fault::target_mut`] may have edited.
    target: Option<ReplicaTarget>,
}

impl Reconfiguration {
    /// Returns the selectors that are set, each with its key in a scenario file.
    pub fn selectors(&self) -> impl Iterator<Item = (&'static str, &ReplicaTarget)> {
        let all = [
            ("voters", &self.voters),
            ("learners", &self.learners),
            ("add", &self.add),
            ("remove", &self.remove),
        ];
        all.into_iter()
            .filter_map(|(key, who)| Some((key, who.as_ref()?)))
    }

    /// Returns the selectors that are set, mutably.
    pub fn selectors_mut(&mut self) -> impl Iterator<Item = &mut ReplicaTarget> {
        [
            &mut self.voters,
            &mut self.learners,
            &mut self.add,
            &mut self.remove,
        ]
        .into_iter()
        .flatten()
    }
}

impl View for Reconfiguration {
    type Open = open::Reconfiguration;

    fn from_open(open: &Self::Open) -> Self {
        Self {
            voters: View::from_open(&open.voters),
            learners: View::from_open(&open.learners),
            add: View::from_open(&open.add),
            remove: View::from_open(&open.remove),
            force: open.force,
            shut_down: open.shut_down,
            carried: None,
        }
    }

    fn to_open(&self) -> Self::Open {
        kinds::change_of(&Fault::Reconfigure(Box::new(self.clone())).spec())
    }
}

/// Lets [`FaultSpec::get`] return the released types.
macro_rules! fields {
    ($($view:ty),+) => {$(
        impl Field for $view {
            fn to_value(&self) -> Option<Value> {
                self.to_open().to_value()
            }

            fn from_value(value: Option<&Value>) -> Option<Self> {
                Some(Self::from_open(&Field::from_value(value)?))
            }
        }
    )+};
}

fields!(ReplicaTarget, Partition, CrashTiming);

/// Each row has a kind, its variant, and its keys in the order of a reproducer. The variant serves
/// as both a pattern and an expression. A key before `;` is the target.
macro_rules! variants {
    ($($name:literal: { $($variant:tt)+ } [$($target:ident)?; $($key:ident),*],)+) => {
        #[expect(unused_variables, reason = "each pattern binds all keys of its variant")]
        impl Fault {
            /// Returns the fault's entry in the registry.
            pub const fn definition(&self) -> &'static FaultKind {
                match self {
                    $($($variant)+ => const { kinds::named($name) },)+
                    Self::Suspend(_) => const { kinds::named("pause") },
                    Self::Reconfigure(change) => match &change.carried {
                        Some(carried) => carried.fault.definition(),
                        None => const { kinds::named("reconfigure") },
                    },
                    Self::Before(_, fault) | Self::OnFiles(_, fault) => fault.definition(),
                }
            }

            /// Returns the target of a process, disk or clock fault, and `None` for a fault of the
            /// network or of the whole cluster.
            pub const fn target(&self) -> Option<&ReplicaTarget> {
                match self {
                    $($($variant)+ => optional!($($target)?),)+
                    Self::Suspend(who) => Some(who),
                    Self::Reconfigure(change) => match &change.carried {
                        Some(carried) => carried.target.as_ref(),
                        None => None,
                    },
                    Self::OnFiles(_, fault) => fault.target(),
                    Self::Before(..) => None,
                }
            }

            /// As [`Fault::target`], mutably.
            pub const fn target_mut(&mut self) -> Option<&mut ReplicaTarget> {
                match self {
                    $($($variant)+ => optional!($($target)?),)+
                    Self::Suspend(who) => Some(who),
                    Self::Reconfigure(change) => match &mut change.carried {
                        Some(carried) => carried.target.as_mut(),
                        None => None,
                    },
                    Self::OnFiles(_, fault) => fault.target_mut(),
                    Self::Before(..) => None,
                }
            }

            fn open_variant(&self) -> open::Fault {
                // A key that a variant lacks has its default.
                let new = || open::Fault::new(self.kind());
                match self.clone() {
                    $($($variant)+ => new()
                        $(.with(stringify!($target), $target))?
                        $(.with(stringify!($key), $key))*,)+
                    Self::Suspend(who) => new().with("replicas", who).with("suspended", true),
                    Self::Reconfigure(change) => match change.carried {
                        Some(carried) => carried.into_open(),
                        None => new().with("voters", change.voters).with("learners", change.learners)
                            .with("add", change.add).with("remove", change.remove)
                            .with("force", change.force).with("shut-down", change.shut_down),
                    },
                    Self::OnFiles(files, fault) => fault.to_open().with("files", files),
                    Self::Before(trigger, fault) => open::Fault { when: Some(trigger.to_open()), ..Self::to_open(&fault) },
                }
            }

            fn variant_of(spec: &FaultSpec) -> Option<Self> {
                Some(match spec.kind.key.name {
                    "pause" if spec.get("suspended") => Self::Suspend(spec.get("replicas")),
                    $($name => {
                        $(let $target = spec.get(stringify!($target));)?
                        $(let $key = spec.get(stringify!($key));)*
                        $($variant)+
                    })+
                    "reconfigure" => Self::Reconfigure(Box::new(View::from_open(&kinds::change_of(spec)))),
                    _ => return None,
                })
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

impl Carried {
    fn into_open(mut self) -> open::Fault {
        if let (Some(target), Some(view)) = (self.fault.target_mut(), self.target)
            && view != View::from_open(target)
        {
            *target = view.to_open();
        }
        self.fault
    }
}

impl View for Fault {
    type Open = open::Fault;

    fn from_open(open: &open::Fault) -> Self {
        let variant = match (&open.when, open.spec.value("files")) {
            (Some(trigger), _) => Trigger::exactly(trigger)
                .map(|trigger| Self::Before(trigger, Box::new(Self::from(open.spec.clone())))),
            (None, Some(Value::Text(files))) if open.has(Trait::DiskIo) => {
                Self::variant_of(&open.spec)
                    .map(|fault| Self::OnFiles(files.clone(), Box::new(fault)))
            }
            (None, _) => Self::variant_of(&open.spec),
        };
        let exact = variant.filter(|view| view.to_open() == *open);
        exact.unwrap_or_else(|| {
            let (fault, target) = (open.clone(), open.target().map(View::from_open));
            Self::Reconfigure(Box::new(Reconfiguration {
                carried: Some(Carried { fault, target }),
                ..Reconfiguration::default()
            }))
        })
    }

    fn to_open(&self) -> open::Fault {
        self.open_variant()
    }
}

impl From<FaultSpec> for Fault {
    fn from(spec: FaultSpec) -> Self {
        Self::from_open(&spec.into())
    }
}

facade! {
    impl Fault {
        fn exceeds_model_of(&self, subject: &dyn Subject) -> bool;
        fn simpler(&self) => Vec<Self>;
    }
}

impl Fault {
    /// Returns the trigger that the fault waits for, if any.
    pub const fn trigger(&self) -> Option<&Trigger> {
        match self {
            Self::Before(moment, _)
            | Self::Kill {
                boundary: CrashTiming::Before(moment),
                ..
            }
            | Self::PowerLoss {
                boundary: CrashTiming::Before(moment),
                ..
            } => Some(moment),
            _ => None,
        }
    }

    /// Returns the fault inside [`Fault::Before`], or else `self`.
    pub const fn without_trigger(&self) -> &Self {
        match self {
            Self::Before(_, fault) => fault,
            other => other,
        }
    }

    /// Returns the fault inside [`Fault::Before`], or else `self`, mutably.
    pub const fn without_trigger_mut(&mut self) -> &mut Self {
        match self {
            Self::Before(_, fault) => fault,
            other => other,
        }
    }

    /// Returns whether the fault affects a disk, or restarts a replica from its disk.
    pub const fn needs_storage(&self) -> bool {
        self.definition().has(Trait::Storage)
    }

    /// Returns the fault inside [`Fault::OnFiles`] with its prefix, or else `self` with an empty one.
    pub const fn split_files(&self) -> (&Self, &str) {
        match self {
            Self::OnFiles(files, fault) => (fault, files.as_str()),
            other => (other, ""),
        }
    }

    /// Returns the replicas of a [`Fault::Before`] that each get the fault when they fire its
    /// trigger. With `None`, the whole fault starts when any replica does.
    pub const fn triggering_replicas(&self) -> Option<&ReplicaTarget> {
        match self.without_trigger() {
            // The target of a transfer is not the replica that acts.
            Self::Transfer(_) => None,
            fault => match fault.target() {
                Some(target) if target.is_triggered() => None,
                target => target,
            },
        }
    }

    /// Returns the message kinds that the fault or its trigger names. The slice is empty if the
    /// fault matches every kind or does not involve messages.
    pub fn message_kinds(&self) -> &[String] {
        match (self.without_trigger(), self.trigger()) {
            (Self::Messages { aim, .. }, _) if !aim.kinds.is_empty() => &aim.kinds,
            (_, Some(trigger)) if !trigger.file_and_kinds().1.is_empty() => {
                trigger.file_and_kinds().1
            }
            _ => self.carried().map_or(&[], open::Fault::message_kinds),
        }
    }

    /// Returns the file name prefix that the fault or its trigger names. The prefix is empty if the
    /// fault matches every file or does not involve files.
    pub fn file_prefix(&self) -> &str {
        match (self.without_trigger(), self.trigger()) {
            (_, Some(trigger)) if !trigger.file_and_kinds().0.is_empty() => {
                trigger.file_and_kinds().0
            }
            (Self::BitRot { spots, .. } | Self::SectorError { spots, .. }, _) => &spots.files,
            (Self::OnFiles(files, _), _) => files,
            _ => self.carried().map_or("", open::Fault::file_prefix),
        }
    }

    /// Returns whether any of the fault's targets satisfies `predicate`.
    pub fn any_target(&self, predicate: fn(&ReplicaTarget) -> bool) -> bool {
        self.spec()
            .selections()
            .into_iter()
            .any(|(_, who)| predicate(&View::from_open(who)))
    }

    /// Returns the fault's key in a scenario file, which is also the name of its effect counter.
    pub const fn kind(&self) -> &'static str {
        self.definition().key.name
    }

    pub fn spec(&self) -> FaultSpec {
        self.to_open().spec
    }

    pub fn restrict(&mut self, renumber: &Renumber<'_>) -> bool {
        self.edit_open(|open| open.restrict(renumber))
    }

    fn carried(&self) -> Option<&open::Fault> {
        match self.without_trigger() {
            Self::Reconfigure(change) => Some(&change.carried.as_ref()?.fault),
            _ => None,
        }
    }
}
