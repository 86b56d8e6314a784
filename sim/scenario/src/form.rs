//! The raw sections of a scenario file, as serde reads them.
//!
//! Each field corresponds to a key in `keys`, which has the full description. `plan::draw` supplies
//! the defaults of missing values.

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::choices::crash_point::CrashPoint;
use crate::choices::{Branch, Strategy};
use crate::conditions::ConditionForm;
use crate::deserializer::{deserialize, take};
use crate::fault::FaultBudget;
use crate::fault_template::{FaultTemplate, Toml};
use crate::knobs::KnobsForm;
use crate::layers::LayerForm;
use crate::overrides::OverrideForm;
use crate::problem::Problem;
pub use crate::settings::checks::ChecksForm;
pub use crate::settings::clock::ClockForm;
pub use crate::settings::cluster::ClusterForm;
pub use crate::settings::disk::DiskForm;
pub use crate::settings::engine::EngineForm;
pub use crate::settings::network::NetworkForm;
pub use crate::settings::phases::{EndForm, HealForm};
pub use crate::settings::workload::WorkloadForm;
use crate::step_form::{NemesisFaultForm, StepForm, read_list, take_faults_in};
use crate::subject_form::SubjectForm;
use crate::units::Time;
use crate::value::{Choice, Ranged};

/// An optional value with its span in the source.
pub type Maybe<T> = Option<Spanned<T>>;

macro_rules! form {
    ($(#[$doc:meta])* $name:ident { $($(#[$attribute:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Debug, serde::Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case")]
        pub struct $name { $($(#[$attribute])* pub $field: $type,)* }
    };
}

pub(crate) use form;

form!(
    /// The top level of a scenario file.
    #[derive(Default)]
    FileForm {
        /// The format version.
        format: Maybe<i64>,
        /// The path of the file from which this file inherits.
        extends: Maybe<String>,
        /// A one-line summary.
        title: Maybe<String>,
        /// The purpose of the scenario.
        why: Maybe<String>,
        /// The scenario's relative weight in the default suite.
        weight: Maybe<u32>,
        /// Whether each seed disables a random subset of faults and operations.
        swarm: Maybe<bool>,
        /// Whether the scenario is fitted to the engine, and each seed draws a variant of it.
        #[serde(default)]
        adaptive: bool,
        /// The strategy for random decisions.
        strategy: Maybe<Choice<Strategy>>,
        /// The multiplier of the run's length.
        longer: Maybe<u32>,
        /// The system under test and its engine-specific settings.
        subject: Maybe<SubjectForm>,
        /// The `[cluster]` section.
        #[serde(default)]
        cluster: ClusterForm,
        /// The keys of `[cluster]` that prepare the run, in the order in which they take effect.
        #[serde(skip)]
        setup: Vec<Spanned<FaultTemplate>>,
        /// The `[knobs]` section.
        #[serde(default)]
        knobs: KnobsForm,
        /// The `[engine]` section.
        #[serde(default)]
        engine: EngineForm,
        /// The `[network]` section.
        #[serde(default)]
        network: NetworkForm,
        /// The `[disk]` section.
        #[serde(default)]
        disk: DiskForm,
        /// The `[clock]` section.
        #[serde(default)]
        clock: ClockForm,
        /// The `[workload]` section.
        workload: Maybe<WorkloadForm>,
        /// The `[[step]]` entries.
        #[serde(default)]
        step: Vec<Spanned<StepForm>>,
        /// The `[[override]]` entries.
        #[serde(default, rename = "override")]
        overrides: Vec<Spanned<OverrideForm>>,
        /// The `[nemesis]` section.
        nemesis: Maybe<NemesisForm>,
        /// The `[[condition]]` entries.
        #[serde(default)]
        condition: Vec<Spanned<ConditionForm>>,
        /// The `[[layer]]` entries.
        #[serde(default)]
        layer: Vec<Spanned<LayerForm>>,
        /// The `[heal]` section.
        #[serde(default)]
        heal: HealForm,
        /// The `[checks]` section.
        #[serde(default)]
        checks: ChecksForm,
        /// The `[end]` section.
        #[serde(default)]
        end: EndForm,
        /// The `[repro]` section.
        repro: Option<Repro>,
    }
);

/// The keys of `[repro]` that only inform the reader.
pub(crate) const RECORDED_KEYS: [&str; 4] = ["exec", "server", "binary", "cpu"];

impl FileForm {
    /// Reads a validated document. [`FaultTemplate::read`] takes the faults, and serde all other keys.
    pub(crate) fn read(document: Spanned<DeTable<'_>>) -> Result<Self, Problem> {
        let file = &mut Spanned::new(document.span(), DeValue::Table(document.into_inner()));
        // The recorded command is dropped here, so that no later code can run it.
        let mut repro = take(file, "repro");
        for key in RECORDED_KEYS {
            repro.as_mut().and_then(|repro| take(repro, key));
        }
        let mut setup = take_faults_in(file, "cluster")?;
        setup.reverse();
        // The fields are evaluated in this order, so serde sees only the keys that remain.
        Ok(Self {
            setup,
            repro: repro.as_ref().map(deserialize).transpose()?,
            step: read_list(file, "step", StepForm::read)?,
            nemesis: read_list(file, "nemesis", NemesisForm::read)?.pop(),
            condition: read_list(file, "condition", ConditionForm::read)?,
            layer: read_list(file, "layer", LayerForm::read)?,
            ..deserialize(file)?
        })
    }
}

impl NemesisForm {
    fn read(table: &mut Toml<'_>) -> Result<Self, Problem> {
        Ok(Self {
            fault: read_list(table, "fault", NemesisFaultForm::read)?,
            ..deserialize(table)?
        })
    }
}

form!(
    /// The `[nemesis]` section: random faults.
    NemesisForm {
        /// The interval between faults.
        every: Maybe<Ranged<Time>>,
        /// The limit on corruption and disk loss.
        budget: Maybe<Choice<FaultBudget>>,
        /// The faults to draw from.
        #[serde(default)]
        fault: Vec<Spanned<NemesisFaultForm>>,
    }
);

/// The value of `heal.core`: the replicas that are healed at the end of the fault phase.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Core {
    /// A random majority of the smallest size.
    Majority,
    /// Every replica.
    All,
    /// This many random replicas.
    Count(u8),
    /// The named replicas.
    Nodes(Vec<synod_adapter::ids::Node>),
}

impl<'de> Deserialize<'de> for Core {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use crate::select::ReplicaSelection;
        use crate::units::Diagnostic;
        use serde::de::value::SeqAccessDeserializer;
        use serde::de::{Error, SeqAccess, Visitor};

        struct Reader;

        fn unknown(text: &str) -> Diagnostic {
            Diagnostic::new(
                format!("`{text}` is not a valid `core`"),
                "unknown value",
                "write \"majority\", \"all\", a number of replicas, or a list of names",
            )
        }

        impl<'de> Visitor<'de> for Reader {
            type Value = Core;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("\"majority\", \"all\", a number of replicas, or a list of names")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Core, E> {
                match text {
                    "majority" => Ok(Core::Majority),
                    "all" => Ok(Core::All),
                    _ => Err(E::custom(unknown(text))),
                }
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<Core, E> {
                u8::try_from(value)
                    .map(Core::Count)
                    .map_err(|_| E::custom(unknown(&value.to_string())))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<Core, A::Error> {
                let names = Vec::<String>::deserialize(SeqAccessDeserializer::new(seq))?;
                match ReplicaSelection::names(&names).map_err(A::Error::custom)? {
                    ReplicaSelection::Nodes(nodes) => Ok(Core::Nodes(nodes)),
                    _ => Err(A::Error::custom(unknown("this list"))),
                }
            }
        }

        deserializer.deserialize_any(Reader)
    }
}

/// The `[repro]` section: the origin and the outcome of the run that a reproducer repeats.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Repro {
    /// The scenario that the plan was drawn from.
    #[serde(default)]
    pub scenario: String,
    /// The seed of the run's random decisions.
    pub seed: u64,
    /// The system under test.
    pub subject: Option<String>,
    /// The injected bug.
    pub bug: Option<String>,
    /// The enabled checks. `None` enables all.
    pub only: Option<Vec<String>>,
    /// The scope of the checks: `all` (the default), or `client` for black-box checks only.
    pub checks: Option<String>,
    /// The check that failed.
    pub check: Option<String>,
    /// The trace digest, 16 hexadecimal digits.
    pub digest: Option<String>,
    /// The source hash of the build that found the failure.
    pub build: Option<String>,
    /// The hash of the plan that produced `digest`, 16 hexadecimal digits.
    pub plan: Option<String>,
    /// The events at which the run's random decisions are reseeded.
    pub branches: Option<Spanned<Vec<Branch>>>,
    /// The injected crashes.
    #[serde(rename = "strikes")]
    pub crash_points: Option<Spanned<Vec<CrashPoint>>>,
}

impl Repro {
    /// Returns the events at which the run's random decisions are reseeded.
    pub fn branches(&self) -> Vec<Branch> {
        let branches = self.branches.as_ref().map(Spanned::get_ref);
        branches.cloned().unwrap_or_default()
    }

    /// Returns the injected crashes.
    pub fn crash_points(&self) -> Vec<CrashPoint> {
        let listed = self.crash_points.as_ref().map(Spanned::get_ref);
        listed.cloned().unwrap_or_default()
    }
}
