//! Tests `synod diff` on systems under test, on result folders, and on invalid arguments.

use crate::run_binary::{assert_rejected, folder, run};

#[test]
#[ignore = "long"]
fn identical_sides_match_and_an_injected_bug_diverges() {
    let here = folder();
    let here = here.path();
    let same = run(here, "diff synod synod --seeds 0..6 --no-progress");
    assert_eq!(same.status, Some(0), "{}", same.stderr);
    let none = "results differ in 0 of 6 runs (0 per million); the outcome differs in 0";
    assert!(same.stdout.contains(none), "{}", same.stdout);
    let bug = run(
        here,
        "diff synod synod+dedup-in-leader-memory safety/mixed-faults-3 --seeds 0..6 --no-progress",
    );
    assert_eq!(bug.status, Some(1), "{}", bug.stderr);
    for part in [
        "A is synod, B is synod+dedup-in-leader-memory",
        "pass -> safety",
        "Largest differences:\n  safety/mixed-faults-3 seed ",
        "Client events in safety/mixed-faults-3 seed ",
        "The runs diverge after ",
    ] {
        assert!(bug.stdout.contains(part), "`{part}` in:\n{}", bug.stdout);
    }
}

#[test]
fn result_folders_can_be_compared() {
    let here = folder();
    let here = here.path();
    for (name, seeds) in [("one", "0..5"), ("two", "2..8")] {
        let swept = run(
            here,
            &format!("sweep smoke --seeds {seeds} --checks client --no-progress --out {name}"),
        );
        assert_eq!(swept.status, Some(0), "{}", swept.stderr);
    }
    let both = run(here, "diff one two --format json");
    assert_eq!(both.status, Some(0), "{}", both.stderr);
    let shown: serde_json::Value = serde_json::from_str(&both.stdout).expect("JSON");
    // Each of the two scenarios has three seeds in both folders, and five in only one.
    let counts = ["runs", "unpaired", "parted"].map(|name| shown[name].as_u64());
    assert_eq!(counts, [Some(6), Some(10), Some(0)], "{}", both.stdout);
    let again = run(here, "diff one synod --no-progress");
    assert_eq!(again.status, Some(0), "{}", again.stderr);
    assert!(
        again.stdout.contains("results differ in 0 of "),
        "{}",
        again.stdout
    );
}

#[test]
fn invalid_sides_are_rejected() {
    let here = folder();
    let here = here.path();
    std::fs::create_dir(here.join("empty")).expect("a folder can be created");
    for (words, part) in [
        ("diff nobody synod", "unknown subject `nobody`"),
        ("diff synod synod+no-such-bug", "unknown bug `no-such-bug`"),
        ("diff empty synod", "empty"),
        (
            "diff empty empty --seeds 0..3",
            "remove the scenarios and --seeds",
        ),
        ("diff synod abd no/such", "no/such"),
    ] {
        assert_rejected(&run(here, words), 2, &[part]);
    }
}
