//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

use std::hash::Hash;

use synod_forward::forward;

use crate::checker::budget::Budget;
use crate::checker::online::OnlineChecker;
use crate::checker::pipeline::PartitionVerdict;
use crate::history::operation::Text;
use crate::history::recorded::{LogPosition, RegisterOperation};

pub mod check {
    pub mod linearizability {
        pub mod aftermath {
            pub use crate::checker::final_reads::FinalReadChecker as Aftermath;
        }
        pub mod answer {
            pub use crate::checker::explanation::{Explanation, explain, explain_on};
            pub mod json {
                pub use crate::checker::explanation::json::{explain, operation};
            }
            pub mod text {
                pub use crate::checker::explanation::text::{
                    action, contradiction, explanation, operation_line as line,
                    order_violation as refuted, summary as said, value,
                };
            }
        }
        pub mod budget {
            pub use crate::checker::budget::{Budget, Exhausted};
        }
        pub mod chain {
            pub use crate::checker::pipeline::{
                Method, PartitionReport as Judged, PartitionVerdict as Answer,
                check_partition as judge,
            };
        }
        pub mod check {
            pub use crate::checker::check::{
                KeyIndex as ByKey, LogOrderViolation as LogBroken, Report, Verdict, check,
            };
        }
        pub mod contradiction {
            pub use crate::checker::contradiction::Contradiction;
        }
        pub mod depth {
            pub use crate::checker::depth_first::depth_first;
        }
        pub mod generate {
            pub use crate::checker::generate::{HistoryShape as Shape, generate};
        }
        pub mod machine {
            pub use crate::checker::machine::{
                Interner as Numbered, Machine, SpecMachine as Interned,
            };
        }
        pub mod mask {
            pub use crate::checker::mask::{Mask, next_common};
        }
        pub mod models {
            pub use crate::checker::models::check_model;
        }
        pub mod online {
            pub use crate::checker::online::OnlineChecker as Online;
        }
        pub mod partition {
            pub use crate::checker::partition::{
                LogPositions as Places, NO_RETURN as OPEN, Partition, ProgramOrder as Turns, Step,
                TimedOperation as Timed, ValueRenumbering as Renumber,
            };
        }
        pub mod pending {
            pub use crate::checker::benchmark_histories::{BenchmarkHistory as Known, all};
        }
        pub mod plain {
            pub use crate::checker::reference_search::reference_search as plain;
        }
        pub mod portfolio {
            pub use crate::checker::portfolio::{
                PortfolioResult as Searched, SearchKind as Part, search_portfolio as both,
            };
        }
        pub mod register {
            pub use crate::checker::register::RegisterMachine;
        }
        pub mod repair {
            pub use crate::checker::repair::repair;
        }
        pub mod restriction {
            pub use crate::checker::restriction::{
                Restricted, confirm_by_search as certified, refute_unique_writes as refuted,
                written_once,
            };
        }
        pub mod search {
            pub use crate::checker::breadth_first::{Remember, SearchResult as Ending, search};
        }
        pub mod witness {
            pub use crate::checker::witness::{OrderViolation as Refuted, log_order, replay};
        }
        pub mod zones {
            pub use crate::checker::zones::{Zones, zones};
        }
    }
}
pub mod history {
    pub mod input {
        pub use crate::history::input::{
            BuiltinModel as Model, ConventionOverrides as Wanted, Conventions, FailedCas, Format,
            Input, InputError, Nil, read, read_as,
        };
    }
    pub mod jsonl {
        pub use crate::history::jsonl::write;
    }
    pub mod multi_register {
        pub use crate::history::multi_register::{Access, MultiRegister, accesses};
    }
    pub mod operation {
        pub use crate::history::operation::{Action, Call, FILLER, Return, Text};
    }
    pub mod queue {
        pub use crate::history::queue::{Queue, QueueOperation};
    }
    pub mod recorded {
        pub use crate::history::recorded::{
            Invocation as Asked, LogPosition as Place, NEVER, Outcome, RecordedHistory as History,
            RecordedOperation as Recorded, RegisterOperation as What,
        };
    }
    pub mod set {
        pub use crate::history::set::{Set, SetOperation};
    }
    pub mod spec {
        pub use crate::history::spec::{Effect, SequentialSpec as Spec};
    }
    pub mod table {
        pub use crate::history::table::{DeterministicHasher as Fixed, IndexTable as Table, mix};
    }
    pub mod values {
        pub use crate::history::values::{ABSENT, ValueId as Val, ValueKind as Form, Values};
    }
}

forward! {
    impl crate::checker::final_reads::FinalReadChecker {
        fn of(online: &OnlineChecker) -> Self => new;
        fn judge(
            &mut self, key: &Text, value: Option<&Text>, place: Option<LogPosition>, budget: Budget
        ) -> PartitionVerdict => check_read;
    }
    impl crate::checker::check::KeyIndex {
        fn of(&self, key: u32) -> &[u32] => operations_of;
    }
    impl crate::checker::contradiction::Contradiction {
        const fn nature(&self) -> &'static str => description;
    }
    impl<T: Eq + Hash> crate::checker::machine::Interner<T> {
        fn number(&mut self, state: T, heap: impl FnOnce(&T) -> usize) -> u32 => intern;
    }
    impl<'a> crate::checker::partition::Partition<'a> {
        fn told_apart(&self) -> Option<Self> => with_strict_program_order;
    }
    impl crate::history::recorded::RecordedOperation {
        fn what(&self) -> Option<RegisterOperation> => register_operation;
    }
}
