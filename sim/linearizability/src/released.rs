//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod check {
    pub mod linearizability {
        pub mod aftermath {
            pub use crate::checker::aftermath::Aftermath;
        }
        pub mod answer {
            pub use crate::checker::answer::{Explanation, explain, explain_on};
            pub mod json {
                pub use crate::checker::answer::json::{explain, operation};
            }
            pub mod text {
                pub use crate::checker::answer::text::{
                    action, contradiction, explanation, line, refuted, said, value,
                };
            }
        }
        pub mod budget {
            pub use crate::checker::budget::{Budget, Exhausted};
        }
        pub mod chain {
            pub use crate::checker::chain::{Answer, Judged, Method, judge};
        }
        pub mod check {
            pub use crate::checker::check::{ByKey, LogBroken, Report, Verdict, check};
        }
        pub mod contradiction {
            pub use crate::checker::contradiction::Contradiction;
        }
        pub mod depth {
            pub use crate::checker::depth::depth_first;
        }
        pub mod generate {
            pub use crate::checker::generate::{Shape, generate};
        }
        pub mod machine {
            pub use crate::checker::machine::{Interned, Machine, Numbered};
        }
        pub mod mask {
            pub use crate::checker::mask::{Mask, next_common};
        }
        pub mod models {
            pub use crate::checker::models::check_model;
        }
        pub mod online {
            pub use crate::checker::online::Online;
        }
        pub mod partition {
            pub use crate::checker::partition::{
                OPEN, Partition, Places, Renumber, Step, Timed, Turns,
            };
        }
        pub mod pending {
            pub use crate::checker::pending::{Known, all};
        }
        pub mod plain {
            pub use crate::checker::plain::plain;
        }
        pub mod portfolio {
            pub use crate::checker::portfolio::{Part, Searched, both};
        }
        pub mod register {
            pub use crate::checker::register::RegisterMachine;
        }
        pub mod repair {
            pub use crate::checker::repair::repair;
        }
        pub mod restriction {
            pub use crate::checker::restriction::{Restricted, certified, refuted, written_once};
        }
        pub mod search {
            pub use crate::checker::search::{Ending, Remember, search};
        }
        pub mod witness {
            pub use crate::checker::witness::{Refuted, log_order, replay};
        }
        pub mod zones {
            pub use crate::checker::zones::{Zones, zones};
        }
    }
}
pub mod history {
    pub mod input {
        pub use crate::history::input::{
            Conventions, FailedCas, Format, Input, InputError, Model, Nil, Wanted, read, read_as,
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
        pub use crate::history::recorded::{Asked, History, NEVER, Outcome, Place, Recorded, What};
    }
    pub mod set {
        pub use crate::history::set::{Set, SetOperation};
    }
    pub mod spec {
        pub use crate::history::spec::{Effect, Spec};
    }
    pub mod table {
        pub use crate::history::table::{Fixed, Table, mix};
    }
    pub mod values {
        pub use crate::history::values::{ABSENT, Form, Val, Values};
    }
}
