//! `guest`: a package outside of this workspace, as `synod new-harness` makes it, is built, tested and
//! swept, and finds the bug that is planted in it. A copy of `abd` in it makes the runs of the one that is
//! built in, and with `--speed` shows what the way from outside costs.

use std::ffi::OsString;
use std::fs;
use std::path::Path;

use synod_reports::summary::Summary;

use crate::cargo;

const NAME: &str = "guest";
const BUG: &str = "answers-before-saving";
/// Its runs are few and short, and optimising the simulator once more for them takes minutes.
const SOON_BUILT: [&str; 2] = ["--config", "profile.release.package.synod-sim.opt-level=0"];

/// What `cargo xtask guest` takes.
#[derive(clap::Args, Default)]
pub struct Arguments {
    /// Optimise it all, which takes minutes, and say how fast `abd` is there beside the one that is built in
    #[arg(long)]
    speed: bool,
}

/// Makes the package under `target/`, and tries it.
///
/// # Errors
/// The step that failed.
pub fn run(arguments: &Arguments) -> Result<(), String> {
    let folder = Path::new("target").join("guest").join(NAME);
    if folder.exists() {
        fs::remove_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    }
    let words = ["synod", "new-harness", NAME, "-o"].map(OsString::from);
    let made = synod_cli::main(words.into_iter().chain([folder.clone().into()]));
    expect("synod new-harness", Some(i32::from(made)), 0)?;
    // What others wrote is built here already, and nothing new is fetched.
    fs::copy("Cargo.lock", folder.join("Cargo.lock"))
        .map_err(|error| format!("cannot copy Cargo.lock: {error}"))?;
    let package = Package {
        folder: &folder,
        options: if arguments.speed { &[] } else { &SOON_BUILT },
    };
    for (verb, words, status) in [
        ("test", "", 0),
        ("run", "sweep --seeds 0..200", 0),
        ("run", "scenario check", 0),
        ("run", "bugs show BUG", 0),
        ("run", "sweep --seeds 0..40 --bug BUG", 1),
        ("run", "hunt --runs 40", 0),
    ] {
        package.cargo(verb, &words.replace("BUG", BUG), status)?;
    }
    package.become_abd()?;
    if !arguments.speed {
        return package.inside_and_outside(2).map(drop);
    }
    let pairs = (0..5).map(|_| package.inside_and_outside(200));
    for [inside, outside] in pairs.collect::<Result<Vec<_>, _>>()? {
        let ratio = outside / inside;
        println!("abd: {inside:.2} s of CPU inside, {outside:.2} s outside: {ratio:.2} times");
    }
    Ok(())
}

struct Package<'a> {
    folder: &'a Path,
    /// Of cargo.
    options: &'a [&'a str],
}

impl Package<'_> {
    /// Has cargo test or run it, which has to end with this status. What it printed.
    fn cargo(&self, verb: &str, words: &str, status: i32) -> Result<Vec<u8>, String> {
        let what = format!("cargo {verb} {words}");
        let done = cargo::command()
            .args([verb, "--release", "--quiet", "--offline"])
            .args(self.options)
            .arg("--")
            .args(words.split_whitespace())
            .current_dir(self.folder)
            .env("CARGO_TARGET_DIR", "../..")
            .output()
            .map_err(|error| format!("{what}: {error}"))?;
        expect(&what, done.status.code(), status)
            .map_err(|message| format!("{message}\n{}", String::from_utf8_lossy(&done.stderr)))?;
        Ok(done.stdout)
    }

    /// From now on its engine is `abd`, as an outsider would have to write it, and its scenarios are the library's.
    fn become_abd(&self) -> Result<(), String> {
        let failed = |error| format!("cannot make abd a guest: {error}");
        let source = fs::read_to_string("sim/builtin/src/abd.rs")
            .map_err(failed)?
            .replace("synod_adapter::", "synod_sim::adapter::")
            .replace("synod_linearizability::", "synod_sim::linearizability::")
            .replace("synod_port::files", "synod_sim::prelude")
            .replace("\"abd\"", "\"abd-outside\"");
        let main = source + "synod_sim::main!(&Abd);\n";
        fs::write(self.folder.join("src/main.rs"), main).map_err(failed)?;
        fs::remove_dir_all(self.folder.join("scenarios")).map_err(failed)
    }

    /// The CPU seconds of so many seeds, with the `abd` that is built in and with its copy.
    fn inside_and_outside(&self, seeds: u64) -> Result<[f64; 2], String> {
        let swept = |subject: &str| {
            let words = "sweep safety/weather-3 --jobs 1 --format json";
            let words = format!("{words} --seeds 0..{seeds} --subject {subject}");
            let summary = serde_json::from_slice::<Summary>(&self.cargo("run", &words, 0)?);
            summary.map_err(|error| format!("{words}: {error}"))
        };
        let [inside, outside] = [swept("abd")?, swept("abd-outside")?];
        if inside.digest != outside.digest {
            return Err("abd makes other runs as a guest".to_owned());
        }
        Ok([inside.cpu_seconds, outside.cpu_seconds])
    }
}

fn expect(what: &str, status: Option<i32>, wanted: i32) -> Result<(), String> {
    if status == Some(wanted) {
        return Ok(());
    }
    let ended = status.map_or_else(
        || "a signal".to_owned(),
        |status| format!("status {status}"),
    );
    Err(format!("{what} ended with {ended}, and not with {wanted}"))
}
