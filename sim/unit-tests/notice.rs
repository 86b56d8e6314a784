//! Tells the user of `cargo test -p CRATE` how to run the tests of an optimised crate.

use std::path::Path;

/// Panics if the crate has a test program that no package builds.
fn assert_all_programs_are_listed() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    for entry in folder
        .join("tests")
        .read_dir()
        .into_iter()
        .flatten()
        .flatten()
    {
        for file in [entry.path(), entry.path().join("main.rs")] {
            if file.is_file() && file.extension().is_some_and(|it| it == "rs") {
                let mut strings = include_str!("Cargo.toml").split('"');
                let is_listed = strings
                    .any(|it| it.ends_with(".rs") && file.ends_with(it.trim_start_matches("../")));
                assert!(is_listed, "add {file:?} to sim/unit-tests/Cargo.toml");
            }
        }
    }
}

fn main() {
    assert_all_programs_are_listed();
    let package = env!("CARGO_PKG_NAME");
    let prefix = package.replace('-', "_");
    eprintln!(
        "note: `-p {package}` runs only doc tests. The others run with `--workspace`, or with:\n    \
         cargo test -p synod-unit-tests --test '{prefix}*'"
    );
}
