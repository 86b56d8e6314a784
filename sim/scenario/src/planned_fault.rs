//! A fault of a plan: the values of its keys, and its trigger.

use synod_adapter::process::Subject;

use crate::fault::{CrashTiming, Partition, ReplicaTarget, Trigger, TriggerEvent};
use crate::fault_spec::{FaultSpec, Field, Renumber, Value};
use crate::fault_template::{Options, default_of};
use crate::kinds::{self, FaultHost, FaultKind, Trait};
use crate::select::ReplicaSelection;

/// A fault of any kind. When its hold expires the fault ends, and a crashed replica restarts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The kind and the values.
    pub spec: FaultSpec,
    /// The trigger that starts the fault. The hold expires even if the trigger never fires.
    ///
    /// The `when` of a `kill` or a `power-loss` is its [`CrashTiming::Before`] instead, because a crash
    /// cuts a step short and does not start after it. [`Fault::trigger`] returns either.
    pub when: Option<Trigger>,
}

impl From<FaultSpec> for Fault {
    fn from(spec: FaultSpec) -> Self {
        Self { spec, when: None }
    }
}

impl Fault {
    /// Returns a fault of the kind `name`, with those defaults that need no draw.
    ///
    /// # Panics
    /// Panics if there is no such kind.
    pub fn new(name: &str) -> Self {
        let kind = kinds::named(name);
        let own = kind.keys().iter().filter(|key| !kind.joins(key.name));
        let defaults = own.filter_map(|key| match default_of(kind, key)? {
            Options::Pick(values) => Some((key.name, values[0].clone())),
            Options::Replicas(ReplicaSelection::All) => {
                Some((key.name, Value::Replicas(ReplicaTarget::All)))
            }
            Options::Range { range, .. } if range.min() == range.max() => {
                Some((key.name, Value::Number(range.min().into())))
            }
            _ => None,
        });
        let crash = kind.joins("boundary");
        let timing = crash.then_some(("boundary", Value::Timing(CrashTiming::Now)));
        FaultSpec::new(kind, defaults.chain(timing).collect()).into()
    }

    /// As [`new`](Self::new), with the key `replicas`.
    pub fn on(name: &str, replicas: ReplicaTarget) -> Self {
        Self::new(name).with("replicas", replicas)
    }

    /// Sets `key` to `value`.
    #[must_use]
    pub fn with(mut self, key: &'static str, value: impl Field) -> Self {
        self.spec = self.spec.with(key, &value);
        self
    }

    /// Makes the fault wait for the first match of `event`.
    #[must_use]
    pub fn before(mut self, event: TriggerEvent) -> Self {
        self.when = Some(event.into());
        self
    }

    /// Returns the fault that starts when [`when`](Self::when) fires.
    pub fn without_trigger(&self) -> Self {
        self.spec.clone().into()
    }

    /// Requests the fault's operations from `host`.
    pub fn apply(&self, host: &mut dyn FaultHost) {
        (self.spec.kind.apply)(&self.spec, host);
    }

    /// Returns the fault's entry in the registry.
    #[inline]
    pub const fn definition(&self) -> &'static FaultKind {
        self.spec.kind
    }

    /// Returns the fault's key in a scenario file, which is also the name of its effect counter.
    #[inline]
    pub const fn kind(&self) -> &'static str {
        self.spec.kind.key.name
    }

    /// Returns whether the fault's kind has the trait `wanted`.
    #[inline]
    pub const fn has(&self, wanted: Trait) -> bool {
        self.spec.kind.has(wanted)
    }

    /// Returns the point of the crash, for a `kill` or a `power-loss`.
    #[inline]
    pub fn crash_timing(&self) -> Option<&CrashTiming> {
        match self.spec.value("boundary")? {
            Value::Timing(timing) => Some(timing),
            _ => None,
        }
    }

    /// Returns the trigger that the fault or its crash waits for, if any.
    #[inline]
    pub fn trigger(&self) -> Option<&Trigger> {
        match (&self.when, self.crash_timing()) {
            (Some(trigger), _) | (None, Some(CrashTiming::Before(trigger))) => Some(trigger),
            _ => None,
        }
    }

    /// Returns the event of [`trigger`](Self::trigger).
    #[inline]
    pub fn awaited_event(&self) -> Option<&TriggerEvent> {
        Some(&self.trigger()?.event)
    }

    /// Returns the target of a process, disk or clock fault, and `None` for a fault of the network or of
    /// the whole cluster.
    #[inline]
    pub fn target(&self) -> Option<&ReplicaTarget> {
        match self.spec.values.first()? {
            ("replicas" | "replica", Value::Replicas(target)) => Some(target),
            _ => None,
        }
    }

    /// As [`target`](Self::target), mutably.
    pub fn target_mut(&mut self) -> Option<&mut ReplicaTarget> {
        match self.spec.values.first_mut()? {
            ("replicas" | "replica", Value::Replicas(target)) => Some(target),
            _ => None,
        }
    }

    /// Returns the links that a `partition` cuts.
    pub fn partition_mut(&mut self) -> Option<&mut Partition> {
        match self.spec.values.first_mut()? {
            (_, Value::Partition(partition)) => Some(partition),
            _ => None,
        }
    }

    /// Returns the replicas that each get the fault when they fire its trigger. With `None`, the whole
    /// fault starts when any replica does.
    #[inline]
    pub fn triggering_replicas(&self) -> Option<&ReplicaTarget> {
        // The target of a transfer is not the replica that acts.
        let target = self.target().filter(|_| self.kind() != "transfer")?;
        (!matches!(target, ReplicaTarget::Triggered)).then_some(target)
    }

    /// Returns whether any of the fault's targets satisfies `predicate`.
    pub fn any_target(&self, predicate: fn(&ReplicaTarget) -> bool) -> bool {
        let mut selections = self.spec.selections().into_iter();
        selections.any(|(_, target)| predicate(target))
    }

    /// Returns the message kinds that the fault names, or else those of its trigger. The slice is empty if
    /// the fault matches every kind or does not involve messages.
    pub fn message_kinds(&self) -> &[String] {
        match (self.spec.value("kind"), self.awaited_event()) {
            (Some(Value::Names(kinds)), _) if !kinds.is_empty() => kinds,
            (_, Some(TriggerEvent::Send(kinds))) => kinds,
            _ => &[],
        }
    }

    /// Returns the file name prefix that the trigger names, or else that of the fault. The prefix is empty
    /// if the fault matches every file or does not involve files.
    pub fn file_prefix(&self) -> &str {
        use TriggerEvent::{Disk, Sync};
        match (self.awaited_event(), self.spec.value("files")) {
            (Some(Sync(file) | Disk(_, file)), _) if !file.is_empty() => file,
            (_, Some(Value::Text(files))) => files,
            _ => "",
        }
    }

    /// Returns whether the fault is outside the fault model of `subject`.
    pub fn exceeds_model_of(&self, subject: &dyn Subject) -> bool {
        self.spec.kind.exceeds_model_of(subject) && !self.spec.get::<bool>("detectable")
    }

    /// Returns variants of the fault: without its trigger, with fewer targets or with less randomness.
    pub fn simpler(&self) -> Vec<Self> {
        let at_once = self.when.as_ref().map(|_| self.without_trigger());
        let specs = (self.spec.kind.simpler)(&self.spec).into_iter();
        let others = specs.map(|spec| Self {
            spec,
            when: self.when.clone(),
        });
        at_once.into_iter().chain(others).collect()
    }

    /// Restricts the fault to the remaining replicas. Returns `false` if it has no effect on them.
    pub fn restrict(&mut self, renumber: &Renumber<'_>) -> bool {
        (self.spec.kind.restrict)(&mut self.spec, renumber)
    }
}
