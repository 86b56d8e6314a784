//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with `as`.

pub mod glossary {
    pub use crate::known_names::names;
}
pub mod panics {
    pub use crate::panic_origin::is_harness_location as is_own;
}
pub mod run {
    pub use crate::run::{
        ACCOUNTED_BYTES_MAX, Checks, Recording, RunOutcome, RunSpec, checks, decisions,
        is_check_enabled as judges, is_client_visible, run, run_with_checker as run_judged,
    };
    pub mod crash_points {
        pub use crate::run::crash_points::{
            ALL_SUBSETS_UP_TO, CrashCounts as Blows, CrashFailure as Found,
            CrashSearchLimits as Bounds, CrashSearchReport as Survey, WindowCoverage as Crossed,
            crash_points,
        };
    }
}
pub mod subject {
    pub mod ping {
        pub use crate::ping::Ping;
    }
}
pub mod vigil {
    pub use crate::watchdog::{
        STEP_LOG_PREFIX as STEP_OF, Step, StepGuard as Vigil, begin_step as begins,
        current_step as now, set_step_logging as tell_steps,
    };
}
pub mod world {
    pub mod agenda {
        pub use crate::world::event_queue::EventQueue as Agenda;
    }
    pub mod audit {
        pub use crate::world::quorum_audit::{
            QuorumReadResult as Answered, describe_survivors as nobody_but, format_nodes as listed,
        };
    }
    pub mod bookmark {
        pub use crate::world::script_cursor::{
            ExpectationFilter as Expecting, is_client_visible as is_shown,
        };
    }
    pub mod clock {
        pub use crate::world::clock::{Clock, EPOCH};
    }
    pub mod disk {
        pub use crate::world::disk::{
            Completion, CorruptedSector as Hit, CorruptionId as FlawId, CorruptionKind as Damage,
            CorruptionRequest as Rot, DeviceOutcome as Fate, Disk, DisplayLost as Lost,
            DurableChanges as Synced, KillReport, PowerReport, SECTOR, Survivors as Kept, Ticket,
        };
    }
    pub mod ledger {
        pub use crate::world::injected_faults::{
            CorruptSector as Damaged, InjectedFaultLog as Ledger, RequiredAvailability as Owed,
        };
    }
    pub mod leftover {
        pub use crate::world::leaked_files::LeakedFiles as Leftovers;
    }
    pub mod pinging {
        pub use crate::world::ping_benchmark::{PingResult as Pinged, ping};
    }
    pub mod pledge {
        pub use crate::world::fencing_audit::{
            FencingFault as Trial, FencingMessage as Word, FencingSample as Pledge,
        };
    }
    pub mod tally {
        pub use crate::world::counters::{Effect, Milestone};
    }
    pub mod watch {
        pub use crate::world::io_windows::{
            FileClass as Class, IoWindow as Window, IoWindowTracker as Watch,
            OutputSummary as Asked, StepSummary as Stepped,
        };
    }
    #[expect(clippy::module_inception, reason = "the released path")]
    pub mod world {
        pub use crate::world::world::{UnexplainedHalt, World};
    }
}

impl crate::world::disk::Disk {
    #[doc(hidden)]
    #[inline]
    pub const fn write_in_blocks_of(&mut self, bytes: u32) {
        Self::set_block_bytes(self, bytes)
    }

    #[doc(hidden)]
    #[inline]
    pub fn keep(&mut self, disks: synod_adapter::assumptions::Disks) {
        Self::set_guarantees(self, disks)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn set_reserving(&mut self, reserves: bool) {
        Self::set_preallocation(self, reserves)
    }

    #[doc(hidden)]
    #[inline]
    pub fn used(&self) -> u64 {
        Self::used_bytes(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_at_rest(&self) -> bool {
        Self::is_idle(self)
    }
}

impl crate::world::disk::Disk {
    #[doc(hidden)]
    #[inline]
    pub fn landing(&self) -> Vec<synod_scenario::choices::unsynced::UnsyncedItem> {
        Self::in_flight_changes(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn breakable(
        &self,
        ticket: crate::world::disk::Ticket,
    ) -> Vec<synod_scenario::choices::unsynced::UnsyncedItem> {
        Self::parts_applicable_on_failure(self, ticket)
    }

    #[doc(hidden)]
    #[inline]
    pub fn fails_keeping(
        &mut self,
        ticket: crate::world::disk::Ticket,
        kept: &[synod_scenario::choices::unsynced::UnsyncedItem],
    ) {
        Self::set_applied_on_failure(self, ticket, kept)
    }

    #[doc(hidden)]
    #[inline]
    pub fn loose(&self) -> Vec<synod_scenario::choices::unsynced::UnsyncedItem> {
        Self::unsynced_changes(self)
    }
}

impl crate::world::disk::Disk {
    #[doc(hidden)]
    #[inline]
    pub fn rot(
        &mut self,
        rot: &crate::world::disk::CorruptionRequest<'_>,
        choices: &mut dyn synod_scenario::choices::DecisionSource,
        by: synod_scenario::choices::FaultSite,
    ) -> Vec<crate::world::disk::CorruptedSector> {
        Self::corrupt(self, rot, choices, by)
    }

    #[doc(hidden)]
    #[inline]
    pub fn flaws(&self) -> Vec<crate::world::disk::CorruptionId> {
        Self::corruptions(self)
    }
}

impl crate::world::clock::Clock {
    #[doc(hidden)]
    #[inline]
    pub const fn go_on(&mut self, at: synod_adapter::time::Instant) {
        Self::resume(self, at)
    }
}

impl crate::world::injected_faults::InjectedFaultLog {
    #[doc(hidden)]
    #[inline]
    pub fn has_suffered(&self, node: synod_adapter::ids::Node) -> bool {
        Self::had_disk_fault(self, node)
    }

    #[doc(hidden)]
    #[inline]
    pub fn owed(
        &self,
        quorum: &[synod_adapter::ids::Node],
    ) -> crate::world::injected_faults::RequiredAvailability {
        Self::required_availability(self, quorum)
    }

    #[doc(hidden)]
    #[inline]
    pub fn booted(&mut self, node: synod_adapter::ids::Node) {
        Self::on_boot(self, node)
    }

    #[doc(hidden)]
    #[inline]
    pub fn failed(&mut self, node: synod_adapter::ids::Node, read: bool) {
        Self::record_io_error(self, node, read)
    }

    #[doc(hidden)]
    #[inline]
    pub fn damaged(
        &mut self,
        node: synod_adapter::ids::Node,
        hit: crate::world::disk::CorruptedSector,
        time: synod_adapter::time::Instant,
    ) {
        Self::record_corruption(self, node, hit, time)
    }

    #[doc(hidden)]
    #[inline]
    pub fn lost(&mut self, node: synod_adapter::ids::Node, time: synod_adapter::time::Instant) {
        Self::record_disk_loss(self, node, time)
    }
}

impl crate::world::fencing_audit::FencingFault {
    #[doc(hidden)]
    #[inline]
    pub const fn words(self) -> &'static str {
        Self::description(self)
    }
}

impl crate::world::fencing_audit::FencingSample {
    #[doc(hidden)]
    #[inline]
    pub fn words(&self) -> String {
        Self::description(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn story(&self, fault: crate::world::fencing_audit::FencingFault) -> String {
        Self::fork_description(self, fault)
    }
}

impl<O: synod_check::trace::observer::Observer> crate::world::world::World<O> {
    #[doc(hidden)]
    #[inline]
    pub fn forget_the_torn(&mut self) -> bool {
        Self::drop_poisoned_processes(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn lull(&mut self) {
        Self::start_stability_period(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn heeds_votes(&mut self) {
        Self::track_accepts(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn behind(&self, nodes: &[synod_adapter::ids::Node]) -> Vec<String> {
        Self::describe_lagging(self, nodes)
    }

    #[doc(hidden)]
    #[inline]
    pub fn behind_of(&self, nodes: &[synod_adapter::ids::Node], slots: u64) -> Vec<String> {
        Self::describe_lagging_replica(self, nodes, slots)
    }

    #[doc(hidden)]
    #[inline]
    pub fn owing(&self, nodes: &[synod_adapter::ids::Node]) -> Vec<String> {
        Self::describe_lagging_after_heal(self, nodes)
    }

    #[doc(hidden)]
    #[inline]
    pub fn restless(&self) -> Option<synod_adapter::ids::Node> {
        Self::first_overdue(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn open_to(
        &self,
        node: synod_adapter::ids::Node,
        crash: synod_scenario::choices::crash_point::CrashKind,
    ) -> Vec<synod_scenario::choices::unsynced::UnsyncedItem> {
        Self::data_at_risk(self, node, crash)
    }

    #[doc(hidden)]
    #[inline]
    pub fn cut_short(&mut self, crash_point: &synod_scenario::choices::crash_point::CrashPoint) {
        Self::arm_crash_point(self, crash_point)
    }

    #[doc(hidden)]
    #[inline]
    pub fn take_cut(&mut self) -> bool {
        Self::disarm_crash_point(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn without_power<A: synod_check::trace::observer::Observer>(
        &self,
        nodes: &[synod_adapter::ids::Node],
        auditor: A,
    ) -> crate::world::world::World<A> {
        Self::fork_with_outage(self, nodes, auditor)
    }

    #[doc(hidden)]
    #[inline]
    pub fn beyond_bridge(
        &self,
        sample: &crate::world::fencing_audit::FencingSample,
    ) -> Vec<synod_adapter::ids::Node> {
        Self::old_leader_quorum(self, sample)
    }

    #[doc(hidden)]
    #[inline]
    pub fn all_but_candidate_restart(
        &mut self,
        sample: &crate::world::fencing_audit::FencingSample,
        fault: crate::world::fencing_audit::FencingFault,
    ) {
        Self::restart_unisolated(self, sample, fault)
    }

    #[doc(hidden)]
    #[inline]
    pub fn goes_beyond_contract(&self) -> bool {
        Self::exceeds_fault_model(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn judge_without_facts(&mut self) {
        Self::ignore_instrumentation(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn judges_without_facts(&self) -> bool {
        Self::ignores_instrumentation(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn judge_expectations(
        &mut self,
        which: crate::world::script_cursor::ExpectationFilter,
    ) {
        Self::select_expectations(self, which)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn expectations_judged(&self) -> u64 {
        Self::expectations_checked(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn under_way(&self) -> usize {
        Self::open_requests(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn ask_progress(&mut self, timeout: synod_adapter::time::Span) -> usize {
        Self::start_progress_writes(self, timeout)
    }

    #[doc(hidden)]
    #[inline]
    pub fn ask_for_every_key(&mut self, timeout: synod_adapter::time::Span) -> usize {
        Self::start_final_reads(self, timeout)
    }

    #[doc(hidden)]
    #[inline]
    pub fn ask_again(&mut self, timeout: synod_adapter::time::Span) {
        Self::retry_check_requests(self, timeout)
    }

    #[doc(hidden)]
    #[inline]
    pub fn distrustful(&self) -> impl Iterator<Item = synod_adapter::ids::Node> + '_ {
        Self::halted_on_corruption(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn leftovers(&mut self) -> crate::world::leaked_files::LeakedFiles {
        Self::leaked_files(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn ledger(&self) -> &crate::world::injected_faults::InjectedFaultLog {
        Self::injected_faults(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn settle_ledger(&mut self) {
        Self::refresh_injected_faults(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn has_suffered(&self, node: synod_adapter::ids::Node) -> bool {
        Self::had_disk_fault(self, node)
    }

    #[doc(hidden)]
    #[inline]
    pub fn aim_audits(&mut self) {
        Self::enable_targeted_audits(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn owed(
        &self,
        quorum: &[synod_adapter::ids::Node],
    ) -> crate::world::injected_faults::RequiredAvailability {
        Self::required_availability(self, quorum)
    }

    #[doc(hidden)]
    #[inline]
    pub fn come_back(&mut self) {
        Self::run_recoveries(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn left_alone(&self, quorum: &[synod_adapter::ids::Node]) -> Option<Self> {
        Self::quorum_fork(self, quorum)
    }

    #[doc(hidden)]
    #[inline]
    pub fn leave_alone(&mut self, quorum: &[synod_adapter::ids::Node]) {
        Self::stop_all_except(self, quorum)
    }

    #[doc(hidden)]
    #[inline]
    pub fn read_everything(
        &mut self,
        timeout: synod_adapter::time::Span,
    ) -> crate::world::quorum_audit::QuorumReadResult {
        Self::read_all_keys(self, timeout)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn take_pledge(&mut self) -> Option<crate::world::fencing_audit::FencingSample> {
        Self::take_fencing_sample(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn for_pledge(
        &self,
        sample: &crate::world::fencing_audit::FencingSample,
        fault: crate::world::fencing_audit::FencingFault,
    ) -> Option<Self> {
        Self::fencing_fork(self, sample, fault)
    }

    #[doc(hidden)]
    #[inline]
    pub fn put_through(
        &mut self,
        sample: &crate::world::fencing_audit::FencingSample,
        fault: crate::world::fencing_audit::FencingFault,
    ) {
        Self::apply_fencing_fault(self, sample, fault)
    }

    #[doc(hidden)]
    #[inline]
    pub fn blow_falls(&mut self, crash_point: &synod_scenario::choices::crash_point::CrashPoint) {
        Self::inject_crash_point(self, crash_point)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn take_last_word(&mut self) -> Option<crate::world::fencing_audit::FencingSample> {
        Self::take_last_output(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn heaviest(&self) -> Option<(synod_adapter::ids::Node, u64)> {
        Self::largest_by_memory(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn hear_candidate(&mut self) {
        Self::connect_candidate(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn let_through(&self) -> bool {
        Self::is_fence_broken(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn succeed(&mut self, sample: &crate::world::fencing_audit::FencingSample) -> bool {
        Self::hand_over_to_candidate(self, sample)
    }
}

impl crate::run::crash_points::CrashSearchReport {
    #[doc(hidden)]
    #[inline]
    pub fn dark(
        &self,
        kinds: &[synod_scenario::choices::crash_point::CrashKind],
    ) -> impl Iterator<
        Item = (
            &crate::world::io_windows::IoWindow,
            &crate::run::crash_points::WindowCoverage,
        ),
    > {
        Self::uncovered_windows(self, kinds)
    }
}

impl crate::world::disk::CorruptionKind {
    #[doc(hidden)]
    pub const REVEALED: [Self; 3] = Self::DETECTABLE;
}
