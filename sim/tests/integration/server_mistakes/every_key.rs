//! Gives each key of a working server file an empty value, a wrong type and typing slips.
//!
//! Each result must be an error or a warning that names the key, or an unchanged run.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value as Json;
use toml::Value;

use super::{FILE, SWEEP, write_server};
use crate::run_binary::{folder, run};
use crate::transactions::{HTTP, SQL};

const LINES: &str = include_str!("lines.toml");

/// Uses each admin command and the lock of [`FILE`], and starts consumers after a compaction.
const STEPS: &str = "step = [
    { writes.operations = 40 }, { lock.ttl = '100ms' }, { after = '1s', maintenance = 'r1' },
    { after = '1s', consume = 'r2' }, { snapshot = 'r1' }, { after = '1s', transfer = 'r2' },
    { after = '1s', reconfigure.remove = 'r3' }, { expect = { voters = ['r1', 'r2'], within = '20s' } },
]";

/// A server file in which the value of `key` is wrong.
struct Mutant {
    key: String,
    value: Value,
    file: Value,
}

/// Returns `text` with a slip in each of its words in turn, and without its last closing brace.
fn slips(text: &str) -> Vec<String> {
    let is_letter = |at: usize| {
        text.as_bytes()
            .get(at)
            .is_some_and(u8::is_ascii_alphanumeric)
    };
    let starts = (0..text.len())
        .filter(|at| (*at == 0 || !is_letter(at - 1)) && is_letter(*at) && is_letter(at + 1));
    let places = starts.map(|at| at + 1).chain(text.rfind('}'));
    places
        .map(|at| format!("{}{}", &text[..at], &text[at + 1..]))
        .collect()
}

/// Returns the mutants of `value`, which is at `key`. Each has the changed `value` as its `file`.
fn mutants(key: &str, value: &Value) -> Vec<Mutant> {
    let own = match value {
        Value::String(text) => {
            let texts = slips(text).into_iter().chain([String::new()]);
            texts.map(Value::from).chain([Value::Float(0.5)]).collect()
        }
        Value::Array(_) => vec![Value::Array(Vec::new()), "x".into()],
        _ if key.is_empty() => Vec::new(),
        _ => vec!["".into(), Value::Float(0.5)],
    };
    let mut all = Vec::from_iter(own.into_iter().map(|value| Mutant {
        key: key.to_owned(),
        file: value.clone(),
        value,
    }));
    for (name, inner) in value.as_table().into_iter().flatten() {
        for mutant in mutants(format!("{key}.{name}").trim_start_matches('.'), inner) {
            let mut file = value.clone();
            file[name.as_str()] = mutant.file;
            all.push(Mutant { file, ..mutant });
        }
    }
    for (index, inner) in value.as_array().into_iter().flatten().enumerate() {
        for mutant in mutants(key, inner) {
            let mut file = value.clone();
            file[index] = mutant.file;
            all.push(Mutant { file, ..mutant });
        }
    }
    all
}

/// Sweeps `file`, and returns the exit status, the output and the digest.
fn sweep(folder: &std::path::Path, file: &Value, steps: &str) -> (Option<i32>, String, Json) {
    write_server(
        folder,
        &toml::to_string(file).expect("it is a table"),
        steps,
    );
    _ = fs::remove_dir_all(folder.join("out"));
    let result = run(folder, &format!("--server server.toml {SWEEP}"));
    let summary = fs::read_to_string(folder.join("out/summary.json")).unwrap_or_default();
    let digest = serde_json::from_str(&summary).map_or(Json::Null, |it: Json| it["digest"].clone());
    (result.status, result.stdout + &result.stderr, digest)
}

/// Tries the mutants of `file` that `is_wanted` selects.
fn try_mutants(file: &str, steps: &str, is_wanted: impl Fn(&Mutant) -> bool) {
    let (folder, file) = (folder(), toml::from_str(file).expect("it is TOML"));
    let (status, usual, digest) = sweep(folder.path(), &file, steps);
    assert!(status == Some(0) && digest.is_string(), "{usual}");
    let mut wrong = Vec::new();
    let wanted = Vec::from_iter(mutants("", &file).into_iter().filter(is_wanted));
    assert!(!wanted.is_empty());
    for Mutant { key, value, file } in wanted {
        let (status, output, other) = sweep(folder.path(), &file, steps);
        let name = key
            .strip_prefix("milestones.")
            .map_or(format!("`{key}`"), str::to_owned);
        let is_named = output
            .lines()
            .any(|it| it.contains(&name) && !usual.contains(it));
        // An empty list is the same as no key, which is valid for most.
        let is_valid = other == digest || value.as_array().is_some_and(Vec::is_empty);
        if status == Some(1) || !(is_named || status == Some(0) && is_valid) {
            wrong.push(format!(
                "{key} = {value}: status {status:?}\n{output:.1200}"
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

/// Removes the keys that `value` has from `missing`, each with its table's place in the schema.
fn remove_keys(
    value: &Value,
    schema: &Json,
    root: &Json,
    missing: &mut BTreeSet<(String, String)>,
) {
    let schema = schema["anyOf"].get(0).unwrap_or(schema);
    let reference = schema["$ref"].as_str().map(|it| &it[1..]);
    let (table, schema) = reference.map_or(("", schema), |it| {
        (it, root.pointer(it).expect("it is defined"))
    });
    for (name, inner) in value.as_table().into_iter().flatten() {
        missing.remove(&(table.to_owned(), name.clone()));
        remove_keys(inner, &schema["properties"][name], root, missing);
    }
    for inner in value.as_array().into_iter().flatten() {
        remove_keys(inner, &schema["items"], root, missing);
    }
}

#[test]
fn the_working_files_have_every_key_of_the_schema() {
    let root: Json = serde_json::from_str(&run(folder().path(), "schema server").stdout).unwrap();
    let tables = root["$defs"].as_object().unwrap().iter();
    let tables = tables.map(|(name, it)| (format!("/$defs/{name}"), it));
    let mut missing = BTreeSet::new();
    for (table, schema) in tables.chain([(String::new(), &root)]) {
        let keys = schema["properties"].as_object().into_iter().flatten();
        missing.extend(keys.map(|(key, _)| (table.clone(), key.clone())));
    }
    assert!(missing.len() > 100);
    for file in [FILE, LINES, SQL, HTTP] {
        remove_keys(&toml::from_str(file).unwrap(), &root, &root, &mut missing);
    }
    assert_eq!(missing, BTreeSet::new());
}

#[test]
fn a_slip_in_a_request_a_pattern_or_a_pointer_is_named() {
    let slips = ["POST /rmove?key={key}", "^404 asent", "/eents"];
    try_mutants(FILE, "", |it| {
        slips.iter().any(|slip| it.value.as_str() == Some(slip))
            && it.key != "client.local-get.absent"
    });
}

#[test]
#[ignore = "long"]
fn each_mistake_is_named_or_changes_nothing() {
    try_mutants(FILE, STEPS, |_| true);
}

#[test]
#[ignore = "long"]
fn each_mistake_is_named_if_the_server_accepts_any_request() {
    let is_request = |it: &Mutant| {
        ["request", "alternatives", "body"]
            .iter()
            .any(|end| it.key.ends_with(end))
    };
    // This server's locks never expire, so it still grants only what is safe after these slips.
    let is_invisible = |it: &Mutant| {
        let text = it.value.as_str().unwrap_or_default();
        it.key == "client.lock.renew.request"
            || text.contains("&tl=")
            || text.contains("/acquire?ky=")
    };
    let file = FILE.replace("strict", "lenient");
    try_mutants(&file, STEPS, |it| is_request(it) && !is_invisible(it));
}

#[test]
#[ignore = "long"]
fn each_mistake_about_a_client_program_is_named() {
    try_mutants(LINES, "", |it| it.key.starts_with("client"));
}
