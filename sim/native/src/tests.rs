//! Runs real processes on the emulated kernel and the simulated disk.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the programs under test use threads, clocks and the environment"
)]

mod call_sequences;
mod programs;

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use synod_adapter::Node;
use synod_core::world::disk::{DeviceOutcome, Disk};
use synod_scenario::choices::{FaultSite, SeededSource};
use synod_scenario::fault::UnsyncedSurvival;

use crate::error::RunnerError;
use crate::kernel::fs::tree::Tree;
use crate::kernel::fs::{FileSystem, mount};
use crate::kernel::net::Network;
use crate::kernel::platform::Program;
use crate::kernel::tasks::Exit;
use crate::kernel::{Effect, Kernel, scheduler};
use crate::replica::{EPOCH, UPTIME};
use crate::trace::TracedPlatform;
use crate::transcript;

fn empty_disk() -> Disk {
    Disk::formatted(&[], 1 << 30)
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

/// Boots from `disk`, and returns the exit and the output of `program`.
fn boot(disk: &mut Disk, seed: u8, program: &Program) -> Result<(Exit, String), RunnerError> {
    let platform = Box::new(TracedPlatform::new(Duration::from_secs(1))?);
    let mut kernel = Kernel::new(
        platform,
        FileSystem::new(Tree::default()),
        Network::new(Node(0), 1),
        [seed; 32],
    );
    let (mut process, mut output, mut now) = (None, Vec::new(), UPTIME);
    loop {
        kernel.platform.clock().set(now, EPOCH + now);
        if process.is_none() && mount::mount(&mut kernel.fs) {
            process = Some(kernel.start(program)?);
        }
        let mut deadline = scheduler::run(&mut kernel, now)?;
        for effect in kernel.effects.drain(..) {
            match effect {
                Effect::Log(_, bytes) => output.extend(bytes),
                Effect::Send(..) => unreachable!("the machine has no peers"),
                Effect::Disk(id, op) => {
                    let ticket = disk.submit(op);
                    let done = disk.complete(
                        ticket,
                        DeviceOutcome::Ok,
                        &mut SeededSource::new(0),
                        FaultSite::no_fault(0),
                    );
                    kernel.fs.disk.complete(id, done.result);
                    deadline = Some(now + 50_000);
                }
            }
        }
        if let Some(exit) = process.and_then(|it| kernel.tasks.exit_of(it)) {
            return Ok((exit, String::from_utf8(output).unwrap()));
        }
        now = deadline.unwrap_or_else(|| panic!("deadlock after: {}", output.escape_ascii()));
    }
}

#[track_caller]
fn output_on(disk: &mut Disk, seed: u8, program: &Program) -> String {
    let (exit, output) = boot(disk, seed, program).unwrap();
    assert_eq!(exit, Exit::Status(0), "{output}");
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
    let emulated = results(&output_on(&mut empty_disk(), 0, program));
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
fn a_null_path_is_a_bad_address() {
    assert_same_as_linux(&shell(
        r#"perl -e '$b = " " x 256; print "> ", syscall(262, 0, 0, $b, 0), " $!\n"'"#,
    ));
}

#[test]
fn processes_and_signals_behave_as_on_linux() {
    assert_same_as_linux(&shell(
        r#"trap 'echo "> caught"' USR1; kill -USR1 $$
           echo "> $(yes | head -n 50000 | wc -c)"
           sleep 100 & kill $!; wait $!; echo "> $?"
           (exit 3); echo "> $?"
           /no/such/program; echo "> $?"
           sh -c 'kill -SEGV $$'; echo "> $?""#,
    ));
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
        results(&output_on(&mut disk, 0, &list)),
        [
            "other/name-not-synced synced",
            &long,
            "renamed/data-not-synced lost",
            "renamed/mapped 3333",
            "renamed/o-sync synced"
        ]
    );
    disk.lose_power(
        UnsyncedSurvival::Nothing,
        &mut SeededSource::new(0),
        FaultSite::no_fault(0),
    );
    assert_eq!(
        results(&output_on(&mut disk, 0, &list)),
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
        assert_eq!(
            results(&output_on(&mut empty_disk(), 0, &shell(&script))),
            ["original"]
        );
        assert_eq!(std::fs::read_to_string(file).unwrap(), "> original\n");
        assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 1);
    }
}

#[test]
fn sockets_of_the_host_are_out_of_reach() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let program = program(&format!("port {}", listener.local_addr().unwrap().port()));
    assert_eq!(results_on_linux(&program), ["connects: true, binds: false"]);
    assert_eq!(
        results(&output_on(&mut empty_disk(), 0, &program)),
        ["connects: false, binds: true"]
    );
}

#[test]
fn limits_of_the_runner_are_named() {
    let error = |script| {
        boot(&mut empty_disk(), 0, &shell(script))
            .unwrap_err()
            .to_string()
    };
    assert!(error("mkfifo pipe").contains("the system call `mknod"));
    assert!(error("while :; do :; done").contains("1 s without a system call"));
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
        difference.contains(r#"write(0x1, "left\n""#) && difference.contains("rite"),
        "{difference}"
    );
}
