//! What rests on copies of a server: their independence, the reuse of steps, and the stacks of a stall.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use crate::run_binary::{assert_rejected, folder, run, write_scenario};

/// Counts its requests in each kind of memory that `fork` does not copy, and exits if the counts differ. It hangs
/// at the request that its argument names.
const SERVER: &str = r#"use IO::Socket::INET;
$SIG{QUIT} = sub { print STDERR "stuck at request $count\n"; exit };
open(FILE, "+>mapped"); truncate(FILE, 8192); pipe(FROM, TO);
@pages = map { syscall(9, 0, 4096, 3, @$_) } [0x22, -1, 0], [0x21, -1, 0], [1, fileno(FILE), 0], [2, fileno(FILE), 4096];
syscall(28, $pages[0], 4096, 18) == 0 or die "MADV_WIPEONFORK";
$listener = IO::Socket::INET->new(LocalPort => 80, Listen => 9);
while ($client = $listener->accept) {
    for $page (@pages) {
        unpack("Q", unpack("P8", pack("Q", $page))) == $count or die "wrong count";
        syswrite(TO, pack("Q", $count + 1)); syscall(0, fileno(FROM), $page, 8);
    }
    print(STDERR "taking the lock\n"), sleep if ++$count == $ARGV[0];
    sysread($client, $_, 99999);
    (undef, undef, $command, undef, $key, undef, $value) = split /\r\n/;
    $value = $command eq "SET" ? $values{$key} = $value : $values{$key};
    print $client $command eq "SET" ? "+OK\r\n" : defined $value ? "\$" . length($value) . "\r\n$value\r\n" : "\$-1\r\n";
    close $client;
}"#;

fn server(hang_at: u32) -> tempfile::TempDir {
    let folder = folder();
    let file = format!(
        "format = 1\nname = 'demo'\ncommand = 'perl {{folder}}/server.pl {hang_at}'\nreplicas = [1, 1]\n\
         tolerates = ['pause']\nstack-signal = 'SIGQUIT'\n\
         [client]\nprotocol = 'resp'\nport = 80\nget.request = 'GET {{key}}'\nput.request = 'SET {{key}} {{value}}'"
    );
    for (name, text) in [("server.toml", &*file), ("server.pl", SERVER)] {
        fs::write(folder.path().join(name), text).expect("the folder is writable");
    }
    write_scenario(
        folder.path(),
        "s",
        "extends = 'servers/no-faults.toml'\nheal.progress-within = '2s'",
    );
    folder
}

const REPLAY: &str = "--server server.toml replay s.toml --seed 0";

#[test]
fn a_copy_shares_no_memory_with_its_original() {
    let output = run(server(0).path(), &format!("{REPLAY} --verify-copies 10"));
    assert!(output.stdout.contains("seed 0: pass"), "{}", output.stdout);
    assert!(
        output.stderr.contains("10 of 10 copies ended"),
        "{}",
        output.stderr
    );
}

#[test]
fn a_stall_shows_the_stacks_of_a_copy() {
    let folder = server(3);
    let summary = run(folder.path(), &format!("{REPLAY} --export state")).stdout;
    assert!(
        summary.contains("writes all):\n  stuck at request 3\n"),
        "{summary}"
    );
    assert!(!summary.contains("logs: stuck"), "{summary}");
    assert!(folder.path().join("state/r1/stacks.txt").is_file());
}

#[test]
fn a_run_that_was_shrunk_from_reused_steps_replays_from_the_start() {
    let folder = server(3);
    run(
        folder.path(),
        "--server server.toml shrink s.toml --seed 0 --jobs 2 --out small.toml",
    );
    let replay = run(folder.path(), "--server server.toml replay small.toml").stdout;
    assert!(replay.contains("(the reproducer's)"), "{replay}");
}

#[test]
fn a_known_entry_excuses_only_the_runs_with_its_log_line() {
    let folder = server(3);
    let sweep = |pattern: &str| {
        let entry =
            "[[known]]\nfingerprint = 'progress-2fddf6af'\nreason = 'r'\nuntil = '2999-01-01'";
        fs::write(
            folder.path().join("known.toml"),
            format!("{entry}\nlog = '{pattern}'"),
        )
        .unwrap();
        run(
            folder.path(),
            "--server server.toml sweep s.toml --seeds 0..1 --shrink 0 --known known.toml",
        )
    };
    let excused = sweep("taking .* lock").stdout;
    assert!(excused.contains("occurred in 1 run"), "{excused}");
    let other = sweep("out of memory");
    assert!(other.stdout.contains("verdict: failed"), "{}", other.stdout);
    assert!(
        other.stderr.contains("found progress-2fddf6af in"),
        "{}",
        other.stderr
    );
    assert_rejected(&sweep("("), 2, &["`log` is not a regular expression"]);
}

#[test]
fn the_default_suite_leaves_out_the_scenario_of_crash_points() {
    let sweep = "--server server.toml sweep --seeds 0..4 --shrink 0 --format jsonl";
    let results = run(server(0).path(), sweep).stdout;
    let runs = |name| {
        results
            .matches(&format!(r#""scenario":"servers/{name}""#))
            .count()
    };
    assert_eq!(runs("swarm") + runs("layers"), 4, "{results}");
}
