//! The list of faults, and the raw `[[step]]` and `[[nemesis.fault]]` tables that hold them.
//!
//! Each entry of `fault_verbs!` generates a [`FaultForm`] variant, a field in both tables and an
//! entry of the key table. Its doc comment is the text that users see.

use std::ops::Range;

use serde::Deserialize;
use serde::de::{Deserializer, Error};
use toml::Spanned;

use crate::client_step_form::{ExpectForm, InvokeForm};
use crate::fault_form::{
    BitRotForm, BurstForm, ClockDriftForm, ClockJumpForm, ClogForm, FailureForm, KillForm,
    PartitionValue, PauseForm, PowerLossForm, ReconfigureForm, ShortForm, SlowForm, SlowLinkForm,
    TargetForm,
};
use crate::key_types::{Key, ValueKind};
use crate::keys::SHAPES;
use crate::keys::faults as tables;
use crate::message_fault_form::{
    DelayForm, DuplicateForm, HoldBackForm, MessageFilterForm, MessageRateForm,
};
use crate::message_kinds::MessageKinds;
use crate::qualifiers::Qualifiers;
use crate::select::{ReplicaSelection, SideMember};
use crate::units::{Count, Time};
use crate::value::{Keyword, Ranged};

macro_rules! fault_verbs {
    ($(
        $(#[doc = $doc:literal])+
        $field:ident $name:literal => $variant:ident($form:ty), $kind:expr, $synonyms:expr;
    )*) => {
        /// The faults in the key table.
        pub(crate) const FAULT_KEYS: &[Key] = &[
            $(Key::new($name, $kind, concat!($($doc, "\n"),+)).action(&$synonyms),)*
        ];

        /// A fault with its raw table.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum FaultForm {
            $($(#[doc = $doc])+ $variant($form),)*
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
            /// Returns the key that selects this fault in a file, such as `power-loss`.
            #[must_use]
            pub const fn verb(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $name,)*
                    Self::Qualified(fault, _) => fault.verb(),
                }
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
    /// Cuts network links. Messages on a cut link are lost, including those in flight.
    ///
    /// Write exactly one of `shape` and `groups`. `partition = "halves"` is short for
    /// `partition = { shape = "halves" }`.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// partition = { shape = "leader-in-minority", clients = "half" }
    /// ```
    partition "partition" => Partition(PartitionValue),
        ValueKind::WordsOr(SHAPES, &tables::PARTITION), ["cut", "split", "isolate"];

    /// Buffers all messages on links between replicas, and delivers them when the fault ends.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// clog = { from = "leader" }
    /// ```
    clog "clog" => Clog(ClogForm),
        ValueKind::Table(&tables::CLOG), ["block"];

    /// Adds latency to all messages on links between replicas.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "5s"
    /// slow-link = { to = "r3", by = "100ms" }
    /// ```
    slow_link "slow-link" => SlowLink(SlowLinkForm),
        ValueKind::Table(&tables::SLOW_LINK), ["slow-network"];

    /// Drops matching messages between replicas.
    ///
    /// Dropping only `accept` does not keep a follower behind: it fetches the committed slots with
    /// `catch-up`.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// lose = { from = "follower", to = "leader", kind = "accepted", nth = 2 }
    /// ```
    lose "lose" => Lose(MessageRateForm),
        ValueKind::Table(&tables::LOSE_OR_CORRUPT), ["drop", "loss"];

    /// Delivers matching messages between replicas twice.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "5s"
    /// duplicate = { kind = "accept", rate = "50%", later = "200ms" }
    /// ```
    duplicate "duplicate" => Duplicate(DuplicateForm),
        ValueKind::Table(&tables::DUPLICATE), ["dup", "repeat"];

    /// Flips bits in, or truncates, matching messages between replicas.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "5s"
    /// corrupt = { to = "r2", rate = "10%" }
    /// ```
    corrupt "corrupt" => Corrupt(MessageRateForm),
        ValueKind::Table(&tables::LOSE_OR_CORRUPT), ["damage", "flip"];

    /// Delays matching messages between replicas.
    ///
    /// A delayed message arrives even if a partition cuts its link in the meantime.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "5s"
    /// delay = { kind = ["promise", "accepted"], by = "300ms" }
    /// ```
    delay "delay" => Delay(DelayForm),
        ValueKind::Table(&tables::DELAY), ["late", "reorder"];

    /// Withholds matching messages between replicas until an event, then delivers them in the order
    /// in which they were sent.
    ///
    /// A withheld message arrives even if a partition cuts its link in the meantime.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "5s"
    /// hold-back = { from = "leader", until = "leader-changed" }
    /// ```
    hold_back "hold-back" => HoldBack(HoldBackForm),
        ValueKind::Table(&tables::HOLD_BACK), ["holdback", "keep-back", "withhold"];

    /// Kills processes, which restart when the fault ends. Completed writes survive, even if they
    /// are not synced.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// kill = "leader"
    /// ```
    kill "kill" => Kill(ShortForm<KillForm>),
        ValueKind::ReplicasOr(&tables::KILL), ["crash", "crsh", "stop", "sigkill"];

    /// Cuts the power of replicas, which restart when the fault ends. Unsynced data may be lost.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// power-loss = { replicas = "follower", keep = "nothing", when = { sends = "accepted" } }
    /// ```
    power_loss "power-loss" => PowerLoss(ShortForm<PowerLossForm>),
        ValueKind::ReplicasOr(&tables::POWER_LOSS), ["power", "power-off", "powerloss"];

    /// Pauses processes, as `SIGSTOP` does. They resume with their memory intact when the fault
    /// ends.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// pause = "leader"
    /// ```
    pause "pause" => Pause(ShortForm<PauseForm>),
        ValueKind::ReplicasOr(&tables::PAUSE), ["freeze", "suspend", "sigstop"];

    /// Makes each input take time to handle, so that outputs are late and further inputs queue.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "5s"
    /// slow-cpu = { replicas = "r1", by = "10ms" }
    /// ```
    slow_cpu "slow-cpu" => SlowCpu(ShortForm<SlowForm>),
        ValueKind::ReplicasOr(&tables::SLOW_CPU), ["cpu-slow", "slow-process", "busy"];

    /// Tells replicas to start an election at once, even if there is a healthy leader.
    /// Instantaneous.
    ///
    /// A paused or recovering replica gets the command once it is ready. The command is dropped if
    /// the replica is down, if it crashes first, or at the heal.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// campaign = "follower"
    /// ```
    campaign "campaign" => Campaign(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::FAULT_TARGET), ["elect", "election", "timeout-now"];

    /// Tells replicas to take an extra snapshot. Instantaneous.
    ///
    /// A paused or recovering replica gets the command once it is ready. The command is dropped if
    /// the replica is down, if it crashes first, or at the heal.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// snapshot = "all"
    /// ```
    snapshot "snapshot" => Snapshot(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::FAULT_TARGET), ["checkpoint", "compact"];

    /// Makes the operator change the members of the cluster. Instantaneous.
    ///
    /// Write at least one of `voters`, `learners`, `add` and `remove`. The operator repeats its
    /// request until the change is complete, until a later `reconfigure` supersedes it, or until
    /// the heal. The script does not wait: use `expect`. A machine whose member was removed
    /// returns as a new member with an empty disk.
    ///
    /// ```toml
    /// [cluster]
    /// replicas = 5
    /// voters = ["r1", "r2", "r3"]
    ///
    /// [[step]]
    /// at = "2s"
    /// reconfigure = { voters = ["r2", "r3", "r4"], learners = ["r5"] }
    ///
    /// [[step]]
    /// expect = { voters = ["r2", "r3", "r4"], within = "5s" }
    /// ```
    reconfigure "reconfigure" => Reconfigure(ReconfigureForm),
        ValueKind::Table(&tables::RECONFIGURE), ["membership", "add-member", "remove-member"];

    /// Makes the operator wipe machines and add them to the cluster again as new members.
    /// Instantaneous.
    ///
    /// A voter is wiped only while a majority of the voters keeps an intact disk. Otherwise the
    /// operator waits, or removes the voter first.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// replace = "r2"
    /// ```
    replace "replace" => Replace(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::FAULT_TARGET), ["rejoin", "replace-member"];

    /// Restarts replicas with the newest version of the software. Instantaneous.
    ///
    /// A replica that is down gets the software for its next start.
    ///
    /// ```toml
    /// [cluster]
    /// version = 1
    ///
    /// [[step]]
    /// at = "2s"
    /// upgrade = "r1"
    /// ```
    upgrade "upgrade" => Upgrade(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::FAULT_TARGET), ["update", "deploy"];

    /// Restarts initial voters with the software of the current cluster version. Instantaneous.
    ///
    /// Once every initial voter has been upgraded and the operator has asked for a higher cluster
    /// version or a membership change, the operator undoes all rollbacks and makes no more.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// rollback = "leader"
    /// ```
    rollback "rollback" => Rollback(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::FAULT_TARGET), ["downgrade", "roll-back"];

    /// Makes the operator raise the cluster version to the given value. Instantaneous.
    ///
    /// The operator repeats its request until the version is raised, or until the heal. The engine
    /// must refuse while a member runs older software.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// raise-version = 2
    /// ```
    raise_version "raise-version" => RaiseVersion(Ranged<Count>),
        crate::keys::COUNT, ["finalize", "cluster-version"];

    /// Asks the leader once to hand the leadership to the selected replica. Instantaneous.
    ///
    /// Of several selected replicas, the first that does not lead is used.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// transfer = "follower"
    /// ```
    transfer "transfer" => Transfer(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::TRANSFER), ["transfer-leader", "hand-over", "step-down"];

    /// Makes fsyncs fail with an I/O error.
    ///
    /// Any part of the data that a failed fsync covered may be lost, although reads may still
    /// return it.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// sync-failure = { replicas = 1, rate = "50%" }
    /// ```
    sync_failure "sync-failure" => SyncFailure(ShortForm<FailureForm>),
        ValueKind::ReplicasOr(&tables::IO_FAILURE), ["fsync-failure", "sync-error"];

    /// Makes writes and directory operations fail with an I/O error.
    ///
    /// A failed operation may still have taken effect.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// write-failure = "leader"
    /// ```
    write_failure "write-failure" => WriteFailure(ShortForm<FailureForm>),
        ValueKind::ReplicasOr(&tables::IO_FAILURE), ["write-error"];

    /// Makes reads fail with an I/O error.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "2s"
    /// read-failure = { replicas = "r2", rate = "20%" }
    ///
    /// [[step]]
    /// hold = "100ms"
    /// kill = "r2"
    /// ```
    read_failure "read-failure" => ReadFailure(ShortForm<FailureForm>),
        ValueKind::ReplicasOr(&tables::IO_FAILURE), ["read-error"];

    /// Makes writes that need new disk space fail.
    ///
    /// One in four creations, renames and fsyncs fails too. Files can still be extended. With
/// `disk.reserve`, extending a file fails instead, and writes within a file succeed.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// disk-full = "leader"
    /// ```
    disk_full "disk-full" => DiskFull(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::FAULT_TARGET), ["full-disk", "no-space", "enospc"];

    /// Adds latency to every disk operation.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "5s"
    /// slow-disk = { replicas = "minority", by = "50ms" }
    /// ```
    slow_disk "slow-disk" => SlowDisk(ShortForm<SlowForm>),
        ValueKind::ReplicasOr(&tables::SLOW_DISK), ["disk-slow"];

    /// Blocks all disk operations until the fault ends.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// disk-stall = "leader"
    /// ```
    disk_stall "disk-stall" => DiskStall(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::DISK_STALL), ["stall", "hang", "disk-hang"];

    /// Lets writes that are in flight at a kill land later, as with asynchronous I/O or a network
    /// disk.
    ///
    /// A write may land after the restarted process has read the file. Without this fault, it lands
    /// at the kill or never. A power loss is not affected.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "10s"
    /// late-writes = { replicas = "all", by = "300ms" }
    ///
    /// [[step]]
    /// at = "2s"
    /// hold = "50ms"
    /// kill = { replicas = "leader", boundary = "in-step" }
    /// ```
    late_writes "late-writes" => LateWrites(ShortForm<SlowForm>),
        ValueKind::ReplicasOr(&tables::LATE_WRITES), ["late-write", "delayed-writes"];

    /// Silently corrupts synced sectors. Instantaneous.
    ///
    /// A replica can notice only when it reads the sector, for example in recovery or when
    /// scrubbing. The fault also works on a replica that is down.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// bit-rot = { replicas = "r2", files = "log", tail = true }
    ///
    /// [[step]]
    /// hold = "100ms"
    /// kill = "r2"
    /// ```
    bit_rot "bit-rot" => BitRot(ShortForm<BitRotForm>),
        ValueKind::ReplicasOr(&tables::SECTORS), ["bitrot", "rot", "corrupt-disk"];

    /// Makes synced sectors unreadable until they are fully overwritten. Instantaneous.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// sector-error = { replicas = 1, sectors = "1..4" }
    /// ```
    sector_error "sector-error" => SectorError(ShortForm<BitRotForm>),
        ValueKind::ReplicasOr(&tables::SECTORS), ["latent-error", "bad-sector", "unreadable"];

    /// Sends one of the next synced writes to the wrong offset, so that the intended offset keeps
    /// its old data. Instantaneous.
    ///
    /// Not allowed if `nemesis.budget` is `"none"`.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// misdirected-write = 1
    /// ```
    misdirected_write "misdirected-write" => MisdirectedWrite(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::BUDGETED_TARGET), ["misdirect", "misdirected", "stray-write"];

    /// Kills processes and erases their disks. They restart with an empty disk when the fault ends.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// disk-loss = "r3"
    /// ```
    disk_loss "disk-loss" => DiskLoss(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::BUDGETED_TARGET), ["lost-disk", "wipe", "new-disk", "disk-lost"];

    /// Changes the state machine's data without a command, in a way that no client can see. The
    /// replica may then halt for good, and counts against the fault budget. The fault has no effect
    /// on an engine that does not compare its replicas' states. Instantaneous.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// diverge = "r3"
    /// ```
    diverge "diverge" => Diverge(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::BUDGETED_TARGET), ["corrupt-state", "divergence"];

    /// Kills initial voters and formats their disks again under their old identity, as a careless
    /// operator would. They restart when the fault ends, and the engine must refuse them.
    ///
    /// No engine can recognise a disk that it has never heard from. The fault therefore has no
    /// effect unless every other member has an intact disk and knows the old one.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// hold = "1s"
    /// reformat = "r3"
    /// ```
    reformat "reformat" => Reformat(ShortForm<TargetForm>),
        ValueKind::ReplicasOr(&tables::BUDGETED_TARGET), ["reinstall", "amnesia"];

    /// Steps wall clocks forwards or backwards. Monotonic clocks are not affected. Instantaneous.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// clock-jump = { replicas = "leader", by = "-2s" }
    /// ```
    clock_jump "clock-jump" => ClockJump(ClockJumpForm),
        ValueKind::Table(&tables::CLOCK_JUMP), ["clock", "jump"];

    /// Changes the rate of both the monotonic and the wall clock until the fault ends.
    ///
    /// ```toml
    /// [[step]]
    /// hold = "5s"
    /// clock-drift = { replicas = "r1", rate = "-10%" }
    /// ```
    clock_drift "clock-drift" => ClockDrift(ClockDriftForm),
        ValueKind::Table(&tables::CLOCK_DRIFT), ["drift", "skew"];

    /// Makes the workload's clients invoke extra operations without a pause. Instantaneous.
    ///
    /// The operations follow `workload.mix`, and are in addition to `workload.operations`. With
    /// `when`, they meet the engine in the middle of other work.
    ///
    /// ```toml
    /// [[step]]
    /// at = "2s"
    /// burst = { operations = 40, concurrency = 4, hot = true }
    /// ```
    burst "burst" => Burst(BurstForm),
        ValueKind::Table(&tables::BURST), ["load", "spike", "flood"];
}

impl FaultForm {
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
        matches!(
            self,
            Self::Burst(_)
                | Self::Campaign(_)
                | Self::Snapshot(_)
                | Self::Reconfigure(_)
                | Self::Replace(_)
                | Self::Upgrade(_)
                | Self::Rollback(_)
                | Self::RaiseVersion(_)
                | Self::Transfer(_)
                | Self::BitRot(_)
                | Self::SectorError(_)
                | Self::MisdirectedWrite(_)
                | Self::Diverge(_)
                | Self::ClockJump(_)
        )
    }

    /// Returns whether the fault can destroy durable data, so that the fault budget limits its
    /// targets.
    #[must_use]
    pub const fn destroys_data(&self) -> bool {
        matches!(
            self.unqualified(),
            Self::BitRot(_)
                | Self::SectorError(_)
                | Self::MisdirectedWrite(_)
                | Self::Diverge(_)
                | Self::DiskLoss(_)
                | Self::Reformat(_)
        )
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
        match self {
            Self::Partition(form) => {
                for member in form.0.groups.iter().flatten().flatten() {
                    if let SideMember::Replicas(select) = member {
                        select.each(visit);
                    }
                }
            }
            Self::Kill(form) => form.0.replicas.each(visit),
            Self::PowerLoss(form) => form.0.replicas.each(visit),
            Self::Pause(form) => form.0.replicas.each(visit),
            Self::Reconfigure(form) => form.selections().for_each(|select| select.each(visit)),
            Self::RaiseVersion(_) | Self::Burst(_) => {}
            Self::Qualified(fault, _) => fault.for_each_selection(visit),
            Self::Campaign(form)
            | Self::Snapshot(form)
            | Self::Replace(form)
            | Self::Reformat(form)
            | Self::Upgrade(form)
            | Self::Rollback(form)
            | Self::Transfer(form)
            | Self::DiskFull(form)
            | Self::DiskStall(form)
            | Self::MisdirectedWrite(form)
            | Self::Diverge(form)
            | Self::DiskLoss(form) => form.0.replicas.each(visit),
            Self::Clog(ClogForm { from, to, .. })
            | Self::SlowLink(SlowLinkForm { from, to, .. })
            | Self::Lose(MessageRateForm { from, to, .. })
            | Self::Corrupt(MessageRateForm { from, to, .. })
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
