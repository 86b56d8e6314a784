//! Tells the binary which build it is: the commit, and a hash of all sources that a run depends on.
//!
//! The hash decides whether two digests may be compared. It covers sources and locked dependencies,
//! not the profile: debug and release are the same build. Outside a git checkout, or without git,
//! the commit is `unknown` and the rest works.

#![expect(
    clippy::disallowed_methods,
    reason = "cargo speaks to build scripts through the environment"
)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

#[path = "src/built_from.rs"]
mod built_from;

fn main() {
    let crate_dir = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let root = crate_dir.parent().unwrap_or(&crate_dir);
    embed_scenarios(&crate_dir.join("library"));
    let places = sources(root, &crate_dir);
    let mut files = Vec::new();
    for place in places.iter().filter(|place| place.exists()) {
        println!("cargo:rerun-if-changed={}", place.display());
        collect(place, &mut files);
    }
    files.sort();
    let mut hash = Fnv::default();
    for file in &files {
        let name = file
            .strip_prefix(root)
            .unwrap_or(file)
            .to_string_lossy()
            .replace('\\', "/");
        hash.field(name.as_bytes());
        hash.field(&fs::read(file).unwrap_or_default());
    }
    println!(
        "cargo:rustc-env=SYNOD_BUILT_FROM={}",
        built_from::built_from(&crate_dir)
    );
    println!("cargo:rustc-env=SYNOD_BUILD={:016x}", hash.0);
    println!(
        "cargo:rustc-env=SYNOD_COMMIT={}",
        commit(root).unwrap_or_else(|| "unknown".to_owned())
    );
}

/// The sources and lock files that a run can depend on.
///
/// In the workspace these are the `src` folders of all published crates, which are the workspace dependencies with
/// a path and a version. A package from a registry has only its own, and a lock file that pins the others.
fn sources(root: &Path, crate_dir: &Path) -> Vec<PathBuf> {
    let manifest = fs::read_to_string(root.join("Cargo.toml")).unwrap_or_default();
    let published = manifest
        .lines()
        .filter(|line| line.starts_with("synod-") && line.contains("version"));
    let folders = published.filter_map(|line| line.split_once("path = \"")?.1.split('"').next());
    let mut places: Vec<_> = folders
        .map(|folder| root.join(folder).join("src"))
        .collect();
    if places.contains(&crate_dir.join("src")) {
        places.push(root.join("Cargo.lock"));
        places
    } else {
        vec![crate_dir.join("src"), crate_dir.join("Cargo.lock")]
    }
}

/// Writes `scenarios.rs`, a list of the name and the text of each scenario below `folder`.
///
/// `library` is a link to the workspace's `scenarios`, so that `cargo package` copies the files.
fn embed_scenarios(folder: &Path) {
    assert!(
        folder.is_dir(),
        "{} must be a symbolic link to scenarios/; on Windows, clone with core.symlinks=true",
        folder.display()
    );
    println!("cargo:rerun-if-changed={}", folder.display());
    let mut files = Vec::new();
    collect(folder, &mut files);
    let named = |file: &PathBuf| {
        let name = file
            .strip_prefix(folder)
            .ok()?
            .to_str()?
            .strip_suffix(".toml")?;
        let is_hidden = name.split(['/', '\\']).any(|part| part.starts_with('.'));
        (!is_hidden).then(|| (name.replace('\\', "/"), file.clone()))
    };
    let mut scenarios: Vec<_> = files.iter().filter_map(named).collect();
    scenarios.sort();
    let entry = |(name, file): &(String, PathBuf)| format!("({name:?}, include_str!({file:?})),\n");
    let entries: String = scenarios.iter().map(entry).collect();
    let out = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets it"));
    fs::write(out.join("scenarios.rs"), format!("&[\n{entries}]")).expect("OUT_DIR is writable");
}

/// All files below a place.
fn collect(place: &Path, files: &mut Vec<PathBuf>) {
    if let Ok(entries) = fs::read_dir(place) {
        for entry in entries.flatten() {
            collect(&entry.path(), files);
        }
    } else if place.is_file() {
        files.push(place.to_owned());
    }
}

/// The commit that is checked out, and a wish to be run again when it changes.
fn commit(root: &Path) -> Option<String> {
    for name in ["HEAD", "logs/HEAD"] {
        let path = root.join(git(root, &["rev-parse", "--git-path", name])?);
        if path.exists() {
            println!("cargo:rerun-if-changed={}", path.display());
        }
    }
    // A package inside somebody else's repository must not claim that one's commit.
    git(root, &["ls-files", "--error-unmatch", "Cargo.toml"])?;
    git(root, &["rev-parse", "--short=12", "HEAD"])
}

fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .arg("-C")
        .arg(root)
        .args(arguments)
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    (output.status.success() && !text.is_empty()).then_some(text)
}

/// FNV-1a, 64 bits: enough to tell builds apart, and no dependency.
struct Fnv(u64);

impl Default for Fnv {
    fn default() -> Self {
        Self(0xcbf2_9ce4_8422_2325)
    }
}

impl Fnv {
    fn field(&mut self, bytes: &[u8]) {
        let length = (bytes.len() as u64).to_le_bytes();
        for byte in length.iter().chain(bytes) {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}
