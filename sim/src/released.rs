//! The module tree of release 0.1.0, put together from the `released` module of each crate.
//!
//! Released programs use these paths, so an entry is never removed.

pub use synod_adapter::released::{ids, time};
pub use synod_check::released::verdict;
pub use synod_core::released::{glossary, run, vigil, world};
pub use synod_linearizability::released::history;
pub use synod_scenario::released::choices;
pub use synod_sweep::released::{explain, page, shrink};
#[doc(hidden)]
pub mod build {
    pub use crate::linked::{BUILD, COMMIT};
    pub use synod_sweep::released::build::{VERSION, identity};
}
#[doc(hidden)]
pub mod check {
    pub use synod_check::released::check::{
        agreement, answers, appends, ballots, before_durable, checker, chunked, convergence,
        durability, exactly_once, ghost, grants, jury, log_order, prefix, progress, promises,
        proposals, roster, session_order, signal, stability, suite, tallies,
    };
    pub use synod_linearizability::released::check::linearizability;
}
#[doc(hidden)]
pub mod cli {
    pub use crate::Allocator;
    pub use synod_cli::released::cli::{
        Cli, Command, bench, bugs, card, check_history, crash_points, diff, exit, explain, hunt,
        look, main, main_with, merge, new_harness, options, profile, replay, scenario, schema,
        shrink, summary, sweep, terminal, trace, triage, try_scenario, units, which,
    };
}
#[doc(hidden)]
pub mod panics {
    pub use synod_adapter::released::panics::MISUSE;
    pub use synod_check::released::panics::{Caught, caught};
    pub use synod_core::released::panics::is_own;
}
#[doc(hidden)]
pub mod plan {
    pub use synod_adapter::released::plan::Knobs;
    pub use synod_scenario::released::plan::{
        Checks, Clock, Cluster, Disk, Distribution, End, Expectation, Expected, Heal, Healing, Mix,
        Network, Plan, Step, Timed, Verb, When, Workload, budget, dice, draw, faults, length, pin,
        timeline,
    };
}
#[doc(hidden)]
pub mod scenario {
    pub use synod_scenario::released::scenario::{
        aim_form, asking, check, fault, fault_form, form, kinds, layers, library, load, mix, model,
        names, overrides, problem, schema, spelling, steps, units, value, verbs, vocabulary, words,
    };
    #[doc(hidden)]
    pub mod embedded {
        pub use crate::linked::FILES;
    }
    #[doc(hidden)]
    pub mod own {
        pub use synod_adapter::released::scenario::own::OwnSetting;
        pub use synod_scenario::released::scenario::own::{Own, SubjectForm};
    }
    #[doc(hidden)]
    pub mod select {
        pub use synod_adapter::released::scenario::select::REPLICAS_MAX;
        pub use synod_scenario::released::scenario::select::{
            ALL, CLIENTS_MAX, Clients, Member, ROLES, ROLES_OF_SIDES, Replica, Replicas, Select,
            client, node,
        };
    }
}
#[doc(hidden)]
pub mod subject {
    pub use synod_adapter::released::subject::{contract, declared, kit, process};
    pub use synod_builtin::released::subject::{abd, primary_copy, synod};
    pub use synod_core::released::subject::ping;
    pub use synod_sweep::released::subject::bug_card;
    #[doc(hidden)]
    pub mod catalog {

        /// The engine that the built-in scenarios are written for.
        #[must_use]
        pub fn engine_of_the_library() -> &'static dyn synod_adapter::process::Subject {
            &synod_builtin::paxos::Synod
        }

        pub use synod_adapter::released::subject::catalog::{
            all, default_subject, find, guests, register,
        };
    }
}
#[doc(hidden)]
pub mod sweep {
    pub use synod_check::released::sweep::endings;
    pub use synod_sweep::released::sweep::{
        applying, bench, calendar, child, coordinator, cost, file, folder, golden, hunt, job,
        known, memory, merge, old, order, pool, repeats, results, roster, seeds, settings, shelf,
        shrinking, smaller, source, trials, tryout, worker,
    };
    #[doc(hidden)]
    pub mod ablation {}
    #[doc(hidden)]
    pub mod lost {
        pub use synod_check::released::sweep::lost::{CRASH, HANG, OUT_OF_MEMORY};
        pub use synod_sweep::released::sweep::lost::{ENDLESS, line};
    }
}
#[doc(hidden)]
pub mod trace {
    pub use synod_check::released::trace::{
        about, logged, names, observer, portrait, recorder, shown, spacetime, tale,
    };
    #[doc(hidden)]
    pub mod event {
        pub use synod_adapter::released::trace::event::{BallotPair, Fact, value_hash};
        pub use synod_check::released::trace::event::{Event, Fate, Outcome, Sent, Stamp};
    }
}

#[doc(hidden)]
pub mod in_prelude {
    pub use synod_adapter::kit::client_codec::PlainCodec as Plain;
    pub use synod_adapter::kit::durable_blob::{BlobEvent as Told, DurableBlob as Cell};
    pub use synod_adapter::kit::host::{MessageLabel as Label, SendPolicy as Leaves};
    pub use synod_adapter::kit::ids::IdMapping as Ids;
    pub use synod_adapter::kit::log_replica::{BootInfo as Start, LogReplica as Service};
    pub use synod_adapter::kit::log_subject::LogSubject as Served;
    pub use synod_adapter::kit::ordered_outputs::OrderedOutputs as InOrder;
    pub use synod_adapter::kit::replicated_state::ReplicatedState as Machine;
    pub use synod_adapter::kit::reply_cache::{DedupStatus as Before, ReplyCache as Answered};
    pub use synod_adapter::process::{
        BugInfo as Card, ClientCodec as Dialect, ClientReply as Answer, FactLevel as Facts,
        MessageInfo as Description, StorageReader as MediaReader,
    };
    pub use synod_adapter::released::subject::kit::dialect;
    pub use synod_adapter::settings::SubjectOption as OwnSetting;
}
