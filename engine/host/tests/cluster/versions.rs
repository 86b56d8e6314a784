//! The cluster version that a leader reaches by itself.

use synod_host::MemberEdit;

use crate::harness::{LocalCluster, add, eventually, free_address, name};

#[test]
fn older_founder_and_its_replacement_leave_the_raise_to_the_operator() {
    simulate!();
    let mut local = LocalCluster::formatted(1);
    let manifest = local.dir(name("r1")).join("host.toml");
    let text = std::fs::read_to_string(&manifest).unwrap();
    std::fs::write(&manifest, text.replace("version = 4", "version = 2")).unwrap();
    local.start(name("r1"));
    eventually("version 2", || local.status(name("r1")).version == 2);

    let (client, mut admin) = (local.client(), local.admin());
    assert_eq!(add(&client), 1);
    let address = local.join(name("r2"), free_address());
    let replace = MemberEdit::Replace(name("r1"), address);
    admin.change_members(&[replace], false).unwrap();
    // Many ticks pass, each of which could start a raise.
    std::thread::sleep(std::time::Duration::from_secs(1));
    assert_eq!(local.status(name("r2")).version, 2);
    assert_eq!(admin.raise_version().unwrap().version, 4);
}
