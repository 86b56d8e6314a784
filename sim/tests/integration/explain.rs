//! Tests the JSON output of `synod explain`.

use std::process::Command;

use serde_json::Value;

/// Runs `synod` and returns its JSON output and exit status.
fn json(words: &[&str]) -> (Value, Option<i32>) {
    let output = Command::new(env!("CARGO_BIN_EXE_synod"))
        .args(words)
        .args(["--format", "json", "--no-progress"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("the command starts");
    let text = String::from_utf8(output.stdout).expect("the output is UTF-8");
    let value = serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}"));
    (value, output.status.code())
}

#[test]
fn checkpoints_are_ordered_and_precede_the_last_event() {
    for name in [
        "accept-below-promise",
        "commit-over-hole",
        "half-is-a-quorum",
    ] {
        let file = format!("tests/reproducers/{name}.toml");
        let (run, status) = json(&["replay", &file]);
        assert_eq!(status, Some(1));
        let events = run["events"].as_u64().expect("the event count is a number");
        let (why, status) = json(&["explain", &file, "--budget", "2"]);
        assert_eq!(status, Some(0));
        let moments = why["bake_in"]
            .as_array()
            .expect("the checkpoints are an array");
        assert!(!moments.is_empty(), "{name}");
        let of = |moment: &Value, key: &str| moment[key].as_u64().expect("the field is a number");
        for moment in moments {
            // A re-run from after the last event could not differ from the run.
            assert!(of(moment, "event") < events, "{name}: {moment}");
        }
        assert!(
            moments.is_sorted_by_key(|moment| of(moment, "number")),
            "{name}"
        );
    }
}

#[test]
#[ignore = "long"]
fn impossible_time_limit_is_blamed() {
    for (bound, advice) in [
        (
            "heal.progress-within=1ms",
            "shorter than cluster.election-timeout",
        ),
        (
            "heal.first-answer-within=1ms",
            "set heal.first-answer-within",
        ),
    ] {
        let what = ["explain", "smoke/healthy-3", "--seed", "1", "--budget", "1"];
        let (why, _) = json(&[&what[..], &["--set", bound]].concat());
        let blame = &why["blame"];
        assert_eq!(blame["who"], "bound", "{bound}: {blame}");
        assert!(
            blame["why"].to_string().contains(advice),
            "{bound}: {blame}"
        );
    }
}
