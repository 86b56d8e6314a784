//! Compares generated files with their committed copies, for tests.

use std::fs;
use std::path::Path;

/// Asserts that the file at `path`, relative to the workspace, contains `expected`. If
/// `UPDATE_GENERATED` is set, rewrites the file instead.
#[expect(clippy::disallowed_methods, reason = "this is not part of a run")]
pub fn assert_current(path: &str, expected: &str) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(path);
    if std::env::var_os("UPDATE_GENERATED").is_some() {
        fs::write(&file, expected).expect("the generated file is writable");
    }
    assert!(
        fs::read_to_string(&file).is_ok_and(|committed| committed == expected),
        "{path} is stale: run `UPDATE_GENERATED=1 cargo test -p synod-scenario generated`"
    );
}
