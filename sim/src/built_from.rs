//! Detects where cargo got this package's sources, so `new-harness` can name the same source.
//!
//! `build.rs` includes this file, because cargo may delete its caches after the build. It can use
//! only the standard library.

use std::fs;
use std::path::Path;

/// Describes the source of the package in `folder` as `package`, `checkout` or `git REVISION URL`.
/// A git source whose URL is unknown is `git`.
pub fn built_from(folder: &Path) -> String {
    // `cargo package` keeps the original manifest; `cargo vendor` adds checksums.
    let marks = ["Cargo.toml.orig", ".cargo-checksum.json"];
    if marks.iter().any(|mark| folder.join(mark).exists()) {
        return "package".to_owned();
    }
    // Cargo checks a git source out into `git/checkouts/NAME/SHORT_REVISION`.
    let Some(root) = folder.ancestors().find(|it| is_cargo_checkout(it)) else {
        return "checkout".to_owned();
    };
    match revision(root).zip(url(root)) {
        Some((revision, url)) => format!("git {revision} {url}"),
        None => "git".to_owned(),
    }
}

fn is_cargo_checkout(root: &Path) -> bool {
    let cache = root.ancestors().nth(2);
    cache.is_some_and(|it| it.ends_with("git/checkouts")) && root.join(".cargo-ok").exists()
}

/// Returns the full commit hash, or else the short hash in the folder's name. Needs no git binary.
fn revision(root: &Path) -> Option<String> {
    let read = |name: &str| fs::read_to_string(root.join(".git").join(name.trim())).ok();
    let full = read("HEAD").and_then(|head| match head.strip_prefix("ref: ") {
        Some(branch) => read(branch),
        None => Some(head),
    });
    let short = root.file_name()?.to_str()?;
    let full = full.filter(|full| full.starts_with(short));
    Some(full.as_deref().unwrap_or(short).trim().to_owned())
}

/// Returns the upstream URL. The checkout's own remote is cargo's bare clone, `git/db/NAME`, whose
/// `FETCH_HEAD` has lines of the form `HASH \t FLAG \t [branch 'x' of ]URL`.
fn url(root: &Path) -> Option<String> {
    let name = root.parent()?.file_name()?;
    let clone = root.ancestors().nth(3)?.join("db").join(name);
    let fetched = fs::read_to_string(clone.join("FETCH_HEAD")).ok()?;
    let source = fetched.lines().next()?.rsplit('\t').next()?;
    let (scheme, rest) = source.rsplit("' of ").next()?.split_once("://")?;
    let authority = rest.split('/').next()?;
    // A password or token must not reach the binary or a manifest. SSH needs its user name.
    let credentials = authority.rfind('@').filter(|_| scheme != "ssh");
    let rest = &rest[credentials.map_or(0, |at| at + 1)..];
    Some(format!("{scheme}://{rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkouts_packages_and_git_sources_are_distinguished() {
        let home = tempfile::tempdir().expect("a temporary folder");
        let write = |file: &str, text: &str| {
            let file = home.path().join(file);
            fs::create_dir_all(file.parent().expect("the file has a parent"))
                .expect("the folder is writable");
            fs::write(file, text).expect("the folder is writable");
        };
        let source_of = |folder: &str| built_from(&home.path().join(folder));
        assert_eq!(source_of("synod/sim"), "checkout");
        write("registry/synod-sim-0.1.0/Cargo.toml.orig", "");
        assert_eq!(source_of("registry/synod-sim-0.1.0"), "package");

        let sim = "git/checkouts/synod-1a/8584578/sim";
        write("git/checkouts/synod-1a/8584578/.cargo-ok", "");
        assert_eq!(source_of(sim), "git");
        write("git/db/synod-1a/FETCH_HEAD", "ab\t\tfile:///a b/synod\n");
        assert_eq!(source_of(sim), "git 8584578 file:///a b/synod");
        write(
            "git/checkouts/synod-1a/8584578/.git/HEAD",
            "ref: refs/heads/master\n",
        );
        write(
            "git/checkouts/synod-1a/8584578/.git/refs/heads/master",
            "85845783898\n",
        );
        for (source, url) in [
            (
                "tag 'v1' of https://me:secret@example.org/a@b",
                "https://example.org/a@b",
            ),
            (
                "branch 'main' of ssh://git@example.org/synod",
                "ssh://git@example.org/synod",
            ),
        ] {
            write(
                "git/db/synod-1a/FETCH_HEAD",
                &format!("ab\tnot-for-merge\t{source}\n"),
            );
            assert_eq!(source_of(sim), format!("git 85845783898 {url}"));
        }
    }
}
