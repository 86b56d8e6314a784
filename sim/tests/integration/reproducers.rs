//! Shrunk reproducers from earlier builds still fail the same check.
//!
//! Each file in `tests/reproducers/` has an injected bug, and was created with
//! `synod sweep --bug NAME --seeds 0..3000 --max-fail 1`. Reproducers depend on the engine's
//! timing. If an engine change makes one pass, regenerate it in the same way and say so in the
//! commit.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

use synod_sweep::job::execute;
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

fn files() -> Vec<PathBuf> {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/reproducers");
    let entries = std::fs::read_dir(folder).expect("the folder exists");
    let mut files: Vec<PathBuf> = entries
        .map(|entry| entry.expect("the path is readable").path())
        .collect();
    files.sort();
    files
}

#[test]
fn reproducers_from_earlier_builds_fail_the_same_check() {
    let settings = Settings::default();
    let mut source = scenario_source::open(&settings).expect("the scenario library loads");
    let mut mismatches = Vec::new();
    let files = files();
    for file in &files {
        let item = Job {
            number: 0,
            target: Target::Repro(file.display().to_string()),
            keep: Artifacts::Line,
        };
        let report = execute(source.as_mut(), &settings, &item, &|_| ())
            .unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let record = report.line.record;
        let origin = report.origin.expect("the file is a reproducer");
        assert!(!origin.edited, "{}", file.display());
        let expected = origin.check;
        if !record.verdict.is_failure() || record.check != expected {
            mismatches.push(format!(
                "{}: expected {expected:?}, got {} {:?}",
                file.display(),
                record.verdict.name(),
                record.check
            ));
        }
    }
    assert!(files.len() >= 10, "only {} reproducers", files.len());
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

/// Each announcement restarts the time limit, which is that of one run.
#[test]
fn shrinking_announces_its_runs() {
    let settings = Settings::default();
    let mut source = scenario_source::open(&settings).expect("the scenario library loads");
    let item = Job {
        number: 0,
        target: Target::Repro(files()[0].display().to_string()),
        keep: Artifacts::Shrunk(20_000),
    };
    let announced = AtomicU32::new(0);
    let count = |_: &str| _ = announced.fetch_add(1, Ordering::Relaxed);
    let report = execute(source.as_mut(), &settings, &item, &count).unwrap();
    assert!(matches!(report.shrunk, Some(Ok(_))), "{:?}", report.shrunk);
    assert!(announced.into_inner() > 1);
}
