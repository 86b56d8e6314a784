//! Runs real processes on the emulated kernel and the simulated disk.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the programs under test use threads, clocks and the environment"
)]

mod aio;
mod call_sequences;
mod ext4;
mod host_independence;
mod interfaces;
mod manual;
mod programs;

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use synod_adapter::Disks;
use synod_core::LinuxDisk;
use synod_scenario::choices::{FaultSite, SeededSource};
use synod_scenario::fault::UnsyncedSurvival;

use crate::kernel::fs::DATA;
use crate::kernel::platform::Program;
use crate::standalone::{Ending, Standalone, Streams};
use crate::trace::cpu;
use crate::transcript;

fn empty_disk() -> LinuxDisk {
    LinuxDisk::new(Disks::ANY)
}

fn lose_power(disk: &mut LinuxDisk) {
    disk.0.lose_power(
        UnsyncedSurvival::Nothing,
        &mut SeededSource::new(0),
        FaultSite::no_fault(0),
    );
}

/// Returns this test program, set to run one of [`programs`].
fn program(name: &str) -> Program {
    let path = std::env::current_exe().unwrap().display().to_string();
    let arguments = [
        &path,
        "--exact",
        "tests::programs::main",
        "--ignored",
        "--nocapture",
        "--quiet",
    ];
    Program {
        arguments: arguments.map(str::to_owned).into(),
        environment: BTreeMap::from([("PROGRAM".to_owned(), name.to_owned())]),
        path,
    }
}

fn shell(script: &str) -> Program {
    Program {
        path: "/bin/sh".to_owned(),
        arguments: ["sh", "-c", script].map(str::to_owned).into(),
        environment: BTreeMap::from([("PATH".to_owned(), "/usr/bin:/bin".to_owned())]),
    }
}

/// Returns a Perl program in which `show` prints a result.
fn perl(script: &str) -> Program {
    let mut program = shell(r#"exec perl -e '$| = 1; sub show { print "> @_\n" }' -e "$0""#);
    program.arguments.push(script.to_owned());
    program
}

/// Boots from `disk`, and returns the end and the output of `program`.
fn boot(disk: &mut LinuxDisk, seed: u64, program: &Program) -> (Ending, String) {
    let (ending, output, _) = boot_with_gaps(disk, seed, program);
    (ending, output)
}

fn boot_with_gaps(
    disk: &mut LinuxDisk,
    seed: u64,
    program: &Program,
) -> (Ending, String, Vec<String>) {
    let machine = Standalone {
        command: program.arguments.iter().map(Into::into).collect(),
        environment: program
            .environment
            .iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        folder: DATA.into(),
        seed,
        spin_limit: Duration::from_secs(10),
        time_limit: None,
    };
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    let (ending, gaps) = machine.run(
        disk,
        Streams(Box::new(std::io::empty()), &mut output, &mut errors),
    );
    (
        ending,
        String::from_utf8([output, errors].concat()).unwrap(),
        gaps,
    )
}

#[track_caller]
fn output_on(disk: &mut LinuxDisk, seed: u64, program: &Program) -> String {
    let (ending, output) = boot(disk, seed, program);
    assert_eq!(ending, Ending::Exited(0), "{output}");
    output
}

/// Returns the lines that a program has marked with `> `.
fn results(output: &str) -> Vec<String> {
    output
        .lines()
        .filter_map(|it| it.strip_prefix("> "))
        .map(str::to_owned)
        .collect()
}

#[track_caller]
fn results_on(disk: &mut LinuxDisk, program: &Program) -> Vec<String> {
    results(&output_on(disk, 0, program))
}

#[track_caller]
fn emulated_results(program: &Program) -> Vec<String> {
    results_on(&mut empty_disk(), program)
}

fn results_on_linux(program: &Program) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(&program.path);
    command
        .args(&program.arguments[1..])
        .envs(&program.environment)
        .current_dir(&folder);
    results(&String::from_utf8(command.output().unwrap().stdout).unwrap())
}

#[track_caller]
fn assert_same_as_linux(program: &Program) {
    let emulated = emulated_results(program);
    assert!(!emulated.is_empty());
    // A busy host can deliver a loopback packet late.
    if (0..3).any(|_| results_on_linux(program) == emulated) {
        return;
    }
    let real = results_on_linux(program);
    let at = real
        .iter()
        .zip(&emulated)
        .take_while(|(a, b)| a == b)
        .count();
    let before = real[at.saturating_sub(60)..at].join("\n");
    assert_eq!(
        real.get(at),
        emulated.get(at),
        "Linux is on the left, in {:?} after\n{before}",
        program.environment
    );
}

fn sequences() -> std::ops::Range<u32> {
    0..std::env::var("SEQUENCES").map_or(40, |it| it.parse().unwrap())
}

#[test]
fn file_calls_give_the_results_of_linux() {
    sequences().for_each(|seed| assert_same_as_linux(&program(&format!("files {seed}"))));
}

#[test]
fn socket_and_epoll_calls_give_the_results_of_linux() {
    sequences().for_each(|seed| assert_same_as_linux(&program(&format!("sockets {seed}"))));
}

#[test]
fn blocking_calls_give_the_results_of_linux() {
    assert_same_as_linux(&program("blocking"));
}

#[test]
fn the_cpu_is_fixed_or_its_difference_is_named() {
    let seen = emulated_results(&program("cpu"));
    match cpu::is_fixed() {
        true => assert_eq!(seen, ["avx2: true, rdrand: false, rdseed: false"]),
        false => assert_eq!(seen, results_on_linux(&program("cpu"))),
    }
}

#[test]
fn work_takes_little_simulated_time_but_polling_lets_it_pass() {
    let script = "$start = time; getppid for 1..50000; show time - $start; 1 until time > $start; show 'late'";
    assert_eq!(emulated_results(&perl(script)), ["0", "late"]);
}

#[test]
fn a_spin_is_preempted_at_the_same_point_in_every_run() {
    let mut run = || assert_eq!(emulated_results(&program("spin")), ["released"]);
    assert_eq!(transcript::first_difference(&mut run), None);
    // The loop has no counter, so it was recognised before the limit.
    assert_eq!(crate::cpu_costs::take().spinning, Duration::ZERO);
}

#[test]
fn a_loop_with_a_hidden_counter_is_not_preempted() {
    assert_eq!(emulated_results(&program("count")), ["0"]);
}

#[test]
fn a_tick_of_the_clock_can_fall_between_any_two_calls() {
    // MySQL waits at its start for a new millisecond between the two calls of a pair. Call 96 is `gettimeofday`.
    let script = r#"perl -le 'sub ms { syscall(96, $t = "0" x 16, 0); int((unpack "qq", $t)[1] / 1000) }
        for $calls (30_000, 1) { ms() for 1..$calls; print "> ", (grep { ms() != ms() } 1..2000) > 3 }'"#;
    assert_eq!(emulated_results(&shell(script)), ["1", "1"]);
}

#[test]
fn a_directory_is_not_sorted() {
    let mut names = emulated_results(&shell("touch a b c d e f; ls -U | sed 's/^/> /'"));
    assert!(!names.is_sorted());
    names.sort();
    assert_eq!(names.concat(), "abcdef");
}

#[test]
fn links_survive_a_power_loss_after_sync() {
    let mut disk = empty_disk();
    output_on(
        &mut disk,
        0,
        &shell("echo '> 1' >a; ln a b; ln -s x link; ln -sf b link; sync; rm b"),
    );
    lose_power(&mut disk);
    let script = shell("echo '> 2' >>a; rm a; cat link; echo '>' *");
    assert_eq!(results_on(&mut disk, &script), ["1", "2", "b link"]);
}

#[test]
fn a_kill_keeps_all_stores_and_a_power_loss_the_range_of_msync() {
    // `uname` stores "Linux" into each page of a mapping that `mprotect` has made writable.
    let store = perl(
        r#"open F, "+>f"; truncate F, 8192; syscall(162); $map = syscall(9, 0, 8192, 1, 1, fileno F, 0);
           syscall(10, $map, 8192, 3); syscall(63, $map + $_) for 0, 4096; syscall(26, $map + 4096, 1, 4);
           syscall(63, $map + 1000); kill KILL, $$"#,
    );
    let (mut disk, find) = (
        empty_disk(),
        perl(r#"open F, "f"; $_ = <F>; show $-[0] while /Linux/g"#),
    );
    boot(&mut disk, 0, &store);
    assert_eq!(results_on(&mut disk, &find), ["0", "1000", "4096"]);
    lose_power(&mut disk);
    assert_eq!(results_on(&mut disk, &find), ["4096"]);
}

#[test]
fn reserved_space_stays_writable_on_a_full_disk() {
    // Call 285 is `fallocate`, whose mode 1 keeps the length.
    let reserve = perl(
        r#"for ([grown, 0], [kept, 1], [released, 1]) {
               open F, ">", $_->[0]; show syscall(285, fileno F, $_->[1], 0, 8192), -s F || 0 }
           truncate F, 0; open F, ">sparse"; truncate F, 8192; syscall(162)"#,
    );
    let mut disk = empty_disk();
    assert_eq!(results_on(&mut disk, &reserve), ["0 8192", "0 0", "0 0"]);
    lose_power(&mut disk);
    disk.0.set_full(true);
    let fill = perl(
        r#"for (grown, kept, released, sparse) {
               open F, "+<", $_; show $_, syswrite(F, "x" x 8192) == 8192 ? "fits" : "is full" }
           open F, "+<grown";
           for $mode (0, 1) { for (8192, 9000) { show syscall(285, fileno F, $mode, 0, $_) ? $!{ENOSPC} : 0, -s F } }"#,
    );
    assert_eq!(
        results_on(&mut disk, &fill),
        [
            "grown fits",
            "kept fits",
            "released is full",
            "sparse is full",
            "0 8192",
            "28 8192",
            "0 8192",
            "28 8192"
        ]
    );
}

#[test]
fn the_seed_decides_thread_order_and_randomness() {
    let run = |seed| results(&output_on(&mut empty_disk(), seed, &program("race")));
    let runs = [1, 2, 3].map(run);
    assert_eq!(runs, [1, 2, 3].map(run));
    for line in 0..2 {
        assert_eq!(
            BTreeSet::from_iter(runs.iter().map(|it| &it[line])).len(),
            3,
            "{runs:?}"
        );
    }
    assert_eq!(runs[0][2], "slept for 3600 s");
}

#[test]
fn a_power_loss_keeps_exactly_what_was_synced() {
    let mut disk = empty_disk();
    output_on(&mut disk, 0, &program("durability"));
    let list = shell(r#"for file in */*; do echo "> $file $(cat $file)"; done"#);
    let long = format!("renamed/{}.wal synced", "0".repeat(60));
    assert_eq!(
        results_on(&mut disk, &list),
        [
            "other/name-not-synced synced",
            &long,
            "renamed/data-not-synced lost",
            "renamed/mapped 3333",
            "renamed/o-sync synced"
        ]
    );
    lose_power(&mut disk);
    assert_eq!(
        results_on(&mut disk, &list),
        [
            &long,
            "renamed/data-not-synced ",
            "renamed/mapped 2222",
            "renamed/o-sync synced"
        ]
    );
}

#[test]
fn files_of_the_host_can_be_read_but_not_changed() {
    let target = std::env::current_exe().unwrap();
    for parent in [std::env::temp_dir().as_path(), target.parent().unwrap()] {
        let folder = tempfile::tempdir_in(parent).unwrap();
        let file = folder.path().join("file");
        std::fs::write(&file, "> original\n").unwrap();
        let script = format!(
            "cd '{}'; (echo x >file); (echo x >>file); (echo x >new); mkdir d; mv file moved; ln file link; rm -f file; cat file",
            folder.path().display()
        );
        assert_eq!(emulated_results(&shell(&script)), ["original"]);
        assert_eq!(std::fs::read_to_string(file).unwrap(), "> original\n");
        assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 1);
    }
}

#[test]
fn sockets_of_the_host_are_out_of_reach() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let program = program(&format!("port {}", listener.local_addr().unwrap().port()));
    assert_eq!(results_on_linux(&program), ["connects: true, binds: false"]);
    assert_eq!(emulated_results(&program), ["connects: false, binds: true"]);
}

#[test]
fn limits_of_the_runner_are_named() {
    let error = |script| format!("{:?}", boot(&mut empty_disk(), 0, &shell(script)).0);
    assert!(error("perl -e 'syscall 56, 0x411, 0, 0, 0, 0'").contains("`clone` with the flags"));
    assert!(error("while :; do :; done").contains("without a system call"));
}

#[test]
fn nondeterminism_is_reported_with_its_first_call() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let script = shell(&format!(
        "read word <'{}'; echo $word",
        file.path().display()
    ));
    let mut words = ["same\n", "same\n", "left\n", "rite\n"].into_iter();
    let mut run = || {
        std::fs::write(&file, words.next().unwrap()).unwrap();
        output_on(&mut empty_disk(), 0, &script);
    };
    assert_eq!(transcript::first_difference(&mut run), None);
    let difference = transcript::first_difference(&mut run).unwrap();
    assert!(
        difference.contains(r#", 5) "left\n""#) && difference.contains("rite"),
        "{difference}"
    );
}
