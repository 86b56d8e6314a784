//! A server's run on another host: fixed paths, manifests and bundles.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::run_binary::{folder, run_with, write_scenario};

/// Ignores every write of a key but the first, while the shell's `env` says `stale` and its own module allows it.
const SERVER: &str = r#"#!/usr/bin/perl
use IO::Socket::INET;
use FindBin;
require "$FindBin::Bin/../lib/limits.pl";
$is_stale = `env` =~ /stale/ && $is_broken;
print STDERR "start: $0 $ENV{PATH} ", (stat $0)[2, 9], " ", `cat $ARGV[0]/../secret $FindBin::Bin/tls.key`, "\n";
print STDERR "sees $_\n" for grep -e, split /\n/, `cat $ARGV[0]/paths`;
$listener = IO::Socket::INET->new(LocalPort => 80, Listen => 9);
while ($client = $listener->accept) {
    sysread($client, $_, 99999);
    (undef, undef, $command, undef, $key, undef, $value) = split /\r\n/;
    $values{$key} = $value if $command eq "SET" && !($is_stale && $values{$key});
    $value = $values{$key};
    print $client $command eq "SET" ? "+OK\r\n" : defined $value ? "\$" . length($value) . "\r\n$value\r\n" : "\$-1\r\n";
    close $client;
}"#;

const FILE: &str = r#"format = 1
name = "demo"
command = "demo-server {folder}"
programs = ["env"]
replicas = [1, 1]
tolerates = []
[client]
protocol = "resp"
port = 80
get.request = "GET {key}"
put.request = "SET {key} {value}"
"#;

const SWEEP: &str = "sweep s.toml --seeds 0..4 --shrink 0";

/// The files of one machine: a server, a system's `env`, and a checkout with the server file.
struct Machine(TempDir);

impl Machine {
    fn new() -> Self {
        let machine = Self(folder());
        machine.write("server/bin/demo-server", SERVER);
        machine.write("server/lib/limits.pl", "$is_broken = 1;");
        machine.write("system/bin/env", "#!/bin/sh\necho stale");
        machine.write("server/bin/tls.key", "the key");
        machine.write("checkout/secret", "the password");
        machine.write("checkout/tests/paths", "");
        machine.write("checkout/tests/server.toml", FILE);
        let scenario =
            "cluster.replicas = 1\nworkload.keys = 1\nworkload.mix = { get = 1, put = 1 }";
        write_scenario(machine.0.path(), "s", scenario);
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        let mode = if text.starts_with("#!") { 0o755 } else { 0o644 };
        fs::create_dir_all(path.parent().expect("it is in a folder"))
            .and_then(|()| fs::write(&path, text))
            .and_then(|()| fs::set_permissions(&path, fs::Permissions::from_mode(mode)))
            .expect("the folder is writable");
    }

    #[track_caller]
    fn run(&self, command: &str, status: i32, parts: &[&str]) -> String {
        let top = self.0.path().display();
        let path = format!("{top}/server/bin:{top}/system/bin:/usr/bin:/bin");
        let words = format!("--no-trial --server checkout/tests/server.toml {command}");
        let words = Vec::from_iter(words.split(' '));
        let result = run_with(self.0.path(), &words, &[("PATH", &path)]);
        let output = result.stdout + &result.stderr;
        assert_eq!(result.status, Some(status), "{output}");
        for part in parts {
            assert!(output.contains(part), "no `{part}` in:\n{output}");
        }
        output
    }

    /// Sweeps into `out`, and returns the command that replays its failure.
    fn find_failure(&self, options: &str, out: &str) -> String {
        self.run(&format!("{SWEEP} {options} --out {out}"), 1, &[]);
        replay_of(&self.path(out))
    }
}

fn files_in(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(folder).expect("the folder exists");
    entries.flatten().map(|it| it.path())
}

fn replay_of(results: &Path) -> String {
    let failure = files_in(&results.join("failures")).min();
    format!(
        "replay {}/repro.toml",
        failure.expect("a run has failed").display()
    )
}

const SAME: &str = "(the reproducer's)";

#[test]
fn paths_times_and_modes_of_the_host_do_not_matter() {
    let (ci, laptop) = (Machine::new(), Machine::new());
    let replay = ci.find_failure("-j 1", "out");
    assert!(!ci.path("out/bundle").exists());
    let program = File::open(laptop.path("server/bin/demo-server")).unwrap();
    program.set_modified(std::time::UNIX_EPOCH).unwrap();
    program
        .set_permissions(fs::Permissions::from_mode(0o500))
        .unwrap();
    let start = "start: /synod/programs/demo-server/_/_/_/bin/demo-server /synod/programs/env/";
    let output = laptop.run(&format!("{replay} -v"), 1, &[SAME, start, "the password"]);
    assert!(
        !output.contains(laptop.0.path().to_str().unwrap()),
        "{output}"
    );
}

#[test]
fn temporary_files_are_hidden_unless_the_server_file_names_them() {
    let (machine, other) = (Machine::new(), tempfile::tempdir_in("/tmp").unwrap());
    let [named, hidden] = ["named", "hidden"].map(|it| format!("{}/{it}", other.path().display()));
    for path in [&named, &hidden] {
        fs::write(path, "").unwrap();
    }
    let own = machine.path("server/lib/limits.pl").display().to_string();
    machine.write("checkout/tests/paths", &[&*named, &hidden, &own].join("\n"));
    let file = FILE.replace("programs", &format!("env.CONFIG = 'a:{named}'\nprograms"));
    machine.write("checkout/tests/server.toml", &file);
    let seen = [&named, &own].map(|it| format!("sees {it}"));
    let output = machine.run("replay s.toml --seed 0 -v", 1, &[&seen[0], &seen[1]]);
    assert!(!output.contains(&hidden), "{output}");
}

#[test]
fn a_pass_counts_only_if_the_server_has_changed() {
    let (ci, laptop) = (Machine::new(), Machine::new());
    let replay = ci.find_failure("-j 1", "out");
    laptop.write("system/bin/env", "#!/bin/sh\necho fresh");
    laptop.write(
        "checkout/tests/server.toml",
        &format!("# A comment.\n{FILE}"),
    );
    let system = "system  /synod/programs/env/_/_/_/bin/env";
    laptop.run(&replay, 3, &[system, "nothing was fixed"]);
    laptop.write("checkout/tests/server.toml", FILE);
    fs::copy(&replay["replay ".len()..], laptop.path("alone.toml")).unwrap();
    laptop.run("replay alone.toml", 3, &["no valid host-files.json"]);
    laptop.write("server/lib/limits.pl", "$is_broken = 0; 1;");
    let server = "server  /synod/programs/demo-server/_/_/_/lib/limits.pl";
    laptop.run(&replay, 0, &[server, system, "confirm the fix"]);
}

#[test]
fn a_bundle_stands_in_for_the_installations_and_has_no_secret() {
    let (ci, laptop) = (Machine::new(), Machine::new());
    ci.run(
        &format!("{SWEEP} --bundle --shard 1/2 --out one"),
        1,
        &["--from-bundle"],
    );
    ci.find_failure("--bundle --shard 2/2", "two");
    ci.run("merge one two --out out", 1, &[]);
    let (replay, bundle) = (replay_of(&ci.path("out")), ci.path("out/bundle"));
    let copy_of =
        |text: &str| files_in(&bundle).find(|it| fs::read(it).unwrap() == text.as_bytes());
    assert_eq!(["the password", "the key"].map(copy_of), [None, None]);

    laptop.write("system/bin/env", "#!/bin/sh\necho fresh");
    laptop.run(&replay, 3, &["If you trust its bundle"]);
    fs::remove_dir_all(laptop.path("server")).unwrap();
    laptop.run(
        &replay,
        2,
        &["cannot find the program", "add --from-bundle"],
    );
    let replay = replay + " --from-bundle";
    laptop.run(&format!("{replay} --format jsonl"), 1, &["tls.key"]);
    laptop.write("server/bin/demo-server", "#!/bin/false");
    laptop.write("server/bin/tls.key", "the key");
    laptop.run(&replay, 1, &[SAME]);
    laptop.write("checkout/secret", "another one");
    let changed = r#""changed_server_files":["/synod/folder/_/_/_/secret"]"#;
    laptop.run(&format!("{replay} --format jsonl"), 1, &[changed]);
    fs::write(copy_of("$is_broken = 1;").unwrap(), "$is_broken = 2;").unwrap();
    laptop.run(&replay, 2, &["missing or damaged"]);

    ci.write("server/lib/limits.pl", "1;");
    ci.run(&format!("{SWEEP} --bundle --out one"), 0, &[]);
    assert!(!ci.path("one/bundle").exists());
}

#[test]
fn merge_and_resume_refuse_another_server_and_warn_of_another_system() {
    let machine = Machine::new();
    let shard =
        |index| machine.find_failure(&format!("--shard {index}/2"), &format!("shard-{index}"));
    let (merge, resume) = ("merge shard-1 shard-2 --out all", "sweep --resume shard-1");
    shard(1);
    machine.write("server/lib/limits.pl", "$is_broken = 2;");
    shard(2);
    for command in [merge, resume] {
        machine.run(command, 2, &["/lib/limits.pl"]);
    }
    machine.write("server/lib/limits.pl", "$is_broken = 1;");
    machine.write("system/bin/env", "#!/bin/sh\necho still stale");
    shard(2);
    for command in [merge, resume] {
        machine.run(
            command,
            1,
            &["different system files: /synod/programs/env/"],
        );
    }
}

#[test]
fn resuming_on_another_system_keeps_the_failures() {
    let machine = Machine::new();
    let replay = machine.find_failure("--bundle", "out");
    machine.write("system/bin/env", "#!/bin/sh\necho fresh");
    for _ in 0..2 {
        machine.run("sweep --resume out", 1, &[]);
        machine.run(&replay, 3, &["nothing was fixed"]);
        machine.run(&format!("{replay} --from-bundle"), 1, &[SAME]);
    }
}
