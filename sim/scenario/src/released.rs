//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed
//! with `as`.

pub mod choices {
    pub use crate::choices::{
        Branch, CERTAIN, Choices, FaultAt, Label, Matter, Seeded, Strategy, Topic,
    };
    pub mod loose {
        pub use crate::choices::loose::{Loose, Part};
    }
    pub mod overrides {
        pub use crate::choices::overrides::{
            MessageName, Operation, OperationName, Override, Passage, Treatment,
        };
    }
    pub mod priorities {
        pub use crate::choices::priorities::Priorities;
    }
    pub mod strike {
        pub use crate::choices::strike::{Blow, Strike};
    }
}
pub mod plan {
    pub use crate::plan::{
        Checks, Clock, Cluster, Disk, Distribution, End, Expectation, Expected, Heal, Healing, Mix,
        Network, Plan, Step, Timed, Verb, When, Workload,
    };
    pub mod budget {
        pub use crate::plan::budget::Budget;
    }
    pub mod dice {
        pub use crate::plan::dice::{Dice, Die, Place};
    }
    pub mod draw {
        pub use crate::plan::draw::draw;
    }
    pub mod faults {
        pub use crate::plan::faults::Targets;
    }
    pub mod length {
        pub use crate::plan::length::{length, memory, time};
    }
    pub mod pin {
        pub use crate::plan::pin::{fingerprint, to_toml, to_toml_titled};
    }
    pub mod timeline {
        pub use crate::plan::timeline::draw;
    }
}
pub mod scenario {
    pub mod aim_form {
        pub use crate::aim_form::{AimForm, AimedRateForm, DelayForm, DuplicateForm, HoldBackForm};
    }
    pub mod asking {
        pub use crate::asking::{
            Ending, Endings, ExpectForm, InvokeForm, LagForm, Slots, ValueForm,
        };
    }
    pub mod check {
        pub use crate::check::{ELECTION, EVENTS, HEARTBEAT, SEGMENT_UNIT, check, check_partly};
    }
    pub mod fault {
        pub use crate::fault::{
            Aim, Boundary, Cut, DamageBudget, DiskWork, Fault, Keep, LinkFault, MessageFault,
            Moment, Outside, Partition, Side, Spots, Until, Who,
        };
    }
    pub mod fault_form {
        pub use crate::fault_form::{
            BitRotForm, ClockDriftForm, ClockJumpForm, ClogForm, FailureForm, KillForm, OfSelect,
            Parted, PartitionForm, PartitionVerb, PauseForm, PowerLossForm, Share, Short, SlowForm,
            SlowLinkForm, TargetForm, WhenForm,
        };
    }
    pub mod form {
        pub use crate::form::{
            ChecksForm, ClockForm, ClusterForm, Core, DiskForm, EndForm, EngineForm, FileForm,
            HealForm, Maybe, MixForm, NemesisForm, NetworkForm, Repro, WorkloadForm,
        };
    }
    pub mod kinds {
        pub use crate::kinds::{ANY, Kinds, include};
    }
    pub mod layers {
        pub use crate::layers::{BYTES_MAX, DEPTH_MAX, OWN, Shelf, lay, layers, text, write_out};
    }
    pub mod library {
        pub use crate::library::{FOLDER, Library, Located, cell_of, located, resolve};
    }
    pub mod load {
        pub use crate::load::{load_all, load_file, name_of, parse, parse_all};
    }
    pub mod mix {
        pub use crate::mix::{LEFT_OUT, Mix};
    }
    pub mod model {
        pub use crate::model::{
            Condition, Expect, Invoke, Nemesis, NemesisFault, Scenario, Step, Verb, When,
            is_unlimited,
        };
    }
    pub mod names {
        pub use crate::names::{Names, Naming, SubjectNames};
    }
    pub mod overrides {
        pub use crate::overrides::{
            MessageForm, OperationForm, OperationWord, OverrideForm, Party, checked,
        };
    }
    pub mod own {
        pub use crate::own::{Own, SubjectForm};
    }
    pub mod problem {
        pub use crate::problem::{LoadError, Problem, Source};
    }
    pub mod schema {
        pub use crate::schema::{schema, text};
    }
    pub mod select {
        pub use crate::select::{
            ALL, CLIENTS_MAX, Clients, Member, ROLES, ROLES_OF_SIDES, Replica, Replicas, Select,
            client, node,
        };
    }
    pub mod spelling {
        pub use crate::spelling::check;
    }
    pub mod steps {
        pub use crate::steps::{Cast, Extent};
    }
    pub mod units {
        pub use crate::units::{
            Count, Drift, Offset, Pace, Rate, Size, Time, Unit, Wrong, parse, show, tell, within,
        };
    }
    pub mod value {
        pub use crate::value::{Bounds, Choice, PerReplica, Ranged, Shape, Word, name, nearest};
    }
    pub mod verbs {
        pub use crate::verbs::{FaultForm, HealWhat, NemesisFaultForm, StepForm};
    }
    pub mod vocabulary {
        pub use crate::vocabulary::{Bounds, Key, Kind, Measure, Table};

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
                let mut problem = Problem::of_toml(&error);
                problem.place.get_or_insert(value.span());
                problem
            })
        }
    }
    pub mod words {
        pub use crate::keys::{DISTRIBUTION, FILE, PICK, SHAPES, STEP};
    }
}
