//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed
//! with `as`.

pub mod choices {
    pub use crate::choices::{
        Branch, DecisionSource as Choices, DecisionTarget as Matter, FaultSite as FaultAt,
        PPM_CERTAIN as CERTAIN, SeededSource as Seeded, Strategy, StreamKey as Label, Topic,
    };
    pub mod loose {
        pub use crate::choices::unsynced::{UnsyncedItem as Loose, UnsyncedPart as Part};
    }
    pub mod overrides {
        pub use crate::choices::overrides::{
            DiskOpKind as Operation, DiskOpSelector as OperationName, DiskOverride as Treatment,
            MessageOverride as Passage, MessageSelector as MessageName, Override,
        };
    }
    pub mod priorities {
        pub use crate::choices::pct::PctScheduler as Priorities;
    }
    pub mod strike {
        pub use crate::choices::crash_point::{CrashKind as Blow, CrashPoint as Strike};
    }
}
pub mod plan {
    pub use crate::plan::{
        Checks, Clock, Cluster, Disk, Distribution, Expectation, ExpectedOutcome as Expected, Heal,
        HealScope as Healing, Network, OperationMix as Mix, Plan, RunLimits as End, Step,
        TimedFault as Timed, Verb, When, Workload,
    };
    pub mod budget {
        pub use crate::plan::budget::Budget;
    }
    pub mod dice {
        pub use crate::plan::rng::{PlanKey as Place, PlanRng as Dice, PlanStream as Die};
    }
    pub mod draw {
        pub use crate::plan::draw::draw;
    }
    pub mod faults {
        pub use crate::plan::faults::Targets;
    }
    pub mod length {
        pub use crate::plan::run_length::{length, memory_limit as memory, time_limit as time};
    }
    pub mod pin {
        pub use crate::plan::reproducer::{fingerprint, to_toml, to_toml_titled};
    }
    pub mod timeline {
        pub use crate::plan::timeline::draw;
    }
}
pub mod scenario {
    pub mod aim_form {
        pub use crate::message_fault_form::{
            DelayForm, DuplicateForm, HoldBackForm, MessageFilterForm as AimForm,
            MessageRateForm as AimedRateForm,
        };
    }
    pub mod asking {
        pub use crate::client_step_form::{
            AllowedOutcome as Ending, AllowedOutcomes as Endings, ExpectForm, InvokeForm, LagForm,
            SlotRange as Slots, ValueForm,
        };
    }
    pub mod check {
        pub use crate::check::{ELECTION, EVENTS, HEARTBEAT, SEGMENT_UNIT, check, check_partly};
    }
    pub mod fault {
        pub use crate::fault::{
            CrashTiming as Boundary, DiskTriggerOp as DiskWork, Fault, FaultBudget as DamageBudget,
            LinkFault, MessageFault, MessageFilter as Aim, NonCoreFault as Outside, Partition,
            PartitionShape as Cut, ReleaseEvent as Until, ReplicaTarget as Who,
            SectorSelection as Spots, Side, Trigger as Moment, UnsyncedSurvival as Keep,
        };
    }
    pub mod fault_form {
        pub use crate::fault_form::{
            BitRotForm, ClientAssignment as Parted, ClientShare as Share, ClockDriftForm,
            ClockJumpForm, ClogForm, FailureForm, FromReplicas as OfSelect, KillForm,
            PartitionForm, PartitionValue as PartitionVerb, PauseForm, PowerLossForm,
            ShortForm as Short, SlowForm, SlowLinkForm, TargetForm, WhenForm,
        };
    }
    pub mod form {
        pub use crate::form::{
            ChecksForm, ClockForm, ClusterForm, Core, DiskForm, EndForm, EngineForm, FileForm,
            HealForm, Maybe, MixForm, NemesisForm, NetworkForm, Repro, WorkloadForm,
        };
    }
    pub mod kinds {
        pub use crate::message_kinds::{ANY, MessageKinds as Kinds, includes_kind as include};
    }
    pub mod layers {
        pub use crate::extends::{
            BYTES_MAX, DEPTH_MAX, FileSource as Shelf, NOT_INHERITED as OWN,
            expand_subject as write_out, merge_documents as lay, read_chain as layers,
            read_text as text,
        };
    }
    pub mod library {
        pub use crate::library::{
            FOLDER, Library, Located, resolve, resolve_with_paths as located, split_cell as cell_of,
        };
    }
    pub mod load {
        pub use crate::load::{load_all, load_file, name_of, parse, parse_all};
    }
    pub mod mix {
        pub use crate::default_suite::{DefaultSuite as Mix, EXCLUDED_FOLDERS as LEFT_OUT};
    }
    pub mod model {
        pub use crate::model::{
            Condition, Expect, Invoke, Nemesis, NemesisFault, Scenario, Step, Verb, When,
            is_unlimited,
        };
    }
    pub mod names {
        pub use crate::names::{NameCategory as Naming, Names, SubjectNames};
    }
    pub mod overrides {
        pub use crate::overrides::{
            EndpointName as Party, MessageForm, OperationForm, OperationWord, OverrideForm,
            validate_override as checked,
        };
    }
    pub mod own {
        pub use crate::subject_form::{SubjectForm, SubjectSettings as Own};
    }
    pub mod problem {
        pub use crate::problem::{LoadError, Problem, Source};
    }
    pub mod schema {
        pub use crate::schema::{schema, text};
    }
    pub mod select {
        pub use crate::select::{
            ALL, CLIENTS_MAX, Clients, PARTITION_ROLES as ROLES_OF_SIDES, ROLES, Replica,
            ReplicaSelection as Select, Replicas, SideMember as Member, client, node,
        };
    }
    pub mod spelling {
        pub use crate::validate_keys::check;
    }
    pub mod steps {
        pub use crate::steps::{Extent, StepConverter as Cast};
    }
    pub mod units {
        pub use crate::units::{
            Count, Diagnostic as Wrong, Drift, Offset, Pace, Rate, Size, Time, Unit,
            check_unit_bounds as within, parse, show, show_decimal as tell,
        };
    }
    pub mod value {
        pub use crate::value::{
            Choice, DistributionForm as Shape, Keyword as Word, PerReplica, Ranged,
            TimeBounds as Bounds, name, nearest,
        };
    }
    pub mod verbs {
        pub use crate::step_form::{
            FaultForm, HealScopeForm as HealWhat, NemesisFaultForm, StepForm,
        };
    }
    pub mod vocabulary {
        pub use crate::key_types::{Bounds, Key, Table, UnitInfo as Measure, ValueKind as Kind};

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
    pub mod words {
        pub use crate::keys::{DISTRIBUTION, FILE, PICK, SHAPES, STEP};
    }
}

impl crate::choices::FaultSite {
    #[doc(hidden)]
    #[inline]
    pub const fn nobody(node: u16) -> Self {
        Self::no_fault(node)
    }
}

impl crate::choices::overrides::MessageOverride {
    #[doc(hidden)]
    #[inline]
    pub fn and(self, other: Self) -> Self {
        Self::merge(self, other)
    }
}

impl crate::choices::overrides::DiskOverride {
    #[doc(hidden)]
    #[inline]
    pub fn and(self, other: Self) -> Self {
        Self::merge(self, other)
    }
}

impl crate::plan::Plan {
    #[doc(hidden)]
    #[inline]
    pub fn goes_by_votes(&self) -> bool {
        Self::depends_on_accepts(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn goes_by_media(&self) -> bool {
        Self::depends_on_storage(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn outside(&self) -> impl Iterator<Item = synod_adapter::ids::Node> {
        Self::outside_core(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn left_out(&self) -> Option<String> {
        Self::describe_outside_core(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn patient(&self, times: u64) -> Self {
        Self::with_timeout_multiplier(self, times)
    }
}

impl crate::plan::Heal {
    #[doc(hidden)]
    #[inline]
    pub fn usual_first_answer(
        knobs: &synod_adapter::settings::EngineSettings,
        network: &crate::plan::Network,
        disk: &crate::plan::Disk,
        workload: &crate::plan::Workload,
    ) -> synod_adapter::time::Span {
        Self::default_first_answer_limit(knobs, network, disk, workload)
    }
}

impl crate::plan::Expectation {
    #[doc(hidden)]
    #[inline]
    pub const fn whom(&self) -> Option<&crate::fault::ReplicaTarget> {
        Self::selector(self)
    }
}

impl crate::plan::rng::PlanRng {
    #[doc(hidden)]
    #[inline]
    pub const fn of_swarm(self, swarm: bool) -> Self {
        Self::with_swarm(self, swarm)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_of_swarm(&self) -> bool {
        Self::is_swarm(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn leaves_out(
        &mut self,
        place: crate::plan::rng::PlanKey,
        ordinal: usize,
        quarters: i64,
    ) -> bool {
        Self::omits(self, place, ordinal, quarters)
    }

    #[doc(hidden)]
    #[inline]
    pub fn at(
        &mut self,
        place: crate::plan::rng::PlanKey,
        ordinal: usize,
    ) -> crate::plan::rng::PlanStream<'_> {
        Self::stream(self, place, ordinal)
    }
}

impl crate::plan::rng::PlanStream<'_> {
    #[doc(hidden)]
    #[inline]
    pub fn one<'t, T>(&mut self, options: &'t [T]) -> Option<&'t T> {
        Self::pick(self, options)
    }

    #[doc(hidden)]
    #[inline]
    pub fn some<T: Clone + Ord>(&mut self, from: &[T], count: usize) -> Vec<T> {
        Self::sample(self, from, count)
    }

    #[doc(hidden)]
    #[inline]
    pub fn word<T: Clone>(&mut self, choice: &crate::value::Choice<T>) -> T {
        Self::choice(self, choice)
    }

    #[doc(hidden)]
    #[inline]
    pub fn natural<U: crate::units::Unit>(&mut self, ranged: &crate::value::Ranged<U>) -> u64 {
        Self::unsigned(self, ranged)
    }
}

impl crate::plan::faults::Targets<'_> {
    #[doc(hidden)]
    #[inline]
    pub fn known(&self, select: &crate::select::ReplicaSelection) -> crate::fault::ReplicaTarget {
        Self::resolve_without_draw(self, select)
    }
}

impl crate::client_step_form::SlotRange {
    #[doc(hidden)]
    #[inline]
    pub fn shown((low, high): (u64, Option<u64>)) -> String {
        Self::format_range((low, high))
    }
}

impl crate::fault::ReplicaTarget {
    #[doc(hidden)]
    #[inline]
    pub const fn is_by_votes(&self) -> bool {
        Self::needs_accept_tracking(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_by_media(&self) -> bool {
        Self::needs_storage_inspection(self)
    }
}

impl crate::fault::PartitionShape {
    #[doc(hidden)]
    #[inline]
    pub const fn least(self) -> u8 {
        Self::min_replicas(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn parts_leader(self) -> bool {
        Self::isolates_leader(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn parts_clients(self) -> bool {
        Self::assigns_clients(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_of_sides(self) -> bool {
        Self::is_plain_split(self)
    }
}

impl crate::fault::SectorSelection {
    #[doc(hidden)]
    #[inline]
    pub fn of(self, files: &str) -> Self {
        Self::in_files(self, files)
    }
}

impl crate::fault::NonCoreFault {
    #[doc(hidden)]
    #[inline]
    pub const fn ailment(self) -> &'static str {
        Self::name(self)
    }
}

impl crate::fault::Fault {
    #[doc(hidden)]
    #[inline]
    pub const fn moment(&self) -> Option<&crate::fault::Trigger> {
        Self::trigger(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn itself(&self) -> &Self {
        Self::without_trigger(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn itself_mut(&mut self) -> &mut Self {
        Self::without_trigger_mut(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn whose(&self) -> Option<&crate::fault::ReplicaTarget> {
        Self::target(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn means(&self, predicate: fn(&crate::fault::ReplicaTarget) -> bool) -> bool {
        Self::any_target(self, predicate)
    }

    #[doc(hidden)]
    #[inline]
    pub fn kinds(&self) -> &[String] {
        Self::message_kinds(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn files(&self) -> &str {
        Self::file_prefix(self)
    }
}

impl crate::model::Scenario {
    #[doc(hidden)]
    #[inline]
    pub fn numbered(&self) -> synod_adapter::ids::FaultNumber {
        Self::nemesis_number_base(self)
    }
}

impl crate::names::NameCategory {
    #[doc(hidden)]
    #[inline]
    pub const fn what(self) -> &'static str {
        Self::noun(self)
    }
}

impl crate::names::Names {
    #[doc(hidden)]
    #[inline]
    pub fn own(
        &self,
        subject: Option<&str>,
    ) -> impl Iterator<Item = &'static synod_adapter::settings::SubjectOption> {
        Self::subject_settings(self, subject)
    }
}

impl crate::problem::Problem {
    #[doc(hidden)]
    #[inline]
    pub fn of_toml(error: &toml::de::Error) -> Self {
        Self::from_toml(error)
    }

    #[doc(hidden)]
    #[inline]
    pub fn of_file(title: impl Into<String>, help: impl Into<String>) -> Self {
        Self::whole_file(title, help)
    }
}

impl crate::problem::Source {
    #[doc(hidden)]
    #[inline]
    pub fn is_set(&self, place: &std::ops::Range<usize>) -> bool {
        Self::is_in_set_argument(self, place)
    }

    #[doc(hidden)]
    #[inline]
    pub fn add_set(&mut self, line: &str) -> usize {
        Self::add_set_argument(self, line)
    }

    #[doc(hidden)]
    #[inline]
    pub fn key_of(&self, value: std::ops::Range<usize>, name: &str) -> std::ops::Range<usize> {
        Self::key_span(self, value, name)
    }
}

impl crate::step_form::FaultForm {
    #[doc(hidden)]
    #[inline]
    pub const fn aim(&self) -> Option<crate::message_fault_form::MessageFilterForm<'_>> {
        Self::message_filter(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn damages(&self) -> bool {
        Self::destroys_data(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn each_select(&self, visit: &mut dyn FnMut(&crate::select::ReplicaSelection)) {
        Self::for_each_selection(self, visit)
    }
}

impl crate::key_types::Table {
    #[doc(hidden)]
    #[inline]
    pub fn meant(&self, name: &str) -> Option<&'static str> {
        Self::suggestion(self, name)
    }
}

impl crate::key_types::ValueKind {
    #[doc(hidden)]
    #[inline]
    pub const fn is_picked(self) -> bool {
        Self::allows_pick(self)
    }
}

impl crate::choices::overrides::Override {
    #[doc(hidden)]
    #[inline]
    pub fn names_as(&self, other: &Self) -> bool {
        self.has_same_target(other)
    }
}
