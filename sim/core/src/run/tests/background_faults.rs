//! Tests that a sweep notices background network faults that have no effect.

use super::*;

#[test]
fn a_network_that_ignores_its_weather_makes_a_sweep_vacuous() {
    use synod_reports::line::ResultLine;
    use synod_reports::summary::{Cost, FLOOR_RUNS};
    use synod_reports::tally::Tally;

    let vacuous = |ignores: bool| {
        let spec = spec(testing::storm(3));
        let mut run = Run::begin(&spec, &Synod, ());
        if ignores {
            run.world.ignore_weather();
        }
        run.whole();
        let outcome = run.outcome(&spec);
        assert_eq!(outcome.record.verdict.name(), "pass");
        let mut line = ResultLine::new(outcome.record);
        line.planned = synod_sweep::source::planned(&spec.plan, None, outcome.in_weather);
        let mut tally = Tally::new();
        for seed in 0..FLOOR_RUNS {
            line.record.seed = seed;
            tally.add(&line);
        }
        let vacuous = tally
            .finish(&BTreeMap::new(), Cost::default(), false)
            .vacuous;
        vacuous
            .into_iter()
            .filter(|one| one.what == "fault")
            .map(|one| one.name)
            .filter(|name| name.starts_with("network."))
            .collect::<Vec<_>>()
    };
    assert!(vacuous(false).is_empty());
    assert_eq!(
        vacuous(true),
        ["network.corrupt", "network.duplicate", "network.loss"]
    );
}
