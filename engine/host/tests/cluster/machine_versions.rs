//! Upgrades of the application.

use synod_engine::membership::MachineVersion;
use synod_host::{Host, MemberEdit, offline};

use crate::harness::{
    LocalCluster, add, assert_refused, eventually, free_address, name, under_load,
};
use crate::machine::Build;

#[test]
fn a_cluster_is_upgraded_and_rolled_back_under_load() {
    let mut local = LocalCluster::of_builds(3, || Build::of(1..=1));
    let (client, mut admin) = (local.client(), local.admin());
    under_load(&client, || {
        for (node, newest) in [("r1", 3), ("r2", 3), ("r1", 1), ("r3", 3)] {
            local.install(name(node), Build::of(1..=newest)).unwrap();
        }
        _ = admin.transfer_leadership(Some(name("r2")));
        assert_refused(
            admin.raise_machine_version(MachineVersion(3)),
            "without machine version 3",
        );
        local.install(name("r1"), Build::of(1..=3)).unwrap();
        assert_eq!(local.state()[1..], [0, 0]);
        assert_eq!(
            admin
                .raise_machine_version(MachineVersion(3))
                .unwrap()
                .machine_version,
            3
        );
    });
    let state @ [count, weight, _] = local.state();
    assert!((1..2 * count).contains(&weight), "{state:?}");
    local.hosts.clear();
    local.install_everywhere(|| Build::of(1..=3));
    assert_eq!(
        local.state(),
        state,
        "each write replays under its own version"
    );
}

#[test]
fn a_build_without_the_version_of_the_data_names_the_remedy() {
    simulate!();
    let (mut local, node) = (LocalCluster::of_builds(1, || Build::of(1..=1)), name("r1"));
    add(&local.client());
    local.install(node, Build::of(1..=2)).unwrap();
    local
        .admin()
        .raise_machine_version(MachineVersion(2))
        .unwrap();
    add(&local.client());
    assert_refused(
        local.install(node, Build::of(1..=1)),
        "a build that supports version 2",
    );
    assert_refused(local.install(node, Build::of(2..=2)), "take two snapshots");
    local.install(node, Build::of(1..=2)).unwrap();
    assert!(local.snapshot(node, 60));
    assert_refused(
        local.install(node, Build::of(1..=1)),
        "a build that supports version 2",
    );
    local.install(node, Build::of(2..=2)).unwrap();
    assert_eq!(local.state(), [2, 1, 1]);
}

#[test]
fn a_new_cluster_starts_at_the_newest_version_and_a_restored_one_keeps_it() {
    simulate!();
    let mut old = LocalCluster::of_builds(1, || Build::of(2..=3));
    add(&old.client());
    let backup = old.root.path().join("backup");
    assert_eq!(old.admin().back_up(&backup).unwrap().machine_version, 3);
    old.hosts.clear();
    for source in [backup, old.dir(name("r1"))] {
        let mut local = LocalCluster::formatted(1);
        let dir = local.dir(name("r1"));
        std::fs::remove_dir_all(&dir).unwrap();
        let restore = |build| offline::restore(&source, build, &dir, &local.cluster);
        assert_refused(restore(Build::of(1..=2)), "a build that supports version 3");
        restore(Build::of(1..=4)).unwrap();
        local.install_everywhere(|| Build::of(1..=4));
        add(&local.client());
        assert_eq!(local.state(), [2, 4, 2]);

        let (new, address) = (name("r2"), free_address());
        Host::format_new_member(local.dir(new), &local.cluster, new, address.clone()).unwrap();
        let (mut admin, edit) = (local.admin(), [MemberEdit::Replace(name("r1"), address)]);
        local.install(new, Build::of(1..=2)).unwrap();
        assert_refused(
            admin.change_members(&edit, false),
            "without machine version 3",
        );
        local.install(new, Build::of(1..=3)).unwrap();
        assert_eq!(
            admin.change_members(&edit, false).unwrap().machine_version,
            3
        );
    }
}

#[test]
fn a_founder_that_has_applied_nothing_does_not_raise_an_old_cluster() {
    simulate!();
    for first_build in [1, 2] {
        let mut local = LocalCluster::formatted(3);
        // r3 has run, but has never reached the others.
        local
            .install(name("r3"), Build::of(1..=first_build))
            .unwrap();
        local.hosts.clear();
        for node in ["r1", "r2"] {
            local.install(name(node), Build::of(1..=1)).unwrap();
        }
        add(&local.client());
        local.install_everywhere(|| Build::of(1..=2));
        eventually("r3 leads", || {
            local.admin().transfer_leadership(Some(name("r3"))).is_ok()
        });
        eventually("the cluster version is raised", || {
            local.status(name("r3")).version == 4
        });
        // A raise of the machine version would have been requested together with that one.
        local.admin().raise_version().unwrap();
        add(&local.client());
        assert_eq!(local.status(name("r3")).machine_version, 1);
    }
}

#[test]
fn a_new_cluster_is_raised_although_its_founders_have_restarted() {
    simulate!();
    for is_from_an_older_release in [false, true] {
        let mut local = LocalCluster::formatted(3);
        for node in ["r1", "r2"].map(name) {
            if is_from_an_older_release {
                std::fs::remove_file(local.dir(node).join("first-machine-version")).unwrap();
            }
            local.install(node, Build::of(1..=2)).unwrap();
        }
        add(&local.client());
        for node in ["r1", "r2"].map(name) {
            assert!(local.snapshot(node, 60));
            local.install(node, Build::of(1..=3)).unwrap();
        }
        add(&local.client());
        local
            .install_with(name("r3"), Build::of(1..=3), |it| {
                it.options.policy.may_lead = false
            })
            .unwrap();
        eventually("the raise", || {
            local.status(name("r1")).machine_version == 2
        });
    }
}
