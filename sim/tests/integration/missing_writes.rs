//! The reports say whether a write is lost or only late, whichever check misses it.

use std::fs;
use std::path::Path;

use crate::run_binary::{folder, run_with, write_scenario};

/// One replica with a store and a log, which never reads its file. Its argument is its flaw.
const NODE: &str = r#"
import json, sys
flaw, store, hidden, log, readers = sys.argv[1], {}, {}, [], {}
def send(dest, type, **body):
    print(json.dumps({"dest": dest, "body": {"type": type, **body}}), flush=True)
for number, line in enumerate(sys.stdin):
    source, body = (json.loads(line)[key] for key in ("src", "body"))
    kind, request = body["type"], body.get("msg_id")
    reply = lambda **fields: send(source, kind + "_ok", in_reply_to=request, **fields)
    if kind == "hello":
        disk = {"stale": {"storage": "none"}, "synced": {}}.get(flaw, {"storage": "files", "format": {"journal": ""}})
        reply(protocol=1, name="demo", operations=["read", "write"] + ["produce", "fetch"] * (flaw == "feed"), **disk)
        continue
    if kind == "init" and flaw in ("unsynced", "feed"): send("synod", "init_ok")
    if kind == "produce": log.append(body["value"])
    if kind == "write": (hidden if flaw == "stale" else store)[body["key"]] = body["value"]
    if kind in ("write", "produce"):
        if flaw == "synced": send("synod", "append", file="journal", records=[1]); send("synod", "sync")
        elif flaw != "stale": send("synod", "disk", msg_id=number, op="write", file="journal", offset=0, data="eHh4")
        reply()
    if kind == "read":
        if body["key"] in store: reply(value=store[body["key"]])
        else: send(source, "error", in_reply_to=request, code=20)
        store.update(hidden)
    if kind == "fetch": readers[source] = (request, body["position"])
    if kind == "cancel": readers.pop(source, None)
    for reader, (fetch, start) in readers.items():
        events = [{"position": at, "value": it} for at, it in enumerate(log, 1) if at >= start]
        send(reader, "fetch_ok", in_reply_to=fetch, events=events, more=True)
        readers[reader] = (fetch, max(start, len(log) + 1))
    send("synod", "done", deadline=None)
"#;

const PUT: &str =
    "{ invoke = { client = 'c9', op = 'put', key = 'x', value = 'p9.1', expect = 'ok' } }";

fn output(here: &Path, flaw: &str, steps: &str, command: &str) -> String {
    fs::write(here.join("node.py"), NODE).expect("the folder is writable");
    write_scenario(
        here,
        "s",
        &format!(
            "cluster.replicas = 1\nworkload.clients = 0\nstep = [{{ sleep = '100ms' }}, {steps}]"
        ),
    );
    let exec = format!("python3 node.py {flaw}");
    let result = run_with(
        here,
        &Vec::from_iter(command.split(' ').chain(["--exec", &exec])),
        &[],
    );
    result.stdout + &result.stderr
}

#[test]
fn only_a_write_that_may_be_lost_is_blamed_on_the_disk() {
    let stale = format!("{PUT}, {{ invoke = {{ client = 'c9', op = 'get', key = 'x' }} }}");
    let in_flight = format!(
        "{{ slow-disk = {{ replicas = 'r1', by = '1s' }} }}, {PUT}, {{ power-loss = {{ replicas = 'r1', keep = 'nothing' }} }}"
    );
    let feed = "{ invoke = { client = 'c9', op = 'get', key = 'x' } }, { consume = 'r1' }, { writes.operations = 1 }";
    for (flaw, steps, finding, loss) in [
        ("stale", &*stale, "It is only late", None),
        ("synced", PUT, "The result may be stale", None),
        ("unsynced", PUT, "It is probably lost", Some("journal")),
        (
            "unsynced",
            &in_flight,
            "It is probably lost",
            Some("journal, which was in flight"),
        ),
        ("feed", feed, "It is lost", Some("journal")),
    ] {
        let shown = output(folder().path(), flaw, steps, "replay s.toml --seed 0");
        assert!(shown.contains(finding), "{shown}");
        let disk = shown.split("\n\n").find(|it| it.starts_with("The disk at"));
        assert_eq!(disk.is_some(), loss.is_some(), "{shown}");
        assert!(
            disk.zip(loss)
                .is_none_or(|(disk, loss)| disk.contains(loss)),
            "{shown}"
        );
    }
}

#[test]
fn a_check_that_fails_in_an_audit_has_not_held() {
    let temp = folder();
    output(
        temp.path(),
        "unsynced",
        PUT,
        "sweep s.toml --seeds 0..1 --shrink 0 --out o",
    );
    let page = fs::read_to_string(temp.path().join("o/index.html")).unwrap();
    for (check, state) in [
        ("last-quorum-audit", "failed"),
        ("linearizability", "failed"),
        ("queue", "unavailable"),
    ] {
        let row = format!("<code>{check}</code></td><td><span class=\"tag {state}");
        assert!(page.contains(&row), "{check}");
    }
}
