//! Debug and release builds both reproduce the committed golden digests.

use synod_sweep::golden::{PATH, digests};

#[test]
fn golden_digests_are_reproduced() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let committed = std::fs::read_to_string(root.join(PATH))
        .unwrap_or_else(|error| panic!("{PATH}: {error}; run `cargo xtask bless`"));
    let now = digests().expect("the default suite passes");
    for (committed, now) in committed.lines().zip(now.lines()) {
        assert_eq!(
            committed, now,
            "a digest changed; if that is intended, run `cargo xtask bless`"
        );
    }
    assert_eq!(committed.lines().count(), now.lines().count());
}
