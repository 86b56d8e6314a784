//! Tests that the explanation of a violation, of an unknown verdict or of an error shows its cause.

use super::command::check;
use super::verdicts::log_of;

#[test]
fn failed_operation_that_explains_a_result_is_shown() {
    for (model, rows, shown) in [
        (
            "register",
            &["ok write 2", "ok write 1", "fail write 2", "ok read nil 2"][..],
            "write 2",
        ),
        (
            "register",
            &["ok write 1", "fail cas [1,2]", "ok cas [2,3]"],
            "cas [1 2]",
        ),
        (
            "register",
            &["fail append \"a\"", "ok append \"b\"", "ok read nil \"ab\""],
            "append \"a\"",
        ),
        (
            "set",
            &["ok add 1", "fail add 2", "ok read nil [1,2]"],
            "add 2",
        ),
        (
            "set",
            &["ok add 1", "fail remove 1", "ok read nil []"],
            "remove 1",
        ),
        (
            "queue",
            &["fail enqueue 2", "ok dequeue nil 2"],
            "enqueue 2",
        ),
        (
            "counter",
            &["ok add 1", "fail add 2", "ok read nil 3"],
            "add 2",
        ),
        (
            "multi-register",
            &["fail txn [[:w,1,2]]", "ok txn [[:r,1,nil]] [[:r,1,2]]"],
            "1,2]]",
        ),
    ] {
        check(log_of(rows), model).assert(1, &[&format!("{shown} → failed")]);
    }
    let stale = log_of(&[
        "fail write 1",
        "ok write 1",
        "ok write 2",
        "fail write 3",
        "ok read nil 1",
    ]);
    let text = check(stale, "register").text;
    assert!(
        text.contains("cannot be placed") && !text.contains("→ failed"),
        "{text}"
    );
}

#[test]
fn long_operation_shows_its_middle() {
    let writes = String::from_iter((0..200).map(|key| format!("[:w,{key},1],")));
    let row = format!("ok txn [{writes}[:r,777,nil],{writes}] [{writes}[:r,777,5],{writes}]");
    check(log_of(&[&row]), "multi-register").assert(1, &[r#"["read",777,5]"#]);
    let value = format!("{0}middle{0}", "x".repeat(100));
    check(log_of(&[&format!("ok read nil \"{value}\"")]), "register").assert(1, &[&value]);
}

#[test]
fn unknown_verdict_names_no_missing_key_and_no_deciding_algorithm() {
    // Each value is written twice, so the read does not name its writer, and only a search can decide.
    let rows = (0..3_000).map(|key| format!("ok txn [[:w,{key},1],[:w,{},1]]", key + 1));
    let rows = rows.chain(["ok txn [[:r,1,nil]] [[:r,1,1]]".to_owned()]);
    let rows = Vec::from_iter(rows);
    let history = log_of(&Vec::from_iter(rows.iter().map(String::as_str)));
    let output = check(history, "multi-register --memory 1");
    output.assert(3, &["\n  the search gave up"]);
    assert!(!output.text.contains("decided"), "{}", output.text);
}

#[test]
fn completion_of_another_operation_names_the_field() {
    check("0 :invoke :write 1\n0 :ok :read 1\n", "register")
        .assert(2, &["`f` is read, but was write"]);
    check("0 :invoke :write [7 1]\n0 :ok :write [8 1]\n", "kv")
        .assert(2, &["`key` is 8, but was 7"]);
}

#[test]
fn printed_dictionaries_are_recognised() {
    let python = "{'process': 0, 'type': 'invoke', 'f': 'write', 'value': 'a b'}";
    for options in ["register", "register --input json"] {
        check(python, options).assert(2, &["line 1", "json.dumps"]);
        check(format!("[{python}]"), options).assert(2, &["json.dumps"]);
    }
    check("{ process: 0, type: 'invoke', f: 'read' }", "register")
        .assert(2, &["`process:`", "double quotes"]);
}
