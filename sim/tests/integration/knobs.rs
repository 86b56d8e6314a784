//! Knobs are drawn, set, recorded and counted.

use crate::run_binary::{assert_rejected, folder, run, write_scenario};

#[test]
fn coverage_tells_a_reached_limit_from_one_that_is_only_drawn() {
    let folder = folder();
    write_scenario(
        folder.path(),
        "small",
        "[knobs]\nstore-chunk-entries = 1\nring-batch-bytes = 1\n",
    );
    let result = run(folder.path(), "sweep small.toml --seeds 0..3 --coverage");
    let words = Vec::from_iter(result.stdout.split_whitespace()).join(" ");
    assert!(
        words.contains("ring-batch-bytes 0 store-chunk-entries 3"),
        "{words}{}",
        result.stderr
    );
    assert!(words.contains("small-limit"), "{words}");
}

#[test]
fn a_plan_lists_the_knobs_of_its_own_engine_and_replays_them() {
    let folder = folder();
    let knobs = "[knobs]\nchance = \"100%\"\nreplica-chance = \"100%\"\nextents = \"default\"\n";
    write_scenario(folder.path(), "all", knobs);
    let plan = run(folder.path(), "scenario show all.toml --seed 1").stdout;
    assert!(
        plan.contains("\nstep-bytes = ")
            && plan.contains("\nwindow.r3 = ")
            && !plan.contains("\nextents"),
        "{plan}"
    );
    std::fs::write(folder.path().join("plan.toml"), plan).unwrap();
    let digest = |words| {
        let output = run(folder.path(), words).stdout;
        output
            .split_whitespace()
            .skip_while(|word| *word != "digest")
            .nth(1)
            .expect(&output)
            .to_owned()
    };
    assert_eq!(
        digest("replay plan.toml"),
        digest("replay all.toml --seed 1")
    );
    assert_ne!(
        digest("replay plan.toml"),
        digest("replay all.toml --seed 1 --set knobs.replica-chance=0%")
    );
    let other = run(
        folder.path(),
        "sweep all.toml --seeds 0..1 --subject abd --coverage",
    );
    assert!(
        other.stdout.contains("No run drew a knob"),
        "{}",
        other.stdout
    );
}

#[test]
fn an_invalid_knob_is_rejected_except_in_a_reproducer() {
    let folder = folder();
    for (line, words) in [
        ("step-byte = 1", "did you mean `step-bytes`"),
        ("step-bytes = 0", "an integer from 1 to 2048"),
        ("step-bytes.r1 = 1", "all replicas share this knob"),
        ("window.leader = 1", "there is no replica `leader`"),
        ("window.r1 = []", "an integer from 1 to 64"),
    ] {
        let body = format!("[knobs]\n{line}\n");
        write_scenario(folder.path(), "bad", &body);
        assert_rejected(&run(folder.path(), "replay bad.toml --seed 0"), 2, &[words]);
        write_scenario(folder.path(), "old", &format!("{body}[repro]\nseed = 0\n"));
        let result = run(folder.path(), "replay old.toml");
        assert!(
            result.status == Some(0) && result.stderr.contains(words),
            "{}",
            result.stderr
        );
    }
}

#[test]
fn a_retired_knob_gets_a_warning() {
    let folder = folder();
    write_scenario(
        folder.path(),
        "old",
        "[knobs]\nflow-allowance-bytes = 256\n",
    );
    let result = run(folder.path(), "replay old.toml --seed 0");
    assert_eq!(result.status, Some(0), "{}", result.stderr);
    assert!(
        result.stderr.contains("no longer has the knob"),
        "{}",
        result.stderr
    );
}

#[test]
fn a_knob_of_an_absent_replica_gets_a_warning() {
    let folder = folder();
    for (replica, is_absent) in [("r3", false), ("r4", true)] {
        write_scenario(
            folder.path(),
            "one",
            &format!("[knobs]\nbatch.{replica} = 2\n"),
        );
        let result = run(folder.path(), "scenario check one.toml");
        let warning = format!("a knob is set for {replica}, but the cluster has 3 replicas");
        assert_eq!(result.status, Some(0), "{}", result.stderr);
        assert_eq!(
            result.stderr.contains(&warning),
            is_absent,
            "{}",
            result.stderr
        );
    }
}
