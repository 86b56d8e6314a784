//! Finds LLVM's tools, which must have the same version as the compiler's LLVM.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::process::stdout;

/// Returns the path of a tool such as `llvm-cov`: `LLVM_COV` if that is set, or else the toolchain's own.
pub(crate) fn tool(name: &str) -> Result<PathBuf> {
    let variable = name.to_uppercase().replace('-', "_");
    if let Some(path) = std::env::var_os(&variable) {
        return Ok(path.into());
    }
    let library = stdout(Command::new("rustc").args(["--print", "target-libdir"]))?;
    let tool = Path::new(&library).with_file_name("bin").join(name);
    ensure!(
        tool.exists(),
        "{} does not exist; run `rustup component add llvm-tools`, or set {variable} to the tool of \
         the LLVM version that `rustc -vV` shows",
        tool.display()
    );
    Ok(tool)
}
