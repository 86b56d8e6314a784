//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with `as`.

pub mod glossary {
    pub use crate::glossary::names;
}
pub mod panics {
    pub use crate::blame::is_own;
}
pub mod run {
    pub use crate::run::{
        ACCOUNTED_BYTES_MAX, Checks, Recording, RunOutcome, RunSpec, checks, decisions,
        is_client_visible, judges, run, run_judged,
    };
    pub mod crash_points {
        pub use crate::run::crash_points::{
            ALL_SUBSETS_UP_TO, Blows, Bounds, Crossed, Found, Survey, crash_points,
        };
    }
}
pub mod subject {
    pub mod ping {
        pub use crate::ping::Ping;
    }
}
pub mod vigil {
    pub use crate::vigil::{STEP_OF, Step, Vigil, begins, now, tell_steps};
}
pub mod world {
    pub mod agenda {
        pub use crate::world::agenda::Agenda;
    }
    pub mod audit {
        pub use crate::world::audit::{Answered, listed, nobody_but};
    }
    pub mod bookmark {
        pub use crate::world::bookmark::{Expecting, is_shown};
    }
    pub mod clock {
        pub use crate::world::clock::{Clock, EPOCH};
    }
    pub mod disk {
        pub use crate::world::disk::{
            Completion, Damage, Disk, Fate, FlawId, Hit, Kept, KillReport, Lost, PowerReport, Rot,
            SECTOR, Synced, Ticket,
        };
    }
    pub mod ledger {
        pub use crate::world::ledger::{Damaged, Ledger, Owed};
    }
    pub mod leftover {
        pub use crate::world::leftover::Leftovers;
    }
    pub mod pinging {
        pub use crate::world::pinging::{Pinged, ping};
    }
    pub mod pledge {
        pub use crate::world::pledge::{Pledge, Trial, Word};
    }
    pub mod tally {
        pub use crate::world::tally::{Effect, Milestone};
    }
    pub mod watch {
        pub use crate::world::watch::{Asked, Class, Stepped, Watch, Window};
    }
    #[expect(clippy::module_inception, reason = "the released path")]
    pub mod world {
        pub use crate::world::world::{UnexplainedHalt, World};
    }
}
