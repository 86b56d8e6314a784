//! The released modules at the root of this crate. An item that comes from `internal` is shared by both
//! sides, and is frozen too: before it changes, give it a view.

synod_forward::modules! {
    mod adaptive => crate::released::model::{MARK, add_thresholds, retain_random_faults};
    mod client_step_form {
        use crate::internal::client_step_form::{AllowedOutcome, AllowedOutcomes, LagForm, SlotRange, ValueForm};
        use crate::released::form::{ExpectForm, InvokeForm};
    }
    mod conditions {
        use crate::internal::conditions::{NUMBER_BASE};
        use crate::released::{form::ConditionForm, model::RandomCondition};
    }
    mod default_suite {
        use crate::internal::default_suite::{EXCLUDED_FOLDERS, SERVER_TRIAL, SHORT_FOLDER, Schedule};
        use crate::released::load::{DefaultSuite};
    }
    mod fault {
        use crate::internal::fault::{
            Burst, DiskTriggerOp, FaultBudget, LinkFault, MessageFault, NonCoreFault, PartitionShape,
            ReleaseEvent, SectorSelection, UnsyncedSurvival,
        };
        use crate::released::fault::{Fault, Reconfiguration};
        use crate::released::targets::{MessageFilter, Partition, ReplicaTarget, Side};
        use crate::released::trigger::{CrashTiming, Trigger};
    }
    mod form {
        use crate::internal::form::{Core, Maybe, MixForm, Repro};
        use crate::released::form::{
            ChecksForm, ClockForm, ClusterForm, DiskForm, EndForm, EngineForm, FileForm, HealForm,
            NemesisForm, NetworkForm, WorkloadForm,
        };
    }
    mod kinds {
        use crate::internal::kinds::{DiskImpairment, FaultKind, FaultSpec, Renumber, Trait, unsupported_by};
        use crate::released::{draw::consumed_feeds, fault_host::{Deferred, FaultHost, Operation}};
    }
    mod library {
        use crate::internal::library::{FOLDER, split_cell};
        use crate::released::load::{Library, Located, resolve, resolve_with_paths, resolve_with_warnings};
    }
    mod load {
        use crate::internal::load::{name_of};
        use crate::released::load::{
            Loaded, load_all, load_file, load_with_warnings, parse, parse_all, parse_with_warnings,
        };
    }
    mod model {
        use crate::internal::model::{When, is_unlimited};
        use crate::released::model::{Condition, Expect, Invoke, Nemesis, NemesisFault, Scenario, Step, Verb};
        use crate::released::step_form::{FaultForm};
    }
    mod plan {
        use crate::internal::plan::{Clock, Distribution, EntryDraw, ExpectedOutcome, HealScope, OperationMix, When};
        use crate::released::plan_view::{
            Checks, Cluster, Disk, Expectation, ExpectedConfiguration, Heal, Network, Plan, RunLimits, Step,
            TimedFault, Verb, Workload,
        };

        mod draw => crate::released::draw::{draw, draw_without_random_faults, entry_draws};
        mod reproducer => crate::released::draw::{fingerprint, to_toml, to_toml_titled};
        mod run_length => crate::{internal::plan::run_length::{memory_limit, time_limit}, released::draw::length};
        mod samples => crate::released::draw::{cut, plan, storm, with};
        mod script => crate::released::plan_view::{Script, WrittenStep};
    }
}
