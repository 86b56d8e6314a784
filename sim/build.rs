//! Embeds the scenarios, the server files and the build identity: the commit, and a hash of the sources that a run
//! depends on.
//!
//! Digests are comparable only between builds with the same hash. The hash covers the sources and
//! the locked dependencies but not the profile, so debug and release builds have the same hash.
//! Outside a git checkout, or without git, the commit is `unknown`.

#![expect(
    clippy::disallowed_methods,
    reason = "cargo passes a build script its inputs in environment variables"
)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

#[path = "src/built_from.rs"]
mod built_from;

fn main() {
    let crate_dir = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").expect("set by cargo"));
    let root = crate_dir.parent().unwrap_or(&crate_dir);
    embed_scenarios(&crate_dir.join("library"));
    embed_servers(&crate_dir.join("subjects"));
    let paths = sources(root, &crate_dir);
    let mut files = Vec::new();
    for path in paths.iter().filter(|path| path.exists()) {
        println!("cargo:rerun-if-changed={}", path.display());
        collect(path, &mut files);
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

/// Returns the source folders and lock files that a run can depend on.
///
/// In the workspace, these are the `src` folders of all published crates, which are the workspace
/// dependencies with both a path and a version. A package from a registry has only its own `src`,
/// and a lock file that pins the other crates.
fn sources(root: &Path, crate_dir: &Path) -> Vec<PathBuf> {
    let manifest = fs::read_to_string(root.join("Cargo.toml")).unwrap_or_default();
    let published = manifest
        .lines()
        .filter(|line| line.starts_with("synod-") && line.contains("version"));
    let folders = published.filter_map(|line| line.split_once("path = \"")?.1.split('"').next());
    let mut paths: Vec<_> = folders
        .map(|folder| root.join(folder).join("src"))
        .collect();
    if paths.contains(&crate_dir.join("src")) {
        paths.push(root.join("Cargo.lock"));
        paths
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
    let scenarios: Vec<_> = files.iter().filter_map(named).collect();
    write_list("scenarios.rs", scenarios);
}

/// Writes `servers.rs`, a list of the path and the text of each server file and of the files that it uses.
fn embed_servers(subjects: &Path) {
    let entries = |folder: &Path| {
        fs::read_dir(folder)
            .expect("the package has this folder")
            .flatten()
            .map(|it| it.path())
    };
    let mut files = Vec::new();
    for folder in entries(subjects)
        .filter(|it| it.join("server.toml").exists() || it.ends_with("client-lines"))
    {
        for file in entries(&folder) {
            let name = file
                .strip_prefix(subjects)
                .unwrap_or(&file)
                .to_string_lossy()
                .replace('\\', "/");
            if [
                "/server.toml",
                "/known.toml",
                ".cnf",
                ".py",
                ".sh",
                ".sql",
                ".txt",
            ]
            .iter()
            .any(|end| name.ends_with(end))
            {
                println!("cargo:rerun-if-changed={}", file.display());
                files.push((name, file));
            }
        }
    }
    write_list("servers.rs", files);
}

fn write_list(list: &str, mut files: Vec<(String, PathBuf)>) {
    files.sort();
    let entry = |(name, file): &(String, PathBuf)| format!("({name:?}, include_str!({file:?})),\n");
    let entries: String = files.iter().map(entry).collect();
    let out = PathBuf::from(std::env::var_os("OUT_DIR").expect("set by cargo"));
    fs::write(out.join(list), format!("&[\n{entries}]")).expect("OUT_DIR is writable");
}

/// Appends all files at or below `path` to `files`.
fn collect(path: &Path, files: &mut Vec<PathBuf>) {
    if let Ok(entries) = fs::read_dir(path) {
        for entry in entries.flatten() {
            collect(&entry.path(), files);
        }
    } else if path.is_file() {
        files.push(path.to_owned());
    }
}

/// Returns the checked-out commit, and tells cargo to re-run this script when it changes.
fn commit(root: &Path) -> Option<String> {
    for name in ["HEAD", "logs/HEAD"] {
        let path = root.join(git(root, &["rev-parse", "--git-path", name])?);
        if path.exists() {
            println!("cargo:rerun-if-changed={}", path.display());
        }
    }
    // A package unpacked inside another repository must not report that repository's commit.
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

/// 64-bit FNV-1a, which is enough to distinguish builds and needs no build dependency.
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
