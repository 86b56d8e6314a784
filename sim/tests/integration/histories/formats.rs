//! Renders generated runs of every model in every format, and requires one verdict per run.

use std::collections::{BTreeMap, BTreeSet};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};
use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::check::Verdict;
use synod_linearizability::checker::models::check_model;
use synod_linearizability::history::input::{BuiltinModel, HistoryReader, Nil, ReadOptions};

#[derive(Clone)]
struct Operation {
    process: u64,
    key: Option<u64>,
    f: &'static str,
    argument: Value,
    result: Value,
    /// `ok`, `fail` or `info`.
    kind: &'static str,
    error: Option<&'static str>,
    call: u64,
    ret: u64,
}

/// The state of one object of any model.
#[derive(Default, Clone)]
struct State {
    registers: [Value; 2],
    items: Vec<u64>,
    sum: u64,
}

impl State {
    /// Draws an operation and applies it. Returns its function, argument and result; the result is
    /// `None` if a comparison failed.
    fn step(
        &mut self,
        data_type: BuiltinModel,
        kind: u64,
        number: u64,
    ) -> (&'static str, Value, Option<Value>) {
        let (n, null) = (json!(number), Value::Null);
        let register = &mut self.registers[0];
        match (data_type, kind) {
            (BuiltinModel::Register | BuiltinModel::KeyValue, 0) => {
                *register = n.clone();
                ("write", n.clone(), Some(n))
            }
            (BuiltinModel::Register | BuiltinModel::KeyValue, 1) => {
                let pair = json!([number, number + 1]);
                let swapped = (*register == n).then(|| *register = pair[1].clone());
                ("cas", pair.clone(), swapped.map(|()| pair))
            }
            (BuiltinModel::Register | BuiltinModel::KeyValue, _) => {
                ("read", null, Some(register.clone()))
            }
            (BuiltinModel::Mutex, _) => {
                let (f, from) = [("acquire", 0), ("release", 1)][usize::from(kind % 2 == 1)];
                (
                    f,
                    null,
                    (self.sum == from)
                        .then(|| self.sum = 1 - from)
                        .map(|()| Value::Null),
                )
            }
            (BuiltinModel::Set, 0) => {
                self.items.push(number);
                ("add", n.clone(), Some(n))
            }
            (BuiltinModel::Set, 1) => {
                self.items.retain(|item| *item != number);
                ("remove", n.clone(), Some(n))
            }
            (BuiltinModel::Set, 2) => ("contains", n, Some(json!(self.items.contains(&number)))),
            (BuiltinModel::Set, _) => ("read", null, Some(json!(BTreeSet::from_iter(&self.items)))),
            (BuiltinModel::Queue, 0 | 1) => {
                self.items.push(number);
                ("enqueue", n.clone(), Some(n))
            }
            (BuiltinModel::Queue, 2) => {
                let front = (!self.items.is_empty()).then(|| self.items.remove(0));
                ("dequeue", null, Some(json!(front)))
            }
            (BuiltinModel::Queue, _) => {
                ("drain", null, Some(json!(std::mem::take(&mut self.items))))
            }
            (BuiltinModel::Counter, 0 | 1) => {
                self.sum += number;
                ("add", n.clone(), Some(n))
            }
            (BuiltinModel::Counter, _) => ("read", null, Some(json!(self.sum))),
            (BuiltinModel::MultiRegister, _) => {
                let written = usize::from(kind % 2 == 1);
                self.registers[written] = n;
                let txn = |read: &Value| json!([["w", written, number], ["r", 1 - written, read]]);
                ("txn", txn(&null), Some(txn(&self.registers[1 - written])))
            }
        }
    }
}

/// Generates a run with overlapping operations, failures and timeouts. A faulty run loses updates.
fn generate(data_type: BuiltinModel, is_keyed: bool, is_faulty: bool, seed: u64) -> Vec<Operation> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut below = |bound: u64| rng.next_u64() % bound;
    let mut states: BTreeMap<Option<u64>, State> = BTreeMap::new();
    let mut processes = [0, 1, 2];
    let mut run = Vec::new();
    for at in 0..24u8 {
        let key = is_keyed.then(|| 7 + below(2));
        let state = states.entry(key).or_default();
        let before = state.clone();
        // Start with a fixed-shape operation, from which the reader can infer `[key value]` tuples.
        let (f, argument, result) =
            state.step(data_type, if at == 0 { 3 } else { below(4) }, below(3));
        let (kind, error) = match below(10) {
            0 => ("fail", Some("no-leader")),
            1 => ("info", Some("timeout")),
            _ if result.is_none() => ("fail", None),
            _ => ("ok", None),
        };
        let is_lost = is_faulty && below(3) == 0;
        if is_lost || kind == "fail" || kind == "info" && below(2) == 0 {
            *state = before;
        }
        let process = &mut processes[usize::from(at % 3)];
        // Each operation takes effect at `point`. All times differ.
        let point = 100 + u64::from(at) * 10;
        run.push(Operation {
            process: *process,
            key,
            f,
            result: result
                .filter(|_| kind == "ok")
                .unwrap_or_else(|| argument.clone()),
            argument,
            kind,
            error,
            call: point - [1, 12][usize::from(below(2) == 0)],
            ret: point + [1, 12][usize::from(below(2) == 0)],
        });
        *process += if kind == "info" { 3 } else { 0 };
    }
    run
}

/// Returns the events of a run as Jepsen operation maps, in time order.
fn events(run: &[Operation]) -> Vec<Value> {
    let mut events = BTreeMap::new();
    for operation in run {
        for (time, kind, value, error) in [
            (operation.call, "invoke", &operation.argument, None),
            (
                operation.ret,
                operation.kind,
                &operation.result,
                operation.error,
            ),
        ] {
            let value = operation
                .key
                .map_or_else(|| value.clone(), |key| json!([key, value]));
            let event = json!({
                "process": operation.process, "type": kind, "f": operation.f, "value": value,
                "time": time, "error": error,
            });
            assert!(events.insert(time, event).is_none());
        }
    }
    events.into_values().collect()
}

fn edn(value: &Value) -> String {
    let joined = |parts: Vec<String>, separator| parts.join(separator);
    match value {
        Value::Null => "nil".into(),
        Value::String(name) => format!(":{name}"),
        Value::Array(items) => format!("[{}]", joined(items.iter().map(edn).collect(), " ")),
        Value::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(name, value)| format!(":{name} {}", edn(value)));
            format!("{{{}}}", joined(fields.collect(), ", "))
        }
        other => other.to_string(),
    }
}

fn columns(event: &Value) -> String {
    let names = ["process", "type", "f", "value", "error"];
    let count = if event["error"].is_null() { 4 } else { 5 };
    names.map(|name| edn(&event[name]))[..count].join("\t")
}

/// Renders a run in each format that writes keys as `[key value]` tuples.
fn jepsen_formats(run: &[Operation]) -> Vec<(&'static str, Vec<u8>)> {
    let events = events(run);
    let lines = |render: &dyn Fn(&Value) -> String| -> String {
        events.iter().map(|event| render(event) + "\n").collect()
    };
    let with = |event: &Value, name: &str, value: Value| {
        let mut event = event.clone();
        event[name] = value;
        event
    };
    let time = |event: &Value| event["time"].as_u64().expect("a time");
    let iso = |event: &Value| format!("2024-03-01T10:00:00.{:03}+01:00", time(event));
    let float = |event: &Value| {
        format!("1709287200.{:03}", time(event))
            .parse()
            .expect("a number")
    };
    let log = lines(&|event| format!("INFO\t[jepsen worker 1] jepsen.util: {}", columns(event)));
    let texts = [
        ("history.edn", lines(&edn)),
        (
            "EDN vector of records",
            format!(
                "[{}]",
                lines(&|event| format!("#jepsen.history.Op{}", edn(event)))
            ),
        ),
        (
            "EDN without times",
            lines(&|event| edn(&with(event, "time", json!(-1)))),
        ),
        ("history.txt", lines(&columns)),
        (
            "history.txt with spaces and CR",
            lines(&columns).replace('\t', " ").replace('\n', "\r"),
        ),
        (
            "coloured console log",
            lines(&|event| format!("\x1b[32mINFO  jepsen.util - {}\x1b[0m", columns(event))),
        ),
        ("jepsen.log", log.clone()),
        ("JSON lines", lines(&Value::to_string)),
        ("JSON array", json!(events).to_string()),
        (
            "indented JSON in a wrapper",
            format!("{:#}", json!({"history": events})),
        ),
        (
            "JSON with dates",
            lines(&|event| with(event, "time", iso(event).into()).to_string()),
        ),
        (
            "JSON with float times",
            lines(&|event| with(event, "time", float(event)).to_string()),
        ),
        (
            "JSON with names",
            lines(&|event| {
                with(event, "process", format!("c{}", event["process"]).into()).to_string()
            }),
        ),
    ];
    let mut formats = texts.map(|(name, text)| (name, text.into_bytes())).to_vec();
    formats.push((
        "UTF-16",
        format!("\u{feff}{log}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect(),
    ));
    formats
}

/// Renders a run in each format that has a separate field for the key.
fn keyed_formats(run: &[Operation]) -> Vec<(&'static str, Vec<u8>)> {
    let mut events = events(run);
    for event in events.iter_mut().filter(|_| run[0].key.is_some()) {
        event["key"] = event["value"][0].take();
        event["value"] = event["value"][1].take();
    }
    // Porcupine has no definite failure, so such operations are left out.
    let porcupine = run
        .iter()
        .rev()
        .filter(|operation| operation.error != Some("no-leader"))
        .map(|operation| {
            let input =
                json!({"Op": operation.f, "Key": operation.key, "Value": operation.argument});
            let mut output = json!({"Value": operation.result, "Error": operation.error});
            if operation.kind == "fail" {
                output["Ok"] = false.into();
            }
            json!({
                "ClientId": operation.process, "Input": input, "Call": operation.call,
                "Output": output, "Return": operation.ret,
            })
        });
    vec![
        ("JSON with keys", json!(events).to_string().into_bytes()),
        ("EDN with keys", edn(&json!(events)).into_bytes()),
        (
            "Porcupine",
            porcupine
                .map(|operation| format!("{operation:#}\n"))
                .collect::<String>()
                .into_bytes(),
        ),
    ]
}

fn is_linearizable(options: &ReadOptions, name: &str, bytes: &[u8]) -> bool {
    let mut reader = HistoryReader::new(options.clone());
    let loaded = reader.read(bytes).and_then(|()| reader.finish());
    let loaded = loaded
        .unwrap_or_else(|error| panic!("{name}: {error}\n{}", String::from_utf8_lossy(bytes)));
    match check_model(&loaded.history, loaded.data_type, Budget::default())
        .0
        .verdict
    {
        Verdict::Unknown { .. } => panic!("{name}: no verdict"),
        verdict => verdict == Verdict::Linearizable,
    }
}

#[test]
#[ignore = "long"]
fn run_has_the_same_verdict_in_every_format() {
    for &data_type in BuiltinModel::ALL {
        for is_keyed in [true, false] {
            if data_type == BuiltinModel::KeyValue && !is_keyed {
                continue;
            }
            let mut violations = 0;
            for seed in 0..40 {
                let is_faulty = seed % 2 == 1;
                let run = generate(data_type, is_keyed, is_faulty, seed);
                let mut options = ReadOptions::new(data_type);
                let mut formats = jepsen_formats(&run);
                // A `key` field is an error in the register model. Tuples select Knossos' reading
                // of nil, so a comparison with `key` fields has to fix that convention.
                if !is_keyed || data_type != BuiltinModel::Register && seed % 4 < 2 {
                    formats.extend(keyed_formats(&run));
                    options.wanted.nil = is_keyed.then_some(Nil::Absent);
                }
                let verdicts: Vec<(&str, bool)> = formats
                    .iter()
                    .map(|(name, bytes)| (*name, is_linearizable(&options, name, bytes)))
                    .collect();
                let expected = verdicts[0].1 || !is_faulty;
                assert!(
                    verdicts.iter().all(|(_, verdict)| *verdict == expected),
                    "{data_type:?}, seed {seed}: {verdicts:?}\n{}",
                    String::from_utf8_lossy(&formats[0].1)
                );
                violations += usize::from(!expected);
            }
            assert!(
                violations > 0,
                "{data_type:?}, keyed: {is_keyed}: no fault was caught"
            );
        }
    }
}
