//! Data directories that are renamed or deleted while their node runs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::harness::{Server, format_cluster, init_one_founder, resp, run};

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).unwrap().map(|it| it.unwrap().path());
    paths
        .map(|path| (path.clone(), fs::read(path).unwrap()))
        .collect()
}

#[test]
fn a_node_keeps_to_its_renamed_directory() {
    for log in ["files", "pmem --msync --ring-bytes 1048576"] {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path();
        let format = format!("format --cluster cluster.toml --node r1 --dir r1 --log {log}");
        init_one_founder(dir, "cluster.toml");
        run(dir, &format);
        let server = Server::start(dir, "r1", "");
        fs::rename(dir.join("r1"), dir.join("moved")).unwrap();
        run(dir, &format);
        let before = contents(&dir.join("r1"));
        for _ in 0..3 {
            resp(&server.report, "INCR n");
            run(dir, "snapshot --cluster cluster.toml");
        }
        drop(server);
        assert!(contents(&dir.join("r1")) == before, "{log}");
        assert_eq!(run(dir, "inspect moved --get n")["values"]["n"], "3");
    }
}

#[test]
fn an_idle_node_halts_when_its_directory_or_a_vital_file_is_deleted() {
    for prefix in ["", "log-", "promise-b", "host.toml"] {
        let root = format_cluster(1);
        let mut server = Server::start(root.path(), "r1", "");
        assert_eq!(resp(&server.report, "INCR n"), ":1");
        let dir = root.path().join("r1");
        for entry in fs::read_dir(&dir).unwrap().map(Result::unwrap) {
            if entry.file_name().to_str().unwrap().starts_with(prefix) {
                let _ = fs::remove_file(entry.path());
            }
        }
        let _ = fs::remove_dir(&dir);
        let error = server.wait_for_error();
        assert!(
            error.contains(&format!("r1/{prefix}")) && error.contains("was deleted"),
            "{error}"
        );
    }
}
