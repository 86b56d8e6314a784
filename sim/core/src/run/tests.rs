//! Tests of whole runs that need private items. The others are in `tests/runs`.

use synod_adapter::ids::Client;
use synod_adapter::process::{Input, Now, Output, Process};
use synod_adapter::time::Span;
use synod_builtin::paxos::Synod;
use synod_builtin::primary_copy::PrimaryCopy;

use self::broken_engine::{Defect, broken};
use std::collections::BTreeMap;

use synod_adapter::ids::Node;

use super::*;
use crate::world::clock::EPOCH;
use crate::world::testing;

mod background_faults;
#[expect(dead_code, reason = "`tests/runs` uses the other defects")]
#[path = "../../tests/runs/broken_engine.rs"]
mod broken_engine;
mod forks_and_branches;

#[test]
fn failure_that_does_not_replay_is_nondeterministic() {
    let copied = broken(Span::from_millis(700), Defect::Fork { is_copy: false });
    let spec = RunSpec {
        check_filter: CheckFilter::none(),
        ..RunSpec::new(copied, testing::plan(3))
    };
    let record = run_branching(&spec).record;
    assert_eq!(record.verdict, Verdict::Nondeterministic, "{record:?}");
}
