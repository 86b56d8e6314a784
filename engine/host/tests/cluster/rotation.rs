//! The cluster's secret and a node's address change while clients write.

use synod_host::{
    Address, Admin, AdminSettings, Cluster, HostError, MemberEdit, NodeName, RotationStep, offline,
};

use crate::harness::{
    LocalCluster, add, assert_refused, eventually, free_address, name, under_load,
};

fn restart(local: &mut LocalCluster, node: NodeName, address: Option<Address>) {
    local.hosts.remove(&node).unwrap().shut_down().unwrap();
    offline::reconfigure(&local.dir(node), address, Some(&local.cluster)).unwrap();
    local.start(node);
    eventually("the node is ready", || local.status(node).ready);
}

#[test]
fn the_secret_is_replaced_without_a_failed_write() {
    let mut local = LocalCluster::running(3);
    let (busy, idle, old) = (local.client(), local.client(), local.cluster.clone());
    let file = local.root.path().join("cluster.toml");
    old.save(&file).unwrap();
    add(&idle);
    under_load(&busy, || {
        for step in [RotationStep::Add, RotationStep::Switch, RotationStep::Drop] {
            local.cluster = Cluster::rotate_secret(&file, step).unwrap();
            for node in old.founder_names() {
                restart(&mut local, node, None);
                local.admin().leader().unwrap();
            }
        }
    });
    assert_eq!(add(&idle) + 1, add(&busy));
    let refused = Admin::new(AdminSettings::of(&old)).unwrap().leader();
    assert_refused(refused, "wrong secret");
}

#[test]
fn all_nodes_move_to_other_addresses_without_a_failed_write() {
    let mut local = LocalCluster::running(3);
    let client = local.client();
    under_load(&client, || {
        for node in local.cluster.founder_names() {
            let address = free_address();
            restart(&mut local, node, Some(address.clone()));
            // In the end, no founder is at its address in the cluster file.
            local
                .admin()
                .change_members(&[MemberEdit::AddVoter(address)], false)
                .unwrap();
        }
    });
    local.hosts.clear();
    local.start_founders();
    add(&client);
}

#[test]
fn a_running_node_an_unreachable_address_and_foreign_secrets_are_refused() {
    simulate!();
    let mut local = LocalCluster::running(1);
    let (dir, other) = (local.dir(name("r1")), Cluster::generate(["a:1"]).unwrap());
    let locked = offline::reconfigure(&dir, Some(free_address()), None);
    assert!(matches!(locked, Err(HostError::Locked(_))));
    local.hosts.clear();
    let before = std::fs::read(dir.join("host.toml")).unwrap();
    assert!(offline::reconfigure(&dir, "0.0.0.0:1".parse().ok(), None).is_err());
    assert!(offline::reconfigure(&dir, Some(free_address()), Some(&other)).is_err());
    assert_eq!(std::fs::read(dir.join("host.toml")).unwrap(), before);
}
