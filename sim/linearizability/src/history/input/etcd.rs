//! Projects the `operations.json` files of etcd's robustness tests onto one register per key.
//!
//! The field names are those of `tests/robustness/model` in etcd-io/etcd. A request becomes one
//! register operation for each key that it touches, all with the request's interval. Any
//! linearization of the requests is also one of the projection, so a violation found here is real.
//! The reverse does not hold: see [`LIMITS`].

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use serde::Deserialize;

use crate::history::input::edn::Edn;
use crate::history::input::event::{Event, Kind};
use crate::history::input::function::Function;
use crate::history::input::json::Object;
use crate::history::input::line_error::ParseError;
use crate::history::input::porcupine::Interval;
use crate::history::input::time::Timestamp;

/// The warning that accompanies every etcd history.
pub const LIMITS: &str = "etcd requests are checked key by key. Not checked: revision numbers, \
    atomicity across keys, reads at an old revision, compaction, and that a revoked lease deletes \
    its keys";

#[derive(Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
enum RequestType {
    Range,
    Txn,
    LeaseGrant,
    LeaseRevoke,
    Defragment,
    Compact,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Request {
    r#type: RequestType,
    range: Option<Range>,
    txn: Option<Txn>,
    lease_revoke: Option<Lease>,
}

#[derive(Deserialize)]
struct Lease {
    #[serde(rename = "LeaseID")]
    id: i64,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "PascalCase", default)]
struct Range {
    start: String,
    end: String,
    limit: usize,
    keys_only: bool,
    revision: i64,
}

/// Go writes an empty slice as `null`.
type Slice<T> = Option<Vec<T>>;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Txn {
    conditions: Slice<Condition>,
    operations_on_success: Slice<Step>,
    operations_on_failure: Slice<Step>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "PascalCase", default)]
struct Condition {
    key: String,
    expected_revision: i64,
    expected_version: i64,
}

#[derive(Deserialize)]
#[serde(tag = "Type", rename_all_fields = "PascalCase")]
enum Step {
    #[serde(rename = "range-operation")]
    Range { range: Range },
    #[serde(rename = "put-operation")]
    Put { put: KeyValue },
    #[serde(rename = "delete-operation")]
    Delete { delete: KeyValue },
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct KeyValue {
    key: String,
    #[serde(default)]
    value: Value,
    #[serde(default)]
    mod_revision: i64,
    #[serde(default, rename = "LeaseID")]
    lease: i64,
}

/// A short value, or the hash of a long one.
#[derive(Deserialize, Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "PascalCase", default)]
struct Value {
    value: String,
    hash: u32,
}

impl Value {
    /// From this length on, a response holds the FNV-1a hash, while a request may hold the value.
    const HASHED_FROM_BYTES: usize = 20;

    fn canonical(&self) -> Self {
        if self.value.len() < Self::HASHED_FROM_BYTES {
            return self.clone();
        }
        let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(16_777_619);
        Self {
            value: String::new(),
            hash: self.value.bytes().fold(2_166_136_261, mix),
        }
    }

    fn edn(&self) -> Edn {
        match self.canonical() {
            Self { value, hash: 0 } => Edn::Text(value),
            Self { hash, .. } => Edn::Other(format!("{{\"hash\":{hash}}}")),
        }
    }
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "PascalCase", default)]
struct Response {
    txn: Option<TxnResponse>,
    range: Option<StepResult>,
    revision: i64,
    error: Option<String>,
    client_error: String,
    #[serde(alias = "PartialResponse")]
    persisted: bool,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "PascalCase", default)]
struct TxnResponse {
    failure: bool,
    results: Slice<StepResult>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "PascalCase", default)]
struct StepResult {
    #[serde(rename = "KVs")]
    found: Slice<KeyValue>,
    deleted: Option<i64>,
}

fn items<T>(slice: &Slice<T>) -> &[T] {
    slice.as_deref().unwrap_or_default()
}

/// One request with its response. A range request is stored as a transaction of one step.
pub struct EtcdOperation {
    /// Its return is `None` if the outcome is unknown.
    interval: Interval,
    conditions: Vec<Condition>,
    /// The steps that ran. If the outcome is unknown, the steps of the success branch.
    steps: Vec<Step>,
    /// The steps of the failure branch, if the outcome is unknown.
    other_steps: Vec<Step>,
    condition_failed: bool,
    results: Vec<StepResult>,
    revision: i64,
    revoked_lease: Option<i64>,
}

impl EtcdOperation {
    /// Whether `object` holds an etcd request.
    pub fn is_in(object: &Object<'_>) -> bool {
        let Some(Ok(input)) = object.find(&["input"]).map(Object::parse) else {
            return false;
        };
        let parts = [
            "txn",
            "range",
            "leasegrant",
            "leaserevoke",
            "defragment",
            "compact",
        ];
        input.find(&["type"]).is_some() && input.find(&parts).is_some()
    }

    /// Parses the request and the response in `object`.
    pub fn parse(mut interval: Interval, object: &Object<'_>) -> Result<Self, ParseError> {
        let request: Request = serde_json::from_str(object.find(&["input"]).unwrap_or("null"))
            .map_err(|error| ParseError::EtcdJson("request", error))?;
        let output = object.find(&["output"]);
        let response: Response =
            serde_json::from_str(output.ok_or(ParseError::MissingField("Output"))?)
                .map_err(|error| ParseError::EtcdJson("response", error))?;
        let failed = response.error.is_some_and(|error| !error.is_empty());
        if failed || response.persisted || !response.client_error.is_empty() {
            interval.ret = None;
        }
        let is_known = interval.ret.is_some();
        let mut operation = Self {
            interval,
            conditions: Vec::new(),
            steps: Vec::new(),
            other_steps: Vec::new(),
            condition_failed: false,
            results: Vec::new(),
            revision: response.revision,
            revoked_lease: request.lease_revoke.map(|lease| lease.id),
        };
        match request.r#type {
            RequestType::Range => {
                let range = request.range.ok_or(ParseError::EtcdMissingPart("Range"))?;
                operation.steps.push(Step::Range { range });
                operation.results.extend(response.range);
            }
            RequestType::Txn => {
                let txn = request.txn.ok_or(ParseError::EtcdMissingPart("Txn"))?;
                let outcome = response.txn.filter(|_| is_known).unwrap_or_default();
                operation.conditions = txn.conditions.unwrap_or_default();
                operation.steps = txn.operations_on_success.unwrap_or_default();
                operation.other_steps = txn.operations_on_failure.unwrap_or_default();
                if outcome.failure {
                    std::mem::swap(&mut operation.steps, &mut operation.other_steps);
                }
                operation.condition_failed = outcome.failure;
                operation.results = outcome.results.unwrap_or_default();
            }
            _ => {}
        }
        if !is_known {
            operation.results.clear();
            return Ok(operation);
        }
        operation.other_steps.clear();
        let has_no_result =
            |(at, step)| matches!(step, &Step::Range { .. }) && at >= operation.results.len();
        if operation.steps.iter().enumerate().any(has_no_result) {
            return Err(ParseError::EtcdNoResult);
        }
        Ok(operation)
    }

    fn puts(&self) -> impl Iterator<Item = &KeyValue> {
        self.steps
            .iter()
            .chain(&self.other_steps)
            .filter_map(|step| match step {
                Step::Put { put } => Some(put),
                _ => None,
            })
    }

    /// The keys and values that range steps returned, except for those that asked for keys only.
    fn values_read(&self) -> impl Iterator<Item = &KeyValue> {
        let steps = self.steps.iter().zip(&self.results);
        steps
            .filter(|(step, _)| matches!(step, Step::Range { range } if !range.keys_only))
            .flat_map(|(_, result)| items(&result.found))
    }
}

/// The facts about one key that are collected from the whole history.
#[derive(Default)]
struct KeyFacts {
    /// The value at each mod revision; `None` if responses disagree.
    values: BTreeMap<i64, Option<Value>>,
    /// How many requests may have put each value.
    puts: BTreeMap<Value, usize>,
    /// The earliest call of a request that may have put the key.
    first_put: Option<i128>,
    /// Whether a response shows that the key existed.
    existed: bool,
}

impl KeyFacts {
    fn saw(&mut self, revision: i64, value: &Value) {
        self.existed = true;
        let value = value.canonical();
        let known = self
            .values
            .entry(revision)
            .or_insert_with(|| Some(value.clone()));
        known.take_if(|known| *known != value || revision <= 0);
    }
}

/// Turns etcd requests into register operations.
pub struct Projection<'a> {
    keys: BTreeMap<&'a str, KeyFacts>,
    leased_keys: BTreeMap<i64, BTreeSet<&'a str>>,
}

impl<'a> Projection<'a> {
    /// Indexes all requests of a history.
    pub fn new(operations: &'a [EtcdOperation]) -> Self {
        let mut keys: BTreeMap<&str, KeyFacts> = BTreeMap::new();
        let mut leased_keys: BTreeMap<i64, BTreeSet<&str>> = BTreeMap::new();
        for operation in operations {
            for put in operation.puts() {
                let facts = keys.entry(&put.key).or_default();
                *facts.puts.entry(put.value.canonical()).or_default() += 1;
                facts.first_put = facts
                    .first_put
                    .into_iter()
                    .chain(operation.interval.call.ticks())
                    .min();
                if operation.interval.ret.is_some() {
                    facts.saw(operation.revision, &put.value);
                }
                if put.lease != 0 {
                    leased_keys.entry(put.lease).or_default().insert(&put.key);
                }
            }
            for read in operation.values_read() {
                keys.entry(&read.key)
                    .or_default()
                    .saw(read.mod_revision, &read.value);
            }
        }
        Self { keys, leased_keys }
    }

    fn value_at(&self, key: &str, revision: i64) -> Option<&Value> {
        self.keys.get(key)?.values.get(&revision)?.as_ref()
    }

    /// The value that a key has whenever `condition` holds, if that is known.
    fn expected(&self, condition: &Condition) -> Option<Edn> {
        match (condition.expected_version, condition.expected_revision) {
            (0, 0) => Some(Edn::Nil),
            (0, revision) => self.value_at(&condition.key, revision).map(Value::edn),
            _ => None,
        }
    }

    /// Whether a key can have the [`expected`](Self::expected) value only while `condition` holds.
    fn is_equivalent(&self, condition: &Condition) -> bool {
        let value = self.value_at(&condition.key, condition.expected_revision);
        value.is_none_or(|value| self.keys[&*condition.key].puts.get(value) == Some(&1))
    }

    /// The register operations of one request, each as an invocation and a completion.
    pub fn events(&self, operation: &EtcdOperation) -> Vec<[Event; 2]> {
        let mut out = Output {
            interval: &operation.interval,
            events: Vec::new(),
        };
        let kind = if operation.interval.ret.is_some() {
            Kind::Ok
        } else {
            Kind::Info
        };
        let mut held: Vec<(&str, Edn)> = Vec::new();
        match &operation.conditions[..] {
            conditions if !operation.condition_failed => held.extend(
                conditions
                    .iter()
                    .filter_map(|condition| Some((&*condition.key, self.expected(condition)?))),
            ),
            // Of several conditions, it is not known which one failed.
            [condition] if self.is_equivalent(condition) => {
                if let Some(expected) = self.expected(condition) {
                    out.differs(&condition.key, expected);
                }
            }
            _ => {}
        }
        for (at, step) in operation.steps.iter().enumerate() {
            let result = operation.results.get(at);
            let (key, new) = match step {
                Step::Range { range } => {
                    if let Some(result) = result.filter(|_| range.revision == 0) {
                        self.range(range, items(&result.found), &mut out);
                    }
                    continue;
                }
                Step::Put { put } => (&*put.key, put.value.edn()),
                Step::Delete { delete } => (&*delete.key, Edn::Nil),
            };
            let deleted = result
                .and_then(|result| result.deleted)
                .filter(|_| new == Edn::Nil);
            if deleted == Some(0) {
                out.read(key, Edn::Nil);
            } else if let Some(at) = held.iter().position(|(held, _)| *held == key) {
                let pair = Edn::List(vec![held.swap_remove(at).1, new]);
                out.push(key, Function::Cas, Some(pair), kind);
            } else {
                if deleted.is_some() {
                    out.differs(key, Edn::Nil);
                }
                out.write(key, new, kind);
            }
        }
        if kind == Kind::Ok {
            for (key, value) in held {
                out.read(key, value);
            }
        }
        for step in &operation.other_steps {
            match step {
                Step::Range { .. } => {}
                Step::Put { put } => out.write(&put.key, put.value.edn(), Kind::Info),
                Step::Delete { delete } => out.write(&delete.key, Edn::Nil, Kind::Info),
            }
        }
        // A later put may have detached a key from the lease, so each deletion is only possible.
        let revoked = operation
            .revoked_lease
            .and_then(|lease| self.leased_keys.get(&lease));
        for key in revoked.into_iter().flatten() {
            out.write(key, Edn::Nil, Kind::Info);
        }
        out.events
    }

    /// Reads every key that a range returned, and nil for every key that it left out.
    fn range(&self, range: &Range, found: &[KeyValue], out: &mut Output<'_>) {
        for item in found {
            let value = if range.keys_only {
                self.value_at(&item.key, item.mod_revision)
            } else {
                Some(&item.value)
            };
            match value {
                Some(value) => out.read(&item.key, value.edn()),
                None => out.differs(&item.key, Edn::Nil),
            }
        }
        if range.end.is_empty() {
            if found.is_empty() {
                out.read(&range.start, Edn::Nil);
            }
            return;
        }
        let mut returned = BTreeSet::new();
        returned.extend(found.iter().map(|item| &*item.key));
        let last = returned
            .last()
            .filter(|_| range.limit > 0 && found.len() >= range.limit);
        let from_start = self
            .keys
            .range::<str, _>((Bound::Included(&*range.start), Bound::Unbounded));
        // An end of "\0" means that there is no upper bound.
        let covered = from_start.take_while(|(key, _)| {
            (range.end == "\0" || **key < &*range.end) && last.is_none_or(|last| *key < last)
        });
        let end = out.interval.ret.and_then(Timestamp::ticks);
        for (key, facts) in covered {
            // The absence of a key is uninformative if no put of it can have taken effect yet.
            if facts.existed && facts.first_put <= end && !returned.contains(key) {
                out.read(key, Edn::Nil);
            }
        }
    }
}

/// The register operations of one request.
struct Output<'a> {
    interval: &'a Interval,
    events: Vec<[Event; 2]>,
}

impl Output<'_> {
    fn push(&mut self, key: &str, function: Function, value: Option<Edn>, kind: Kind) {
        let Interval {
            line,
            client,
            call,
            ret,
        } = self.interval;
        let invocation = Event {
            key: Some(Edn::Text(key.into())),
            value,
            time: *call,
            ..Event::new(*line, client.clone(), Kind::Invoke, function)
        };
        let completion = Event {
            kind,
            time: ret.unwrap_or(Timestamp::Missing),
            mismatch: Some(kind == Kind::Fail),
            ..invocation.clone()
        };
        self.events.push([invocation, completion]);
    }

    fn read(&mut self, key: &str, value: Edn) {
        self.push(key, Function::Read, Some(value), Kind::Ok);
    }

    fn write(&mut self, key: &str, value: Edn, kind: Kind) {
        match value {
            Edn::Nil => self.push(key, Function::Delete, None, kind),
            value => self.push(key, Function::Write, Some(value), kind),
        }
    }

    /// Records that the key did not hold `value`, as a failed cas.
    fn differs(&mut self, key: &str, value: Edn) {
        self.push(
            key,
            Function::Cas,
            Some(Edn::List(vec![value.clone(), value])),
            Kind::Fail,
        );
    }
}
