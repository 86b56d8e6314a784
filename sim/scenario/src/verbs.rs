//! The verbs of steps and of the nemesis. [`fault_verbs`] is the one list of fault verbs: both
//! kinds of step get a key for each.

use std::ops::Range;

use serde::Deserialize;
use toml::Spanned;

use crate::aim_form::{AimForm, AimedRateForm, DelayForm, DuplicateForm, HoldBackForm};
use crate::asking::{ExpectForm, InvokeForm};
use crate::fault_form::{
    BitRotForm, ClockDriftForm, ClockJumpForm, ClogForm, FailureForm, KillForm, PartitionVerb,
    PauseForm, PowerLossForm, Short, SlowForm, SlowLinkForm, TargetForm,
};
use crate::kinds::Kinds;
use crate::select::{Member, Select};
use crate::units::Time;
use crate::value::Ranged;

macro_rules! fault_verbs {
    ($($(#[$doc:meta])* $field:ident $name:literal => $variant:ident($form:ty),)*) => {
        /// A fault with its raw table.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum FaultForm { $($(#[$doc])* $variant($form),)* }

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
            pub heal: Option<Spanned<HealWhat>>,
            /// Starts replicas that are down or halted.
            pub restart: Option<Spanned<Short<TargetForm>>>,
            /// Resumes paused replicas.
            pub resume: Option<Spanned<Short<TargetForm>>>,
            /// Waits for a fixed time.
            pub sleep: Option<Spanned<Ranged<Time>>>,
            $($(#[$doc])* pub $field: Option<Spanned<$form>>,)*
        }

        /// A raw `[[nemesis.fault]]`. Validation requires exactly one fault.
        #[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case")]
        pub struct NemesisFaultForm {
            /// The fault's weight relative to the other entries.
            pub weight: Option<Spanned<u32>>,
            /// The fault's duration.
            pub hold: Option<Spanned<Ranged<Time>>>,
            $($(#[$doc])* pub $field: Option<Spanned<$form>>,)*
        }

        impl FaultForm {
            /// Returns the key that selects this fault in a file, such as `power-loss`.
            #[must_use]
            pub const fn verb(&self) -> &'static str {
                match self { $(Self::$variant(_) => $name,)* }
            }
        }

        impl StepForm {
            /// Removes the faults and returns each with its key and span.
            pub fn take_faults(&mut self) -> Vec<(&'static str, Range<usize>, FaultForm)> {
                let mut found = Vec::new();
                $(if let Some(form) = self.$field.take() {
                    found.push(($name, form.span(), FaultForm::$variant(form.into_inner())));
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

fault_verbs! {
    /// Cut the network.
    partition "partition" => Partition(PartitionVerb),
    /// Kill processes.
    kill "kill" => Kill(Short<KillForm>),
    /// Cut the power.
    power_loss "power-loss" => PowerLoss(Short<PowerLossForm>),
    /// Ask replicas to lead.
    campaign "campaign" => Campaign(Short<TargetForm>),
    /// Ask replicas for a snapshot.
    snapshot "snapshot" => Snapshot(Short<TargetForm>),
    /// Stop scheduling processes.
    pause "pause" => Pause(Short<PauseForm>),
    /// Slow processes down.
    slow_cpu "slow-cpu" => SlowCpu(Short<SlowForm>),
    /// Hold all messages back.
    clog "clog" => Clog(ClogForm),
    /// Delay all messages.
    slow_link "slow-link" => SlowLink(SlowLinkForm),
    /// Lose messages.
    lose "lose" => Lose(AimedRateForm),
    /// Send messages twice.
    duplicate "duplicate" => Duplicate(DuplicateForm),
    /// Damage messages.
    corrupt "corrupt" => Corrupt(AimedRateForm),
    /// Delay messages.
    delay "delay" => Delay(DelayForm),
    /// Keep messages back until something happens.
    hold_back "hold-back" => HoldBack(HoldBackForm),
    /// Fail syncs.
    sync_failure "sync-failure" => SyncFailure(Short<FailureForm>),
    /// Fail writes.
    write_failure "write-failure" => WriteFailure(Short<FailureForm>),
    /// Fail reads.
    read_failure "read-failure" => ReadFailure(Short<FailureForm>),
    /// Fill disks.
    disk_full "disk-full" => DiskFull(Short<TargetForm>),
    /// Slow disks down.
    slow_disk "slow-disk" => SlowDisk(Short<SlowForm>),
    /// Let nothing complete on disks.
    disk_stall "disk-stall" => DiskStall(Short<TargetForm>),
    /// Damage what is on the media.
    bit_rot "bit-rot" => BitRot(Short<BitRotForm>),
    /// Make sectors on the media unreadable.
    sector_error "sector-error" => SectorError(Short<BitRotForm>),
    /// Misdirect a write.
    misdirected_write "misdirected-write" => MisdirectedWrite(Short<TargetForm>),
    /// Empty disks.
    disk_loss "disk-loss" => DiskLoss(Short<TargetForm>),
    /// Set wall clocks.
    clock_jump "clock-jump" => ClockJump(ClockJumpForm),
    /// Change the rate of clocks.
    clock_drift "clock-drift" => ClockDrift(ClockDriftForm),
    /// Let the writes of a killed process land later.
    late_writes "late-writes" => LateWrites(Short<SlowForm>),
}

impl FaultForm {
    /// Returns whether the fault is instantaneous, so that `hold` has no effect.
    #[must_use]
    pub const fn is_instant(&self) -> bool {
        matches!(
            self,
            Self::Campaign(_)
                | Self::Snapshot(_)
                | Self::BitRot(_)
                | Self::SectorError(_)
                | Self::MisdirectedWrite(_)
                | Self::ClockJump(_)
        )
    }

    /// Returns whether the fault can destroy durable data, so that the fault budget limits its
    /// targets.
    #[must_use]
    pub const fn damages(&self) -> bool {
        matches!(
            self,
            Self::BitRot(_) | Self::SectorError(_) | Self::MisdirectedWrite(_) | Self::DiskLoss(_)
        )
    }

    /// Returns the message selection of a message fault.
    #[must_use]
    pub const fn aim(&self) -> Option<AimForm<'_>> {
        match self {
            Self::Lose(form) | Self::Corrupt(form) => Some(form.aim()),
            Self::Duplicate(form) => Some(form.aim()),
            Self::Delay(form) => Some(form.aim()),
            Self::HoldBack(form) => Some(form.aim()),
            _ => None,
        }
    }

    /// Returns the message kinds of a message fault, mutably.
    #[must_use]
    pub const fn kinds_mut(&mut self) -> Option<&mut Kinds> {
        match self {
            Self::Lose(AimedRateForm { kind, .. })
            | Self::Corrupt(AimedRateForm { kind, .. })
            | Self::Duplicate(DuplicateForm { kind, .. })
            | Self::Delay(DelayForm { kind, .. })
            | Self::HoldBack(HoldBackForm { kind, .. }) => Some(kind),
            _ => None,
        }
    }

    /// Calls `visit` for every selection of replicas in the fault, including each option of a pick
    /// and the senders and receivers of a network fault.
    pub fn each_select(&self, visit: &mut dyn FnMut(&Select)) {
        match self {
            Self::Partition(form) => {
                for member in form.0.groups.iter().flatten().flatten() {
                    if let Member::Replicas(select) = member {
                        select.each(visit);
                    }
                }
            }
            Self::Kill(form) => form.0.replicas.each(visit),
            Self::PowerLoss(form) => form.0.replicas.each(visit),
            Self::Pause(form) => form.0.replicas.each(visit),
            Self::Campaign(form)
            | Self::Snapshot(form)
            | Self::DiskFull(form)
            | Self::DiskStall(form)
            | Self::MisdirectedWrite(form)
            | Self::DiskLoss(form) => form.0.replicas.each(visit),
            Self::Clog(ClogForm { from, to, .. })
            | Self::SlowLink(SlowLinkForm { from, to, .. })
            | Self::Lose(AimedRateForm { from, to, .. })
            | Self::Corrupt(AimedRateForm { from, to, .. })
            | Self::Duplicate(DuplicateForm { from, to, .. })
            | Self::Delay(DelayForm { from, to, .. })
            | Self::HoldBack(HoldBackForm { from, to, .. }) => {
                from.each(visit);
                to.each(visit);
            }
            Self::SyncFailure(form) | Self::WriteFailure(form) | Self::ReadFailure(form) => {
                form.0.replicas.each(visit)
            }
            Self::SlowDisk(form) | Self::SlowCpu(form) | Self::LateWrites(form) => {
                form.0.replicas.each(visit)
            }
            Self::BitRot(form) | Self::SectorError(form) => form.0.replicas.each(visit),
            Self::ClockJump(form) => form.replicas.each(visit),
            Self::ClockDrift(form) => form.replicas.each(visit),
        }
    }
}

/// The faults that a `heal` step ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HealWhat {
    /// Every fault. Crashed replicas restart and paused replicas resume.
    All,
    /// Partitions, link faults and message faults.
    Network,
    /// Disk faults. Corruption that has already happened remains.
    Disk,
}
