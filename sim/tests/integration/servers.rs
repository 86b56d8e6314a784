//! `--server`, with shell commands in the place of a server. `.ci/servers` sweeps real ones.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::run_binary::{assert_rejected, folder, run, run_with, write_scenario};

/// Listens on port 80 and answers every request with an error. `SECOND_BOOT` runs after a restart.
const SERVER: &str = r#"exec perl -MIO::Socket::INET -e '
    SECOND_BOOT if -e "booted"; open(MARK, ">booted");
    print STDERR "time ", time % 100, "\n";
    $listener = IO::Socket::INET->new(LocalPort => 80, Listen => 9);
    while ($client = $listener->accept) { sysread($client, $_, 9999); print $client "-BUSY 17\r\n"; close $client }'"#;

fn server(script: &str, keys: &str) -> tempfile::TempDir {
    let folder = folder();
    let file = format!(
        "format = 1\nname = 'demo'\ncommand = 'sh {{folder}}/run.sh'\ntolerates = ['kill']\n{keys}\nreplicas = [1, 3]\n\
         [client]\nprotocol = 'resp'\nport = 80\nget.request = 'GET {{key}}'\nput.request = 'SET {{key}} {{value}}'"
    );
    for (name, text) in [("server.toml", &*file), ("run.sh", script)] {
        fs::write(folder.path().join(name), text).expect("the folder is writable");
    }
    let steps = "cluster.replicas = 1\nheal.progress-within = '2s'\nstep = [{ at = '500ms', hold = '10ms', kill = 'r1' }]";
    write_scenario(folder.path(), "s", steps);
    folder
}

/// [`SERVER`] would not pass the trial.
const SWEEP: &str = "--server server.toml --no-trial sweep s.toml --seeds 0..1 --shrink 0 --out o";

#[test]
fn a_server_that_does_not_start_is_a_usage_error() {
    for (script, keys, parts) in [
        (
            "echo bad flag; exit 3",
            "",
            ["exited with status 3", "bad flag"],
        ),
        ("sleep 1000", "", ["does not listen", "`client.port` 80"]),
        (
            "echo >/var/log/demo",
            "",
            ["refused to change /var/log/demo", "Read-only"],
        ),
        (
            "",
            "setup = ['cat missing']",
            ["cat missing` of `setup` exited", "No such file"],
        ),
        (
            "",
            "replica = 3",
            ["server.toml:5", "did you mean `replicas`"],
        ),
    ] {
        assert_rejected(&run(server(script, keys).path(), SWEEP), 2, &parts);
    }
}

#[test]
fn a_limit_of_the_runner_is_not_a_failure_of_the_server() {
    for (action, cause) in [
        ("msgget(0, 0), exit(1)", "refused the system call `msgget`"),
        (
            "syscall(253), exit(1)",
            "refused the system call `inotify_init`",
        ),
        (r#"open(F, ">/\e[31m"), exit(1)"#, "to change /?[31m"),
        (r#"do { print "x" x 65536 while 1 }"#, "its log exceeds"),
    ] {
        let folder = server(&SERVER.replace("SECOND_BOOT", action), "");
        let result = run(folder.path(), SWEEP);
        assert_eq!(result.status, Some(70), "{}", result.stderr);
        assert!(result.stderr.contains(cause), "{}", result.stderr);
        assert!(!folder.path().join("o/failures").exists());
    }
}

#[test]
fn a_reply_beyond_a_limit_is_not_a_failure_of_the_server() {
    let script = SERVER.replace("SECOND_BOOT", "1");
    let script = script.replace(r#""-BUSY 17\r\n""#, r#""*1\r\n" x 50000"#);
    let folder = server(&script, "");
    let result = run(folder.path(), SWEEP);
    assert_eq!(result.status, Some(70), "{}", result.stderr);
    assert!(result.stderr.contains("127 levels"), "{}", result.stderr);
    assert!(!folder.path().join("o/failures").exists());
}

#[test]
fn a_line_beyond_a_limit_ends_the_trial_start() {
    let folder = server(
        r#"exec perl -e '$| = 1; print "[" x 200, "\n"; sleep 1 while 1'"#,
        "",
    );
    let file = "format = 1\nname = 'demo'\ncommand = 'sh {folder}/run.sh'\ntolerates = ['kill']\n\
                replicas = [1, 3]\nclient.protocol = 'maelstrom'";
    fs::write(folder.path().join("server.toml"), file).expect("the folder is writable");
    assert_rejected(&run(folder.path(), SWEEP), 2, &["JSON is nested"]);
}

#[test]
fn the_default_disk_has_room_for_preallocated_files() {
    let reserve =
        r#"open(F, ">wal"), print(STDERR "result ", syscall(285, fileno F, 0, 0, 1 << 30), "\n")"#;
    let folder = server(&SERVER.replace("SECOND_BOOT", reserve), "");
    let replay = "--server server.toml replay s.toml --seed 0 --kind logs";
    let log = run(folder.path(), replay).stdout;
    assert!(log.contains("result 0"), "{log}");
}

#[test]
fn a_refusal_that_the_server_outlives_does_not_excuse_its_exit() {
    let bug = r#"open(F, "/proc/swaps"), syscall(253), die("error: $!\nbye\n")"#;
    for earlier in ["syscall(253);", r#"syscall(253), sleep(1) if -e "booted";"#] {
        let folder = server(
            &SERVER.replace("SECOND_BOOT", &format!("{earlier} {bug}")),
            "",
        );
        let result = run(
            folder.path(),
            "--server server.toml --no-trial replay s.toml --seed 0",
        );
        assert_eq!(result.status, Some(1), "{}", result.stderr);
        for part in [
            "unexplained-halt",
            "`inotify_init`",
            "has no /proc/swaps",
            "status 38: error: Function",
        ] {
            assert!(result.stdout.contains(part), "{part}: {}", result.stdout);
        }
    }
}

#[test]
fn a_refusal_in_a_crash_handler_does_not_excuse_the_crash() {
    let handler = "sub { syscall(444, 0, 0, 1); POSIX::abort() }";
    let crash = format!(
        r#"require POSIX, POSIX::sigaction(11, POSIX::SigAction->new({handler})), $_ = unpack("p", pack("Q", 8))"#
    );
    let folder = server(&SERVER.replace("SECOND_BOOT", &format!("({crash})")), "");
    let result = run(folder.path(), SWEEP);
    assert_eq!(result.status, Some(1), "{}", result.stderr);
    for part in ["died of SIGABRT: SIGSEGV (at ", "Perl_"] {
        assert!(result.stdout.contains(part), "{part}: {}", result.stdout);
    }
}

#[test]
fn the_date_sets_the_clocks_of_the_setup_and_the_server() {
    let script = format!(
        "cat made; date -u +%FT%H; {}",
        SERVER.replace("SECOND_BOOT", "1")
    );
    for date in ["2031-03-01", "'2031-03-01'"] {
        let keys = format!("date = {date}\nsetup = [\"sh -c 'date -u +%FT%H >made'\"]");
        let replay = "--server server.toml replay s.toml --seed 0 -v";
        let log = run(server(&script, &keys).path(), replay).stdout;
        assert!(
            log.contains("2031-02-28T23") && log.contains("2031-03-01T12"),
            "{log}"
        );
    }
    let result = run(server("", "date = '2031-02-30'").path(), SWEEP);
    assert_rejected(&result, 2, &["server.toml:5", "is not a day"]);
}

#[test]
fn a_scenario_starts_after_a_long_startup() {
    let script = format!("sleep 40; {}", SERVER.replace("SECOND_BOOT", "1"));
    let keys = r#"bootstrap = "sh -c 'rmdir once || ! mkdir once'"
                  ready = 'sleep 9'"#;
    let replay = "--server server.toml replay s.toml --seed 0 -v";
    let log = run(server(&script, keys).path(), replay).stdout;
    let times = [
        "`bootstrap` exited with status 1",
        "`bootstrap` exited with status 0",
        "`ready` exited with status 0",
        "r1 is killed",
    ]
    .map(|event| {
        let line = log
            .lines()
            .find(|line| line.contains(event))
            .unwrap_or_else(|| panic!("{event}: {log}"));
        &line.trim_start()[..4]
    });
    assert_eq!(times, ["40.0", "40.3", "49.3", "49.8"]);

    let never = run(server(&script, "ready = 'cat missing'").path(), SWEEP);
    assert_eq!(never.status, Some(70));
    assert!(
        never.stderr.contains("`ready` did not succeed on r1")
            && never.stderr.contains("No such file"),
        "{}",
        never.stderr
    );
}

#[test]
fn run_passes_on_the_output_and_the_status() {
    let folder = folder();
    fs::write(folder.path().join("old"), "text").unwrap();
    let shell = |script| {
        run_with(
            folder.path(),
            &["run", "--for", "5s", "--", "sh", "-c", script],
            &[("WORD", "set")],
        )
    };
    let result = shell("cp old new; cat new; echo $WORD >&2; exit 3");
    assert_eq!((result.status, &*result.stdout), (Some(3), "text"));
    assert!(result.stderr.starts_with("set\n"), "{}", result.stderr);
    assert!(!folder.path().join("new").exists());
    for (script, status, note) in [
        ("kill $$", 143, "died of SIGTERM"),
        ("sleep 6", 124, "still running"),
        ("mkfifo f; cat f", 124, "waits forever"),
        ("cat /proc/swaps", 1, "has no /proc/swaps"),
        ("perl -e 'syscall 56, 0x411, 0, 0, 0, 0'", 70, "`clone`"),
    ] {
        let result = shell(script);
        assert_eq!(result.status, Some(status), "{script}");
        assert!(result.stderr.contains(note), "{}", result.stderr);
    }
    assert_eq!(run(folder.path(), "run ./missing").status, Some(127));
    let [first, again, other] = [1, 1, 2].map(|seed| {
        run(
            folder.path(),
            &format!("run --seed {seed} od -N8 /dev/urandom"),
        )
        .stdout
    });
    assert!(first == again && first != other, "{first} {again} {other}");
}

#[test]
fn a_failure_shows_the_log_the_replies_and_the_binary() {
    // The scenario's election timeout is 150 ms, so the server's clocks run ten times as fast.
    let folder = server(
        &SERVER.replace("SECOND_BOOT", "1"),
        "election-timeout = '1500ms'",
    );
    let sweep = run(folder.path(), SWEEP).stdout;
    assert!(sweep.contains("unknown outcome: -BUSY N"), "{sweep}");
    let failure = fs::read_dir(folder.path().join("o/failures"))
        .unwrap()
        .next();
    let repro = failure.unwrap().unwrap().path().join("repro.toml");
    let text = fs::read_to_string(&repro).unwrap();
    assert!(
        text.contains("\nbinary = ") && text.contains("\ncpu = "),
        "{text}"
    );
    let replay = format!("replay {} --kind logs", repro.display());
    assert_rejected(&run(folder.path(), &replay), 2, &["pass it with --server"]);
    let summary = run(folder.path(), &format!("--server server.toml {replay}")).stdout;
    for part in [
        "r1 logs: time 5",
        "(the reproducer's)",
        "The last log lines",
    ] {
        assert!(summary.contains(part), "{summary}");
    }
}

#[test]
fn repeated_log_lines_do_not_hide_an_earlier_one() {
    let lines = "echo time:0,removed; for i in $(seq 30); do echo time:$i,retry; done\n";
    let script = lines.to_owned() + &SERVER.replace("SECOND_BOOT", "1");
    let replay = "--server server.toml --no-trial replay s.toml --seed 0";
    let summary = run(server(&script, "").path(), replay).stdout;
    let (_, last) = summary.split_once("The last log lines").expect(&summary);
    assert!(last.contains(",removed"), "{summary}");
    assert_eq!(last.matches(",retry").count(), 1, "{summary}");
}

#[test]
fn a_fault_that_is_not_tolerated_is_refused() {
    let folder = server(&SERVER.replace("SECOND_BOOT", "1"), "");
    write_scenario(
        folder.path(),
        "s",
        "step = [{ hold = '10ms', power-loss = 'r1' }]",
    );
    assert_rejected(
        &run(folder.path(), SWEEP),
        2,
        &["`power-loss`", "extend `tolerates`"],
    );
}

#[test]
fn the_generated_server_file_is_valid() {
    let folder = folder();
    run(folder.path(), "new-harness true --server-file");
    let result = run(folder.path(), "--server true/server.toml sweep");
    assert_rejected(
        &result,
        2,
        &["--id 1 --listen 10.0.0.1", "must stay in the foreground"],
    );
}

#[test]
#[expect(clippy::disallowed_methods, reason = "it waits for real processes")]
fn no_process_survives_a_sigkill_of_synod() {
    let folder = server("(while :; do :; done)", "");
    // Other tests run a script at the same fixed path.
    let script = format!("run-{}.sh", std::process::id());
    let [file, old, new] = ["server.toml", "run.sh", &script].map(|it| folder.path().join(it));
    fs::write(
        &file,
        fs::read_to_string(&file)
            .unwrap()
            .replace("run.sh", &script),
    )
    .unwrap();
    fs::rename(old, new).unwrap();
    let reaches = |count: usize| {
        (0..600).any(|_| {
            std::thread::sleep(Duration::from_millis(50));
            let processes = fs::read_dir("/proc").unwrap().flatten();
            let commands = processes.flat_map(|it| fs::read_to_string(it.path().join("cmdline")));
            commands.filter(|it| it.contains(&script)).count() == count
        })
    };
    let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
    let mut synod = command
        .args(SWEEP.split(' '))
        .current_dir(&folder)
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let has_started = reaches(2);
    synod.kill().unwrap();
    synod.wait().unwrap();
    assert!(has_started && reaches(0));
}

#[test]
fn the_default_sweep_first_tries_the_server_without_faults() {
    let folder = server(&SERVER.replace("SECOND_BOOT", "1"), "");
    let result = run(folder.path(), "--server server.toml sweep --seeds 0..1");
    assert_rejected(
        &result,
        2,
        &[
            "server file is probably wrong, but the server may also have a bug",
            "> *",
            "< -BUSY 17",
        ],
    );
}

#[test]
fn a_client_program_with_its_own_model_is_checked() {
    let program = r#"while read -r line; do
        id=${line##*\"msg_id\":} client=${line#*\"src\":}
        reply() { echo "{\"dest\":${client%%,*},\"body\":{\"type\":\"$1_ok\",$2}}"; }
        case $line in
        *'"hello"'*) reply hello '"protocol":1,"name":"m","workload":{"initial_state":0,"audit_reads":[0]}' ;;
        *'"draw"'*) reply draw '"operation":0' ;;
        *'"model"'*) reply model '"state":0,"result":1' ;;
        *'"apply"'*) reply apply "\"in_reply_to\":${id%%,*},\"result\":${1:?}" ;;
        *) reply query "\"in_reply_to\":${id%%,*},\"result\":${1:?}" ;;
        esac
    done"#;
    for (result, status, part) in [
        ("1", 0, "1 pass"),
        ("2", 1, "1 safety"),
        ("", 70, "a client program must"),
    ] {
        let folder = server(&SERVER.replace("SECOND_BOOT", "1"), "");
        let file = folder.path().join("server.toml");
        let old = fs::read_to_string(&file).unwrap();
        let client = format!(
            "protocol = 'lines'\ncommand = 'sh {{folder}}/c.sh {result}'\nmodel = 'sh {{folder}}/c.sh'"
        );
        fs::write(
            file,
            old.split("protocol").next().unwrap().to_owned() + &client,
        )
        .unwrap();
        fs::write(folder.path().join("c.sh"), program).unwrap();
        let result = run(folder.path(), SWEEP);
        let output = result.stdout + &result.stderr;
        assert!(
            result.status == Some(status) && output.contains(part),
            "{output}"
        );
    }
}

#[test]
fn export_writes_the_files_and_the_log_at_the_stop() {
    let script = "mkdir -p a/b; echo boot >>'a/b/a name with more than 23 bytes'\n".to_owned();
    let folder = server(&(script + &SERVER.replace("SECOND_BOOT", "1")), "");
    let replay = "--server server.toml replay s.toml --seed 0 --export";
    for (out, stop, boots) in [
        ("early", "--break killed", 1),
        ("timed", "--state 400ms", 1),
        ("end", "", 2),
    ] {
        run(folder.path(), &format!("{replay} {out} {stop}"));
        let read =
            |name: &str| fs::read_to_string(folder.path().join(out).join("r1").join(name)).unwrap();
        assert_eq!(
            read("data/a/b/a name with more than 23 bytes"),
            "boot\n".repeat(boots)
        );
        assert_eq!(read("log.txt").matches(" time ").count(), boots);
        assert_eq!(
            fs::read_dir(folder.path().join(out).join("r1/synced"))
                .unwrap()
                .count(),
            0
        );
    }
    assert_rejected(
        &run(folder.path(), &format!("{replay} end")),
        2,
        &["new or empty folder"],
    );
}
