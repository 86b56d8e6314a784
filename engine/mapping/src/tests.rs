//! Tests of mapping a file, and of making its stores durable.

use std::os::unix::fs::FileExt;

use super::*;

/// Not a whole number of pages, like the file of a ring.
const LENGTH: u64 = 2 * 4096 + 512;

fn file() -> File {
    let file = tempfile::tempfile().expect("a temporary file");
    file.set_len(LENGTH).expect("the disk has room");
    file
}

fn assert_stores_reach(file: &File, mut mapping: Mapping) {
    for (offset, data) in [
        (0, vec![1; 8]),
        (4, vec![2; 8]),
        (4000, vec![3; 200]),
        (LENGTH - 1, vec![4]),
    ] {
        mapping.store(offset, &data).expect("in range");
        mapping.flush(offset, data.len() as u64).expect("in range");
        mapping.fence().expect("the disk works");
        let mut read = vec![0; data.len()];
        file.read_exact_at(&mut read, offset).expect("in range");
        assert_eq!(read, data);
    }
    assert!(mapping.store(LENGTH - 1, &[0; 2]).is_err());
    assert!(mapping.flush(u64::MAX, 2).is_err());
}

#[test]
fn stores_reach_the_file_with_msync() {
    let file = file();
    assert_stores_reach(
        &file,
        Mapping::new(&file, Persistence::Msync).expect("a mapping"),
    );
}

/// This runs the instructions, but cannot show that they make anything durable.
#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn every_flush_instruction_runs_on_an_ordinary_mapping() {
    for flush in cpu::available() {
        let file = file();
        let mapping = Mapping::map(&file, MapFlags::SHARED, Some(flush));
        assert_stores_reach(&file, mapping.expect("a mapping"));
    }
}

#[test]
fn cache_line_flushes_are_refused_without_dax() {
    let error =
        Mapping::new(&file(), Persistence::CacheLines).expect_err("no test machine has DAX");
    assert!(
        matches!(error, MapError::NotDax | MapError::UnsupportedPlatform),
        "{error}"
    );
}

#[test]
fn flush_covers_every_overlapping_line() {
    let of = |bytes| lines(bytes).collect::<Vec<_>>();
    assert_eq!(of(0..64), [0]);
    assert_eq!(of(63..65), [0, 64]);
    assert_eq!(of(70..193), [64, 128, 192]);
    assert_eq!(of(70..70), [0; 0]);
}

#[test]
fn msync_covers_all_flushes_since_the_last_fence() {
    let mut mapping = Mapping::new(&file(), Persistence::Msync).expect("a mapping");
    for offset in [5000, 8200, 100] {
        mapping.flush(offset, 8).expect("in range");
    }
    assert_eq!(mapping.flushed, Some(100..8208));
    mapping.fence().expect("the disk works");
    assert_eq!(mapping.flushed, None);
}

#[test]
fn fence_syncs_the_file_where_msync_is_not_durable() {
    let mut mapping = Mapping::new(&file(), Persistence::Msync).expect("a mapping");
    assert_eq!(mapping.file_to_sync.is_none(), cfg!(target_os = "linux"));

    // A pipe cannot be synced, so an error shows that the fence tried.
    let (_reader, writer) = io::pipe().expect("a pipe");
    mapping.file_to_sync = Some(std::os::fd::OwnedFd::from(writer).into());
    mapping.fence().expect("nothing was flushed");
    mapping.flush(0, 8).expect("in range");
    assert!(mapping.fence().is_err());
}
