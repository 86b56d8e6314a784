//! Logs and queues of a child process, models that judge, and recorded histories of a queue. `.ci/servers` covers HTTP.

use std::fs;

use crate::run_binary::{folder, run, run_with, write_scenario};

/// One replica without storage. Its arguments are the rest of its handshake, and a bug.
const NODE: &str = r#"
import json, sys
handshake, bug = json.loads(sys.argv[1]), sys.argv[2]
log, queue, readers = [], [], {}
def send(dest, type, **body):
    print(json.dumps({"dest": dest, "body": {"type": type, **body}}), flush=True)
for line in sys.stdin:
    source, body = (json.loads(line)[key] for key in ("src", "body"))
    kind = body["type"]
    reply = lambda **fields: send(source, kind + "_ok", in_reply_to=body.get("msg_id"), **fields)
    if kind == "hello": reply(protocol=1, name="demo", storage="none", replicas=[1, 1], **handshake); continue
    if kind == "draw": reply(operation=body["kind"]); continue
    # The model: a write adds 1 or 2 to a counter, and only a read tells which.
    if kind == "judge":
        state = body["state"]
        reply(states=[state + 1, state + 2] if body["operation"] == "write" else [state] * (body["result"] == state))
        continue
    if kind == "apply": log += [0] * (3 if bug == "triple" else 1 + body["id"] % 2); reply()
    if kind == "query": reply(result=len(log))
    if kind == "produce":
        log += [body["value"]] * (2 if bug == "twice" else 1)
        if bug == "refuse": send(source, "error", in_reply_to=body["msg_id"], code=14)
        else: reply()
    if kind == "fetch": readers[source] = (body["msg_id"], body["position"])
    # Keeps three records, and does not name the oldest. `trim-range` answers alike beyond the end.
    if kind == "fetch" and bug.startswith("trim"):
        stride, start = 1 if bug == "trim-range" else 10**6, body["position"]
        if start <= (len(log) - 3) * stride or stride == 1 and start > len(log) + 1: reply(compacted=0)
        else: reply(events=[{"position": at * stride, "value": it} for at, it in enumerate(log, 1) if at * stride >= start])
    if kind == "cancel": readers.pop(source, None)
    if kind == "enqueue": queue.append(body["value"] + "!" * (bug == "garble")); reply()
    if kind == "dequeue": reply(events=[{"value": it, "receipt": it} for it in queue[:1]])
    if kind == "dequeue" and bug == "pop": del queue[:1]
    if kind == "ack": queue = [it for it in queue if it != body["receipt"] or bug == "deaf"]; reply()
    for reader, (request, start) in readers.items():
        if bug.startswith("trim"): continue
        events = [{"position": at, "value": it} for at, it in enumerate(log, 1) if at >= start]
        send(reader, "fetch_ok", in_reply_to=request, events=events, more=True)
        readers[reader] = (request, max(start, len(log) + 1))
    send("synod", "done", deadline=None)
"#;

#[track_caller]
fn check_node(handshake: &str, keys: &str, (bug, status, text): (&str, i32, &str)) {
    let folder = folder();
    fs::write(folder.path().join("node.py"), NODE).expect("the folder is writable");
    write_scenario(folder.path(), "s", &format!("cluster.replicas = 1\n{keys}"));
    let command = format!("python3 node.py '{handshake}' {bug}");
    let result = run_with(
        folder.path(),
        &[
            "--exec", &command, "replay", "s.toml", "--seed", "0", "--format", "json",
        ],
        &[],
    );
    let output = result.stdout + &result.stderr;
    assert_eq!(result.status, Some(status), "{output}");
    assert!(output.contains(text), "no `{text}` in {output}");
}

#[test]
fn the_log_and_the_queue_of_a_child_process_are_checked() {
    let handshake = r#"{"operations": ["produce", "fetch", "enqueue", "dequeue", "ack"]}"#;
    let steps = "step = [{ consume = { replicas = 'r1', reconnect = '200ms', abandon = '100%' } }, { consume = 'r1' }, { consume = 'r1' }, { writes.operations = 20 }]";
    for case in [
        ("none", 0, "duplicate-delivery"),
        ("twice", 1, "appears twice"),
        ("refuse", 1, "was refused"),
        ("garble", 1, "which no client has written"),
        ("pop", 1, "was not redelivered"),
    ] {
        check_node(handshake, steps, case);
    }
    check_node(
        r#"{"operations": ["produce"]}"#,
        "",
        ("none", 2, "a log needs"),
    );
}

#[test]
fn a_consumer_finds_the_oldest_position_and_the_unread_writes_are_a_warning() {
    for mode in ["trim", "trim-range"] {
        let handshake = r#"{"operations": ["produce", "fetch"]}"#;
        check_node(handshake, "", (mode, 0, "warning:compacted-unread"));
    }
}

#[test]
fn a_queue_that_ignores_acks_is_blamed_for_that() {
    let handshake = r#"{"operations": ["enqueue", "dequeue", "ack"]}"#;
    check_node(
        handshake,
        "heal.progress-within = '1s'",
        ("deaf", 1, "their acks fail or have no effect"),
    );
}

#[test]
fn a_model_that_judges_allows_several_states() {
    let handshake =
        r#"{"workload": {"initial_state": 0, "audit_reads": ["read"], "judges": true}}"#;
    check_node(handshake, "", ("none", 0, "linearizability"));
    check_node(handshake, "", ("triple", 1, "not linearizable"));
}

#[test]
fn total_queue_allows_duplicates_and_any_order_but_no_loss() {
    for (drained, status, text) in [
        (
            "3 2 1 1",
            0,
            "valid: 3 sent, 2 confirmed, 4 delivered, 1 recovered, 1 duplicated, 0 lost",
        ),
        ("1", 1, "lost: the value 2 (line 3)"),
        ("1 2 9", 1, "unexpected: the value 9 (line 8)"),
    ] {
        let folder = folder();
        let enqueues = [(1, "ok"), (2, "ok"), (3, "info")].map(|(value, outcome)| {
            ["invoke", outcome]
                .map(|kind| {
                    format!("{{:process {value} :type :{kind} :f :enqueue :value {value}}}\n")
                })
                .concat()
        });
        let drain = format!(
            "{{:process 0 :type :invoke :f :drain}}\n{{:process 0 :type :ok :f :drain :value [{drained}]}}"
        );
        fs::write(folder.path().join("h.edn"), enqueues.concat() + &drain)
            .expect("the folder is writable");
        let result = run(folder.path(), "check-history h.edn --model total-queue");
        assert_eq!((result.status, &*result.stderr), (Some(status), ""));
        assert!(result.stdout.contains(text), "{}", result.stdout);
    }
}

#[test]
fn total_queue_reads_loose_histories_and_explains_other_shapes() {
    for (events, status, text) in [
        ("invoke drain nil; ok drain #{7}", 0, "1 delivered"),
        ("ok drain (7 nil)", 0, "1 delivered"),
        (
            "invoke dequeue nil; info dequeue nil; ok dequeue 7",
            0,
            "1 delivered",
        ),
        (
            "invoke dequeue nil; invoke drain nil; ok drain [7]",
            0,
            "1 delivered",
        ),
        (
            "invoke stats nil; ok read 1; ok dequeue 7",
            0,
            "the first is in line 3",
        ),
        ("ok enqueue 8; ok drain [7 8]", 1, "unexpected: the value 8"),
        ("ok dequeue \"7\"", 1, "does not decode"),
        ("ok dequeue [7]", 1, "a batch"),
        ("ok dequeue OMITTED", 1, "line 3 has no `value`"),
        ("ok drain [{:body 7}]", 1, "the whole message"),
    ] {
        let folder = folder();
        let events = format!("invoke enqueue 7; ok enqueue 7; {events}");
        let lines = events.split("; ").map(|event| {
            let words = Vec::from_iter(event.splitn(3, ' '));
            format!(
                "{{:process 0 :type :{} :f :{} :value {}}}\n",
                words[0], words[1], words[2]
            )
            .replace(":value OMITTED", "")
        });
        fs::write(folder.path().join("h.edn"), String::from_iter(lines))
            .expect("the folder is writable");
        let result = run(folder.path(), "check-history h.edn --model total-queue");
        let output = result.stdout + &result.stderr;
        assert_eq!(result.status, Some(status), "{events}: {output}");
        assert!(output.contains(text), "{events}: {output}");
    }
}
