//! Tests `check-history` on common and malformed files, and its warnings about conventions.

use std::io::Write;

use super::command::check;

/// Renders `process type f value` rows as history.txt, history.edn and JSON lines. A fifth column
/// is an error.
pub fn in_each_format(rows: &[&str]) -> [String; 3] {
    let mut texts = [const { String::new() }; 3];
    for row in rows {
        let columns: Vec<&str> = row.split(' ').collect();
        let [process, kind, f, value] = columns[..4] else {
            unreachable!()
        };
        let (name, quoted) = match process {
            "nemesis" => (":nemesis", "\"nemesis\""),
            number => (number, number),
        };
        let [txt, edn, json] = match columns.get(4) {
            Some(error) => [
                format!("\t:{error}"),
                format!(", :error :{error}"),
                format!(", \"error\": \"{error}\""),
            ],
            None => Default::default(),
        };
        texts[0] += &format!("{name}\t:{kind}\t:{f}\t{value}{txt}\n");
        texts[1] += &format!("{{:process {name}, :type :{kind}, :f :{f}, :value {value}{edn}}}\n");
        let value = value.replace("nil", "null");
        texts[2] += &format!(
            "{{\"process\": {quoted}, \"type\": \"{kind}\", \"f\": \"{f}\", \"value\": {value}{json}}}\n"
        );
    }
    texts
}

const WRITE: [&str; 2] = ["0 invoke write 1", "0 ok write 1"];
const STALE: [&str; 6] = [
    WRITE[0],
    WRITE[1],
    "0 invoke write 2",
    "0 ok write 2",
    "1 invoke read nil",
    "1 ok read 1",
];

#[test]
fn failed_cas_is_a_mismatch_only_on_request_and_without_an_error() {
    for text in in_each_format(&[WRITE[0], WRITE[1], "1 invoke cas [1,2]", "1 fail cas [1,2]"]) {
        check(&text, "register").assert(0, &["warning", "`--failed-cas mismatch`"]);
        check(&text, "register --failed-cas mismatch").assert(1, &[]);
        check(&text, "register --failed-cas no-effect")
            .assert(0, &[])
            .assert_only_trivial();
    }
    for text in in_each_format(&[
        WRITE[0],
        WRITE[1],
        "1 invoke cas [1,2]",
        "1 fail cas [1,2] no-leader",
    ]) {
        check(&text, "register")
            .assert(0, &[])
            .assert_only_trivial();
        check(&text, "register --failed-cas mismatch").assert(0, &[]);
    }
}

#[test]
fn verdict_that_depends_on_nil_names_the_flag() {
    let lost = [WRITE[0], WRITE[1], "1 invoke read nil", "1 ok read nil"];
    for text in in_each_format(&lost) {
        check(&text, "register").assert(1, &["warning", "`--nil unknown`"]);
        check(&text, "register --nil unknown")
            .assert(0, &[])
            .assert_only_trivial();
    }
    for text in in_each_format(&[&lost[..], &["nemesis info kill nil"]].concat()) {
        check(&text, "register").assert(0, &["warning", "`--nil absent`"]);
        check(&text, "register --format json").assert(0, &["\"warnings\": [\n"]);
        check(&text, "register --nil absent").assert(1, &[]);
    }
    for text in in_each_format(&[
        lost[2],
        lost[3],
        "nemesis info kill nil",
        WRITE[0],
        WRITE[1],
    ]) {
        check(&text, "register")
            .assert(0, &[])
            .assert_only_trivial();
    }
}

#[test]
fn verdict_that_depends_on_the_initial_value_names_the_flag() {
    for text in in_each_format(&["0 invoke read nil", "0 ok read 0"]) {
        check(&text, "register").assert(1, &["`--initial 0`"]);
        check(&text, "register --initial 0")
            .assert(0, &[])
            .assert_no_warning();
    }
    for text in in_each_format(&["0 invoke get [7,nil]", "0 ok get [7,\"\"]"]) {
        check(&text, "kv").assert(0, &["`--initial nil`"]);
        check(&text, "kv --initial \"\"")
            .assert(0, &[])
            .assert_no_warning();
        check(&text, "kv --initial nil").assert(1, &[]);
    }
}

#[test]
fn history_without_a_success_is_vacuous() {
    let rows = [
        "0 invoke write 1",
        "0 info write 1 timeout",
        "1 invoke cas [1,2]",
        "1 fail cas [1,2] no-leader",
    ];
    for text in in_each_format(&rows) {
        check(&text, "register").assert(4, &["nothing was checked"]);
        check(&text, "register --format json").assert(4, &["\"verdict\": \"vacuous\""]);
    }
    for rows in [
        &["1 invoke cas [1,2]", "1 fail cas [1,2]"][..],
        &["nemesis info kill nil"],
    ] {
        for text in in_each_format(rows) {
            check(&text, "register").assert(0, &["trivially linearizable"]);
        }
    }
}

#[test]
fn truncated_last_line_never_passes_silently() {
    let [txt, edn, json] = in_each_format(&STALE);
    let log: String = txt
        .lines()
        .map(|line| format!("INFO  jepsen.util - {line}\n"))
        .collect();
    for text in [txt, log, edn, json] {
        let last_line = text.trim_end().rfind('\n').expect("several lines") + 1;
        for end in last_line + 1..text.len() {
            let output = check(&text[..end], "register");
            let is_reported = output.status == 2 || output.text.contains("may be cut off");
            assert!(
                output.status == 1 || is_reported,
                "{}\n{}",
                &text[..end],
                output.text
            );
        }
    }
}

#[test]
fn pairs_are_values_unless_the_history_shows_tuples() {
    let rows = [
        "0 invoke write [1,2]",
        "0 ok write [1,2]",
        "0 invoke write [3,4]",
        "0 ok write [3,4]",
    ];
    for (read, status) in [("0 invoke read nil", 1), ("0 invoke read [1,nil]", 0)] {
        for text in in_each_format(&[&rows[..], &[read, "0 ok read [1,2]"]].concat()) {
            check(text, "register").assert(status, &[]);
        }
    }
    for text in in_each_format(&[rows[0], rows[1], "0 invoke cas [1,9,3]", "0 ok cas [1,9,3]"]) {
        check(text, "kv").assert(1, &["cas [9 3]"]);
    }
}

#[test]
fn compression_encodings_and_comments_keep_the_verdict() {
    for text in in_each_format(&STALE) {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(text.as_bytes())
            .expect("compression succeeds");
        for bytes in [
            gzip.finish().expect("compression succeeds"),
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_be_bytes)
                .collect(),
            text.replace('\n', "\r").into_bytes(),
            [b"# sch\xf6n\n", text.as_bytes()].concat(),
            format!(
                "// exported\n{}",
                text.replace('\n', "\n  # note [1]\n; note\n")
            )
            .into_bytes(),
            format!("```text\n{text}```\n").into_bytes(),
        ] {
            check(bytes, "register")
                .assert(1, &["3 operations"])
                .assert_no_warning();
        }
    }
}

#[cfg(unix)]
#[test]
fn named_pipes_and_inherited_descriptors_are_read() {
    let folder = tempfile::tempdir().expect("a folder can be created");
    std::fs::write(folder.path().join("h"), &in_each_format(&STALE)[1])
        .expect("the path is writable");
    for script in [
        "mkfifo pipe; cat h >pipe & \"$0\" check-history pipe --model register",
        "cat h | \"$0\" check-history /dev/stdin --model register",
        "cat h | \"$0\" check-history /dev/fd/3 --model register 3<&0",
    ] {
        let mut shell = std::process::Command::new("sh");
        shell
            .args(["-c", script, env!("CARGO_BIN_EXE_synod")])
            .current_dir(folder.path());
        assert_eq!(
            shell.output().expect("sh starts").status.code(),
            Some(1),
            "{script}"
        );
    }
}

/// Returns [`STALE`] as JSON lines, with `field` set to each of `times` in turn.
fn timed(field: &str, times: [&str; 6]) -> String {
    let [_, _, json] = in_each_format(&STALE);
    let timed =
        |(line, time): (&str, &str)| line.replace('}', &format!(", \"{field}\": {time}}}\n"));
    json.lines().zip(times).map(timed).collect()
}

#[test]
fn ignored_time_field_causes_a_warning() {
    let text = timed("timestamp", ["1", "2", "5", "6", "3", "4"]);
    check(&text, "register").assert(1, &["`--time-field timestamp`"]);
    check(&text, "register --time-field timestamp")
        .assert(0, &[])
        .assert_no_warning();
    check(&text, "register --time-field none")
        .assert(1, &[])
        .assert_no_warning();
    check(&text, "register --time-field stamp").assert(2, &["no field `stamp`"]);
    check(timed("timeout_ms", ["9"; 6]), "register")
        .assert(1, &[])
        .assert_no_warning();
}

#[test]
fn minus_one_means_no_time_unless_other_times_are_negative() {
    check(timed("time", ["-1"; 6]), "register")
        .assert(1, &[])
        .assert_no_warning();
    check(timed("time", ["1", "2", "5", "6", "-1", "-1"]), "register")
        .assert(1, &["line 5 has the time -1"]);
    check(
        timed("time", ["-4", "-3", "1", "2", "-2", "-1"]),
        "register",
    )
    .assert(0, &[])
    .assert_no_warning();
}

#[test]
fn named_processes_are_clients() {
    let [txt, edn, json] = in_each_format(&STALE);
    for text in [
        txt.replace("\n1\t", "\n:reader\t"),
        txt.replace("\n1\t", "\nreader\t"),
        edn.replace(":process 1", ":process :reader"),
        json.replace("\"process\": 1", "\"process\": \"reader\""),
    ] {
        check(&text, "register").assert(1, &["process reader: read"]);
        check(&text, "register --format json").assert(1, &["\"process\": \"reader\""]);
    }
}

#[test]
fn list_append_histories_are_referred_to_their_model() {
    let rows = [
        "0 invoke txn [[\"r\",1,nil]]",
        "1 invoke txn [[\"append\",1,2]]",
    ];
    for text in in_each_format(&rows) {
        for model in ["register", "kv", "multi-register"] {
            check(&text, model).assert(2, &["`--model list-append`"]);
        }
    }
}

#[test]
fn drains_dequeue_everything_in_order() {
    let enqueues = [
        "0 invoke enqueue 1",
        "0 ok enqueue 1",
        "0 invoke enqueue 2",
        "0 ok enqueue 2",
        "1 invoke drain nil",
    ];
    let logged = |value| {
        [
            "1 invoke dequeue nil",
            value,
            "1 invoke dequeue nil",
            "1 fail dequeue nil",
            "1 ok drain \"exhausted\"",
        ]
    };
    for (rest, status) in [
        (&["1 ok drain [1,2]"][..], 0),
        (&["1 ok drain [2,1]"], 1),
        (&["1 ok drain [1]"], 1),
        (
            &[
                "1 info drain nil timeout",
                "2 invoke drain nil",
                "2 ok drain []",
            ],
            0,
        ),
        (
            &["1 fail drain nil", "2 invoke drain nil", "2 ok drain []"],
            1,
        ),
        (&logged("1 ok dequeue 1"), 0),
        (&logged("1 ok dequeue 2"), 1),
    ] {
        for text in in_each_format(&[&enqueues, rest].concat()) {
            check(text, "queue").assert(status, &[]);
        }
    }
}

#[test]
fn counters_add_and_read() {
    let adds = [
        "0 invoke add 5",
        "0 ok add 5",
        "0 invoke decr nil",
        "0 ok decr nil",
        "0 invoke incr 2",
        "0 info incr 2",
        "1 invoke read nil",
    ];
    for (read, options, status) in [
        ("1 ok read 4", "counter", 0),
        ("1 ok read 6", "counter", 0),
        ("1 ok read 5", "counter", 1),
        ("1 ok read 3", "counter", 1),
        ("1 ok read 3", "counter --initial -1", 0),
        ("1 ok read [4]", "counter", 2),
        ("1 ok read 4", "counter --initial 0.5", 2),
        ("1 ok read 4", "register", 2),
    ] {
        for text in in_each_format(&[&adds[..], &[read]].concat()) {
            check(text, options).assert(status, &[]);
        }
    }
}

#[test]
fn porcupine_operations_are_read_in_their_common_spellings() {
    let put = r#"{"client_id": 0, "input": {"op": 1, "key": "k", "value": "a"}, "call_time": 1, "output": {"value": ""}, "return_time": RETURN}"#;
    let get =
        r#"{"client": 0, "op": "Get", "key": "k", "call": 3, "return": 4, "err": "ErrNoKey"}"#;
    for (ret, status) in [
        ("2", 1),
        ("3", 0),
        ("9223372036854775807", 0),
        ("-1", 0),
        ("null", 0),
        ("0", 2),
    ] {
        check(format!("[{get},\n{}]", put.replace("RETURN", ret)), "kv").assert(status, &[]);
    }
    check(put.replace("RETURN", "2"), "kv").assert(0, &["0 = get, 1 = put"]);
    let unexported = r#"{"ClientId": 0, "Input": {}, "Call": 1, "Output": {}, "Return": 2}"#;
    check(unexported, "kv").assert(2, &["capitalised"]);
}

#[test]
fn ok_false_is_either_explained_by_other_fields_or_flagged() {
    let history = |output: &str| {
        format!(
            r#"[{{"Input": {{"Op": "write", "Value": 2}}, "Call": 1, "Output": {{}}, "Return": 2}},
            {{"Input": {{"Op": "read"}}, "Call": 3, "Output": {{"Ok": false, {output}}}, "Return": 4}}]"#
        )
    };
    let stale = history(r#""Exists": true, "Value": 1, "Unknown": false"#);
    check(stale, "register").assert(1, &[]);
    check(history(r#""Value": 1"#), "register").assert(4, &["warning", "`Ok: false`"]);
}

#[test]
fn read_invoked_without_its_tuple_takes_the_key_of_its_result() {
    let history = |done: &[&str], read: &str| {
        let done = done
            .iter()
            .map(|op| format!("0 :invoke {op}\n0 :ok {op}\n"));
        let lost = "2 :invoke :read nil\n2 :info :read nil\n";
        let done: String = done.collect();
        format!("{lost}{done}1 :invoke :read nil\n1 :ok :read {read}\n")
    };
    let writes = [":write [7 1]", ":cas [7 [1 2]]", ":write [8 1]"];
    for model in ["register", "kv"] {
        check(history(&writes, "[7 2]"), model).assert(0, &[]);
        check(history(&writes, "[7 1]"), model).assert(1, &[]);
    }
    let adds = [":add [7 1]", ":add [8 2]"];
    check(history(&adds, "[7 [1]]"), "set").assert(0, &[]);
    check(history(&adds, "[7 [2]]"), "set").assert(1, &[]);
}

#[test]
fn result_of_an_increment_is_ignored_with_a_warning() {
    let rows = [
        "0 invoke incr nil",
        "0 ok incr 1",
        "0 invoke incr nil",
        "0 ok incr 2",
    ];
    let porcupine = r#"{"Input":{"Op":"incr"},"Call":1,"Output":{"Value":1},"Return":2}"#;
    for text in in_each_format(&rows).into_iter().chain([porcupine.into()]) {
        check(&text, "counter").assert(0, &["checks only the results of reads"]);
    }
    for text in in_each_format(&["0 invoke add 2", "0 ok add 2"]) {
        check(&text, "counter").assert(0, &[]).assert_only_trivial();
    }
}

#[test]
fn constant_time_causes_a_warning() {
    let [.., json] = in_each_format(&STALE);
    let timed = json.replace('}', ", \"time\": 0}");
    check(&timed, "register").assert(0, &["same time", "`--time-field none`"]);
    check(&timed, "register --time-field none").assert(1, &[]);
}

#[test]
fn client_named_like_the_nemesis_is_checked() {
    let [.., json] = in_each_format(&STALE);
    let named = json.replace("\"process\": 1", "\"process\": \"nemesis-client\"");
    check(&named, "register").assert(1, &[]);
}

#[test]
fn tabs_escaped_by_rsyslog_are_read() {
    let [text, ..] = in_each_format(&STALE);
    let escaped = text.replace("1\t:ok\t:read\t", "1#011:ok#011:read#011");
    check(&escaped, "register").assert(1, &[]);
}
