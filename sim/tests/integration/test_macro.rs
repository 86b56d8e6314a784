//! Tests the `test!` macro as a downstream crate would use it.

synod_sim::test!(
    built_in_scenario_passes,
    "safety/mixed-faults-3",
    seeds = 0..3
);
synod_sim::test!(
    scenario_file_passes_with_overrides,
    "../scenarios/smoke/healthy-3.toml",
    seeds = 0..2,
    set = ["network.loss=1%"],
);

synod_sim::test!(
    regression_scenario_passes,
    "../scenarios/regressions/end-of-a-chain.toml",
    seeds = 70_000_566..70_000_567,
);

#[test]
fn failing_seed_prints_a_summary_and_a_replay_command() {
    let settings = synod_sweep::settings::Settings {
        bug: Some("accept-below-promise".to_owned()),
        ..Default::default()
    };
    let failed = std::panic::catch_unwind(|| {
        synod_cli::testing::passes(".", "safety/mixed-faults-3", 0..40, settings);
    });
    let message = failed.expect_err("some seed must fail");
    let message = message
        .downcast_ref::<String>()
        .expect("the panic has a formatted message");
    let (_, seed) = message
        .split_once("safety/mixed-faults-3 seed ")
        .expect(message);
    let (seed, rest) = seed.split_once(": ").expect(message);
    assert!(rest.starts_with("safety `"), "{message}");
    let again =
        format!("synod replay safety/mixed-faults-3 --seed {seed} --bug accept-below-promise\n");
    for part in [
        "Replicas at the failure:",
        &format!("Reproduce with: {again}"),
    ] {
        assert!(message.contains(part), "{part}: {message}");
    }
}

#[test]
#[should_panic(expected = "the seed range 3..3 is empty")]
fn empty_seed_range_panics() {
    synod_cli::testing::passes(".", "safety/mixed-faults-3", 3..3, Default::default());
}
