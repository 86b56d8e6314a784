//! How the clock bounds that an engine assumes affect which faults and scenarios apply to it.

use synod_adapter::assumptions::Clocks;
use synod_adapter::ids::Node;
use synod_adapter::internal::test_methods;
use synod_adapter::process::Subject;
use synod_adapter::time::Span;
use synod_builtin::paxos::Synod;
use synod_core::known_names::names;
use synod_core::ping::Ping;
use synod_scenario::fault::{Fault, ReplicaTarget};
use synod_scenario::library::Library;
use synod_scenario::plan::samples;
use synod_sweep::applicability::why_inapplicable;
use synod_sweep::fault_reach::planned_fault_kinds;
use toml::Spanned;

/// An engine whose only assumption is a pair of clock bounds. The tests never run it.
struct AssumesClocks(Clocks);

impl Subject for AssumesClocks {
    test_methods!(Ping => make, dialect);
    test_methods! { name = "assumes-clocks", format = Vec::new() }

    fn clocks(&self) -> Clocks {
        self.0
    }
}

static BOUNDED: AssumesClocks = AssumesClocks(Clocks {
    drift: Some(500),
    wall: Some(Span::from_millis(100)),
});
static EXACT: AssumesClocks = AssumesClocks(Clocks {
    drift: Some(0),
    wall: Some(Span(0)),
});

#[test]
fn clock_fault_that_the_bounds_cancel_does_not_count_as_planned() {
    let r1 = || ReplicaTarget::Nodes(vec![Node(0)]);
    let drift = Fault::on("clock-drift", r1()).with("rate", 1000);
    let jump = Fault::on("clock-jump", r1()).with("by", 1000);
    let mut plan = samples::with(&[(100, 100, drift), (200, 0, jump)]);
    let both = ["clock-drift", "clock-jump"];
    assert_eq!(planned_fault_kinds(&plan, &BOUNDED, 0), both);
    assert!(planned_fault_kinds(&plan, &EXACT, 0).is_empty());
    plan.network.beyond_contract = true;
    assert_eq!(planned_fault_kinds(&plan, &EXACT, 0), both);
}

#[test]
fn beyond_contract_applies_to_an_engine_that_assumes_only_clock_bounds() {
    let mut scenario = Library::standard(&names())
        .and_then(|library| library.get("smoke/healthy-3"))
        .unwrap_or_else(|error| panic!("{error}"));
    scenario.network.beyond_contract = Some(Spanned::new(0..0, true));
    assert_eq!(why_inapplicable(&BOUNDED, None, &scenario), None);
    let reason = why_inapplicable(&Synod, None, &scenario).unwrap_or_default();
    assert!(
        reason.contains("`synod` declares no assumptions"),
        "{reason}"
    );
}
