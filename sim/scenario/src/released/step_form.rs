//! The raw `[[step]]` and `[[nemesis.fault]]` tables, and the released view of a written fault.
//!
//! These types cannot grow. A kind that they lack is stored in [`ReconfigureForm::added`].

use std::ops::Range;

use serde::Deserialize;
use serde::de::{Deserializer, Error};
use synod_adapter::process::Subject;
use toml::Spanned;

use crate::client_step_form::{ExpectForm, InvokeForm};
use crate::fault_form::{
    BitRotForm, BurstForm, ClockDriftForm, ClockJumpForm, ClogForm, FailureForm, KillForm,
    PartitionValue, PauseForm, PowerLossForm, ReconfigureForm, ShortForm, SlowForm, SlowLinkForm,
    TargetForm, WhenForm,
};
use crate::fault_template::{FaultTemplate, Options};
use crate::kinds::{self, FaultKind, Trait};
use crate::message_fault_form::{
    DelayForm, DuplicateForm, HoldBackForm, MessageFilterForm, MessageRateForm,
};
use crate::message_kinds::MessageKinds;
use crate::qualifiers::Qualifiers;
use crate::select::ReplicaSelection;
use crate::units::{Count, Time};
use crate::value::{Keyword, Ranged};

macro_rules! released_forms {
    ($($field:ident $name:literal => $variant:ident($form:ty);)*) => {
        /// The kinds that have a variant of [`FaultForm`].
        pub(crate) const RELEASED_KINDS: &[&str] = &[$($name),*];

        /// A fault with its raw table.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum FaultForm {
            $(#[doc = concat!("The `", $name, "` fault.")] $variant($form),)*
            /// Another fault, with a `when` or `files` for which its own struct has no field.
            Qualified(Box<Self>, Box<Qualifiers>),
        }

        /// A raw `[[step]]`. Every action is optional here; validation requires exactly one.
        #[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case")]
        pub struct StepForm {
            /// The earliest start time.
            pub at: Option<Spanned<Ranged<Time>>>,
            /// The delay after the previous step completes.
            pub after: Option<Spanned<Ranged<Time>>>,
            /// The duration of the step's fault.
            pub hold: Option<Spanned<Ranged<Time>>>,
            /// The step's unique number.
            pub number: Option<Spanned<u16>>,
            /// In a reproducer, the step's line in the original scenario.
            pub line: Option<u32>,
            /// Waits for a condition.
            pub expect: Option<Spanned<ExpectForm>>,
            /// Invokes a client operation.
            pub invoke: Option<Spanned<InvokeForm>>,
            /// Ends faults.
            pub heal: Option<Spanned<HealScopeForm>>,
            /// Starts replicas that are down or halted.
            pub restart: Option<Spanned<ShortForm<TargetForm>>>,
            /// Resumes paused replicas.
            pub resume: Option<Spanned<ShortForm<TargetForm>>>,
            /// Waits for a fixed time.
            pub sleep: Option<Spanned<Ranged<Time>>>,
            /// The `when` and `files` that were written in the fault's table.
            pub qualifiers: Option<Qualifiers>,
            $(
                #[doc = concat!("The `", $name, "` fault.")]
                pub $field: Option<Spanned<$form>>,
            )*
        }

        /// A raw `[[nemesis.fault]]`. Validation requires exactly one fault.
        #[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case")]
        pub struct NemesisFaultForm {
            /// The fault's weight relative to the other entries.
            pub weight: Option<Spanned<u32>>,
            /// The fault's duration.
            pub hold: Option<Spanned<Ranged<Time>>>,
            /// The `when` and `files` that were written in the fault's table.
            pub qualifiers: Option<Qualifiers>,
            $(
                #[doc = concat!("The `", $name, "` fault.")]
                pub $field: Option<Spanned<$form>>,
            )*
        }

        impl FaultForm {
            /// Returns the fault's entry in the registry.
            #[doc(hidden)]
            #[must_use]
            pub const fn definition(&self) -> &'static FaultKind {
                match self {
                    Self::Reconfigure(ReconfigureForm { added: Some(added), .. }) => added.kind,
                    $(Self::$variant(_) => const { kinds::named($name) },)*
                    Self::Qualified(fault, _) => fault.definition(),
                }
            }

            pub(crate) fn template(&self) -> FaultTemplate {
                let (keys, when) = match self {
                    Self::Reconfigure(ReconfigureForm { added: Some(added), .. }) => {
                        return FaultTemplate::clone(added);
                    }
                    $(Self::$variant(form) => form.keys(),)*
                    Self::Qualified(fault, qualifiers) => {
                        let FaultTemplate { mut keys, when, .. } = fault.template();
                        let files = Some(&qualifiers.files).filter(|it| !it.is_empty());
                        keys.extend(files.map(|files| ("files", files.into())));
                        (keys, qualifiers.when.clone().or(when))
                    }
                };
                FaultTemplate { kind: self.definition(), keys, when }
            }
        }

        impl StepForm {
            /// Removes the faults and returns each with its key and span.
            pub fn take_faults(&mut self) -> Vec<(&'static str, Range<usize>, FaultForm)> {
                let mut found = Vec::new();
                $(if let Some(form) = self.$field.take() {
                    let (span, fault) = (form.span(), FaultForm::$variant(form.into_inner()));
                    found.push((fault.verb(), span, fault));
                })*
                found
            }
        }

        impl NemesisFaultForm {
            /// Removes the faults and returns each with its key and span.
            pub fn take_faults(&mut self) -> Vec<(&'static str, Range<usize>, FaultForm)> {
                let mut step = StepForm { $($field: self.$field.take(),)* ..StepForm::default() };
                step.take_faults()
            }
        }
    };
}

released_forms! {
    partition "partition" => Partition(PartitionValue);
    clog "clog" => Clog(ClogForm);
    slow_link "slow-link" => SlowLink(SlowLinkForm);
    lose "lose" => Lose(MessageRateForm);
    duplicate "duplicate" => Duplicate(DuplicateForm);
    corrupt "corrupt" => Corrupt(MessageRateForm);
    delay "delay" => Delay(DelayForm);
    hold_back "hold-back" => HoldBack(HoldBackForm);
    kill "kill" => Kill(ShortForm<KillForm>);
    power_loss "power-loss" => PowerLoss(ShortForm<PowerLossForm>);
    pause "pause" => Pause(ShortForm<PauseForm>);
    slow_cpu "slow-cpu" => SlowCpu(ShortForm<SlowForm>);
    campaign "campaign" => Campaign(ShortForm<TargetForm>);
    snapshot "snapshot" => Snapshot(ShortForm<TargetForm>);
    reconfigure "reconfigure" => Reconfigure(ReconfigureForm);
    replace "replace" => Replace(ShortForm<TargetForm>);
    upgrade "upgrade" => Upgrade(ShortForm<TargetForm>);
    rollback "rollback" => Rollback(ShortForm<TargetForm>);
    raise_version "raise-version" => RaiseVersion(Ranged<Count>);
    transfer "transfer" => Transfer(ShortForm<TargetForm>);
    sync_failure "sync-failure" => SyncFailure(ShortForm<FailureForm>);
    write_failure "write-failure" => WriteFailure(ShortForm<FailureForm>);
    read_failure "read-failure" => ReadFailure(ShortForm<FailureForm>);
    disk_full "disk-full" => DiskFull(ShortForm<TargetForm>);
    slow_disk "slow-disk" => SlowDisk(ShortForm<SlowForm>);
    disk_stall "disk-stall" => DiskStall(ShortForm<TargetForm>);
    late_writes "late-writes" => LateWrites(ShortForm<SlowForm>);
    bit_rot "bit-rot" => BitRot(ShortForm<BitRotForm>);
    sector_error "sector-error" => SectorError(ShortForm<BitRotForm>);
    misdirected_write "misdirected-write" => MisdirectedWrite(ShortForm<TargetForm>);
    disk_loss "disk-loss" => DiskLoss(ShortForm<TargetForm>);
    diverge "diverge" => Diverge(ShortForm<TargetForm>);
    reformat "reformat" => Reformat(ShortForm<TargetForm>);
    clock_jump "clock-jump" => ClockJump(ClockJumpForm);
    clock_drift "clock-drift" => ClockDrift(ClockDriftForm);
    burst "burst" => Burst(BurstForm);
}

/// The keys of a released form in the order in which they are drawn, and its `when`.
trait ReleasedForm {
    fn keys(&self) -> (Vec<(&'static str, Options)>, Option<WhenForm>);
}

macro_rules! form_keys {
    ($($type:ty as $form:ident: $($key:literal $value:expr),+ $(=> $when:expr)?;)+) => {$(
        impl ReleasedForm for $type {
            fn keys(&self) -> (Vec<(&'static str, Options)>, Option<WhenForm>) {
                let $form = self;
                let mut keys = Vec::new();
                $(keys.extend(Option::into_iter($value).map(|it| ($key, Options::from(it))));)+
                (keys, None$(.or($when.clone()))?)
            }
        }
    )+};
}

// Plans depend on this order. `clock-drift` draws its rate before its replicas.
form_keys! {
    PartitionValue as it: "partition" Some(Options::Partition(it.0.clone())) => it.0.when;
    ClogForm as it: "from" Some(&it.from), "to" Some(&it.to) => it.when;
    SlowLinkForm as it: "from" Some(&it.from), "to" Some(&it.to), "by" Some(&it.by) => it.when;
    MessageRateForm as it: "from" Some(&it.from), "to" Some(&it.to), "kind" Some(&it.kind),
        "nth" it.nth.as_ref(), "rate" Some(&it.rate);
    DuplicateForm as it: "from" Some(&it.from), "to" Some(&it.to), "kind" Some(&it.kind),
        "nth" it.nth.as_ref(), "rate" Some(&it.rate), "later" Some(&it.later);
    DelayForm as it: "from" Some(&it.from), "to" Some(&it.to), "kind" Some(&it.kind),
        "nth" it.nth.as_ref(), "by" Some(&it.by);
    HoldBackForm as it: "from" Some(&it.from), "to" Some(&it.to), "kind" Some(&it.kind),
        "nth" it.nth.as_ref(), "until" Some(&it.until);
    ShortForm<KillForm> as it: "replicas" Some(&it.0.replicas), "boundary"
        Some(Options::CrashPoint(it.0.boundary.clone(), it.0.deaths.clone(), it.0.when.clone()));
    ShortForm<PowerLossForm> as it: "replicas" Some(&it.0.replicas), "keep" Some(&it.0.keep),
        "boundary"
        Some(Options::CrashPoint(it.0.boundary.clone(), it.0.deaths.clone(), it.0.when.clone()));
    ShortForm<PauseForm> as it: "replicas" Some(&it.0.replicas), "suspended" Some(&it.0.suspended);
    ShortForm<TargetForm> as it: "replicas" Some(&it.0.replicas);
    ShortForm<SlowForm> as it: "replicas" Some(&it.0.replicas), "by" Some(&it.0.by);
    ShortForm<FailureForm> as it: "replicas" Some(&it.0.replicas), "rate" Some(&it.0.rate);
    ShortForm<BitRotForm> as it: "replicas" Some(&it.0.replicas), "sectors" Some(&it.0.sectors),
        "files" Some(&it.0.files), "tail" Some(&it.0.tail);
    ReconfigureForm as it: "voters" it.voters.as_ref(), "learners" it.learners.as_ref(),
        "add" it.add.as_ref(), "remove" it.remove.as_ref(), "force" Some(&it.force),
        "shut-down" Some(&it.shut_down);
    Ranged<Count> as it: "version" Some(it);
    ClockJumpForm as it: "replicas" Some(&it.replicas), "by" Some(&it.by);
    ClockDriftForm as it: "rate" Some(&it.rate), "replicas" Some(&it.replicas);
    BurstForm as it: "operations" Some(&it.operations), "concurrency" Some(&it.concurrency),
        "hot" Some(&it.hot);
}

impl FaultForm {
    /// Returns the key that selects this fault in a file, such as `power-loss`.
    #[must_use]
    pub const fn verb(&self) -> &'static str {
        self.definition().key.name
    }

    /// Names a capability that the fault needs and `subject` lacks.
    #[doc(hidden)]
    #[must_use]
    pub fn missing_capability(&self, subject: &dyn Subject) -> Option<&'static str> {
        (self.definition().lacks)(&self.template(), subject)
    }

    /// Returns whether some draw of the fault is outside the fault model of `subject`.
    #[doc(hidden)]
    #[must_use]
    pub fn exceeds_model_of(&self, subject: &dyn Subject) -> bool {
        let may_be = |flag: bool| self.template().may_be("detectable", &flag);
        self.definition().exceeds_model_of(subject) && (may_be(false) || !may_be(true))
    }

    /// Returns whether the fault comes from a key of `[cluster]` that `subject` ignores.
    #[doc(hidden)]
    #[must_use]
    pub fn is_needless_for(&self, subject: &dyn Subject) -> bool {
        self.definition().prepares_run() && !(self.definition().is_supported)(subject)
    }

    /// Attaches `qualifiers` to the fault, if there are any.
    pub(crate) fn qualified(self, qualifiers: Option<Qualifiers>) -> Self {
        match qualifiers {
            Some(qualifiers) => Self::Qualified(Box::new(self), Box::new(qualifiers)),
            None => self,
        }
    }

    /// Returns the fault inside [`FaultForm::Qualified`], or else `self`.
    #[must_use]
    pub const fn unqualified(&self) -> &Self {
        match self {
            Self::Qualified(fault, _) => fault,
            other => other,
        }
    }

    /// Returns whether the fault is instantaneous and has no trigger, so that `hold` has no effect.
    #[must_use]
    pub const fn is_instant(&self) -> bool {
        match self {
            Self::Qualified(..) => false,
            Self::Reconfigure(ReconfigureForm {
                added: Some(it), ..
            }) if it.when.is_some() => false,
            _ => self.definition().has(Trait::Instantaneous),
        }
    }

    /// Returns whether the fault can destroy durable data, so that the fault budget limits its
    /// targets.
    #[must_use]
    pub const fn destroys_data(&self) -> bool {
        self.definition().has(Trait::DestroysData)
    }

    /// Returns the message selection of a message fault.
    #[must_use]
    pub const fn message_filter(&self) -> Option<MessageFilterForm<'_>> {
        match self.unqualified() {
            Self::Lose(form) | Self::Corrupt(form) => Some(form.aim()),
            Self::Duplicate(form) => Some(form.aim()),
            Self::Delay(form) => Some(form.aim()),
            Self::HoldBack(form) => Some(form.aim()),
            _ => None,
        }
    }

    /// Returns the message kinds of a message fault, mutably.
    #[must_use]
    pub const fn kinds_mut(&mut self) -> Option<&mut MessageKinds> {
        match self {
            Self::Lose(MessageRateForm { kind, .. })
            | Self::Corrupt(MessageRateForm { kind, .. })
            | Self::Duplicate(DuplicateForm { kind, .. })
            | Self::Delay(DelayForm { kind, .. })
            | Self::HoldBack(HoldBackForm { kind, .. }) => Some(kind),
            Self::Qualified(fault, _) => fault.kinds_mut(),
            _ => None,
        }
    }

    /// Calls `visit` for every selection of replicas in the fault, including each option of a pick
    /// and the senders and receivers of a network fault.
    pub fn for_each_selection(&self, visit: &mut dyn FnMut(&ReplicaSelection)) {
        self.template().selections().iter().for_each(visit);
    }
}

/// The faults that a `heal` step ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HealScopeForm {
    /// Every fault. Crashed replicas restart and paused replicas resume.
    All,
    /// Partitions, link faults and message faults.
    Network,
    /// Disk faults. Corruption that has already happened remains.
    Disk,
}

impl Keyword for HealScopeForm {
    const WHAT: &'static str = "a category of faults";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("all", Self::All),
        ("network", Self::Network),
        ("disk", Self::Disk),
    ];
}

impl<'de> Deserialize<'de> for HealScopeForm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::named(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}
