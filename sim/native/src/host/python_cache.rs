//! Keeps Python's compiled modules valid, although a server sees one time on all of the host's files.
//!
//! Such a file has the time of its source in its header (PEP 552). Without this, each start would compile all modules.

use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::sys::memfd::{MFdFlags, memfd_create};

pub(super) const FOLDER: &str = "__pycache__";
/// The flags, which are 0 if the file is checked by time, and that time.
const STAMP: Range<usize> = 4..12;

/// Returns the source of `dir/__pycache__/name.tag.pyc`.
fn source_of(path: &Path) -> Option<PathBuf> {
    let folder = path.parent().filter(|it| it.ends_with(FOLDER))?;
    let (name, _) = path
        .file_name()?
        .to_str()?
        .strip_suffix(".pyc")?
        .split_once('.')?;
    Some(folder.with_file_name(format!("{name}.py")))
}

/// Opens the file at `path`. A compiled module that is up to date gets `time` as that of its source.
pub(super) fn open(path: &Path, time: i64) -> io::Result<File> {
    let Some(source) = source_of(path).and_then(|it| it.metadata().ok()) else {
        return File::open(path);
    };
    let stamp = |seconds: i64| (u64::from(seconds as u32) << 32).to_le_bytes();
    let mut content = fs::read(path)?;
    if let Some(old) = (content.get_mut(STAMP)).filter(|it| **it == stamp(source.mtime())) {
        old.copy_from_slice(&stamp(time));
    }
    let mut copy = File::from(memfd_create("module", MFdFlags::MFD_CLOEXEC)?);
    copy.write_all(&content)?;
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;

    #[test]
    fn only_a_module_that_is_up_to_date_gets_the_fixed_time() {
        let folder = tempfile::tempdir().unwrap();
        let (source, module) = (
            folder.path().join("a.py"),
            folder.path().join("__pycache__/a.cpython-311.pyc"),
        );
        fs::write(&source, "").unwrap();
        fs::create_dir(module.parent().unwrap()).unwrap();
        let real = source.metadata().unwrap().mtime() as u32;
        for (flags, stored, expected) in [(0, real, 7), (0, real - 1, real - 1), (1, real, real)] {
            fs::write(
                &module,
                [0, flags, stored, 0].map(u32::to_le_bytes).as_flattened(),
            )
            .unwrap();
            let mut time = [0; 4];
            open(&module, 7)
                .unwrap()
                .read_exact_at(&mut time, 8)
                .unwrap();
            assert_eq!(u32::from_le_bytes(time), expected);
        }
    }
}
