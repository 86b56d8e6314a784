//! An empty or mistyped value of any key of a scenario is reported with that key, or changes no run.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use synod_core::known_names::names;
use synod_scenario::load::parse_all;
use synod_scenario::plan::Plan;
use synod_scenario::plan::draw::draw;
use synod_sweep::scenario_source::warnings_of;
use toml::Value;

/// The paths that take any text, so that no slip can be recognised. A sweep reports a fault whose pattern
/// matches no file as a step without effect.
const FREE_TEXT: [&str; 6] = [
    "files",
    "repro.scenario",
    "invoke.key",
    "invoke.value",
    "invoke.old",
    "invoke.new",
];

/// The other paths whose empty value has a documented meaning.
const MAY_BE_EMPTY: [&str; 5] = [
    "when.file",
    "strikes.keep",
    "checks.milestones",
    "workload.idle",
    "learners",
];

/// Returns the errors and warnings of a scenario, and its first plans if it is valid.
fn load(scenario: &Value) -> (BTreeSet<String>, Vec<Plan>) {
    let text = toml::to_string(scenario).expect("a table can be serialized");
    match parse_all("s", &text, &[], &names()) {
        Err(error) => ([error.render(false)].into(), Vec::new()),
        Ok(all) => {
            let warnings = all
                .iter()
                .flat_map(|it| warnings_of(&Default::default(), it));
            let plans = all
                .iter()
                .flat_map(|it| (0..3).map(|seed| draw(&it.scenario, seed)));
            (
                warnings.map(|it| it.render(false)).collect(),
                plans.collect(),
            )
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Slip {
    Empty,
    Misspelt,
    OtherType,
}

impl Slip {
    fn of(self, value: &Value) -> Option<Value> {
        Some(match (self, value) {
            (Self::Empty, Value::Array(_)) => Value::Array(Vec::new()),
            (Self::Empty, _) => "".into(),
            (Self::Misspelt, Value::String(text)) => format!("{text}q").into(),
            (Self::Misspelt, Value::Array(list)) => vec![self.of(list.first()?)?].into(),
            (Self::Misspelt, _) => return None,
            (Self::OtherType, Value::Boolean(_)) => 1.5.into(),
            (Self::OtherType, _) => true.into(),
        })
    }
}

/// Returns the keys that lead to each value in `value`, with a copy of `value` that has `slip` there.
fn variants(value: &Value, slip: Slip) -> Vec<(Vec<String>, Value)> {
    let mut all = Vec::new();
    match value {
        Value::Table(table) => {
            for (key, inner) in table {
                for (mut keys, changed) in variants(inner, slip) {
                    let mut table = table.clone();
                    table.insert(key.clone(), changed);
                    keys.insert(0, key.clone());
                    all.push((keys, table.into()));
                }
            }
        }
        Value::Array(list) if list.iter().any(Value::is_table) => {
            for (index, inner) in list.iter().enumerate() {
                for (keys, changed) in variants(inner, slip) {
                    let mut list = list.clone();
                    list[index] = changed;
                    all.push((keys, list.into()));
                }
            }
        }
        _ => all.extend(slip.of(value).map(|it| (Vec::new(), it))),
    }
    all
}

/// The scenarios of the releases together use every key.
#[test]
fn a_slip_in_any_key_is_named_or_changes_nothing() {
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    let folders = fs::read_dir(releases)
        .unwrap()
        .map(|it| it.unwrap().path().join("scenarios"));
    let files = folders
        .flat_map(fs::read_dir)
        .flatten()
        .map(|it| it.unwrap().path());
    let (mut tried, mut silent) = (BTreeSet::new(), Vec::new());
    for file in BTreeSet::from_iter(files) {
        let scenario: Value = toml::from_str(&fs::read_to_string(file).unwrap()).unwrap();
        let (known, plans) = load(&scenario);
        // A file that extends another needs its folder.
        if plans.is_empty() {
            continue;
        }
        for slip in [Slip::Empty, Slip::Misspelt, Slip::OtherType] {
            for (keys, changed) in variants(&scenario, slip) {
                let path = keys.join(".");
                let is_among = |ends: &[&str]| ends.iter().any(|end| path.ends_with(end));
                let is_legal = match slip {
                    Slip::Empty => is_among(&FREE_TEXT) || is_among(&MAY_BE_EMPTY),
                    Slip::Misspelt => is_among(&FREE_TEXT),
                    Slip::OtherType => false,
                };
                if is_legal || !tried.insert((path.clone(), slip)) {
                    continue;
                }
                let (problems, new_plans) = load(&changed);
                let mut problems = problems.difference(&known);
                if new_plans != plans && !problems.any(|it| keys.iter().any(|key| it.contains(key)))
                {
                    silent.push(format!("{slip:?} {path}"));
                }
            }
        }
    }
    assert!(tried.len() > 500, "only {} slips were tried", tried.len());
    assert_eq!(silent, [""; 0]);
}
