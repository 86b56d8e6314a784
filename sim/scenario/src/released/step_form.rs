//! The released [`FaultForm`], and the raw `[[step]]` and `[[nemesis.fault]]` tables.
//!
//! A fault that no variant shows exactly is in [`ReconfigureForm::added`].

use std::ops::Range;

use serde::Deserialize;
use synod_adapter::process::Subject;
use toml::Spanned;

use super::fault_form::*;
use super::form::{ExpectForm, InvokeForm};
use super::form_keys::{FormKey, FormKeys, complete};
use super::targets::ReplicaSelection;
use super::trigger::WhenForm;
use crate::internal::form::form;
use crate::internal::kinds::{self, FaultKind, Trait};
use crate::internal::{View, facade, model as open};
use crate::message_kinds::MessageKinds;
use crate::step_form::{self, HealScopeForm};
use crate::units::{Count, Time};
use crate::value::Ranged;

form!(
    /// The keys that delay or narrow a fault.
    Qualifiers {
        /// The trigger that starts the fault.
        when: Option<WhenForm>,
        /// Restricts a disk fault to files whose name has this prefix.
        #[serde(default)]
        files: String,
    }
);

macro_rules! released_forms {
    ($($field:ident $name:literal => $variant:ident($form:ty);)*) => {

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
            pub const fn definition(&self) -> &'static FaultKind {
                if let Some(open::Verb::Fault(fault)) = self.carried() {
                    return fault.kind;
                }
                match self {
                    $(Self::$variant(_) => const { kinds::named($name) },)*
                    Self::Qualified(fault, _) => fault.definition(),
                }
            }

            fn take_variant(fault: &mut open::FaultTemplate) -> Option<Self> {
                match fault.name() {
                    $($name => FormKeys::take(fault).map(Self::$variant),)*
                    _ => None,
                }
            }

            fn put_keys(&self, fault: &mut open::FaultTemplate) {
                if let Some(open::Verb::Fault(carried)) = self.carried() {
                    return fault.clone_from(carried);
                }
                match self {
                    $(Self::$variant(form) => FormKeys::put(form, fault),)*
                    Self::Qualified(form, qualifiers) => {
                        form.put_keys(fault);
                        qualifiers.when.put(fault, "when");
                        Some(qualifiers.files.clone()).filter(|it| !it.is_empty()).put(fault, "files");
                    }
                }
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

impl FaultForm {
    /// Returns the key that selects this fault in a file, such as `power-loss`.
    pub const fn verb(&self) -> &'static str {
        self.definition().key.name
    }

    /// Returns whether the fault comes from a key of `[cluster]` that `subject` ignores.
    pub fn is_needless_for(&self, subject: &dyn Subject) -> bool {
        self.definition().prepares_run() && !(self.definition().is_supported)(subject)
    }

    /// Attaches `qualifiers` to the fault, if there are any.
    fn qualified(self, qualifiers: Option<Qualifiers>) -> Self {
        match qualifiers {
            Some(qualifiers) => Self::Qualified(Box::new(self), Box::new(qualifiers)),
            None => self,
        }
    }

    /// Returns the fault inside [`FaultForm::Qualified`], or else `self`.
    pub const fn unqualified(&self) -> &Self {
        match self {
            Self::Qualified(fault, _) => fault,
            other => other,
        }
    }

    /// Returns whether the fault is instantaneous and has no trigger, so that `hold` has no effect.
    pub const fn is_instant(&self) -> bool {
        match (self, self.carried()) {
            (Self::Qualified(..), _) => false,
            (_, Some(open::Verb::Fault(fault))) => fault.is_instant(),
            _ => self.definition().has(Trait::Instantaneous),
        }
    }

    pub(super) fn carrying(verb: open::Verb) -> Self {
        Self::Reconfigure(FaultTemplate(verb).into())
    }

    pub(super) const fn carried(&self) -> Option<&open::Verb> {
        match self {
            Self::Reconfigure(ReconfigureForm {
                added: Some(it), ..
            }) => Some(&it.0),
            _ => None,
        }
    }

    /// Returns whether the fault can destroy durable data, so that the fault budget limits its
    /// targets.
    pub const fn destroys_data(&self) -> bool {
        self.definition().has(Trait::DestroysData)
    }

    /// Returns the message selection of a message fault.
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
        let selections = Vec::from_open(&self.to_open().selections());
        selections.iter().for_each(visit);
    }
}

facade! {
    impl FaultForm {
        fn missing_capability(&self, subject: &dyn Subject) -> Option<&'static str>;
        fn exceeds_model_of(&self, subject: &dyn Subject) -> bool;
    }
}

impl View for FaultForm {
    type Open = open::FaultTemplate;

    fn from_open(open: &Self::Open) -> Self {
        let rest = &mut open.clone();
        let variant = Self::take_variant(rest);
        let (when, files) = (WhenForm::take(rest, "when"), String::take(rest, "files"));
        let qualifiers = (when.is_some() || files.is_some()).then(|| Qualifiers {
            when,
            files: files.unwrap_or_default(),
        });
        let view = variant.map(|variant| variant.qualified(qualifiers));
        view.filter(|view| view.to_open() == *open)
            .unwrap_or_else(|| Self::carrying(open::Verb::Fault(open.clone())))
    }

    fn to_open(&self) -> Self::Open {
        let mut fault = open::FaultTemplate::new(self.definition(), Vec::new(), None);
        self.put_keys(&mut fault);
        complete(fault)
    }
}

fn open_faults(
    faults: Vec<(&str, Range<usize>, FaultForm)>,
    qualifiers: Option<Qualifiers>,
) -> Vec<Spanned<open::FaultTemplate>> {
    let open = |(_, span, fault): (_, _, FaultForm)| {
        Spanned::new(span, fault.qualified(qualifiers.clone()).to_open())
    };
    faults.into_iter().map(open).collect()
}

/// Converts a raw table. No function returns one, so these tables need no way back.
pub(super) fn open_each<T, U>(
    tables: impl IntoIterator<Item = Spanned<T>>,
    open: fn(T) -> U,
) -> Vec<Spanned<U>> {
    let open = |table: Spanned<T>| Spanned::new(table.span(), open(table.into_inner()));
    tables.into_iter().map(open).collect()
}

impl StepForm {
    pub(super) fn into_open(mut self) -> step_form::StepForm {
        step_form::StepForm {
            faults: open_faults(self.take_faults(), self.qualifiers),
            at: self.at,
            after: self.after,
            hold: self.hold,
            number: self.number,
            line: self.line,
            expect: self.expect.to_open(),
            invoke: open_each(self.invoke, InvokeForm::into_open).pop(),
            heal: self.heal,
            restart: open_each(self.restart, |table| table.0.replicas.to_open()).pop(),
            resume: open_each(self.resume, |table| table.0.replicas.to_open()).pop(),
            sleep: self.sleep,
            ..Default::default()
        }
    }
}

impl NemesisFaultForm {
    pub(super) fn into_open(mut self) -> step_form::NemesisFaultForm {
        step_form::NemesisFaultForm {
            faults: open_faults(self.take_faults(), self.qualifiers),
            weight: self.weight,
            hold: self.hold,
        }
    }
}
