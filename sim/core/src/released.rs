//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with `as`.

pub(crate) mod wrappers;

use synod_adapter::assumptions::Disks;
use synod_adapter::ids::Node;
use synod_adapter::time::{Instant, Span};
use synod_check::trace::observer::Observer;
use synod_forward::{forward, modules};
use synod_scenario::choices::crash_point::{CrashKind, CrashPoint};
use synod_scenario::choices::unsynced::UnsyncedItem;
use synod_scenario::choices::{DecisionSource, FaultSite};

use crate::run::crash_points::WindowCoverage;
use crate::world::disk::{CorruptedSector, CorruptionId, CorruptionRequest, Ticket};
use crate::world::fencing_audit::{FencingFault, FencingSample};
use crate::world::injected_faults::{InjectedFaultLog, RequiredAvailability};
use crate::world::io_windows::IoWindow;
use crate::world::leaked_files::LeakedFiles;
use crate::world::quorum_audit::QuorumReadResult;
use crate::world::script_cursor::ExpectationFilter;
use crate::world::world::World;

modules! {
    mod glossary => crate::known_names::{names};
    mod panics => crate::panic_origin::{is_harness_location as is_own};
    mod run {
        use crate::run::{
            ACCOUNTED_BYTES_MAX, Checks, Recording, RunOutcome, RunSpec, checks, decisions,
            is_check_enabled as judges, is_client_visible, run, run_with_checker as run_judged,
        };
        mod crash_points => crate::run::crash_points::{
            ALL_SUBSETS_UP_TO, CrashCounts as Blows, CrashFailure as Found,
            CrashSearchLimits as Bounds, CrashSearchReport as Survey, WindowCoverage as Crossed,
            crash_points,
        };
    }
    mod subject {
        mod ping => crate::ping::{Ping};
    }
    mod vigil => crate::watchdog::{
        STEP_LOG_PREFIX as STEP_OF, Step, StepGuard as Vigil, begin_step as begins,
        current_step as now, set_step_logging as tell_steps,
    };
    mod world {
        mod agenda => crate::world::event_queue::{EventQueue as Agenda};
        mod audit => crate::world::quorum_audit::{
            QuorumReadResult as Answered, describe_survivors as nobody_but, format_nodes as listed,
        };
        mod bookmark => crate::world::script_cursor::{
            ExpectationFilter as Expecting, is_client_visible as is_shown,
        };
        mod clock => crate::world::clock::{Clock, EPOCH};
        mod disk => crate::world::disk::{
            Completion, CorruptedSector as Hit, CorruptionId as FlawId, CorruptionKind as Damage,
            CorruptionRequest as Rot, DeviceOutcome as Fate, Disk, DisplayLost as Lost,
            DurableChanges as Synced, KillReport, PowerReport, SECTOR, Survivors as Kept, Ticket,
        };
        mod ledger => crate::world::injected_faults::{
            CorruptSector as Damaged, InjectedFaultLog as Ledger, RequiredAvailability as Owed,
        };
        mod leftover => crate::world::leaked_files::{LeakedFiles as Leftovers};
        mod pinging => crate::world::ping_benchmark::{PingResult as Pinged, ping};
        mod pledge => crate::world::fencing_audit::{
            FencingFault as Trial, FencingMessage as Word, FencingSample as Pledge,
        };
        mod tally => crate::world::counters::{Effect, Milestone};
        mod watch => crate::world::io_windows::{
            FileClass as Class, IoWindow as Window, IoWindowTracker as Watch,
            OutputSummary as Asked, StepSummary as Stepped,
        };
        mod world => crate::world::world::{UnexplainedHalt, World};
    }
}

forward! {
    impl crate::world::disk::Disk {
        const fn write_in_blocks_of(&mut self, bytes: u32) => set_block_bytes;
        fn keep(&mut self, disks: Disks) => set_guarantees;
        const fn set_reserving(&mut self, reserves: bool) => set_preallocation;
        fn used(&self) -> u64 => used_bytes;
        const fn is_at_rest(&self) -> bool => is_idle;
        fn landing(&self) -> Vec<UnsyncedItem> => in_flight_changes;
        fn breakable(&self, ticket: Ticket) -> Vec<UnsyncedItem> => parts_applicable_on_failure;
        fn fails_keeping(&mut self, ticket: Ticket, kept: &[UnsyncedItem])
            => set_applied_on_failure;
        fn loose(&self) -> Vec<UnsyncedItem> => unsynced_changes;
        fn rot(
            &mut self, rot: &CorruptionRequest<'_>, choices: &mut dyn DecisionSource, by: FaultSite
        ) -> Vec<CorruptedSector> => corrupt;
        fn flaws(&self) -> Vec<CorruptionId> => corruptions;
    }
    impl crate::world::clock::Clock {
        const fn go_on(&mut self, at: Instant) => resume;
    }
    impl InjectedFaultLog {
        fn has_suffered(&self, node: Node) -> bool => had_disk_fault;
        fn owed(&self, quorum: &[Node]) -> RequiredAvailability => required_availability;
        fn booted(&mut self, node: Node) => on_boot;
        fn failed(&mut self, node: Node, read: bool) => record_io_error;
        fn damaged(&mut self, node: Node, hit: CorruptedSector, time: Instant) => record_corruption;
        fn lost(&mut self, node: Node, time: Instant) => record_disk_loss;
    }
    impl FencingFault {
        const fn words(self) -> &'static str => description;
    }
    impl FencingSample {
        fn words(&self) -> String => description;
        fn story(&self, fault: FencingFault) -> String => fork_description;
    }
    impl<O: Observer> World<O> {
        fn forget_the_torn(&mut self) -> bool => drop_poisoned_processes;
        fn lull(&mut self) => start_stability_period;
        fn heeds_votes(&mut self) => track_accepts;
        fn behind(&self, nodes: &[Node]) -> Vec<String> => describe_lagging;
        fn behind_of(&self, nodes: &[Node], slots: u64) -> Vec<String> => describe_lagging_replica;
        fn owing(&self, nodes: &[Node]) -> Vec<String> => describe_lagging_after_heal;
        fn restless(&self) -> Option<Node> => first_overdue;
        fn open_to(&self, node: Node, crash: CrashKind) -> Vec<UnsyncedItem> => data_at_risk;
        fn cut_short(&mut self, crash_point: &CrashPoint) => arm_crash_point;
        fn take_cut(&mut self) -> bool => disarm_crash_point;
        fn without_power<A: Observer>(&self, nodes: &[Node], auditor: A) -> World<A>
            => fork_with_outage;
        fn beyond_bridge(&self, sample: &FencingSample) -> Vec<Node> => old_leader_quorum;
        fn all_but_candidate_restart(&mut self, sample: &FencingSample, fault: FencingFault)
            => restart_unisolated;
        fn goes_beyond_contract(&self) -> bool => exceeds_fault_model;
        const fn judge_without_facts(&mut self) => ignore_instrumentation;
        const fn judges_without_facts(&self) -> bool => ignores_instrumentation;
        const fn judge_expectations(&mut self, which: ExpectationFilter) => select_expectations;
        const fn expectations_judged(&self) -> u64 => expectations_checked;
        fn under_way(&self) -> usize => open_requests;
        fn ask_progress(&mut self, timeout: Span) -> usize => start_progress_writes;
        fn ask_for_every_key(&mut self, timeout: Span) -> usize => start_final_reads;
        fn ask_again(&mut self, timeout: Span) => retry_check_requests;
        fn distrustful(&self) -> impl Iterator<Item = Node> + '_ => halted_on_corruption;
        fn leftovers(&mut self) -> LeakedFiles => leaked_files;
        const fn ledger(&self) -> &InjectedFaultLog => injected_faults;
        fn settle_ledger(&mut self) => refresh_injected_faults;
        fn has_suffered(&self, node: Node) -> bool => had_disk_fault;
        fn aim_audits(&mut self) => enable_targeted_audits;
        fn owed(&self, quorum: &[Node]) -> RequiredAvailability => required_availability;
        fn come_back(&mut self) => run_recoveries;
        fn left_alone(&self, quorum: &[Node]) -> Option<Self> => quorum_fork;
        fn leave_alone(&mut self, quorum: &[Node]) => stop_all_except;
        fn read_everything(&mut self, timeout: Span) -> QuorumReadResult => read_all_keys;
        const fn take_pledge(&mut self) -> Option<FencingSample> => take_fencing_sample;
        fn for_pledge(&self, sample: &FencingSample, fault: FencingFault) -> Option<Self>
            => fencing_fork;
        fn put_through(&mut self, sample: &FencingSample, fault: FencingFault)
            => apply_fencing_fault;
        fn blow_falls(&mut self, crash_point: &CrashPoint) => inject_crash_point;
        const fn take_last_word(&mut self) -> Option<FencingSample> => take_last_output;
        fn heaviest(&self) -> Option<(Node, u64)> => largest_by_memory;
        fn hear_candidate(&mut self) => connect_candidate;
        fn let_through(&self) -> bool => is_fence_broken;
        fn succeed(&mut self, sample: &FencingSample) -> bool => hand_over_to_candidate;
    }
    impl crate::run::crash_points::CrashSearchReport {
        fn dark(&self, kinds: &[CrashKind]) -> impl Iterator<Item = (&IoWindow, &WindowCoverage)>
            => uncovered_windows;
    }
}

impl crate::world::disk::CorruptionKind {
    #[doc(hidden)]
    pub const REVEALED: [Self; 3] = Self::DETECTABLE;
}
