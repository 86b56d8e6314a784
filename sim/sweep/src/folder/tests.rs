//! Tests of creating and resuming a result folder.

use super::*;
use crate::fake::{info, read_results};
use crate::lost;
use crate::results::results;
use crate::seeds::Seeds;

#[cfg(unix)]
#[test]
fn a_folder_holds_the_lines_of_its_own_sweep_alone() {
    let place = tempfile::tempdir().expect("a folder");
    let path = place.path();
    let [old, new] =
        ["old", "new"].map(|name| info(&[name], Seeds { start: 0, end: 9 }, None, None));
    let mut first = Folder::create(path, &old).expect("writes");
    let line = lost::line("old", 0, synod_check::verdict::CRASH, String::new());
    first
        .add(&line)
        .and_then(|()| first.flush())
        .expect("writes");
    // As a sweep that begins does.
    let same = fs::read(path.join(RUN)).expect("reads");
    put(&path.join(RUN), same).expect("writes");
    let taken = Folder::create(path, &new)
        .err()
        .expect("the first one writes there");
    assert_eq!(taken.kind(), io::ErrorKind::WouldBlock);
    assert_eq!(
        (read_info(path), read_results(path)),
        (Ok(old), Ok(vec![line]))
    );
    drop(first);
    // The next one ends when it is about to say what it sweeps.
    fs::create_dir(path.join("run.json.part")).expect("writes");
    assert!(Folder::create(path, &new).is_err());
    assert_eq!(read_results(path), Ok(Vec::new()));
}

#[test]
fn what_an_engine_does_not_show_is_not_judged() {
    let mut info = info(&["a"], Seeds { start: 0, end: 9 }, None, None);
    assert!(info.unjudged().is_empty(), "the engine shows all");
    info.settings.subject = Some("abd".to_owned());
    let unjudged = info.unjudged();
    let lacks = |check| unjudged.get(check).map(String::as_str);
    assert_eq!(
        ["agreement", "ghost", "durability", "answers"].map(lacks),
        [Some("facts"), Some("media"), Some("media"), None]
    );
    info.settings.judges = Some(Judges::Client);
    assert!(info.unjudged().is_empty(), "nobody asked for them");
}

#[test]
fn a_sweep_removes_nothing_that_it_is_to_make() {
    let place = tempfile::tempdir().expect("a folder");
    let path = place.path();
    let seeds = Seeds { start: 0, end: 1 };
    drop(Folder::create(path, &info(&["a"], seeds, None, None)).expect("writes"));
    let repro = of_failure(path, "a-1").join(REPRO);
    fs::create_dir_all(of_failure(path, "a-1")).expect("writes");
    fs::write(&repro, "").expect("writes");
    for given in [&repro, path] {
        let given = given.display().to_string();
        let refused = Folder::create(path, &info(&[&given], seeds, None, None));
        let refused = refused.err().expect("it would go").to_string();
        assert!(
            refused.starts_with(&given) && refused.contains("--out"),
            "{refused}"
        );
        assert!(repro.exists());
    }
}

#[test]
fn a_sweep_writes_over_nothing_of_somebody_elses() {
    let place = tempfile::tempdir().expect("a folder");
    let notes = place.path().join("summary.md");
    fs::write(&notes, "# Notes").expect("writes");
    let info = info(&["a"], Seeds { start: 0, end: 1 }, None, None);
    let create = || Folder::create(place.path(), &info);
    let refused = create().err().expect("they would go");
    assert!(is_refused(&refused), "{refused}");
    fs::remove_file(notes).expect("it is there");
    assert!(create().is_ok());
}

#[test]
fn a_resumed_sweep_may_end_suddenly_at_any_moment() {
    let place = tempfile::tempdir().expect("a folder");
    let path = place.path();
    let all: Vec<ResultLine> = (0..6)
        .map(|seed| lost::line("a", seed, synod_check::verdict::CRASH, String::new()))
        .collect();
    let text = |lines: &[ResultLine]| -> String {
        lines.iter().map(|line| line.to_json() + "\n").collect()
    };
    // An end left a gap: 0, 1 and 4 are known.
    let old = [all[0].clone(), all[1].clone(), all[4].clone()];
    let info = info(&["a"], Seeds { start: 0, end: 6 }, None, None);
    drop(Folder::create(path, &info).expect("writes"));
    fs::write(path.join(RESULTS), text(&old)).expect("writes");
    let seeds = || {
        let lines = read_results(path).expect("reads");
        let seeds = lines.iter().map(|line| line.record.seed);
        seeds.collect::<Vec<u64>>()
    };
    let known = || results(path, &info).expect("reads");
    let mut folder = Folder::resume(path, known()).expect("writes");
    assert_eq!(seeds(), [0, 1, 4]);
    for line in &all[..3] {
        folder.add(line).expect("writes");
    }
    folder.flush().expect("writes");
    drop(folder);
    assert_eq!(seeds(), [0, 1, 2, 4]);
    let before = known();
    let mut folder = Folder::resume(path, known()).expect("writes");
    assert_eq!(seeds(), [0, 1, 2, 4]);
    assert_eq!(before.count(), 4, "whoever reads them goes on");
    for line in &all {
        folder.add(line).expect("writes");
        folder.flush().expect("writes");
    }
    folder.settle().expect("writes");
    drop(folder);
    assert!(!path.join(BESIDE).exists());
    assert_eq!(
        fs::read_to_string(path.join(RESULTS)).expect("reads"),
        text(&all)
    );
}
