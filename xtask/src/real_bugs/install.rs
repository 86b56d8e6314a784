//! Puts an adapter together with one release of its library, in a folder of its own under `target/`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use toml::{Table, Value};

use super::bug_table::Release;
use crate::cargo::{self, SynodOption};
use crate::process;
use crate::subjects::FOLDER;
use crate::workspace::{self, path_context};

/// The program of a Python adapter.
const PYTHON_NODE: &str = "node.py";

const SERVER_FILE: &str = "server.toml";

/// Installs `release` in `folder`, and returns a Synod command line that runs it, without a
/// subcommand. If nothing has changed since the last time, nothing is fetched or built.
pub(super) fn install(
    adapter: &str,
    library: &str,
    release: &Release,
    folder: &Path,
    synod: &SynodOption,
) -> Result<Command> {
    let source = workspace::root().join(FOLDER).join(adapter);
    if source.join("Cargo.toml").is_file() {
        let package = folder.join("package");
        copy_package(&source, &package, library, release)?;
        build_package(&package, release).map(Command::new)
    } else if source.join(PYTHON_NODE).is_file() {
        let packages = folder.join("python");
        pip_install(&packages, library, release)?;
        let node = format!("python3 {FOLDER}/{adapter}/{PYTHON_NODE}");
        let mut synod = Command::new(synod.or_release_build()?);
        synod.args(["--exec", &node]).env("PYTHONPATH", packages);
        Ok(synod)
    } else if source.join(SERVER_FILE).is_file() {
        let mut synod = Command::new(synod.or_release_build()?);
        synod.arg("--server").arg(source.join(SERVER_FILE));
        let path = path_with_server(&folder.join("conda"), library, release)?;
        synod.env("PATH", path);
        Ok(synod)
    } else {
        bail!("{FOLDER}/{adapter} has no Cargo.toml, {PYTHON_NODE} or {SERVER_FILE}");
    }
}

fn build_package(package: &Path, release: &Release) -> Result<PathBuf> {
    let mut build = cargo::command();
    build.args(["build", "--release", "--quiet"]);
    for feature in &release.features {
        build.args(["--features", feature]);
    }
    // All adapters and releases share one build of the simulator.
    build.env(
        "CARGO_TARGET_DIR",
        workspace::root().join("target/subjects"),
    );
    let programs = cargo::build(build.current_dir(package))?;
    let [program] = programs.try_into().ok().context("expected one program")?;
    Ok(program)
}

/// Returns a `PATH` on which `program` is `release`. Unless the current one is such, installs the
/// release from conda-forge into `prefix`.
fn path_with_server(prefix: &Path, program: &str, release: &Release) -> Result<String> {
    let path = format!(
        "{}:{}",
        prefix.join("bin").display(),
        std::env::var("PATH")?
    );
    let version = process::stdout(Command::new(program).arg("--version").env("PATH", &path));
    if !version.is_ok_and(|text| text.split_whitespace().any(|word| word == release.version)) {
        let mut install = Command::new("micromamba");
        install.args("create --yes --quiet --channel conda-forge --prefix".split(' '));
        let package = format!("{program}=={}", release.version);
        process::stdout(install.arg(prefix).arg(package))
            .context("if conda-forge lacks this release, put it on PATH")?;
    }
    Ok(path)
}

fn pip_install(packages: &Path, library: &str, release: &Release) -> Result<()> {
    ensure!(
        release.features.is_empty(),
        "a Python adapter has no cargo features"
    );
    if packages.is_dir() {
        return Ok(());
    }
    // An interrupted installation must not look complete.
    let partial = packages.with_extension("partial");
    workspace::remove_folder(&partial)?;
    let mut pip = Command::new("python3");
    pip.args(["-m", "pip", "install", "--quiet", "--target"]);
    process::stdout(
        pip.arg(&partial)
            .arg(format!("{library}=={}", release.version)),
    )?;
    fs::rename(&partial, packages).with_context(path_context(packages))
}

/// Creates a package with its own manifest and lock file, and links to the rest of `source`.
fn copy_package(source: &Path, package: &Path, library: &str, release: &Release) -> Result<()> {
    let file = source.join("Cargo.toml");
    let manifest = rewrite_manifest(&workspace::read(&file)?, source, library, release);
    let manifest = manifest.with_context(path_context(&file))?;
    workspace::write(&package.join("Cargo.toml"), manifest)?;
    // Cargo adapts the copy to the release. That is kept until the adapter's own lock file changes.
    let lock = workspace::read(&source.join("Cargo.lock"))?;
    let original = package.join("Cargo.lock.orig");
    if !fs::read_to_string(&original).is_ok_and(|old| old == lock) {
        workspace::write(&package.join("Cargo.lock"), &lock)?;
        workspace::write(&original, &lock)?;
    }
    for entry in fs::read_dir(source).with_context(path_context(source))? {
        let entry = entry.with_context(path_context(source))?;
        let link = package.join(entry.file_name());
        if fs::read_link(&link).is_ok_and(|target| target != entry.path()) {
            fs::remove_file(&link).with_context(path_context(&link))?;
        }
        if !link.exists() && entry.file_name() != "target" {
            symlink(entry.path(), &link).with_context(path_context(&link))?;
        }
    }
    Ok(())
}

/// Returns the manifest of the package in `source`, changed to build `release` from another folder.
///
/// A dependency such as `openraft-rt-tokio`, which has the library's name as a prefix and the same
/// version, is taken to be released together with the library.
fn rewrite_manifest(text: &str, source: &Path, library: &str, release: &Release) -> Result<String> {
    let mut manifest: Table = text.parse()?;
    let package = manifest.get_mut("package");
    let name = package.and_then(|package| package.get_mut("name"));
    let Some(Value::String(name)) = name else {
        bail!("the package has no name");
    };
    // The programs of all releases share a folder, so each needs a name of its own.
    *name = format!("{name}-{release}").replace(['.', '+'], "-");
    let Some(Value::Table(dependencies)) = manifest.get_mut("dependencies") else {
        bail!("the package has no dependencies");
    };
    let pinned = dependencies.get_mut(library).and_then(requirement);
    let pinned = pinned.filter(|version| version.starts_with('=')).cloned();
    let pinned = pinned.with_context(|| format!("`{library}` is not pinned with `=VERSION`"))?;
    for (name, dependency) in dependencies {
        if let Some(Value::String(path)) = dependency.get_mut("path") {
            *path = source.join(&path).display().to_string();
        }
        if let Some(version) = requirement(dependency)
            && name.starts_with(library)
            && *version == pinned
        {
            *version = format!("={}", release.version);
        }
    }
    Ok(manifest.to_string())
}

/// Returns the version requirement of a dependency in its short or its long form.
fn requirement(dependency: &mut Value) -> Option<&mut String> {
    match dependency {
        Value::String(version) => Some(version),
        Value::Table(keys) => requirement(keys.get_mut("version")?),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewrite(dependencies: &str) -> Result<Table> {
        let release = Release {
            version: "0.9.1".to_owned(),
            features: ["old".to_owned()].into(),
        };
        let text = format!("[package]\nname = 'adapter'\n[dependencies]\n{dependencies}");
        Ok(rewrite_manifest(&text, Path::new("/adapter"), "lib", &release)?.parse()?)
    }

    #[test]
    fn only_the_library_and_its_companions_change_their_version() {
        let rewritten = rewrite(
            "lib = { version = '=1.0.0', features = ['serde'] }\nlib-rt = '=1.0.0'\n\
             libc = '0.2'\nother = '=1.0.0'\nsim = { path = '../sim' }",
        );
        let expected = "[package]\nname = 'adapter-0-9-1-old'\n[dependencies]\n\
             lib = { version = '=0.9.1', features = ['serde'] }\nlib-rt = '=0.9.1'\n\
             libc = '0.2'\nother = '=1.0.0'\nsim = { path = '/adapter/../sim' }";
        assert_eq!(rewritten.unwrap(), expected.parse().unwrap());
    }

    #[test]
    fn a_library_that_is_missing_or_not_pinned_is_rejected() {
        for dependencies in ["lib = '1.0'", "other = '=1.0.0'"] {
            let error = rewrite(dependencies).unwrap_err();
            assert_eq!(error.to_string(), "`lib` is not pinned with `=VERSION`");
        }
    }
}
