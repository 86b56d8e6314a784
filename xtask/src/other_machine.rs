//! `other-machine`: records runs of servers, and replays them from their bundles in QEMU.
//!
//! The guest has another kernel and CPU, no `cpuid_fault`, and no file but BusyBox, Synod and the result folders.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use synod_reports::summary::Summary;

use crate::cargo::SynodOption;
use crate::process::{json, stdout};

const OUT: &str = "target/other-machine";
/// The server of which a failure is replayed. The others have a run of [`SCENARIO`].
const FAILING_SERVER: &str = "etcd";
const SCENARIO: &str = "servers/no-faults";
/// What precedes a result on the guest's console.
const MARK: &str = "replayed";

/// The arguments of `other-machine`.
#[derive(clap::Args)]
pub struct Arguments {
    /// Built-in servers, whose programs must be on PATH
    #[arg(default_values = [FAILING_SERVER, "valkey-sentinel", "postgres", "zookeeper"])]
    servers: Vec<String>,
    /// The guest's kernel, such as the vmlinuz of Debian's linux-image-cloud-amd64
    #[arg(long, value_name = "FILE")]
    kernel: PathBuf,
    /// A CPU model of QEMU; each gets its own guest
    #[arg(long = "cpu", value_name = "MODEL", default_values = ["Broadwell", "EPYC-Rome"])]
    cpus: Vec<String>,
    /// A BusyBox that is linked statically
    #[arg(long, value_name = "FILE", default_value = "/bin/busybox")]
    busybox: PathBuf,
    #[command(flatten)]
    synod: SynodOption,
}

/// The output of `replay --format json`.
#[derive(Deserialize)]
struct Replay {
    verdict: String,
    digest: String,
    compared: Option<String>,
}

/// Prints a line for each server and CPU, and fails unless all digests are the reproducers'.
pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let kernel = &arguments.kernel;
    ensure!(
        kernel.is_file(),
        "there is no kernel at {}",
        kernel.display()
    );
    let (synod, guest) = (arguments.synod.or_release_build()?, tempfile::tempdir()?);
    let mut script = String::new();
    for server in &arguments.servers {
        eprintln!("recording {server}");
        let reproducer = record(&synod, server, guest.path())?;
        // An emulated CPU computes much longer between two system calls.
        let replay =
            "replay --from-bundle --format jsonl --step-timeout 2m --hang-after 2h --quiet";
        script +=
            &format!("echo {MARK} {server} \"$(synod --server {server} {replay} {reproducer})\"\n");
    }
    let (out, archive) = (root.join(OUT), tempfile::NamedTempFile::new()?);
    fs::create_dir_all(&out)?;
    install(guest.path(), &synod, &arguments.busybox, &script)?;
    let mut pack = Command::new("sh");
    pack.args(["-c", "find . | guest/busybox cpio -o -H newc"]);
    let packed = pack
        .current_dir(&guest)
        .stdout(archive.reopen()?)
        .status()?;
    ensure!(packed.success(), "cannot pack the guest's files");

    let mut guests = Vec::new();
    for cpu in &arguments.cpus {
        let log = out.join(format!("{cpu}.log"));
        eprintln!("booting {cpu}; its console is {}", log.display());
        let started = qemu(kernel, archive.path(), cpu)
            .stdout(File::create(&log)?)
            .spawn();
        guests.push((
            cpu,
            log,
            started.context("cannot start qemu-system-x86_64")?,
        ));
    }
    let mut differing = 0;
    for (cpu, log, mut guest) in guests {
        guest.wait()?;
        let console = String::from_utf8_lossy(&fs::read(log)?).into_owned();
        for server in &arguments.servers {
            let result = console
                .lines()
                .find_map(|it| it.strip_prefix(&format!("{MARK} {server} ")));
            let replay = result.and_then(|it| serde_json::from_str::<Replay>(it).ok());
            let is_same = replay
                .as_ref()
                .is_some_and(|it| it.compared.as_deref() == Some("same"));
            let found = replay.map_or("no result".to_owned(), |it| {
                format!("{} {}", it.digest, it.verdict)
            });
            println!(
                "{server} on {cpu}: {found}, {}",
                if is_same {
                    "as recorded"
                } else {
                    "NOT as recorded"
                }
            );
            differing += usize::from(!is_same);
        }
    }
    ensure!(
        differing == 0,
        "{differing} replays differ; the consoles are in {OUT}"
    );
    Ok(())
}

/// Writes a result folder with a bundle into `guest`, and returns the guest's path of its reproducer.
fn record(synod: &Path, server: &str, guest: &Path) -> Result<String> {
    let mut command = Command::new(synod);
    command.current_dir(guest).args(["--server", server]);
    let output = ["--bundle", "--format", "json", "--out", server];
    if server != FAILING_SERVER {
        json::<Replay>(
            command
                .args(["replay", SCENARIO, "--seed", "0"])
                .args(output),
            &[0],
        )?;
        return Ok(format!("/{server}/repro.toml"));
    }
    command.args("sweep --seeds 0..200 --max-fail 1 --shrink 0".split(' '));
    let summary: Summary = json(command.args(output), &[1])?;
    let reproducer = summary.failures.into_iter().find_map(|it| it.repro);
    Ok(format!(
        "/{server}/{}",
        reproducer.context("the failure has no reproducer")?
    ))
}

/// Adds the programs to `guest`, with an `init` that runs `script`. Only Synod finds its libraries.
fn install(guest: &Path, synod: &Path, busybox: &Path, script: &str) -> Result<()> {
    for folder in ["guest", "lib64", "proc", "sys", "dev", "tmp"] {
        fs::create_dir(guest.join(folder))?;
    }
    fs::copy(synod, guest.join("guest/synod"))?;
    fs::copy(busybox, guest.join("guest/busybox"))
        .with_context(|| busybox.display().to_string())?;
    let libraries = stdout(Command::new("ldd").arg(synod))?;
    for library in libraries
        .split_whitespace()
        .filter(|it| it.starts_with('/'))
    {
        let (folder, name) = library.rsplit_once('/').unwrap_or_default();
        let folder = if folder == "/lib64" { "lib64" } else { "guest" };
        fs::copy(library, guest.join(folder).join(name))?;
    }
    let init = format!(
        "#!/guest/busybox sh
/guest/busybox --install -s /guest
export PATH=/guest LD_LIBRARY_PATH=/guest HOME=/tmp
mount -t proc none /proc; mount -t sysfs none /sys; mount -t devtmpfs none /dev
uname -r; grep -m 1 'model name' /proc/cpuinfo; echo cpuid_fault: $(grep -c cpuid_fault /proc/cpuinfo)
{script}reboot -f
"
    );
    fs::write(guest.join("init"), init)?;
    Ok(fs::set_permissions(
        guest.join("init"),
        fs::Permissions::from_mode(0o755),
    )?)
}

fn qemu(kernel: &Path, archive: &Path, cpu: &str) -> Command {
    let mut qemu = Command::new("qemu-system-x86_64");
    qemu.args(
        "-accel tcg -m 3G -nodefaults -nic none -display none -serial stdio -no-reboot".split(' '),
    )
    .args([
        "-append",
        "console=ttyS0 quiet panic=-1 mitigations=off",
        "-cpu",
        cpu,
    ])
    .arg("-kernel")
    .arg(kernel)
    .arg("-initrd")
    .arg(archive)
    .stdin(Stdio::null());
    qemu
}
