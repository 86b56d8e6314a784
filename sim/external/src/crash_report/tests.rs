//! The outputs are shortened from small programs and from the built-in servers.

use super::*;

/// The output of a runtime, and the message and the site of its cause.
#[rustfmt::skip]
const REPORTS: &[(&str, &str, &str)] = &[
    (r#"2027/01/06 05:53:51 cannot open the log
panic: cannot open the log
goroutine 1 [running]:
log.Panicf({0x4a4a99?, 0xc000080080?}, {0xc0000afef0?, 0x0?, 0x0?})
	/usr/lib/go-1.19/src/log/log.go:395 +0x67
main.(*wal).replay(0xc000088f60?, {0x7ffe813b380c?, 0x0?})
	/src/a.go:7 +0x1c8
main.main()
	/src/a.go:14 +0x7a
exit status 2"#, "panic: cannot open the log", "a.go:7"),
    (r#"panic: first [recovered]
	panic: first
goroutine 1 [running]:
main.(*wal).replay.func1()
	/src/a.go:11 +0x25
panic({0x493440, 0x4c3a00})
	/usr/lib/go-1.19/src/runtime/panic.go:884 +0x212
main.(*wal).replay(0xc00006ef60?, {0x7ffd7343f80d?, 0x0?})
	/src/a.go:12 +0x245"#, "panic: first", "a.go:12"),
    (r#"fatal error: all goroutines are asleep - deadlock!
goroutine 1 [semacquire]:
sync.(*Mutex).Lock(...)
	/usr/lib/go-1.19/src/sync/mutex.go:90
main.(*wal).replay(0xc000090f60?, {0x7ffc150e080c?, 0x0?})
	/src/a.go:10 +0x217"#, "fatal error: all goroutines are asleep - deadlock!", "a.go:10"),
    (r#"thread '<unnamed>' (12332) panicked at src/a.rs:4:38:
corrupt node key
stack backtrace:
   0: std::panicking::begin_panic::<&str>
             at /rustc/5980/library/std/src/panicking.rs:761:5
note: Some details are omitted, run with `RUST_BACKTRACE=full` for a verbose backtrace.
thread 'main' (12331) panicked at src/a.rs:4:73:
called `Result::unwrap()` on an `Err` value: Any { .. }"#, "panic: corrupt node key", "src/a.rs:4"),
    (r#"panicked at kv.rs:18:9:
corrupt node key
Please report this error.
Backtrace:
   0: <unknown>"#, "panic: corrupt node key", "kv.rs:18"),
    (r#"thread 'main' (12330) has overflowed its stack
fatal runtime error: stack overflow, aborting"#, "fatal runtime error: stack overflow, aborting", ""),
    ("acc: a.cc:5: int main(int, char**): Assertion `c == 7' failed.", "Assertion `c == 7' failed", "a.cc:5"),
    (r#"terminate called after throwing an instance of 'std::runtime_error'
  what():  bad checksum"#, "std::runtime_error: bad checksum", ""),
    (r#"13154:M 06 Jan 2027 05:54:11.270 # ==> debug.c:554 '1 == 2' is not true
------ STACK TRACE ------
=== VALKEY BUG REPORT END. Make sure to include from START to END. ==="#, "'1 == 2' is not true", "debug.c:554"),
    (r#"Exception in thread "main" java.lang.RuntimeException: Unable to run the server
	at A.main(A.java:3)
Caused by: java.io.EOFException
	at java.base/java.io.DataInputStream.readInt(DataInputStream.java:386)
	at A.load(A.java:1)
	... 1 more
[main] ERROR a.Service - Exiting JVM with code 1"#, "java.io.EOFException", "A.java:1"),
    (r#"/src/n.js:1
function f(){ null.x }; f()
                   ^
TypeError: Cannot read properties of null (reading 'x')
    at f (/src/n.js:1:20)
    at Module._compile (node:internal/modules/cjs/loader:1521:14)
Node.js v20.20.2"#, "TypeError: Cannot read properties of null (reading 'x')", "n.js:1"),
    (r#"Traceback (most recent call last):
  File "/src/a.py", line 6, in <module>
    json.loads("")
  File "/usr/lib/python3.11/json/decoder.py", line 355, in raw_decode
    raise JSONDecodeError("Expecting value", s, err.value) from None
json.decoder.JSONDecodeError: Expecting value in <Log object at 0x7f3a>"#, "json.decoder.JSONDecodeError: Expecting value in <Log object>", "a.py:6"),
    (r#"n.rb:1:in `f': x (NameError)
Did you mean?  y
	from n.rb:2"#, "x (NameError)", "n.rb:1"),
    (r#"Runtime terminating during boot ({{badmatch,{error,enoent}},[{m,load,1,[{file,"m.erl"},{line,4}]},{init,start_it,1,[]}]})
Crash dump is being written to: erl_crash.dump...done"#, "{{badmatch,{error,enoent}}", "m.erl:4"),
    (r#"Kernel pid terminated (application_controller) ("{application_start_failure,m,{'EXIT',{{badmatch,{error,bad_file}},[{m,load,1,[{file,\"m.erl\"},{line,4}]}]}}}")
Crash dump is being written to: erl_crash.dump...done"#, "{application_start_failure,m,{'EXIT',{{badmatch,{error,bad_file}}", "m.erl:4"),
];

/// Ordinary log lines, and their cause.
#[rustfmt::skip]
const LOGS: &[(&str, &str)] = &[
    (r#"Error: corrupt node key
Usage:
  kv [flags]
Flags:
  -v, --verbose   say more
CAUTIOUS with unsafe flags, they may fail"#, "Error: corrupt node key"),
    (r#"usage: kv [-h] --port PORT
kv: error: the following arguments are required: --port"#, "kv: error: the following arguments are required: --port"),
    ("2027/01/06 05:53:51 open /data/db: permission denied", "open /data/db: permission denied"),
    ("2027-01-06 05:54:10.248359 C | etcdmain: cannot access data directory", "etcdmain: cannot access data directory"),
    (r#"{"level":"fatal","ts":"2024-01-01T12:00:00.1Z","msg":"failed to open WAL","error":"crc mismatch","stacktrace":"a.b"}"#, "failed to open WAL: crc mismatch"),
    (r#"2024-01-01 12:00:00.120 UTC [17] PANIC:  could not locate a valid checkpoint record
2024-01-01 12:00:00.121 UTC [19] FATAL:  the database system is starting up
2024-01-01 12:00:00.123 UTC [16] LOG:  aborting startup due to startup process failure"#, "PANIC:  could not locate a valid checkpoint record"),
    (r#"Error: cannot start
Caused by:
    0: cannot open the store
    1: bad checksum"#, "Error: cannot start: bad checksum"),
    (r#"ERROR the disk is corrupt, exiting
INFO closed the listener
ERROR main - Exiting with code 1"#, "ERROR the disk is corrupt, exiting"),
    (r#"java.io.IOException: connection reset
	at A.poll(A.java:9)
FATAL the log has a gap"#, "FATAL the log has a gap"),
];

fn find(output: &str) -> Option<(String, String)> {
    let lines = Vec::from_iter(["INFO starting"].into_iter().chain(output.lines()));
    CrashReport::find(&lines).map(|it| (it.message, it.site.unwrap_or_default()))
}

#[test]
fn a_runtime_gives_the_message_and_the_site_in_the_program() {
    for (output, message, site) in REPORTS {
        assert_eq!(
            find(output),
            Some((message.to_string(), site.to_string())),
            "{output}"
        );
    }
}

#[test]
fn the_most_severe_of_the_last_lines_is_the_cause() {
    for (output, message) in LOGS {
        assert_eq!(
            find(output),
            Some((message.to_string(), String::new())),
            "{output}"
        );
    }
}

#[test]
fn an_error_that_the_program_has_survived_is_no_cause() {
    let served = "INFO served a request\n".repeat(LINES_AFTER_EXCEPTION_MAX);
    let output = format!("ERROR lost a peer\njava.io.IOException\n\tat A.poll(A.java:9)\n{served}");
    assert_eq!(find(&output), None);
    assert_eq!(find(&(output + "no quorum")).unwrap().0, "no quorum");
}
