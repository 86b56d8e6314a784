//! Scenarios run as tests, as another crate would have them.

synod_sim::test!(a_scenario_of_the_library, "safety/weather-3", seeds = 0..3);
synod_sim::test!(
    a_file_of_the_crate,
    "../scenarios/smoke/healthy-3.toml",
    seeds = 0..2,
    set = ["network.loss=1%"],
);

synod_sim::test!(
    a_reproducer,
    "../scenarios/regressions/end-of-a-chain.toml",
    seeds = 70_000_566..70_000_567,
);

#[test]
fn a_failing_seed_shows_its_card_and_what_to_paste() {
    let settings = synod_sweep::settings::Settings {
        bug: Some("accept-below-promise".to_owned()),
        ..Default::default()
    };
    let failed = std::panic::catch_unwind(|| {
        synod_cli::testing::passes(".", "safety/weather-3", 0..40, settings);
    });
    let message = failed.expect_err("one of them fails");
    let message = message.downcast_ref::<String>().expect("it is text");
    let (_, seed) = message.split_once("safety/weather-3 seed ").expect(message);
    let (seed, rest) = seed.split_once(": ").expect(message);
    assert!(rest.starts_with("safety `"), "{message}");
    let again = format!("synod replay safety/weather-3 --seed {seed} --bug accept-below-promise\n");
    for part in ["The replicas then:", &format!("Reproduce with: {again}")] {
        assert!(message.contains(part), "{part}: {message}");
    }
}

#[test]
#[should_panic(expected = "no seed")]
fn no_seed_is_no_test() {
    synod_cli::testing::passes(".", "safety/weather-3", 3..3, Default::default());
}
