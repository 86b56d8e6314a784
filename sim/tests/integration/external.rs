//! `--exec`, with shell scripts as replicas that misbehave in each possible way.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;

use crate::run_binary::{CommandOutput, assert_rejected, folder, run_with};

const EXEC: &str = "sh node.sh";

/// Creates a folder with a replica that runs `step` for each `$line`, and then ends the step.
fn replica(step: &str) -> TempDir {
    declaring("", step)
}

/// As [`replica`], with more `fields` in the handshake. Each is followed by a comma.
fn declaring(fields: &str, step: &str) -> TempDir {
    let script = format!(
        r#"read -r line
echo '{{"dest":"synod","body":{{"type":"hello_ok","protocol":1,{fields}"name":"script"}}}}'
while read -r line; do
  {step}
  echo '{{"dest":"synod","body":{{"type":"done","deadline":null}}}}'
done"#
    );
    let temp = folder();
    fs::write(temp.path().join("node.sh"), script).expect("the folder is writable");
    temp
}

fn synod(temp: &TempDir, words: &str) -> CommandOutput {
    let words: Vec<&str> = words.split(' ').chain(["--exec", EXEC]).collect();
    run_with(temp.path(), &words, &[])
}

fn assert_reports(result: &CommandOutput, status: i32, parts: &[&str]) {
    let text = format!("{}{}", result.stdout, result.stderr);
    assert_eq!(result.status, Some(status), "{text}");
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

fn only_reproducer(results: &Path) -> PathBuf {
    let mut failures = fs::read_dir(results.join("failures")).expect("a run has failed");
    let failure = failures.next().and_then(Result::ok);
    failure.expect("a run has failed").path().join("repro.toml")
}

#[test]
fn each_misbehaviour_of_a_child_fails_its_own_check() {
    let send = |dest: &str, body: &str| format!(r#"echo '{{"dest":"{dest}","body":{body}}}'"#);
    for (step, check, message) in [
        (
            "echo starting".to_owned(),
            "adapter-misuse",
            "log to standard error instead): starting",
        ),
        (
            send("r9", r#"{"type":"x"}"#),
            "adapter-misuse",
            "`dest` is neither",
        ),
        (
            send("synod", r#"{"type":"done"}"#),
            "adapter-misuse",
            "missing field `deadline`",
        ),
        (
            send("c1", r#"{"type":"read_ok"}"#),
            "adapter-misuse",
            "missing field `in_reply_to`",
        ),
        (
            send("synod", r#"{"type":"disk","msg_id":1,"op":"list"}"#),
            "adapter-misuse",
            "other kind of `storage`",
        ),
        (
            send("synod", r#"{"type":"done","deadline":1}"#) + "; continue",
            "adapter-misuse",
            "later than `now`",
        ),
        (
            "yes ''".to_owned(),
            "adapter-misuse",
            "more than 100,000 lines in one step",
        ),
        (
            "echo 'no memory' >&2; exit 3".to_owned(),
            "panic",
            "ended with exit status 3: no memory",
        ),
    ] {
        let result = synod(&replica(&step), "replay short/crashes --seed 0");
        assert_reports(&result, 1, &[&format!("check    {check}"), message]);
    }
    let hung = synod(
        &replica("sleep 100"),
        "replay short/crashes --seed 0 --step-timeout 2s",
    );
    assert_reports(&hung, 1, &["check    hang", "did not answer within 2s"]);
}

#[test]
fn standard_error_of_a_crashing_step_is_in_the_event_log() {
    let temp = replica("echo first >&2; echo second >&2; exit 1");
    let result = synod(&temp, "replay short/crashes --seed 0 -v");
    assert_reports(&result, 1, &["logs: first", "logs: second"]);
}

#[test]
fn a_command_that_fails_the_handshake_is_a_usage_error() {
    let temp = folder();
    let sweep = |command| run_with(temp.path(), &["sweep", "--exec", command], &[]);
    assert_rejected(
        &sweep("./missing"),
        2,
        &["`./missing` failed the handshake", "127"],
    );
    assert_rejected(&sweep("cat"), 2, &["expected `hello_ok`"]);
}

#[test]
fn nondeterminism_is_reported_with_the_first_differing_message() {
    let temp = replica(
        r#"case $line in *'"init"'*) echo '{"dest":"r2","body":{"type":"hi","pid":'$$'}}';; esac"#,
    );
    let result = synod(&temp, "sweep short/partitions --seeds 0..1 --shrink 0");
    assert_reports(
        &result,
        5,
        &[
            r#""type":"init""#,
            r#"` with `{"dest":"r2","body":{"type":"hi","pid":"#,
        ],
    );
}

#[test]
fn a_reproducer_records_its_command_but_never_runs_it() {
    let temp = replica("touch ran; exit 1");
    let result = synod(&temp, "sweep --seeds 0..1 --shrink 0 --out out");
    assert_reports(&result, 1, &["first short/", "--exec 'sh node.sh' replay"]);
    let path = only_reproducer(&temp.path().join("out"));
    let text = fs::read_to_string(&path).expect("the reproducer exists");
    assert!(text.contains("exec = \"sh node.sh\""), "{text}");
    let (path, trace) = (path.display().to_string(), temp.path().join("ran"));
    fs::remove_file(&trace).expect("the sweep ran the command");
    for command in ["replay", "shrink", "explain", "sweep"] {
        let refused = run_with(temp.path(), &[command, &path], &[]);
        assert_rejected(&refused, 2, &["never runs a command from a file", "--exec"]);
    }
    assert!(!trace.exists());
    let replayed = run_with(temp.path(), &["replay", &path, "--exec", EXEC], &[]);
    assert_reports(&replayed, 1, &["(the reproducer's)"]);
}

#[test]
fn a_child_gets_a_small_shrinking_budget_unless_the_user_asks_for_more() {
    let temp = replica("exit 1");
    let budget = |options: &str| {
        let out = format!("out{}", options.len());
        synod(&temp, &format!("sweep --seeds 0..1 --out {out}{options}"));
        let info = fs::read(temp.path().join(out).join("run.json")).expect("the sweep ran");
        serde_json::from_slice::<serde_json::Value>(&info).expect("it is JSON")["shrink"].take()
    };
    assert_eq!(budget(""), 1_000_000);
    assert_eq!(budget(" --shrink 3"), 3_000_000);
    assert_eq!(budget(" --profile pr"), 0);
}

#[test]
fn a_write_reaches_an_engine_without_deduplication_at_most_once() {
    let temp =
        replica(r#"case $line in *'"write"'*) echo "${line%%,*} ${line#*body}" >>writes;; esac"#);
    let flags = "--set network.duplicate=50% --set workload.duplicate=50%";
    let result = synod(&temp, &format!("replay short/messages --seed 0 {flags}"));
    assert_reports(&result, 1, &["liveness"]);
    let writes = fs::read_to_string(temp.path().join("writes")).expect("clients have written");
    let mut requests: Vec<&str> = writes.lines().collect();
    let count = requests.len();
    requests.sort_unstable();
    requests.dedup();
    assert!(count > 5 && requests.len() == count, "{writes}");
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the test waits for real processes"
)]
fn no_descendant_outlives_a_killed_command() {
    let eventually = |what: &str, holds: &dyn Fn() -> bool| {
        let mut polls = (0..3000).inspect(|_| std::thread::sleep(Duration::from_millis(20)));
        assert!(polls.any(|_| holds()), "never happened: {what}");
    };
    let temp = replica("sleep 100 & echo $! >pid.new; mv pid.new pid; wait");
    let mut command = Command::new(env!("CARGO_BIN_EXE_synod"))
        .args([
            "sweep",
            "--jobs",
            "1",
            "--step-timeout",
            "90s",
            "--exec",
            EXEC,
        ])
        .current_dir(&temp)
        .stdout(Stdio::null())
        .spawn()
        .expect("synod starts");
    let file = temp.path().join("pid");
    eventually("a replica hangs", &|| file.exists());
    let pid = fs::read_to_string(&file).expect("the file exists");
    let is_running = || {
        let ps = Command::new("ps")
            .args(["-o", "stat=", "-p", pid.trim()])
            .output();
        let state = ps.expect("ps runs").stdout;
        state
            .trim_ascii()
            .first()
            .is_some_and(|state| *state != b'Z')
    };
    assert!(is_running());
    command.kill().expect("synod is running");
    command.wait().expect("synod has ended");
    eventually("the replica's child ends", &|| !is_running());
}

#[test]
fn no_command_silently_runs_another_engine() {
    let temp = declaring(r#""bugs":{"own-bug":"Exits."},"#, "exit 1");
    for (words, status, part) in [
        ("bugs list", 0, "own-bug"),
        ("bugs show own-bug", 0, "Exits."),
        ("hunt --runs 1 --up-to 0", 1, "own-bug"),
        ("bugs list --subject abd", 0, "--exec has no effect"),
        (
            "diff abd abd short/partitions --seeds 0..1",
            0,
            "neither side is `script`",
        ),
        (
            "sweep liveness/hung-disk-hands-over --seeds 0..1",
            2,
            "--exec starts `script`",
        ),
        (
            "replay negative/primary-copy-paused --seed 0",
            2,
            "--exec starts `script`",
        ),
        ("bench", 2, "remove --exec"),
    ] {
        assert_reports(&synod(&temp, words), status, &[part]);
    }
}

#[test]
fn an_exit_is_not_a_hang_if_a_subprocess_holds_the_output() {
    for (status, timeout) in [(3, "50s"), (0, "2s")] {
        let temp = replica(&format!("sleep 100 & echo broken >&2; exit {status}"));
        let words = format!("replay short/crashes --seed 0 --step-timeout {timeout}");
        let message = format!("ended with exit status {status}: broken");
        assert_reports(&synod(&temp, &words), 1, &["check    panic", &message]);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn cpu_times_include_replicas_and_their_subprocesses() {
    // The first step uses one second of CPU time, and the halt fails the run.
    let step = r#"[ -e spent ] || (touch spent
        while read -r stat </proc/self/stat; set -- $stat; [ $((${14} + ${15})) -lt 100 ]
        do :; done)
      echo '{"dest":"synod","body":{"type":"halt","reason":"no"}}'"#;
    let sweep = "sweep short/partitions --seeds 0..50 --max-fail 1 --shrink 0 --jobs 1";
    let nested = "sh node.sh; exit";
    for (fields, exec, words) in [
        (r#""resets":true,"#, EXEC, sweep),
        ("", nested, sweep),
        (
            r#""resets":true,"#,
            nested,
            "shrink short/partitions --seed 0",
        ),
        ("", nested, "crash-points short/partitions --limit 1"),
    ] {
        let temp = declaring(fields, step);
        let options = ["--format", "json", "--exec", exec];
        let words: Vec<&str> = words.split(' ').chain(options).collect();
        let result = run_with(temp.path(), &words, &[]);
        let report: serde_json::Value = serde_json::from_str(&result.stdout).expect(&result.stderr);
        let seconds = report["cpu_seconds"].as_f64();
        assert!(seconds > Some(0.9), "{words:?}: {seconds:?}");
    }
}

/// A step of a `lin-kv` node without storage. `r1` has all data, and the others forward to it.
const LIN_KV: &str = r#"
  field() { rest=${line#*\"$1\":}; rest=${rest%%[,\}]*}; eval "$1=$rest"; }
  reply() { echo '{"dest":"'$src'","body":{"in_reply_to":'$msg_id',"type":'"$1}}"; }
  case $line in
  '{"src":"synod"'*) ;;
  *'"dest":"r1"'*)
    field src; field type; field key; field msg_id; eval "old=\$data_$key"
    case $type,$old in
    write,*) field value; eval "data_$key=\$value"; reply '"write_ok"';;
    *,) reply '"error","code":20';;
    read,*) reply '"read_ok","value":"'$old'"';;
    *) field from; field to
      if [ "$from" = "$old" ]; then eval "data_$key=\$to"; reply '"cas_ok"'
      else reply '"error","code":22'; fi;;
    esac;;
  *) echo "${line%%,*}"',"dest":"r1","body"'"${line#*\"body\"}";;
  esac"#;
const NO_STORAGE: &str = r#""storage":"none","kinds":["unused"],"#;
const LIN_KV_SWEEP: &str = "sweep --seeds 0..12 --shrink 0 --set heal.core=all \
                            --set workload.mix.cas=6 --set network.duplicate=30%";

#[test]
fn a_lin_kv_node_that_forwards_and_has_no_storage_passes() {
    let temp = declaring(NO_STORAGE, LIN_KV);
    assert_reports(&synod(&temp, LIN_KV_SWEEP), 0, &[]);
    for words in ["sweep short/crashes", "crash-points short/partitions"] {
        assert_reports(&synod(&temp, words), 2, &["`script` has no storage"]);
    }
}

#[test]
fn a_lin_kv_node_fails_if_it_is_wrong_or_declares_too_much() {
    let creates = format!(r#"{NO_STORAGE}"cas_creates":true,"#);
    let never_compares = LIN_KV.replace(r#"[ "$from" = "$old" ]"#, "true");
    for (fields, step) in [(&creates[..], LIN_KV), (NO_STORAGE, &never_compares)] {
        let result = synod(&declaring(fields, step), LIN_KV_SWEEP);
        assert_reports(&result, 1, &["safety"]);
    }
}

#[test]
fn a_reply_to_a_request_that_was_never_sent_is_a_misuse() {
    // The workload has no `delete`, whose first `msg_id` would be 5.
    for fields in [
        r#""type":"write_ok","in_reply_to":8002"#,
        r#""type":"error","code":13,"in_reply_to":8002"#,
        r#""type":"error","code":11,"in_reply_to":5"#,
    ] {
        let step =
            format!(r#"case $line in *'"c1"'*) echo '{{"dest":"c1","body":{{{fields}}}}}';; esac"#);
        let result = synod(&replica(&step), "replay short/partitions --seed 0");
        assert_reports(
            &result,
            1,
            &["check    adapter-misuse", "has sent no request with"],
        );
    }
}

/// Runs `command` without faults on a `lin-kv` node, in which r1 reports `events` in `init`.
fn reporting(fields: &str, events: &[&str], command: &str) -> CommandOutput {
    let line = |it| format!(r#"echo '{{"dest":"synod","body":{{"type":"event",{it}}}}}';"#);
    let lines: String = events.iter().map(line).collect();
    let step = format!(r#"case $line in *'"node_id":"r1"'*) {lines} ;; esac{LIN_KV}"#);
    let temp = declaring(&format!("{NO_STORAGE}{fields}"), &step);
    let scenario = "format = 1\ntitle = 't'\nwhy = 'w'\nworkload.operations = 5\n\
                    heal = { at = '1s', core = 'all' }";
    fs::write(temp.path().join("x.toml"), scenario).expect("the folder is writable");
    synod(&temp, &format!("{command} x.toml"))
}

#[test]
fn the_declared_family_decides_whether_the_first_leader_needs_votes() {
    for (family, status, part) in [
        ("", 1, r#"declare that: "family": "vr""#),
        (r#""family":"zab","#, 1, "check    votes"),
        (r#""family":"vr","#, 0, "pass"),
        (r#""family":"multi-paxos","#, 0, "pass"),
    ] {
        let fields = format!(r#"{family}"events":["leader","vote"],"#);
        let result = reporting(
            &fields,
            &[r#""event":"leader","term":0"#],
            "replay --seed 0",
        );
        assert_reports(&result, status, &[part]);
    }
}

#[test]
fn a_next_index_at_the_match_index_is_only_a_warning() {
    for command in ["replay --seed 0", "sweep --seeds 0..1"] {
        for (next, warns) in [(4, true), (5, false)] {
            let event = format!(r#""event":"match","follower":"r2","index":4,"next":{next}"#);
            let result = reporting(r#""events":["match"],"#, &[&event], command);
            assert_reports(&result, 0, &["pass"]);
            let text = &result.stdout;
            assert_eq!(text.contains("next index was not above"), warns, "{text}");
        }
    }
}

#[test]
fn a_declared_always_that_no_run_reaches_is_listed() {
    let result = reporting(r#""always":["dormant"],"#, &[], "sweep --seeds 0..1");
    assert_reports(&result, 0, &["that no run reached", "dormant"]);
}

#[test]
fn a_child_that_takes_stop_exits_or_misses_its_grace_period() {
    let exit = r#"case $line in *'"stop"'*) echo '{"dest":"synod","body":{"type":"exit"}}';; esac"#;
    for (step, expected) in [
        (exit, "r1 exits"),
        (":", "killed at the end of its grace period"),
    ] {
        let temp = declaring(r#""storage":"records","commands":["stop"],"#, step);
        let scenario = "format = 1\ntitle = 't'\nwhy = 'w'\nheal.at = '1s'\nworkload.operations = 1\n\
            step = [{ at = '100ms', stop = { replicas = 'r1', grace = '200ms' } }]";
        fs::write(temp.path().join("s.toml"), scenario).unwrap();
        let result = synod(&temp, "replay s.toml --seed 0 -v --only unexplained-halt");
        let text = result.stdout + &result.stderr;
        assert!(text.contains(expected), "{text}");
    }
}
