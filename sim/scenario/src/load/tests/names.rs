//! Tests of references to milestones, checks, engines, message kinds and files.

use crate::test_names::names;

use super::{HEAD, assert_contains, errors, errors_of, load_valid, parse_all, warnings};
use crate::embedded;
use crate::load::parse;
use crate::names::SubjectNames;

#[test]
fn unknown_name_is_underlined_with_a_suggestion() {
    let message = warnings("[workload]\n[checks]\nmilestones = [\"halted\", \"leader-chnged\"]\n");
    let expected = "warning: `leader-chnged` is not a milestone
 --> scenarios/x.toml:6:25
  |
6 | milestones = [\"halted\", \"leader-chnged\"]
  |                         ^^^^^^^^^^^^^^^ unknown name
  |
  = help: did you mean `leader-changed`? known: campaigned, ";
    assert!(message.starts_with(expected), "{message}");
}

#[test]
fn fails_names_a_check_or_a_failure_class() {
    let body = |fails: &str| format!("[workload]\n[checks]\nfails = \"{fails}\"\n");
    let refused = [
        "`everything` is not a check or a failure class",
        "x.toml:6:9",
    ];
    assert_contains(&errors(&body("everything")), &refused);
    assert_contains(
        &errors(&body("unexplaned-halt")),
        &["did you mean `unexplained-halt`?"],
    );
    // `pass` is a verdict, but not a failure class.
    assert_contains(&errors(&body("pass")), &["`pass` is not"]);
    for known in ["linearizability", "agreement", "recovery-time", "safety"] {
        load_valid(&body(known));
    }
}

#[test]
fn subject_must_be_registered() {
    assert_contains(
        &errors("subject = \"etcd\"\n[workload]\n"),
        &[
            "`etcd` is not a system under test",
            "x.toml:4:11",
            "known: abd, forwarding, list-append, primary_copy, synod",
        ],
    );
    assert_contains(
        &errors("[workload]\n[repro]\nseed = 1\nsubject = \"primary-copy\"\n"),
        &["x.toml:7:11", "did you mean `primary_copy`?"],
    );
    let set = errors_of(&format!("{}[workload]\n", HEAD), &["subject=primary"]);
    assert_contains(&set, &["--set:1:9", "`primary` is not a system under test"]);
}

#[test]
fn message_kind_must_belong_to_the_subject() {
    let body = |before: &str, kind: &str| {
        format!(
            "{before}[workload]\n[[step]]\ndelay = {{ kind = \"{kind}\", by = \"1s\" }}\n\
             [nemesis]\nevery = \"1s\"\n[[nemesis.fault]]\n\
             delay = {{ by = \"1s\", kind = \"{kind}\" }}\n"
        )
    };
    let message = warnings(&body("", "acepted"));
    assert_contains(
        &message,
        &[
            "`acepted` is not a message kind",
            "x.toml:6:18",
            "x.toml:10:29",
            "did you mean `accepted`? known: accept,",
        ],
    );
    load_valid(&body("", "accepted"));
    load_valid(&body("subject = \"synod\"\n", "accepted"));
    // The `abd` adapter declares no message kinds, so any name is accepted.
    load_valid(&body("subject = \"abd\"\n", "acepted"));
}

#[test]
fn repro_check_and_digest_are_validated() {
    let body = |line: &str| format!("[workload]\n[repro]\nseed = 1\n{line}\n");
    assert_contains(
        &errors(&body("check = \"agrement\"")),
        &[
            "`agrement` is not a check or another cause of failure",
            "x.toml:7:9",
            "did you mean `agreement`?",
        ],
    );
    for known in ["agreement", "panic", "hang", "events", "expectation"] {
        load_valid(&body(&format!("check = \"{known}\"")));
    }
    for digest in ["zzz", "", "123456789ABCDEF0", "0123456789abcdef0"] {
        assert_contains(
            &errors(&body(&format!("digest = \"{digest}\""))),
            &[
                "is not a digest",
                "x.toml:7:10",
                "16 lowercase hexadecimal digits",
            ],
        );
    }
    load_valid(&body("digest = \"0123456789abcdef\""));
}

#[test]
fn message_kinds_may_be_a_name_a_list_any_or_a_pick() {
    let body = |kind: &str| {
        format!(
            "[workload]\n[nemesis]\nevery = \"1s\"\n[[nemesis.fault]]\n\
             hold-back = {{ to = \"r1\", kind = {kind}, until = \"leader-changed\" }}\n"
        )
    };
    for right in [
        "\"promise\"",
        "\"any\"",
        "[\"promise\", \"accepted\"]",
        "{ pick = [\"promise\", \"any\", [\"prepare\", \"accept\"]] }",
    ] {
        load_valid(&body(right));
    }
    for wrong in [
        "\"promis\"",
        "[\"accept\", \"promis\"]",
        "{ pick = [\"accept\", [\"promis\"]] }",
    ] {
        assert_contains(
            &warnings(&body(wrong)),
            &["`promis` is not a message kind", "did you mean `promise`?"],
        );
    }
    assert_contains(
        &warnings(&body("\"al\"")),
        &["known: accept, accept-backlog, accepted, any,"],
    );
    assert_contains(
        &warnings(&body("[\"any\"]")),
        &["`any` is not a message kind"],
    );
    assert_contains(
        &errors(&body("[]")),
        &["the list of message kinds is empty", "or write \"any\""],
    );
    assert_contains(&errors(&body("{ pick = [] }")), &["`pick` has no options"]);
}

#[test]
fn message_faults_validate_nth_and_until() {
    let body = |verb: &str| format!("[workload]\n[[step]]\n{verb}\n");
    load_valid(&body(
        "lose = { from = \"r2\", to = \"leader\", kind = \"accepted\", nth = 2 }",
    ));
    for verb in ["lose", "corrupt", "duplicate", "hold-back"] {
        load_valid(&body(&format!("{verb} = {{ nth = \"1..3\" }}")));
        assert_contains(
            &errors(&body(&format!("{verb} = {{ nth = 0 }}"))),
            &["0 is out of bounds", "`nth` counts from 1"],
        );
    }
    assert_contains(
        &errors(&body("hold-back = { until = \"leader-changd\" }")),
        &["did you mean `leader-changed`?", "campaigned"],
    );
}

/// The built-in library also runs on third-party engines, which have other messages and files.
#[test]
fn scenario_without_a_subject_may_use_names_of_any_engine() {
    let mut names = names();
    let guest = SubjectNames {
        name: "guest",
        messages: &["copied"],
        files: &["mine"],
        bugs: Vec::new(),
        own: &[],
    };
    names.subjects.insert(0, guest);
    for (name, text) in embedded::files() {
        let read = parse(name, text, &[], &names);
        assert!(read.is_ok(), "{read:?}");
    }
    let warning = |body: &str| {
        let found = parse_all("x", body, &[], &names).expect("the scenario is valid");
        found[0].warnings.first().map(ToString::to_string)
    };
    let lose = |kind: &str, more: &str| {
        let body = format!("{more}[[step]]\nhold = \"1s\"\nlose = {{ kind = \"{kind}\" }}\n");
        let body = format!("{HEAD}{body}[workload]\nclients = 2\noperations = 20\n");
        warning(&body)
    };
    assert!(lose("copied", "").is_none() && lose("accept", "").is_none());
    assert!(lose("unknown", "").is_some());
    let unknown = lose("accept", "subject = \"guest\"\n").expect("`guest` has no `accept` message");
    assert_contains(&unknown, &["`accept` is not a message kind"]);
    // A third-party engine's reproducers contain the faults of the built-in scenarios.
    let run = "[repro]\nseed = 1\nsubject = \"guest\"\n";
    assert!(lose("accept", run).is_none());
    assert!(lose("unknown", run).is_some());
    let rot = |file: &str, more: &str| {
        let body = format!("{more}[[step]]\nbit-rot = {{ replicas = 1, files = \"{file}\" }}\n");
        let body = format!("{HEAD}{body}[workload]\nclients = 2\noperations = 20\n");
        warning(&body).is_none()
    };
    assert!(rot("mine", "") && rot("log-", "") && rot("log-", run));
    assert!(!rot("log-", "subject = \"guest\"\n") && !rot("unknown", ""));
}
