//! End-to-end tests of the readers.

use crate::checker::budget::Budget;
use crate::checker::check::{Verdict, check};
use crate::history::input::{
    BuiltinModel, ConventionOverrides, FailedCas, Format, HistoryReader, ReadOptions, read,
};
use crate::history::recorded::{
    Invocation, LogPosition, NEVER, Outcome, RecordedHistory, RecordedOperation,
};
use crate::history::values::ABSENT;

fn parsed(text: &str, model: BuiltinModel) -> Result<RecordedHistory, String> {
    parsed_as(text, model, &ConventionOverrides::default())
}

fn parsed_as(
    text: &str,
    model: BuiltinModel,
    wanted: &ConventionOverrides,
) -> Result<RecordedHistory, String> {
    let mut reader = HistoryReader::new(ReadOptions {
        wanted: wanted.clone(),
        ..ReadOptions::new(model)
    });
    let loaded = reader.read(text.as_bytes()).and_then(|()| reader.finish());
    loaded
        .map(|it| it.history)
        .map_err(|error| error.to_string())
}

#[track_caller]
fn register(text: &str) -> RecordedHistory {
    parsed(text, BuiltinModel::Register).expect(text)
}

#[track_caller]
fn register_error(text: &str) -> String {
    parsed(text, BuiltinModel::Register).expect_err(text)
}

fn with_initial(value: &str) -> ConventionOverrides {
    ConventionOverrides {
        initial: Some(value.into()),
        ..ConventionOverrides::default()
    }
}

#[test]
fn sets_and_queues_begin_empty() {
    let wanted = with_initial("[1]");
    for (model, f, taken) in [
        (BuiltinModel::Set, "add", false),
        (BuiltinModel::Queue, "enqueue", false),
        (BuiltinModel::Register, "write", true),
    ] {
        let text = format!(r#"{{"process": 1, "type": "invoke", "f": "{f}", "value": 1}}"#);
        let input = parsed_as(&text, model, &wanted);
        assert_eq!(input.is_ok(), taken, "{model:?}");
    }
}

#[test]
fn set_value_is_unordered_and_differs_from_a_list() {
    let text = "{:process 0, :type :invoke, :f :add, :value #{1 2}}
                    {:process 1, :type :invoke, :f :add, :value #{2 1}}
                    {:process 2, :type :invoke, :f :add, :value [1 2]}
                    {:process 3, :type :invoke, :f :read}
                    {:process 3, :type :ok, :f :read, :value #{#{2 1}}}";
    let history = read(text.as_bytes(), Format::Jepsen, BuiltinModel::Set).expect("a history");
    let [one, same, list, whole] = &history.operations[..] else {
        panic!("{history:?}")
    };
    assert!(one.asked == same.asked && one.asked != list.asked);
    let (Invocation::Add(value), Outcome::Ok(all)) = (one.asked, whole.outcome) else {
        panic!("{history:?}")
    };
    assert_eq!(history.values.members(all), Some(&[value][..]));
}

#[test]
fn json_array_reads_like_json_lines() {
    let lines = [
        r#"{"process": 1, "type": "invoke", "f": "write", "value": 7, "index": 0}"#,
        r#"{"process": "nemesis", "type": "info", "f": "start", "value": null, "index": 1}"#,
        r#"{"process": 2, "type": "invoke", "f": "read", "value": null, "index": 2}"#,
        r#"{"process": 1, "type": "ok", "f": "write", "value": 7, "index": 3}"#,
        r#"{"process": 2, "type": "ok", "f": "read", "value": 7, "index": 4}"#,
    ];
    let apart = parsed(&lines.join("\n"), BuiltinModel::Register).expect("lines");
    for (array, first) in [
        (format!("[{}]", lines.join(",\n")), 1),
        (format!("\u{feff} [\n{}\n]\n", lines.join(",\n")), 2),
    ] {
        let history = read(array.as_bytes(), Format::Auto, BuiltinModel::Register);
        let history = history.expect("an array");
        let shifted = |history: &RecordedHistory, by: u32| {
            let lines = |operation: &RecordedOperation| operation.lines.map(|line| line + by);
            history.operations.iter().map(lines).collect::<Vec<_>>()
        };
        assert_eq!(shifted(&history, 0), shifted(&apart, first - 1));
        for (one, other) in history.operations.iter().zip(&apart.operations) {
            assert_eq!((one.asked, one.outcome), (other.asked, other.outcome));
            assert_eq!(one.ret - one.call, other.ret - other.call);
        }
    }
    // Events on the same line keep their order.
    let narrow =
        parsed(&format!("[{}]", lines.join(",")), BuiltinModel::Register).expect("an array");
    assert!(narrow.operations[0].call < narrow.operations[1].call);
    let errors = [
        ("[{\"process\": 1}]", "line 1: missing field"),
        (
            "[\n{\"process\": 1",
            "line 2: the object that starts here is cut off",
        ),
        ("[{},\n1,\n2]", "line 2: expected an operation"),
        ("[]", "no operation"),
    ];
    for (array, message) in errors {
        let error = register_error(array);
        assert!(error.contains(message), "{array}: {error}");
    }
}

#[test]
fn lines_become_operations() {
    let history = parsed(
            r#"{"process": 1, "type": "invoke", "f": "cas", "key": "x", "value": [null, 7], "time": 10}
               {"process": 2, "type": "invoke", "f": "read", "key": "x", "time": 11}

               {"process": 1, "type": "fail", "f": "cas", "key": "x", "saw": 7.0, "time": 12}
               {"process": 2, "type": "ok", "f": "read", "key": "x", "value": "7", "time": 13, "slot": 3, "more": {"a": []}}
               {"process": 3, "type": "invoke", "f": "delete", "key": "y", "time": 13}"#,
            BuiltinModel::KeyValue,
        )
        .expect("a history");
    let [cas, read, delete] = history.operations[..] else {
        panic!("{history:?}")
    };
    let Invocation::Cas {
        expected: ABSENT,
        new,
    } = cas.asked
    else {
        panic!("{cas:?}")
    };
    assert_eq!(
        (cas.outcome, cas.call, cas.ret, cas.lines),
        (Outcome::Saw(new), 10, 12, [1, 4])
    );
    let Outcome::Ok(seven) = read.outcome else {
        panic!("{read:?}")
    };
    assert_eq!(
        (history.values.json(seven), history.values.json(new)),
        ("7".into(), 7.into())
    );
    assert_eq!(read.place, Some(LogPosition::after(3)));
    assert_eq!(
        (delete.outcome, delete.ret, delete.key),
        (Outcome::Unknown, NEVER, 1)
    );
}

#[test]
fn explicit_fields_of_a_failed_cas_override_the_convention() {
    let outcomes = |failed_cas: Option<FailedCas>| {
        let text = [
            "",
            r#", "mismatch": true"#,
            r#", "mismatch": false"#,
            r#", "saw": 3"#,
            // The expected value.
            r#", "saw": 1"#,
        ]
        .iter()
        .map(|fields| {
            format!(
                r#"{{"process": 1, "type": "invoke", "f": "cas", "value": [1, 2]}}
                           {{"process": 1, "type": "fail", "f": "cas"{fields}}}
                        "#
            )
        })
        .collect::<String>();
        let wanted = ConventionOverrides {
            failed_cas,
            ..ConventionOverrides::default()
        };
        let history = parsed_as(&text, BuiltinModel::Register, &wanted).expect("a history");
        let outcome = |at: usize| match history.operations[at].outcome {
            Outcome::Fail => "nothing",
            Outcome::Mismatch => "mismatch",
            Outcome::Saw(saw) if history.values.json(saw).is_object() => "impossible",
            Outcome::Saw(_) => "saw",
            other => panic!("{other:?}"),
        };
        [0, 1, 2, 3, 4].map(outcome)
    };
    assert_eq!(
        outcomes(None),
        ["nothing", "mismatch", "nothing", "saw", "saw"]
    );
    assert_eq!(outcomes(Some(FailedCas::NoEffect)), outcomes(None));
    assert_eq!(
        outcomes(Some(FailedCas::Mismatch)),
        ["mismatch", "mismatch", "nothing", "saw", "impossible"]
    );
}

#[test]
fn impossible_mismatch_is_a_violation_in_a_history_with_appends() {
    let text = r#"{"process": 1, "type": "invoke", "f": "append", "value": "x"}
                      {"process": 1, "type": "ok", "f": "append"}
                      {"process": 1, "type": "invoke", "f": "cas", "value": ["x", "y"]}
                      {"process": 1, "type": "fail", "f": "cas", "saw": "x"}"#;
    let wanted = ConventionOverrides {
        failed_cas: Some(FailedCas::Mismatch),
        ..ConventionOverrides::default()
    };
    let history = parsed_as(text, BuiltinModel::Register, &wanted).expect("a history");
    let verdict = check(&history, Budget::default()).verdict;
    assert_eq!(verdict, Verdict::NotLinearizable { key: 0 });
}

#[test]
fn initial_value_of_a_json_history_is_json() {
    let read = |initial: &str| {
        let wanted = with_initial(initial);
        let append = r#"{"process": 1, "type": "invoke", "f": "append", "value": "x"}"#;
        parsed_as(append, BuiltinModel::Register, &wanted)
            .map(|history| history.values.json(history.initial))
    };
    assert_eq!(read("\"a\"").expect("a string"), "a");
    assert_eq!(read("null").expect("absent"), serde_json::Value::Null);
    assert!(read("a").expect_err("a word").contains("\"a\" is invalid"));
    assert!(
        read("7")
            .expect_err("a number")
            .contains("must be a string")
    );
}

#[test]
fn a_set_is_read_as_a_list() {
    let read = |answer: &str| {
        let text = format!(
            r#"{{"process": 1, "type": "invoke", "f": "read"}}
                   {{"process": 1, "type": "ok", "f": "read", "value": {answer}}}"#
        );
        parsed(&text, BuiltinModel::Set).map(|history| history.operations.len())
    };
    for list in ["[]", "[5]", "null"] {
        assert_eq!(read(list), Ok(1), "{list}");
    }
    for other in ["5", "\"5\"", r#"{"1": true}"#] {
        let error = read(other).expect_err("the result is not a list");
        assert!(
            error.starts_with("line 2: ") && error.contains("a list"),
            "{error}"
        );
    }
}

#[test]
fn errors_name_their_line() {
    let call = r#"{"process": 1, "type": "invoke", "f": "read"}"#;
    let back = r#"{"process": 1, "type": "ok", "f": "read", "value": 1}"#;
    let info = r#"{"process": 1, "type": "info", "f": "read"}"#;
    let timed = r#"{"process": 2, "type": "invoke", "f": "read", "time": 4}"#;
    let early = r#"{"process": 2, "type": "ok", "f": "read", "value": 1, "time": 3}"#;
    let keyed = r#"{"process": 1, "type": "invoke", "f": "read", "key": "k"}"#;
    for (lines, line, expected_text) in [
        (vec![back], 1, "without a call"),
        (vec![call, call], 2, "line 1 is pending"),
        (vec![call, back, back], 3, "without a call"),
        (vec![call, info, call], 3, "unknown outcome of line 2"),
        (vec![call, timed], 2, "has a time"),
        (vec![timed, call], 2, "has no time"),
        (vec![timed, early], 2, "before its call"),
        (vec![keyed], 1, "--model kv"),
        (
            vec![call, r#"{"process": 1, "type": "ok", "f": "read"}"#],
            2,
            "null for none",
        ),
        (
            vec![
                call,
                r#"{"process": 1, "type": "ok", "f": "write", "value": 1}"#,
            ],
            2,
            "a different operation",
        ),
        (
            vec![r#"{"process": 1, "type": "invoke", "f": "write"}"#],
            1,
            "needs the value",
        ),
        (
            vec![r#"{"process": [], "type": "invoke", "f": "read"}"#],
            1,
            "must be an integer",
        ),
        (
            vec![r#"{"process": 1.5, "type": "invoke", "f": "read"}"#],
            1,
            "must be an integer",
        ),
        (
            vec![r#"{"process": 1, "process": 2, "type": "invoke", "f": "read"}"#],
            1,
            "duplicate field",
        ),
        (
            vec![r#"{"process": 1, "type": "invoke", "f": "append", "value": 1}"#],
            1,
            "string",
        ),
        (vec![call, "{nonsense}"], 2, "column"),
    ] {
        let error = register_error(&lines.join("\n"));
        assert!(
            error.starts_with(&format!("line {line}: ")) && error.contains(expected_text),
            "{error} lacks {expected_text} in line {line}"
        );
    }
    assert!(register_error("\n\n").contains("no operation"));
}

#[test]
fn log_lines_become_operations() {
    let text = "INFO  jepsen.core - Starting\nINFO  jepsen.util - \
                    0\t:invoke\t:read\tnil\nINFO  jepsen.util - :nemesis :info :start nil\nINFO  \
                    jepsen.util - 2 :invoke :cas [3 0]\nINFO  jepsen.util - \
                    0\t:ok\t:read\tnil\nINFO  jepsen.util - 2 :fail :cas [3 0]\nINFO  jepsen.util \
                    - 4 :invoke :write 3\nINFO  jepsen.util - 4 :info :write :timed-out\nINFO  \
                    jepsen.util - 5 :invoke :read nil\nINFO  jepsen.util - 5 :fail :read \
                    :timed-out\n";
    let history = register(text);
    let outcomes: Vec<Outcome> = history
        .operations
        .iter()
        .map(|operation| operation.outcome)
        .collect();
    // The history has a nemesis, so its read of nil is ignored.
    assert_eq!(
        outcomes,
        [
            Outcome::Fail,
            Outcome::Fail,
            Outcome::Unknown,
            Outcome::Fail
        ]
    );
    assert_eq!(
        (history.operations[1].call, history.operations[1].ret),
        (4, 6)
    );
    let error = register_error("INFO jepsen.util - 2 :ok :read 1");
    assert!(
        error.starts_with("line 1: process 2 returns without a call"),
        "{error}"
    );
}

#[test]
fn keys_come_from_a_key_field_or_from_tuples() {
    let kv = "{:process 0, :type :invoke, :f :append, :key \"0\", :value \"x\"}\n{:process 0, \
                  :type :ok, :f :append, :key \"0\", :value \"x\"}\n{:process 0, :type :invoke, \
                  :f :get, :key \"0\", :value nil}";
    let history = parsed(kv, BuiltinModel::KeyValue).expect("a history");
    assert!(matches!(history.operations[0].asked, Invocation::Append(_)));

    let edn = "[#jepsen.history.Op{:index 0, :time 5, :type :invoke, :process 0, :f :cas, \
                   :value [:k [1 2]]}\n{:type :info, :process :nemesis, :f :kill, :time \
                   6}\n{:time 7, :type :fail, :process 0, :f :cas, :value [:k [1 2]], :error \
                   :timeout}]";
    let history = parsed(edn, BuiltinModel::KeyValue).expect("a history");
    assert_eq!(
        (
            history.operations.len(),
            history.operations[0].outcome,
            history.initial
        ),
        (1, Outcome::Fail, ABSENT)
    );
    assert_eq!(register(edn).keys, history.keys, "tuples are seen");
    let pair = "{:process 0, :type :invoke, :f :write, :value [1 2]}";
    assert_eq!(register(pair).keys, [ABSENT], "a register holds anything");
    assert!(register_error(kv).contains("--model kv"));
    assert!(register_error("[{:process 0, :type :invoke, :f :read}").contains("unterminated list"));
    let twice = "[{:process 0, :type :invoke, :f :read}]\n[{:process 0, :type :ok, :f :read, \
                     :value 1}]";
    assert!(register_error(twice).starts_with("line 2: unexpected text after"));
}

#[test]
fn maps_in_one_line_are_in_order() {
    let text = "[{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f \
                    :write :value nil} {:process 1 :type :invoke :f :read}]";
    let history = register(text);
    assert!(history.operations[0].ret == 2, "{history:?}");
    let text = "[{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f \
                    :write :value nil}\n{:process 1 :type :invoke :f :write :value 2}]";
    let history = register(text);
    assert_eq!(
        (history.operations[0].ret, history.operations[1].call),
        (2, 3)
    );
}

#[test]
fn initial_value_of_an_edn_history_is_edn() {
    let read = |initial: &str| {
        let wanted = with_initial(initial);
        let text = "{:process 0, :type :invoke, :f :write, :value :a}";
        parsed_as(text, BuiltinModel::Register, &wanted)
    };
    let history = read(":a").expect("a history");
    assert_eq!(
        history.operations[0].asked,
        Invocation::Write(history.initial),
        "{history:?}"
    );
    assert_eq!(read("nil").expect("a history").initial, ABSENT);
    assert!(read("1 2").expect_err("two").contains("\"1 2\" is invalid"));
    assert!(
        read("[1")
            .expect_err("a half")
            .contains("\"[1\" is invalid")
    );
}

#[test]
fn nemesis_only_history_is_valid_and_empty() {
    for text in [
        "{:process :nemesis, :type :info, :f :kill, :value nil}",
        "INFO jepsen.util - :nemesis :info :start nil",
    ] {
        let history = register(text);
        assert!(history.operations.is_empty());
    }
    assert!(parsed("", BuiltinModel::Register).is_err());
}

#[test]
fn a_line_that_was_cut_off_is_an_error() {
    let call = "INFO jepsen.util - 0 :invoke :read nil\n";
    assert!(
        register_error(&format!("{call}INFO jepsen.util - 0 :ok :read")).starts_with("line 2: ")
    );
    assert!(register_error("INFO jepsen.util - 0 :invoke :write").starts_with("line 1: "));
    register(&format!("{call}WARN jepsen.core - all :ok so far"));
}

#[test]
fn completion_without_a_key_uses_the_key_of_its_invocation() {
    let text = "{:process 0, :type :invoke, :f :write, :value [:k 1]} {:process 0, :type \
                    :info, :f :write, :value nil}";
    assert_eq!(
        parsed(text, BuiltinModel::KeyValue)
            .expect("a history")
            .keys
            .len(),
        1
    );
}
