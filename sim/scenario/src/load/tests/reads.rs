//! The keys for leases and for reads at any replica.

use synod_adapter::reads::ReadSettings;
use synod_adapter::time::Span;

use super::*;

fn settings(engine: &str) -> ReadSettings {
    let scenario = load_valid(&format!("[workload]\n[engine]\n{engine}\n"));
    draw(&scenario, 1).cluster.knobs.reads
}

#[test]
fn lease_defaults_to_the_election_timeout_and_always_has_a_drift_bound() {
    assert_eq!(settings("reads = \"index\""), ReadSettings::default());
    let default = settings("reads = \"lease\"");
    assert_eq!(default.lease, Some(Span::from_millis(150)));
    assert_eq!(default.max_drift, Some(10_000));
    let text =
        "format = 1\ntitle = 't'\nwhy = 'w'\n[workload]\n[engine]\nreads = 'lease'\nlease = '9s'";
    let long = parse("x", text, &[], &names()).unwrap();
    let long = draw(&long, 1).cluster.knobs.reads;
    assert_eq!(long.lease, Some(Span::from_millis(600)));
    let bound_only = settings("max-drift = \"5%\"");
    assert_eq!(
        (bound_only.lease, bound_only.max_drift),
        (None, Some(50_000))
    );
}

#[test]
fn reproducer_keeps_the_read_keys() {
    let scenario = load_valid(
        "[engine]\nreads = { pick = [\"index\", \"lease\"] }\nlease = \"50ms..90ms\"\n\
         lease-after-restart = { pick = [\"0s\", \"20ms\"] }\nmax-drift = \"0%..9%\"\n\
         [workload]\nread-mix = { leader = 1, follower = 2, stale = 3 }\nstaleness = \"1ms..1s\"\n",
    );
    for seed in 0..8 {
        let plan = draw(&scenario, seed);
        let again = reproduced(&plan);
        assert_eq!(again.cluster, plan.cluster);
        assert_eq!(again.workload, plan.workload);
    }
}

#[test]
fn read_keys_without_effect_are_reported() {
    for (body, warning) in [
        (
            "[workload]\n[engine]\nlease = \"1s\"\n",
            "the engine uses no leases",
        ),
        (
            "[workload]\n[engine]\nring = \"8KiB\"\n",
            "the log is not on persistent memory",
        ),
        (
            "[workload]\nstaleness = \"1s\"\n",
            "no get has a staleness bound",
        ),
        (
            "[workload]\nmix = { put = 1 }\nread-mix = { stale = 1 }\n",
            "the workload has no gets",
        ),
    ] {
        assert!(warnings(body).contains(warning), "{body}");
    }
    let error = errors("[workload]\n[engine]\nmax-drift = \"51%\"\n");
    assert!(error.contains("a drift bound is at most 50%"), "{error}");
}
