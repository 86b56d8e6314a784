//! Tests `check-history` on the report format of etcd's robustness tests.

use std::fs;

use serde_json::{Value, json};

use super::command::{CommandOutput, check, check_path};

type Exchange = (Value, Value);

fn put_step(key: &str, value: &str, lease: u64) -> Value {
    json!({"Type": "put-operation", "Put": {"Key": key, "Value": {"Value": value}, "LeaseID": lease}})
}

fn txn(conditions: Value, steps: Value, failure: bool, results: Value, revision: u64) -> Exchange {
    let txn = json!({"Conditions": conditions, "OperationsOnSuccess": steps, "OperationsOnFailure": null});
    let response =
        json!({"Txn": {"Failure": failure, "Results": results}, "Revision": revision, "Error": ""});
    (json!({"Type": "txn", "Range": null, "Txn": txn}), response)
}

fn put(key: &str, value: &str, revision: u64) -> Exchange {
    txn(
        Value::Null,
        json!([put_step(key, value, 0)]),
        false,
        json!([{}]),
        revision,
    )
}

fn put_if(expected: u64, value: &str, failure: bool, revision: u64) -> Exchange {
    let conditions = json!([{"Key": "a", "ExpectedRevision": expected}]);
    txn(
        conditions,
        json!([put_step("a", value, 0)]),
        failure,
        json!([]),
        revision,
    )
}

fn delete(deleted: u64) -> Exchange {
    let step = json!({"Type": "delete-operation", "Delete": {"Key": "a"}});
    txn(
        Value::Null,
        json!([step]),
        false,
        json!([{"Deleted": deleted}]),
        9,
    )
}

fn range(options: Value, found: &[(&str, &str, u64)]) -> Exchange {
    let item = |&(key, value, revision)| json!({"Key": key, "Value": {"Value": value}, "ModRevision": revision});
    let found: Vec<Value> = found.iter().map(item).collect();
    (
        json!({"Type": "range", "Range": options}),
        json!({"Range": {"KVs": found}, "Revision": 9}),
    )
}

fn get(found: &[(&str, &str, u64)]) -> Exchange {
    range(json!({"Start": "a"}), found)
}

fn timed_out((request, _): Exchange) -> Exchange {
    (
        request,
        json!({"Txn": null, "Error": "context deadline exceeded"}),
    )
}

fn render(at: usize, (input, output): &Exchange) -> String {
    let operation = json!({"ClientId": at, "Input": input, "Call": 2 * at + 1, "Output": output, "Return": 2 * at + 2});
    format!("{operation:#}\n")
}

/// Checks requests that run one after another.
fn sequence(exchanges: &[Exchange]) -> CommandOutput {
    check(
        exchanges
            .iter()
            .enumerate()
            .map(|(at, exchange)| render(at, exchange))
            .collect::<String>(),
        "kv",
    )
}

#[test]
fn stale_and_lost_puts_are_found() {
    let [one, two] = [put("a", "1", 2), put("a", "2", 3)];
    sequence(&[one.clone(), two.clone(), get(&[("a", "2", 3)])]).assert(0, &["key by key"]);
    sequence(&[one.clone(), two.clone(), get(&[("a", "1", 2)])]).assert(1, &[]);
    sequence(&[one.clone(), get(&[])]).assert(1, &[]);
    let old = range(json!({"Start": "a", "Revision": 2}), &[("a", "1", 2)]);
    sequence(&[one, two, old]).assert(0, &[]);
}

#[test]
fn request_with_an_error_may_take_effect_later() {
    sequence(&[timed_out(put("a", "1", 0)), get(&[]), get(&[("a", "1", 2)])]).assert(0, &[]);
    sequence(&[timed_out(put("a", "1", 0)), get(&[("a", "1", 2)]), get(&[])]).assert(1, &[]);
    sequence(&[timed_out(put("a", "1", 0))]).assert(4, &[]);
}

#[test]
fn conditions_on_revisions_are_checked() {
    let start = [put_if(0, "1", false, 2), put_if(2, "2", false, 3)];
    for (expected, failure, status) in [
        (3, false, 0),
        (2, true, 0),
        (0, true, 0),
        (2, false, 1),
        (3, true, 1),
        (0, false, 1),
    ] {
        sequence(&[&start[..], &[put_if(expected, "3", failure, 4)]].concat()).assert(status, &[]);
    }
    // The value is unchanged, but its revision is not.
    sequence(&[put("a", "1", 2), put("a", "1", 3), put_if(2, "3", true, 3)]).assert(0, &[]);
}

#[test]
fn list_omits_only_missing_keys_and_those_past_its_limit() {
    let list = |options: Value, found| {
        sequence(&[put("a", "1", 2), put("b", "2", 3), range(options, found)])
    };
    list(json!({"Start": "a", "End": "c"}), &[("a", "1", 2)]).assert(1, &["on key \"b\""]);
    list(json!({"Start": "a", "End": "\0"}), &[("a", "1", 2)]).assert(1, &[]);
    list(json!({"Start": "a", "End": "b"}), &[("a", "1", 2)]).assert(0, &[]);
    list(
        json!({"Start": "a", "End": "c", "Limit": 1}),
        &[("a", "1", 2)],
    )
    .assert(0, &[]);
    list(
        json!({"Start": "a", "End": "c", "Limit": 1}),
        &[("b", "2", 3)],
    )
    .assert(1, &[]);
    list(
        json!({"Start": "a", "End": "c", "KeysOnly": true}),
        &[("a", "", 2), ("b", "", 3)],
    )
    .assert(0, &[]);
}

#[test]
fn deletes_and_revoked_leases_remove_keys() {
    sequence(&[put("a", "1", 2), delete(1), delete(0), get(&[])]).assert(0, &[]);
    sequence(&[put("a", "1", 2), delete(0)]).assert(1, &[]);
    sequence(&[put("a", "1", 2), delete(1), delete(1)]).assert(1, &[]);
    let leased = txn(
        Value::Null,
        json!([put_step("a", "1", 5)]),
        false,
        json!([{}]),
        2,
    );
    let revoke = |id| {
        (
            json!({"Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": id}}),
            json!({"Revision": 3}),
        )
    };
    sequence(&[leased.clone(), revoke(5), get(&[])]).assert(0, &[]);
    sequence(&[leased, revoke(6), get(&[])]).assert(1, &[]);
}

#[test]
fn long_value_equals_its_hash() {
    let read = |hash: u32| {
        let (request, mut response) = get(&[("a", "", 2)]);
        response["Range"]["KVs"][0]["Value"] = json!({"Hash": hash});
        sequence(&[
            put("a", "The quick brown fox jumps over the lazy dog", 2),
            (request, response),
        ])
    };
    read(0x048f_ff90).assert(0, &[]);
    read(0x048f_ff91).assert(1, &[]);
}

#[test]
fn report_folder_is_one_history() {
    let report = tempfile::tempdir().expect("a folder can be created");
    let write = |client: usize, text: String| {
        let folder = report.path().join(format!("client-{client}"));
        fs::create_dir_all(&folder).expect("the folder can be created");
        fs::write(folder.join("operations.json"), text).expect("the path is writable");
        folder.join("operations.json")
    };
    write(0, render(0, &put("a", "1", 2)));
    let reader = write(1, render(1, &get(&[("a", "1", 2)])));
    check_path(report.path(), "kv").assert(0, &["2 operations"]);
    check_path(&reader, "kv").assert(2, &["pass the whole report"]);
    check_path(report.path(), "register").assert(2, &["--model kv"]);
    write(2, render(2, &get(&[])));
    check_path(report.path(), "kv").assert(1, &["process client-2/2"]);
    let stale = write(2, render(2, &get(&[]))[..50].into());
    check_path(report.path(), "kv").assert(2, &["client-2", "cut off"]);

    let picture = format!("kv --picture {}", reader.display());
    check_path(report.path(), &picture).assert(2, &["would overwrite the input"]);

    write(2, render(2, &get(&[])));
    let rename = |from: &str, to: &str| {
        fs::rename(stale.with_file_name(from), stale.with_file_name(to))
            .expect("the file can be renamed");
    };
    rename("operations.json", "operations.json.gz");
    check_path(report.path(), "kv").assert(1, &["process client-2/2"]);
    rename("operations.json.gz", "operations.json.part");
    check_path(report.path(), "kv").assert(2, &["client-2/operations.json"]);
    rename("operations.json.part", "watch.json");
    check_path(report.path(), "kv").assert(0, &["2 operations"]);
}
