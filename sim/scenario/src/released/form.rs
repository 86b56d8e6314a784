//! The released sections of a scenario file, and the functions that validate them.

use serde::Deserialize;
use toml::Spanned;

use super::model::{Nemesis, Scenario, Step};
use super::step_form::{NemesisFaultForm, StepForm, open_each};
use super::targets::ReplicaSelection;
use crate::choices::Strategy;
use crate::internal::fault::{FaultBudget, NonCoreFault};
use crate::internal::form::{Core, Maybe, MixForm, Repro, form};
use crate::internal::{View, facade, frozen};
use crate::log_medium::LogMedium;
use crate::overrides::OverrideForm;
use crate::problem::{Problem, Source};
use crate::reads::{LeaderReads, ReadMix};
use crate::select::{Clients, Replicas};
use crate::steps::StepConverter;
use crate::subject_form::SubjectForm;
use crate::units::{Count, Drift, Offset, Pace, Rate, Size, Time};
use crate::value::{Choice, DistributionForm, PerReplica, Ranged, TimeBounds};
use open::{AllowedOutcomes, LagForm, ValueForm};

mod open {
    pub use crate::internal::{client_step_form::*, conditions::*, form::*};
}

macro_rules! sections {
    ($($name:ident { $($field:ident: $type:ty,)+ })+) => {
        frozen! {
            [#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize)]
             #[serde(deny_unknown_fields, rename_all = "kebab-case", default)]]
            $(struct $name { $($field: Maybe<$type>),+ } ..Default::default();)+
        }
    };
}

sections! {
    ClusterForm {
        replicas: Ranged<Count>, voters: Replicas, version: Ranged<Count>,
        election_timeout: TimeBounds, heartbeat: Ranged<Time>, retransmit: Ranged<Time>,
    }
    EngineForm {
        window: Ranged<Count>, batch: Ranged<Count>, batch_delay: Ranged<Time>,
        queue: Ranged<Count>, backlog: Ranged<Count>, segment: Ranged<Size>,
        segment_after_restart: Ranged<Size>, log: Choice<LogMedium>, ring: Ranged<Size>,
        message: Ranged<Size>, sessions: Ranged<Count>, snapshot: Ranged<Count>,
        snapshot_bytes: Ranged<Size>, scrub: Ranged<Time>, reads: Choice<LeaderReads>,
        lease: Ranged<Time>, lease_after_restart: Ranged<Time>, max_drift: Ranged<Rate>,
    }
    NetworkForm {
        latency: DistributionForm, bandwidth: Ranged<Size>, loss: Ranged<Rate>,
        duplicate: Ranged<Rate>, duplicate_later: Ranged<Time>, corrupt: Ranged<Rate>,
        beyond_contract: bool,
    }
    DiskForm {
        access: DistributionForm, sync: DistributionForm, capacity: Ranged<Size>,
        reserve: Choice<bool>, block: Ranged<Size>,
    }
    ClockForm { drift: PerReplica<Drift>, offset: PerReplica<Offset>, }
    WorkloadForm {
        clients: Ranged<Count>, sticky: Ranged<Count>, operations: Ranged<Count>,
        keys: Ranged<Count>, hot: Ranged<Rate>, idle: Clients, mix: MixForm, read_mix: ReadMix,
        staleness: Ranged<Time>, pipeline: Ranged<Count>, think: DistributionForm,
        rate: Ranged<Pace>, open: Choice<bool>, attempt_timeout: Ranged<Time>,
        patience: Ranged<Time>, duplicate: Ranged<Rate>, abandon: Ranged<Rate>,
        value_size: Ranged<Size>, boundaries: Ranged<Rate>, repeats: Ranged<Rate>,
    }
    HealForm {
        at: Ranged<Time>, core: Core, others: Choice<NonCoreFault>, progress_within: Ranged<Time>,
        first_answer_within: Ranged<Time>,
    }
    ChecksForm { milestones: Vec<String>, fails: String, at_least: Ranged<Rate>, }
    EndForm { time: Ranged<Time>, events: i64, }
}

facade! {
    impl EngineForm {
        fn may_use_leases(&self) -> bool;
        fn may_use_persistent_memory(&self) -> bool;
    }
}

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
     #[serde(deny_unknown_fields, rename_all = "kebab-case")]]
    struct ExpectForm {
        leader => Option<ReplicaSelection>, no_leader => Option<ReplicaSelection>,
        value: Option<ValueForm>, caught_up => Option<ReplicaSelection>,
        halted => Option<ReplicaSelection>, ready => Option<ReplicaSelection>,
        operations: Option<Ranged<Count>>, lag: Option<LagForm>, voters => Option<ReplicaSelection>,
        learners => Option<ReplicaSelection>, version: Option<Ranged<Count>>,
        within: Option<Ranged<Time>>, r#for: Option<Ranged<Time>>,
    } ..Default::default();
}

form! { FileForm {
    format: Maybe<i64>, extends: Maybe<String>, title: Maybe<String>, why: Maybe<String>,
    weight: Maybe<u32>, swarm: Maybe<bool>, strategy: Maybe<Choice<Strategy>>,
    longer: Maybe<u32>, subject: Maybe<SubjectForm>, #[serde(default)] cluster: ClusterForm,
    #[serde(default)] engine: EngineForm, #[serde(default)] network: NetworkForm,
    #[serde(default)] disk: DiskForm, #[serde(default)] clock: ClockForm,
    workload: Maybe<WorkloadForm>, #[serde(default)] step: Vec<Spanned<StepForm>>,
    #[serde(default, rename = "override")] overrides: Vec<Spanned<OverrideForm>>,
    nemesis: Maybe<NemesisForm>, #[serde(default)] condition: Vec<Spanned<ConditionForm>>,
    #[serde(default)] heal: HealForm, #[serde(default)] checks: ChecksForm,
    #[serde(default)] end: EndForm, repro: Option<Repro>,
} }

form! { NemesisForm {
    every: Maybe<Ranged<Time>>, budget: Maybe<Choice<FaultBudget>>,
    #[serde(default)] fault: Vec<Spanned<NemesisFaultForm>>,
} }

form! { ConditionForm {
    chance: Ranged<Rate>, every: Ranged<Time>,
    #[serde(default)] fault: Vec<Spanned<NemesisFaultForm>>,
} }

form! { InvokeForm {
    client: String, op: String, #[serde(default = "no_key")] key: String, value: Option<String>,
    old: Option<String>, new: Option<String>, #[serde(default)] expect: AllowedOutcomes,
    #[serde(default)] background: bool,
} }

/// Stands for an absent `key`, because the released field is not optional.
fn no_key() -> String {
    "\0".to_owned()
}

impl InvokeForm {
    pub(super) fn into_open(self) -> open::InvokeForm {
        open::InvokeForm {
            client: self.client,
            op: self.op,
            key: Some(self.key).filter(|key| *key != no_key()),
            value: self.value,
            old: self.old,
            new: self.new,
            expect: self.expect,
            background: self.background,
        }
    }
}

fn open_nemesis(form: NemesisForm) -> open::NemesisForm {
    open::NemesisForm {
        every: form.every,
        budget: form.budget,
        fault: open_each(form.fault, NemesisFaultForm::into_open),
    }
}

fn open_file(file: FileForm) -> open::FileForm {
    open::FileForm {
        format: file.format,
        extends: file.extends,
        title: file.title,
        why: file.why,
        weight: file.weight,
        swarm: file.swarm,
        strategy: file.strategy,
        longer: file.longer,
        subject: file.subject,
        overrides: file.overrides,
        repro: file.repro,
        cluster: file.cluster.to_open(),
        engine: file.engine.to_open(),
        network: file.network.to_open(),
        disk: file.disk.to_open(),
        clock: file.clock.to_open(),
        workload: file.workload.to_open(),
        heal: file.heal.to_open(),
        checks: file.checks.to_open(),
        end: file.end.to_open(),
        step: open_each(file.step, StepForm::into_open),
        nemesis: open_each(file.nemesis, open_nemesis).pop(),
        condition: open_each(file.condition, |form| open::ConditionForm {
            chance: form.chance,
            every: form.every,
            fault: open_each(form.fault, NemesisFaultForm::into_open),
        }),
        ..Default::default()
    }
}

/// Builds a scenario from a file whose individual values are valid, or returns every violated constraint.
pub fn check(name: &str, file: FileForm, source: &Source) -> Result<Scenario, Vec<Problem>> {
    let checked = crate::check::check(name, open_file(file), source, &mut Vec::new());
    View::from_open(&checked)
}

/// Returns the violated constraints of a file whose invalid entries have been removed.
pub fn check_partly(name: &str, file: FileForm, source: &Source) -> Vec<Problem> {
    crate::check::check_partly(name, open_file(file), source)
}

impl StepConverter<'_> {
    /// Converts the steps, and omits those that have no valid action.
    pub fn steps(&mut self, forms: Vec<Spanned<StepForm>>) -> Vec<Step> {
        View::from_open(&self.script(open_each(forms, StepForm::into_open), &[]))
    }

    /// Converts the nemesis, and omits its invalid faults. Returns `None` if the section lacks `every`.
    pub fn nemesis(&mut self, spanned: Spanned<NemesisForm>) -> Option<Nemesis> {
        View::from_open(&self.random_faults(open_each([spanned], open_nemesis).pop()?))
    }
}
