//! Backups, recovery from one survivor, and the directories of release 0.1.0.

use std::path::Path;

use synod_engine::ids::ClusterId;
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_host::{Client, ClientSettings, Cluster, ClusterName, Host, MemberEdit, offline};

use crate::harness::{Counter, LocalCluster, add, assert_refused, eventually, free_address, name};

#[test]
fn a_backup_and_a_survivor_each_become_a_cluster_that_grows() {
    simulate!();
    let mut old = LocalCluster::running(3);
    let (client, file) = (old.client(), old.root.path().join("backup"));
    (0..5).for_each(|_| _ = add(&client));
    old.admin().back_up(&file).unwrap();
    assert_refused(old.admin().back_up(&file), "exists");
    add(&client);
    let survivor = old.dir(old.leader());
    let applied = old.status(old.leader()).applied_index;
    eventually("all have caught up", || {
        old.hosts
            .keys()
            .all(|it| old.status(*it).applied_index >= applied)
    });
    old.hosts.clear();

    for (source, next) in [(file, 6), (survivor, 7)] {
        let cluster = Cluster::generate([free_address()]).unwrap();
        let mut new = LocalCluster {
            hosts: [].into(),
            cluster,
            root: tempfile::tempdir().unwrap(),
        };
        let dir = new.dir(name("r1"));
        let mut same_id = new.cluster.clone();
        same_id.id = old.cluster.id;
        for wrong in [&old.cluster, &same_id] {
            assert!(offline::restore(&source, Counter::default(), &dir, wrong).is_err());
        }
        offline::restore(&source, Counter::default(), &dir, &new.cluster).unwrap();
        new.start(name("r1"));
        let edit = MemberEdit::Replace(name("r1"), new.join(name("r2"), free_address()));
        new.admin().change_members(&[edit], false).unwrap();
        assert_eq!(add(new.hosts[&name("r2")].client()), next);
    }
}

#[test]
fn the_directories_of_release_0_1_0_are_adopted() {
    simulate!();
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/0.1.0/running");
    let (root, mut hosts) = (tempfile::tempdir().unwrap(), Vec::new());
    let mut cluster = Cluster::generate([(); 3].map(|()| free_address())).unwrap();
    let stranger = cluster.clone();
    (cluster.id, cluster.sessions) = (ClusterName(ClusterId(7)), 256);
    for node in ["node-0", "node-1", "node-2"] {
        let dir = root.path().join(node);
        std::fs::create_dir(&dir).unwrap();
        for entry in std::fs::read_dir(fixtures.join(node))
            .unwrap()
            .map(Result::unwrap)
        {
            std::fs::copy(entry.path(), dir.join(entry.file_name())).unwrap();
        }
        assert!(offline::adopt(&dir, KeyValue::new(), &stranger).is_err());
        offline::adopt(&dir, KeyValue::new(), &cluster).unwrap();
        hosts.push(Host::start(&dir, KeyValue::new()).unwrap());
    }
    let mut get = Vec::new();
    Operation::Get { key: b"k" }.encode(&mut get);
    let answer = Client::connect_blocking(ClientSettings::of(&cluster))
        .unwrap()
        .read(get)
        .wait()
        .unwrap();
    let written: Vec<u8> = (0..40).collect();
    assert_eq!(
        OperationResult::decode(&answer.result),
        Some(OperationResult::Value(Some(&written)))
    );
}
