//! Tests of issue texts and of their markers.

use super::*;

fn example() -> Failure {
    crate::text::tests::example().failures.remove(0)
}

/// An issue in which all user text is `text`.
fn issue_of(text: &str, shrunk: &str) -> Issue {
    let mut failure = Failure {
        check: text.to_owned(),
        message: text.to_owned(),
        scenario: text.to_owned(),
        ..example()
    };
    failure.identity.cause = Some(text.to_owned());
    let sweep = SweepDescription {
        program: "synod",
        title: text,
        runs: 3,
        build: text,
        options: text,
        engine: Some(text),
        tested_commit: Some(text),
        ci_run: Some(text),
    };
    let evidence = FailureEvidence {
        summary: Some(text.to_owned()),
        shrunk: Some((shrunk.to_owned(), String::new())),
        ..FailureEvidence::default()
    };
    Issue::of(&failure, &evidence, &sweep)
}

#[test]
fn an_issue_has_its_origin_events_and_commands() {
    let sweep = SweepDescription {
        program: "synod",
        title: "the default suite, seeds 0..3",
        runs: 3,
        build: "synod 1, commit abc",
        options: " --checks client",
        engine: None,
        tested_commit: Some("1a2b"),
        ci_run: Some("https://ci.example/runs/7"),
    };
    let evidence = FailureEvidence {
        summary: Some("r1 is killed".to_owned()),
        shrunk: Some(("format = 1\n".to_owned(), String::new())),
        bundle_flags: Some(String::new()),
        ..FailureEvidence::default()
    };
    let issue = Issue::of(&example(), &evidence, &sweep);
    assert!(
        issue
            .body
            .starts_with(&format!("<!-- {} -->\n", issue.marker))
    );
    for part in [
        "in 1 run of 3 of the default suite, seeds 0..3, first safety/stale-read seed 1:\n\n    key",
        "may cover several bugs\n- Tested commit: 1a2b\n- CI run: <https://ci.example/runs/7>\n",
        "synod replay safety/stale-read --seed 1 --checks client\n```\n",
        "/repro.toml --from-bundle\n",
        "```text\nr1 is killed\n```\n",
        "```toml\nformat = 1\n```\n",
    ] {
        assert!(issue.body.contains(part), "{part}: {}", issue.body);
    }
    assert!(
        issue
            .to_markdown()
            .contains("read &lt;2&gt; &amp; found 1 (linearizability)\n")
    );
}

#[test]
fn a_title_leads_with_the_cause_and_is_one_short_line() {
    let (mut failure, mut details) = (example(), FailureDetails::default());
    (failure.check, failure.message) = ("ghost".into(), "r1 lost\rslot 4\nmore".into());
    assert_eq!(
        title(&failure, &details),
        "r1 lost slot 4 (reference-model)"
    );
    failure.message = "no answer [note: set `needs`]".into();
    assert_eq!(title(&failure, &details), "no answer (reference-model)");
    details.anomaly = Some("stale".into());
    assert_eq!(title(&failure, &details), "stale (reference-model)");
    failure.identity.cause = Some("no key".into());
    assert_eq!(title(&failure, &details), "no key (reference-model)");
    assert!(issue_of(&"é".repeat(999), "").title.chars().count() <= 256);
}

#[test]
fn user_text_stays_inside_its_code_block() {
    let evil = "a\n```\n# Heading\r<b>";
    let body = issue_of(evil, evil).body;
    // The first sentence starts with the check's name as inline code.
    let (_, body) = body.split_once(" fails (").expect("the first sentence");
    let outside: String = body.split("\n````").step_by(2).collect();
    assert_eq!(body.matches("\n````").count(), 6, "{body}");
    let starts_block = |line: &str| line.starts_with(['#', '`']);
    assert!(!outside.split(['\n', '\r']).any(starts_block), "{body}");
}

#[test]
fn a_body_fits_into_a_github_issue() {
    for text in ["x", "\n", "&", "@", "`", "𝄞", "𝄞\n"] {
        for (times, shrunk) in [(1, 62_000), (1, 70_000), (3_000, 1), (99_999, 30_000)] {
            let shrunk = "s".repeat(shrunk);
            let issue = issue_of(&text.repeat(times), &shrunk);
            let bytes = issue.to_markdown().len();
            assert!(bytes < 65_536, "{text:?} {times}: {bytes}");
            assert!(issue.body.contains(&issue.marker));
            let is_named = issue.body.contains("/shrunk.toml` in the sweep's results");
            assert_ne!(issue.body.contains(&format!("\n{shrunk}\n")), is_named);
        }
    }
}

#[test]
fn a_closed_issue_is_reopened_and_a_former_marker_serves_one_cause() {
    let filed = r#"[{"number": 1, "state": "CLOSED", "body": "<!-- synod-fingerprint: a-1 -->"},
        {"number": 2, "state": "CLOSED", "body": "synod-fingerprint: b-1"},
        {"iid": 3, "state": "opened", "description": "synod-fingerprint: b-1"},
        {"number": 4, "state": "OPEN", "body": "x synod-fingerprint: old-1 y"},
        {"iid": 5, "state": "closed", "description": null}]"#;
    let mut filed: Vec<FiledIssue> = serde_json::from_str(filed).unwrap();
    let mut update = |fingerprint| {
        let mut issue = issue_of("", "");
        (issue.marker, issue.former_markers) = (marker_of(fingerprint), vec![marker_of("old-1")]);
        serde_json::to_string(&update_for(&issue, &mut filed)).unwrap()
    };
    assert_eq!(update("a-1"), r#"{"action":"reopen","number":1}"#);
    assert_eq!(update("b-1"), r#"{"action":"none","number":3}"#);
    assert_eq!(
        update("c-1"),
        r#"{"action":"none","number":4,"updated_body":"x synod-fingerprint: c-1 y"}"#
    );
    assert_eq!(update("d-1"), r#"{"action":"create"}"#);
}

#[test]
fn an_issue_of_another_engine_does_not_count() {
    let (own, mut other) = (issue_of("nats", ""), issue_of("valkey", ""));
    other.marker.clone_from(&own.marker);
    let filed = serde_json::json!([{"number": 1, "state": "OPEN", "body": own.body}]);
    let mut filed: Vec<FiledIssue> = serde_json::from_value(filed).unwrap();
    assert_eq!(update_for(&own, &mut filed).number, Some(1));
    assert_eq!(update_for(&other, &mut filed).action, TrackerAction::Create);
}
