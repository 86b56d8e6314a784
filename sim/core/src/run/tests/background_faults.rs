//! Tests that a sweep notices background network faults that have no effect.

use super::*;

#[test]
fn network_that_skips_its_background_faults_makes_a_sweep_vacuous() {
    use synod_reports::line::ResultLine;
    use synod_reports::summary::{ResourceUsage, VACUITY_RUNS_MIN};
    use synod_reports::tally::Tally;
    use synod_scenario::choices::PPM_CERTAIN;

    let vacuous = |skips_faults: bool| {
        let spec = RunSpec::new(&Synod, testing::storm(3));
        let mut run = Run::start(&spec, ());
        if skips_faults {
            run.world.cluster_mut().network.limit_background_faults(0);
        }
        run.run_to_completion();
        let outcome = run.into_outcome(&spec);
        assert_eq!(outcome.record.verdict.name(), "pass");
        let mut line = ResultLine::new(outcome.record);
        let network = &spec.plan.network;
        for (fault, ppm) in [
            ("network.corrupt", network.corrupt),
            ("network.duplicate", network.duplicate),
            ("network.loss", network.loss),
        ] {
            // A sweep expects a background fault if its rate predicts at least one occurrence.
            assert!(
                u64::from(ppm) * outcome.fault_phase_deliveries >= PPM_CERTAIN.into(),
                "{fault}"
            );
            line.planned.push(fault.to_owned());
        }
        let mut tally = Tally::new();
        for seed in 0..VACUITY_RUNS_MIN {
            line.record.seed = seed;
            tally.add(&line);
        }
        let vacuous = tally
            .finish(&BTreeMap::new(), ResourceUsage::default(), false)
            .vacuous;
        vacuous
            .into_iter()
            .filter(|one| one.what == "fault")
            .map(|one| one.name)
            .collect::<Vec<_>>()
    };
    assert!(vacuous(false).is_empty());
    assert_eq!(
        vacuous(true),
        ["network.corrupt", "network.duplicate", "network.loss"]
    );
}
