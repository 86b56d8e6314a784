//! `bless`: rewrites the golden digests, which `sim/tests/integration/golden.rs` compares with the
//! current build.

use anyhow::{Context, Error, Result};
use synod_sweep::golden::{PATH, digests};

/// Rewrites the file. Returns an error if a run fails or the file cannot be written.
pub fn bless() -> Result<()> {
    let before = std::fs::read_to_string(PATH).unwrap_or_default();
    let after = digests().map_err(Error::msg)?;
    if before == after {
        println!("{PATH} is unchanged");
        return Ok(());
    }
    let changed = after
        .lines()
        .filter(|line| !before.lines().any(|old| old == *line))
        .count();
    std::fs::write(PATH, &after).context(PATH)?;
    println!("{PATH}: {changed} lines changed; explain the change in the commit message");
    Ok(())
}
