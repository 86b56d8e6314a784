//! The facade: the scenario, plan and fault types that releases have frozen, and their paths.
//!
//! The simulator runs on the open types of [`internal`](crate::internal), which also document the fields. A
//! released function converts its arguments with [`View`](view::View), calls the open function of the same
//! name, and converts the result.
//!
//! This file lists the paths of `synod_sim` 0.1.0, and `paths` the later ones. An entry is never removed. A
//! renamed item is listed with `as`.

mod draw;
mod fault;
mod fault_form;
mod fault_host;
mod form;
mod form_keys;
pub(crate) mod later_keys;
mod load;
mod model;
pub(crate) mod paths;
mod plan_view;
mod step_form;
mod targets;
#[cfg(test)]
mod tests;
mod trigger;
pub(crate) mod view;

pub(crate) use fault_host::{START, StartHook};
pub(crate) use later_keys::later_keys;

use std::ops::Range;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::settings::{EngineSettings, SubjectOption};
use synod_adapter::time::Span;
use synod_forward::{forward, modules};

use crate::fault::{ReplicaTarget, Trigger};
use crate::internal::plan::rng::{PlanKey, PlanStream};
use crate::plan::{Disk, Network, Workload};
use crate::released::fault_form::MessageFilterForm;
use crate::released::targets::ReplicaSelection;
use crate::units::Unit;
use crate::value::{Choice, Ranged};

modules! {
    mod choices {
        use crate::choices::{
            Branch, DecisionSource as Choices, DecisionTarget as Matter, FaultSite as FaultAt,
            PPM_CERTAIN as CERTAIN, SeededSource as Seeded, Strategy, StreamKey as Label, Topic,
        };
        mod loose => crate::choices::unsynced::{UnsyncedItem as Loose, UnsyncedPart as Part};
        mod overrides => crate::choices::overrides::{
            DiskOpKind as Operation, DiskOpSelector as OperationName, DiskOverride as Treatment,
            MessageOverride as Passage, MessageSelector as MessageName, Override,
        };
        mod priorities => crate::choices::pct::{PctScheduler as Priorities};
        mod strike => crate::choices::crash_point::{CrashKind as Blow, CrashPoint as Strike};
    }
    mod plan {
        use crate::plan::{
            Checks, Clock, Cluster, Disk, Distribution, Expectation, ExpectedOutcome as Expected,
            Heal, HealScope as Healing, Network, OperationMix as Mix, Plan, RunLimits as End, Step,
            TimedFault as Timed, Verb, When, Workload,
        };
        mod budget => crate::internal::plan::budget::{Budget};
        mod dice => crate::internal::plan::rng::{PlanKey as Place, PlanRng as Dice, PlanStream as Die};
        mod draw => crate::plan::draw::{draw};
        mod faults => crate::internal::plan::faults::{Targets};
        mod length => crate::plan::run_length::{length, memory_limit as memory, time_limit as time};
        mod pin => crate::plan::reproducer::{fingerprint, to_toml, to_toml_titled};
        mod timeline => crate::released::draw::{timeline as draw};
    }
    mod scenario {
        mod aim_form => crate::released::fault_form::{
            DelayForm, DuplicateForm, HoldBackForm, MessageFilterForm as AimForm,
            MessageRateForm as AimedRateForm,
        };
        mod asking => crate::client_step_form::{
            AllowedOutcome as Ending, AllowedOutcomes as Endings, ExpectForm, InvokeForm, LagForm,
            SlotRange as Slots, ValueForm,
        };
        mod check {
            use crate::check::{ELECTION, EVENTS, HEARTBEAT, SEGMENT_UNIT};
            use crate::released::form::{check, check_partly};
        }
        mod fault => crate::fault::{
            CrashTiming as Boundary, DiskTriggerOp as DiskWork, Fault, FaultBudget as DamageBudget,
            LinkFault, MessageFault, MessageFilter as Aim, NonCoreFault as Outside, Partition,
            PartitionShape as Cut, ReleaseEvent as Until, ReplicaTarget as Who,
            SectorSelection as Spots, Side, Trigger as Moment, UnsyncedSurvival as Keep,
        };
        mod fault_form {
            use crate::partition_form::{ClientAssignment as Parted, ClientShare as Share};
            use crate::released::fault_form::{
                BitRotForm, ClockDriftForm, ClockJumpForm, ClogForm, FailureForm, FromReplicas as OfSelect,
                KillForm, PartitionForm, PartitionValue as PartitionVerb, PauseForm, PowerLossForm,
                ShortForm as Short, SlowForm, SlowLinkForm, TargetForm,
            };
            use crate::released::trigger::{WhenForm};
        }
        mod form => crate::form::{
            ChecksForm, ClockForm, ClusterForm, Core, DiskForm, EndForm, EngineForm, FileForm,
            HealForm, Maybe, MixForm, NemesisForm, NetworkForm, Repro, WorkloadForm,
        };
        mod kinds => crate::message_kinds::{ANY, MessageKinds as Kinds, includes_kind as include};
        mod layers => crate::extends::{
            BYTES_MAX, DEPTH_MAX, FileSource as Shelf, NOT_INHERITED as OWN,
            expand_subject as write_out, merge_documents as lay, read_chain as layers,
            read_text as text,
        };
        mod library => crate::library::{
            FOLDER, Library, Located, resolve, resolve_with_paths as located, split_cell as cell_of,
        };
        mod load => crate::load::{load_all, load_file, name_of, parse, parse_all};
        mod mix => crate::default_suite::{DefaultSuite as Mix, EXCLUDED_FOLDERS as LEFT_OUT};
        mod model => crate::model::{
            Condition, Expect, Invoke, Nemesis, NemesisFault, Scenario, Step, Verb, When,
            is_unlimited,
        };
        mod names => crate::names::{NameCategory as Naming, Names, SubjectNames};
        mod overrides => crate::overrides::{
            EndpointName as Party, MessageForm, OperationForm, OperationWord, OverrideForm,
            validate_override as checked,
        };
        mod own => crate::subject_form::{SubjectForm, SubjectSettings as Own};
        mod problem => crate::problem::{LoadError, Problem, Source};
        mod schema => crate::schema::{schema, text};
        mod select {
            use crate::released::targets::{ReplicaSelection as Select, SideMember as Member};
            use crate::select::{
                ALL, CLIENTS_MAX, Clients, PARTITION_ROLES as ROLES_OF_SIDES, ROLES, Replica, Replicas, client,
                node,
            };
        }
        mod spelling => crate::validate_keys::{check};
        mod steps => crate::steps::{Extent, StepConverter as Cast};
        mod units => crate::units::{
            Count, Diagnostic as Wrong, Drift, Offset, Pace, Rate, Size, Time, Unit,
            check_unit_bounds as within, parse, show, show_decimal as tell,
        };
        mod value => crate::value::{
            Choice, DistributionForm as Shape, Keyword as Word, PerReplica, Ranged,
            TimeBounds as Bounds, name, nearest,
        };
        mod verbs {
            use crate::released::step_form::{FaultForm, NemesisFaultForm, StepForm};
            use crate::step_form::{HealScopeForm as HealWhat};
        }
        mod vocabulary {
            use crate::key_types::{Bounds, Key, Table, UnitInfo as Measure, ValueKind as Kind};
            use crate::released::toml_value::{read};
        }
        mod words => crate::keys::{DISTRIBUTION, FILE, PICK, SHAPES, STEP};
    }
}

forward! {
    impl crate::choices::FaultSite {
        const fn nobody(node: u16) -> Self => no_fault;
    }
    impl crate::choices::overrides::MessageOverride {
        fn and(self, other: Self) -> Self => merge;
    }
    impl crate::choices::overrides::DiskOverride {
        fn and(self, other: Self) -> Self => merge;
    }
    impl crate::plan::Plan {
        fn goes_by_votes(&self) -> bool => depends_on_accepts;
        fn goes_by_media(&self) -> bool => depends_on_storage;
        fn outside(&self) -> impl Iterator<Item = Node> => outside_core;
        fn left_out(&self) -> Option<String> => describe_outside_core;
        fn patient(&self, times: u64) -> Self => with_timeout_multiplier;
    }
    impl crate::plan::Heal {
        fn usual_first_answer(
            knobs: &EngineSettings, network: &Network, disk: &Disk, workload: &Workload
        ) -> Span => default_first_answer_limit;
    }
    impl crate::plan::Expectation {
        const fn whom(&self) -> Option<&ReplicaTarget> => selector;
    }
    impl crate::internal::plan::rng::PlanRng {
        const fn of_swarm(self, swarm: bool) -> Self => with_swarm;
        const fn is_of_swarm(&self) -> bool => is_swarm;
        fn leaves_out(&mut self, place: PlanKey, ordinal: usize, quarters: i64) -> bool => omits;
        fn at(&mut self, place: PlanKey, ordinal: usize) -> PlanStream<'_> => stream;
    }
    impl PlanStream<'_> {
        fn one<'t, T>(&mut self, options: &'t [T]) -> Option<&'t T> => pick;
        fn some<T: Clone + Ord>(&mut self, from: &[T], count: usize) -> Vec<T> => sample;
        fn word<T: Clone>(&mut self, choice: &Choice<T>) -> T => choice;
        fn natural<U: Unit>(&mut self, ranged: &Ranged<U>) -> u64 => unsigned;
    }
    impl crate::internal::plan::faults::Targets<'_> {
        fn known(&self, select: &ReplicaSelection) -> ReplicaTarget => resolve_without_draw;
    }
    impl crate::client_step_form::SlotRange {
        fn shown((low, high): (u64, Option<u64>)) -> String => format_range;
    }
    impl ReplicaTarget {
        const fn is_by_votes(&self) -> bool => needs_accept_tracking;
        const fn is_by_media(&self) -> bool => needs_storage_inspection;
    }
    impl crate::fault::PartitionShape {
        const fn least(self) -> u8 => min_replicas;
        const fn parts_leader(self) -> bool => isolates_leader;
        const fn parts_clients(self) -> bool => assigns_clients;
        const fn is_of_sides(self) -> bool => is_plain_split;
    }
    impl crate::fault::SectorSelection {
        fn of(self, files: &str) -> Self => in_files;
    }
    impl crate::fault::NonCoreFault {
        const fn ailment(self) -> &'static str => name;
    }
    impl crate::fault::Fault {
        const fn moment(&self) -> Option<&Trigger> => trigger;
        const fn itself(&self) -> &Self => without_trigger;
        const fn itself_mut(&mut self) -> &mut Self => without_trigger_mut;
        const fn whose(&self) -> Option<&ReplicaTarget> => target;
        fn means(&self, predicate: fn(&ReplicaTarget) -> bool) -> bool => any_target;
        fn kinds(&self) -> &[String] => message_kinds;
        fn files(&self) -> &str => file_prefix;
    }
    impl crate::model::Scenario {
        fn numbered(&self) -> FaultNumber => nemesis_number_base;
    }
    impl crate::names::NameCategory {
        const fn what(self) -> &'static str => noun;
    }
    impl crate::names::Names {
        fn own(&self, subject: Option<&str>) -> impl Iterator<Item = &'static SubjectOption>
            => subject_settings;
    }
    impl crate::problem::Problem {
        fn of_toml(error: &toml::de::Error) -> Self => from_toml;
        fn of_file(title: impl Into<String>, help: impl Into<String>) -> Self => whole_file;
    }
    impl crate::problem::Source {
        fn is_set(&self, place: &Range<usize>) -> bool => is_in_set_argument;
        fn add_set(&mut self, line: &str) -> usize => add_set_argument;
        fn key_of(&self, value: Range<usize>, name: &str) -> Range<usize> => key_span;
    }
    impl step_form::FaultForm {
        const fn aim(&self) -> Option<MessageFilterForm<'_>> => message_filter;
        const fn damages(&self) -> bool => destroys_data;
        fn each_select(&self, visit: &mut dyn FnMut(&ReplicaSelection)) => for_each_selection;
    }
    impl crate::key_types::Table {
        fn meant(&self, name: &str) -> Option<&'static str> => suggestion;
    }
    impl crate::key_types::ValueKind {
        const fn is_picked(self) -> bool => allows_pick;
    }
    impl crate::choices::overrides::Override {
        fn names_as(&self, other: &Self) -> bool => has_same_target;
    }
}

mod toml_value {
    use toml::Spanned;
    use toml::de::{DeValue, ValueDeserializer};

    use crate::problem::Problem;

    /// Deserializes any type from a TOML value.
    ///
    /// # Errors
    /// Fails if the value is not a valid `T`.
    pub fn read<T: for<'de> serde::Deserialize<'de>>(
        value: &Spanned<DeValue<'_>>,
    ) -> Result<T, Problem> {
        T::deserialize(ValueDeserializer::from(value.clone())).map_err(|error| {
            let mut problem = Problem::from_toml(&error);
            problem.place.get_or_insert(value.span());
            problem
        })
    }
}
