//! `harness-template`: creates a package with `synod new-harness`, then builds, tests and sweeps it
//! as a user would. The package must detect the bug that is injected in the template.
//!
//! The package's engine is then replaced with a copy of the built-in `abd` adapter, which must give
//! the same digests as the original. This shows that the public API is enough to write an adapter.
//!
//! The package of `--state-machine` must pass its test, run on a real cluster, follow the upgrade in the
//! manual, and fail with the bug that its README suggests.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail, ensure};

use crate::cargo::{self, DevBuild};
use crate::process;
use crate::workspace::{read, remove_folder, write};

const PACKAGE_NAME: &str = "guest";

/// The injected bug of the template's engine.
const BUG: &str = "answers-before-saving";

/// The arguments of `harness-template`.
#[derive(clap::Args)]
pub struct Arguments {
    /// Also compare the speed of the copy of `abd` with that of the built-in adapter
    #[arg(long)]
    speed: bool,
}

/// Creates the package under `target/`, and returns an error for the first step that fails.
pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    check_state_machine(root)?;
    let package = Package::create(root, PACKAGE_NAME, &[])?;
    process::stdout(&mut package.cargo("test"))?;
    for (line, status) in [
        ("sweep --seeds 0..200", 0),
        ("scenario check", 0),
        (&format!("bugs show {BUG}"), 0),
        (&format!("sweep --seeds 0..40 --bug {BUG}"), 1),
        ("hunt --runs 40", 0),
    ] {
        process::stdout_with_status(package.cargo("run").args(line.split(' ')), &[status])?;
    }
    package.replace_engine_with_abd(root)?;
    if !arguments.speed {
        return package.compare_with_built_in(2).map(drop);
    }
    for _ in 0..5 {
        let [built_in, copy] = package.compare_with_built_in(200)?;
        let ratio = copy / built_in;
        println!("abd: built-in {built_in:.2} CPU s, copy {copy:.2} CPU s, ratio {ratio:.2}");
    }
    Ok(())
}

fn check_state_machine(root: &Path) -> Result<()> {
    let package = Package::create(root, "bank", &["--state-machine"])?;
    process::stdout(&mut package.cargo("test"))?;
    let serve = |operations: &[&str]| {
        process::stdout(package.cargo("run --features server").args(operations))
    };
    serve(&["open ann", "deposit ann 5"])?;
    let balance = serve(&["balance ann"])?;
    ensure!(
        balance == "balance ann: 5",
        "after a restart, the bank answers {balance:?}"
    );

    package.upgrade(root)?;
    process::stdout(&mut package.cargo("test"))?;
    let answers = serve(&["deposit ann 5", "raise-version 2", "deposit ann 5"])?;
    ensure!(
        answers.ends_with("balance 14"),
        "after an upgrade, the bank answers {answers:?}"
    );

    let file = package.folder.join("src/lib.rs");
    write(
        &file,
        read(&file)?.replace("    receipts:", "    #[serde(skip)]\n    receipts:"),
    )?;
    let output = process::stdout_with_status(&mut package.cargo("test"), &[101])?;
    ensure!(
        output.contains("a field were missing"),
        "the bank's bug is not blamed:\n{output}"
    );
    Ok(())
}

/// The generated package.
struct Package {
    folder: PathBuf,
    /// Cargo's target folder, which outlives the package so that a second run is quick.
    build: PathBuf,
}

impl Package {
    fn create(root: &Path, name: &str, options: &[&str]) -> Result<Self> {
        let parent = root.join("target/harness-template");
        let (folder, build) = (parent.join(name), parent.join("build"));
        remove_folder(&folder)?;
        let mut synod = Command::new(DevBuild::new()?.synod);
        synod.args(["new-harness", name]).args(options);
        process::stdout(synod.arg("-o").arg(&folder))?;
        // The workspace's dependency versions are downloaded already, so the build can be offline.
        write(&folder.join("Cargo.lock"), read(&root.join("Cargo.lock"))?)?;
        Ok(Self { folder, build })
    }

    /// Returns `cargo test` or `cargo run` for the package. Further arguments go to its program.
    fn cargo(&self, subcommand: &str) -> Command {
        let mut cargo = cargo::command();
        cargo
            .args(subcommand.split(' '))
            .args(["--release", "--quiet", "--offline", "--"])
            .current_dir(&self.folder)
            .env("CARGO_TARGET_DIR", &self.build);
        cargo
    }

    /// Applies the two `diff` blocks of the manual, in which each hunk adds lines after its context.
    fn upgrade(&self, root: &Path) -> Result<()> {
        std::fs::create_dir_all(self.folder.join("examples/previous"))?;
        write(
            &self.folder.join("examples/previous/mod.rs"),
            read(&self.folder.join("src/lib.rs"))?,
        )?;
        let manual = read(&root.join("engine/docs/embedding.md"))?;
        let blocks = manual
            .split("   ```")
            .filter_map(|it| it.strip_prefix("diff\n"));
        for (file, block) in ["examples/simulate.rs", "src/lib.rs"]
            .into_iter()
            .zip(blocks)
        {
            let mut text = read(&self.folder.join(file))?;
            for hunk in block.split("   @@\n") {
                let lines = |mark| -> String {
                    hunk.split_inclusive('\n')
                        .filter_map(|it| it.strip_prefix(mark))
                        .collect()
                };
                let context = lines("    ");
                ensure!(
                    text.contains(&context),
                    "{file} lacks the manual's lines:\n{context}"
                );
                text = text.replace(&context, &(context.clone() + &lines("   +")));
            }
            write(&self.folder.join(file), text)?;
        }
        Ok(())
    }

    /// Replaces the engine with `abd`, written against the public paths of `synod_sim`. Removes the
    /// package's scenarios, so that it uses the built-in ones.
    fn replace_engine_with_abd(&self, root: &Path) -> Result<()> {
        let source = read(&root.join("sim/builtin/src/abd.rs"))?
            .replace("synod_adapter::", "synod_sim::adapter::")
            .replace("synod_linearizability::", "synod_sim::linearizability::")
            .replace("synod_port::files", "synod_sim::prelude")
            .replace("\"abd\"", "\"abd-outside\"");
        let main = source + "synod_sim::main!(&Abd);\n";
        write(&self.folder.join("src/main.rs"), main)?;
        remove_folder(&self.folder.join("scenarios"))
    }

    /// Sweeps `seeds` seeds with the built-in `abd` and with its copy, and returns the CPU seconds
    /// of each. Returns an error if their digests differ.
    fn compare_with_built_in(&self, seeds: u64) -> Result<[f64; 2]> {
        let sweep = |subject: &str| {
            let options = format!("safety/weather-3 -j 1 --seeds 0..{seeds} --subject {subject}");
            process::sweep(&mut self.cargo("run"), &options)
        };
        let [built_in, copy] = [sweep("abd")?, sweep("abd-outside")?];
        if built_in.digest != copy.digest {
            bail!("the copy of abd has other digests than the built-in adapter");
        }
        Ok([built_in.cpu_seconds, copy.cpu_seconds])
    }
}
