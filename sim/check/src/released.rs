//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod check {
    pub mod agreement {
        pub use crate::checkers::agreement::Agreement;
    }
    pub mod answers {
        pub use crate::checkers::answers::Answers;
    }
    pub mod appends {
        pub use crate::checkers::appends::Appends;
    }
    pub mod ballots {
        pub use crate::checkers::ballots::Ballots;
    }
    pub mod before_durable {
        pub use crate::checkers::before_durable::BeforeDurable;
    }
    pub mod checker {
        pub use crate::checkers::checker::Checker;
    }
    pub mod chunked {
        pub use crate::checkers::chunked::{BOUND, BySession, Chunked};
    }
    pub mod convergence {
        pub use crate::checkers::convergence::Convergence;
    }
    pub mod durability {
        pub use crate::checkers::durability::Durability;
    }
    pub mod exactly_once {
        pub use crate::checkers::exactly_once::ExactlyOnce;
    }
    pub mod ghost {
        pub use crate::checkers::ghost::{Ghost, HEARS, NAME};
    }
    pub mod grants {
        pub use crate::checkers::grants::{Grants, Page};
    }
    pub mod jury {
        pub use crate::checkers::jury::{
            CLOSING_AUDIT, CONTRACT, EXPECTATION, FENCING_AUDIT, FILE_LEAK, Jury,
            LAST_QUORUM_AUDIT, OF_THE_RUN, RECOVERY_TIME, UNEXPLAINED_HALT,
        };
    }
    pub mod log_order {
        pub use crate::checkers::log_order::LogOrder;
    }
    pub mod prefix {
        pub use crate::checkers::prefix::Prefix;
    }
    pub mod progress {
        pub use crate::checkers::progress::Progress;
    }
    pub mod promises {
        pub use crate::checkers::promises::Promises;
    }
    pub mod proposals {
        pub use crate::checkers::proposals::Proposals;
    }
    pub mod roster {
        pub use crate::checkers::roster::Violation;
    }
    pub mod session_order {
        pub use crate::checkers::session_order::SessionOrder;
    }
    pub mod signal {
        pub use crate::checkers::signal::{BallotWord, Finding, Hears, Signal};
    }
    pub mod stability {
        pub use crate::checkers::stability::Stability;
    }
    pub mod suite {
        pub use crate::checkers::suite::{Checks, Suite, SuiteConfig};
    }
    pub mod tallies {
        pub use crate::checkers::tallies::{Refused, Tallies, Tally};
    }
}
pub mod panics {
    pub use crate::panics::{Caught, caught};
}
pub mod sweep {
    pub mod endings {
        pub use crate::verdict::HARNESS;
    }
    pub mod lost {
        pub use crate::verdict::{CRASH, HANG, OUT_OF_MEMORY};
    }
}
pub mod trace {
    pub mod about {
        pub use crate::trace::about::{About, NOTE};
    }
    pub mod event {
        pub use crate::trace::event::{Event, Fate, Outcome, Sent, Stamp};
    }
    pub mod logged {
        pub use crate::trace::logged::{Logged, keep, take};
    }
    pub mod names {
        pub use crate::trace::names::Names;
    }
    pub mod observer {
        pub use crate::trace::observer::Observer;
    }
    pub mod portrait {
        pub use crate::trace::portrait::{ASPECTS, Portraits};
    }
    pub mod recorder {
        pub use crate::trace::recorder::Recorder;
    }
    pub mod shown {
        pub use crate::trace::shown::Shown;
    }
    pub mod spacetime {
        pub use crate::trace::spacetime::{Row, Spacetime, What};
    }
    pub mod tale {
        pub use crate::trace::tale::{Depth, Line, State, Teller, text_of};
    }
}
pub mod verdict {
    pub use crate::verdict::{
        Closing, DETERMINISM, Failure, Judge, OUT_OF_MEMORY, PANIC, PORT, Phase, Reached,
    };
    pub mod auditor {
        pub use crate::verdict::auditor::Auditor;
    }
    pub mod court {
        pub use crate::verdict::court::Court;
    }
    pub mod histories {
        pub use crate::verdict::histories::LINEARIZABILITY;
    }
    pub mod undecided {
        pub use crate::verdict::undecided::Undecided;
    }
}
