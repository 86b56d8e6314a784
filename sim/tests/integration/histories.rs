//! Tests `check-history` on the files in `tests/histories`, and on a public collection with known
//! verdicts. The test of that collection is ignored by default.
//!
//! A file is named `<description>[.line-<n>].<model>.<format>`. Its folder is the expected verdict.

mod command;
mod etcd;
mod explanations;
mod formats;
mod inputs;
#[cfg(target_os = "linux")]
mod limits;
mod verdicts;

use std::fs;
use std::path::{Path, PathBuf};

use synod_cli::check_history::{CheckHistoryArgs, FormatArg, InputArg, ModelArg};
use synod_linearizability::history::input::{BuiltinModel, Format, read};

fn run(args: &CheckHistoryArgs) -> u8 {
    synod_cli::check_history::run(args).expect("the arguments are valid")
}

fn args(file: &Path, model: ModelArg, input: InputArg) -> CheckHistoryArgs {
    CheckHistoryArgs {
        files: vec![file.to_owned()],
        model,
        isolation: None,
        input,
        failed_cas: None,
        nil: None,
        initial: None,
        time_field: None,
        format: FormatArg::Json,
        picture: None,
        budget: 100,
        memory: 768,
    }
}

fn model(name: &str) -> ModelArg {
    clap::ValueEnum::from_str(name, false).expect("the model exists")
}

fn builtin_model(name: &str) -> BuiltinModel {
    let mut all = BuiltinModel::ALL.iter();
    *all.find(|it| it.name() == name).expect("the model exists")
}

fn files(folder: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/histories")
        .join(folder);
    let mut files: Vec<PathBuf> = fs::read_dir(&folder)
        .expect("the folder exists")
        .map(|entry| entry.expect("the path is readable").path())
        .collect();
    files.sort();
    assert!(
        files.len() > 10,
        "{} has too few histories",
        folder.display()
    );
    files
}

/// Returns the dot-separated parts of a file name, last part first.
fn parts(file: &Path) -> Vec<String> {
    let name = file
        .file_name()
        .expect("a file has a name")
        .to_string_lossy();
    name.rsplit('.').map(String::from).collect()
}

#[test]
fn fixtures_get_their_expected_verdicts() {
    for (folder, status) in [("linearizable", 0), ("not-linearizable", 1), ("invalid", 2)] {
        for file in files(folder) {
            let parts = parts(&file);
            let named = if parts[0] == "jsonl" {
                InputArg::Synod
            } else {
                InputArg::Jepsen
            };
            for input in [InputArg::Auto, named] {
                assert_eq!(
                    run(&args(&file, model(&parts[1]), input)),
                    status,
                    "{} as {input:?}",
                    file.display()
                );
            }
        }
    }
}

#[test]
fn invalid_fixtures_report_the_expected_line() {
    for file in files("invalid") {
        let parts = parts(&file);
        let model = builtin_model(&parts[1]);
        let bytes = fs::read(&file).expect("the file can be read");
        let error = read(&bytes[..], Format::Auto, model)
            .expect_err("the history must be invalid")
            .to_string();
        let line = parts[2]
            .strip_prefix("line-")
            .expect("the file name has a line number");
        assert!(
            error.starts_with(&format!("line {line}: "))
                || line == "0" && error.contains("no operation"),
            "{}: {error}",
            file.display()
        );
    }
}

#[test]
fn missing_file_is_an_input_error() {
    assert_eq!(
        run(&args(
            Path::new("/does/not/exist"),
            ModelArg::Register,
            InputArg::Auto
        )),
        2
    );
}

#[test]
fn exhausted_budget_gives_an_unknown_verdict() {
    use synod_linearizability::checker::budget::{Budget, Exhausted};
    use synod_linearizability::checker::check::{Verdict, check};
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/histories/not-linearizable/hundred-unknown.register.jsonl");
    let history = read(
        &fs::read(file).expect("the file can be read")[..],
        Format::Auto,
        BuiltinModel::Register,
    )
    .expect("a history");
    let report = check(
        &history,
        Budget {
            steps: 50,
            ..Budget::default()
        },
    );
    assert_eq!(
        report.verdict,
        Verdict::Unknown {
            key: 0,
            reason: Exhausted::Steps
        }
    );
}

#[test]
fn violations_are_rendered_as_html() {
    let folder = tempfile::tempdir().expect("a folder for the picture");
    for file in files("not-linearizable") {
        let picture = folder.path().join("picture.html");
        let args = CheckHistoryArgs {
            picture: Some(picture.clone()),
            ..args(&file, model(&parts(&file)[1]), InputArg::Auto)
        };
        assert_eq!(run(&args), 1);
        let page = fs::read_to_string(&picture).expect("the command wrote the file");
        assert!(
            page.contains("\"explanation\":{\"operation\":") && page.ends_with("</html>\n"),
            "{}",
            file.display()
        );
        fs::remove_file(picture).expect("the file can be removed");
    }
}

/// Porcupine's test data is not part of this project. `SYNOD_HISTORIES` names a folder that holds
/// it, with a `verdicts.tsv` of a header and rows of file, model, and `true` or `false`.
#[test]
#[ignore = "needs public histories: set SYNOD_HISTORIES to their folder and pass --ignored"]
#[expect(
    clippy::disallowed_methods,
    reason = "the variable configures the test, not a simulation"
)]
fn known_verdicts_are_reproduced() {
    let folder = std::env::var_os("SYNOD_HISTORIES").expect("SYNOD_HISTORIES names a folder");
    let folder = PathBuf::from(folder);
    let verdicts = fs::read_to_string(folder.join("verdicts.tsv"))
        .unwrap_or_else(|error| panic!("{}/verdicts.tsv: {error}", folder.display()));
    let mut count = 0;
    for line in verdicts.lines().skip(1) {
        let [file, name, linearizable] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("malformed row: {line}")
        };
        let status = if linearizable == "true" { 0 } else { 1 };
        for input in [InputArg::Jepsen, InputArg::Auto] {
            assert_eq!(
                run(&args(&folder.join(file), model(name), input)),
                status,
                "{file} as {input:?}"
            );
        }
        count += 1;
    }
    assert!(count > 0, "{} has no verdicts", folder.display());
    eprintln!("reproduced {count} known verdicts");
}

#[test]
fn an_anomaly_is_reported_in_words_as_json_and_as_a_picture() {
    use crate::run_binary::{folder, run};

    let temp = folder();
    let event = |process, kind, steps| {
        format!(r#"{{"process":{process},"type":"{kind}","f":"txn","value":{steps}}}"#)
    };
    let steps = [
        r#"[["r","<x>",null],["append","y",1]]"#,
        r#"[["r","y",[]],["append","<x>",1]]"#,
    ];
    let lines = ["invoke", "ok"].map(|kind| [0, 1].map(|it| event(it, kind, steps[it])).join("\n"));
    fs::write(temp.path().join("h.jsonl"), lines.join("\n")).unwrap();
    let check = |options: &str| {
        run(
            temp.path(),
            &format!("check-history h.jsonl --model {options}"),
        )
    };

    let skew = check("list-append --isolation serializable --picture p.html");
    assert_eq!(skew.status, Some(1), "{}", skew.stderr);
    for part in [
        "G2-item: ",
        r#"T1 < T2: T1 read key "<x>" = [], before T2 appended 1 to key "<x>""#,
        "weaker levels that hold: snapshot-isolation, read-committed, read-uncommitted",
    ] {
        assert!(skew.stdout.contains(part), "{}", skew.stdout);
    }
    let picture = fs::read_to_string(temp.path().join("p.html")).unwrap();
    assert!(picture.contains("&lt;x&gt;") && !picture.contains("<x>"));
    let json = check("list-append --isolation serializable --format json").stdout;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["anomalies"][0]["cycles"][0][1]["type"], "rw");

    assert_eq!(
        check("list-append --isolation snapshot-isolation").status,
        Some(0)
    );
    assert_eq!(
        check("list-append --isolation causal --nil unknown").status,
        Some(4)
    );
    for (options, hint) in [
        ("list-append", "--isolation serializable"),
        ("rw-register --isolation causal", "--model list-append"),
        ("multi-register", "--model list-append"),
        ("kv", "list-append"),
        ("kv --isolation causal", "--model list-append"),
    ] {
        let refused = check(options);
        assert!(
            refused.status == Some(2) && refused.stderr.contains(hint),
            "{}",
            refused.stderr
        );
    }
}
