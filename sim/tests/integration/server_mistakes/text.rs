//! Paths, values of options, keys and values reach the server as they are.

use std::fs;
use std::process::Command;

use serde_json::Value;

use super::{FILE, REPLAY, SWEEP, check, edited, write_server};
use crate::run_binary::{folder, run, run_with};

const AWKWARD: &str = "it's \"a\" $(b) `c` $d; *";

#[test]
fn a_folder_and_an_option_are_never_split_or_run() {
    let temp = folder();
    let folder = temp.path().canonicalize().unwrap().join(AWKWARD);
    fs::create_dir(&folder).unwrap();
    let file = FILE
        .replace("\"perl {folder}", "\"sh -c 'exec perl {folder}")
        .lines()
        .map(|line| match line.rfind('"').filter(|_| line.contains("sh -c")) {
            Some(end) => format!("{}'{}\n", &line[..end], &line[end..]),
            None => format!("{line}\n"),
        })
        .collect::<String>()
        .replace("\"{program} {folder}", "\"sh {config}/start.sh {words} {text} {program} {folder}")
        .replace("env.COLOUR", r#"options.words = ["one 'two three'"]
options.text = ["plain"]
files."{config}/start.sh" = "printf '<%s>' \"$1\" \"$2\" \"$3\" {text} '{folder}'; echo; shift 3; exec \"$@\""
env.COLOUR"#);
    write_server(&folder, &file, "");
    let set = format!("subject.text={AWKWARD}");
    let words = [
        "--server",
        "server.toml",
        "replay",
        "s.toml",
        "--seed",
        "0",
        "--kind",
        "logs",
        "--set",
        &set,
    ];
    let result = run_with(&folder, &words, &[]);
    assert_eq!(result.status, Some(0), "{}", result.stderr);
    let expected = format!("<one><two three><{AWKWARD}><{AWKWARD}></synod/folder/_/_/_/_>");
    assert!(result.stdout.contains(&expected), "{}", result.stdout);
}

#[test]
fn an_unlisted_value_in_a_file_needs_set_and_the_printed_command_has_it() {
    let failing =
        "step = [{ invoke = { client = 'c2', op = 'get', key = 'x', expect = { value = '1' } } }]";
    let folder = edited(&[], failing);
    let sweep = format!("{SWEEP} --no-trial --set subject.mode=$other");
    let output = check(&folder, &sweep, 1, &["does not list `$other`"]);
    let printed = output
        .lines()
        .find_map(|it| it.strip_prefix("Reproduce with: "))
        .unwrap();
    let replay = Command::new("sh")
        .args(["-c", printed])
        .current_dir(&folder)
        .output();
    let replay = String::from_utf8(replay.unwrap().stdout).unwrap();
    assert!(replay.contains("(the reproducer's)"), "{printed}: {replay}");

    let repro = printed
        .split(' ')
        .find(|it| it.ends_with("repro.toml"))
        .unwrap();
    let help = r#"pass it with --set 'subject.mode="$other"'"#;
    check(&folder, &format!("replay {repro}"), 2, &[help]);
    check(&edited(&[], "subject.mode = '$other'"), REPLAY, 2, &[help]);

    let schema: Value =
        serde_json::from_str(&run(folder.path(), "--server server.toml schema scenario").stdout)
            .unwrap();
    let mode = &schema["properties"]["subject"]["anyOf"][1]["properties"]["mode"]["anyOf"][0];
    assert_eq!(
        (&mode["type"][0], &mode["enum"]),
        (&"string".into(), &Value::Null)
    );
}

#[test]
fn awkward_keys_and_values_survive_urls_and_json_bodies() {
    let (key, old, new) = (
        r#""a b/?&=%#\"{key}""#,
        r#""\"}\\ {value}\n&é""#,
        r#""+%20 ""#,
    );
    let operations = [
        format!("op = 'put', value = {old}, expect = 'ok'"),
        format!("op = 'get', expect = {{ value = {old} }}"),
        format!("op = 'cas', old = {old}, new = {new}, expect = 'ok'"),
        format!("op = 'get', expect = {{ value = {new} }}"),
    ];
    let steps =
        operations.map(|it| format!("[[step]]\ninvoke = {{ client = 'c2', key = {key}, {it} }}\n"));
    check(
        &edited(&[], &steps.concat()),
        &format!("{REPLAY} --no-trial"),
        0,
        &[],
    );
}
