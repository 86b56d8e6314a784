//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

use std::hash::Hash;

use synod_forward::{forward, modules};

use crate::checker::budget::Budget;
use crate::checker::online::OnlineChecker;
use crate::checker::pipeline::PartitionVerdict;
use crate::history::operation::Text;
use crate::history::recorded::{LogPosition, RegisterOperation};

modules! {
    mod check {
        mod linearizability {
            mod aftermath => crate::checker::final_reads::{FinalReadChecker as Aftermath};
            mod answer {
                use crate::checker::explanation::{Explanation, explain, explain_on};
                mod json => crate::checker::explanation::json::{explain, operation};
                mod text => crate::checker::explanation::text::{
                    action, contradiction, explanation, operation_line as line,
                    order_violation as refuted, summary as said, value,
                };
            }
            mod budget => crate::checker::budget::{Budget, Exhausted};
            mod chain => crate::checker::pipeline::{
                Method, PartitionReport as Judged, PartitionVerdict as Answer,
                check_partition as judge,
            };
            mod check => crate::checker::check::{
                KeyIndex as ByKey, LogOrderViolation as LogBroken, Report, Verdict, check,
            };
            mod contradiction => crate::checker::contradiction::{Contradiction};
            mod depth => crate::checker::depth_first::{depth_first};
            mod generate => crate::checker::generate::{HistoryShape as Shape, generate};
            mod machine => crate::checker::machine::{
                Interner as Numbered, Machine, SpecMachine as Interned,
            };
            mod mask => crate::checker::mask::{Mask, next_common};
            mod models => crate::checker::models::{check_model};
            mod online => crate::checker::online::{OnlineChecker as Online};
            mod partition => crate::checker::partition::{
                LogPositions as Places, NO_RETURN as OPEN, Partition, ProgramOrder as Turns, Step,
                TimedOperation as Timed, ValueRenumbering as Renumber,
            };
            mod pending => crate::checker::benchmark_histories::{BenchmarkHistory as Known, all};
            mod plain => crate::checker::reference_search::{reference_search as plain};
            mod portfolio => crate::checker::portfolio::{
                PortfolioResult as Searched, SearchKind as Part, search_portfolio as both,
            };
            mod register => crate::checker::register::{RegisterMachine};
            mod repair => crate::checker::repair::{repair};
            mod restriction => crate::checker::restriction::{
                Restricted, confirm_by_search as certified, refute_unique_writes as refuted,
                written_once,
            };
            mod search => crate::checker::breadth_first::{Remember, SearchResult as Ending, search};
            mod witness => crate::checker::witness::{OrderViolation as Refuted, log_order, replay};
            mod zones => crate::checker::zones::{Zones, zones};
        }
    }
    mod history {
        mod input => crate::history::input::{
            BuiltinModel as Model, ConventionOverrides as Wanted, Conventions, FailedCas, Format,
            Input, InputError, Nil, read, read_as,
        };
        mod jsonl => crate::history::jsonl::{write};
        mod multi_register => crate::history::multi_register::{Access, MultiRegister, accesses};
        mod operation => crate::history::operation::{Action, Call, FILLER, Return, Text};
        mod queue => crate::history::queue::{Queue, QueueOperation};
        mod recorded => crate::history::recorded::{
            Invocation as Asked, LogPosition as Place, NEVER, Outcome, RecordedHistory as History,
            RecordedOperation as Recorded, RegisterOperation as What,
        };
        mod set => crate::history::set::{Set, SetOperation};
        mod spec => crate::history::spec::{Effect, SequentialSpec as Spec};
        mod table => crate::history::table::{
            DeterministicHasher as Fixed, IndexTable as Table, mix,
        };
        mod values => crate::history::values::{ABSENT, ValueId as Val, ValueKind as Form, Values};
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
