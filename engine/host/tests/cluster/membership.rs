//! Membership changes under load.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use synod_host::net::{BoxFuture, Listener, Stream, Target, Tcp, Transport};
use synod_host::{
    Address, Admin, AdminError, AdminSettings, Exit, Host, HostBuilder, HostError, MemberEdit,
};

use crate::harness::{Counter, LocalCluster, add, eventually, free_address, name, under_load};

#[test]
fn a_wiped_node_is_replaced_and_the_cluster_grows_to_five_without_a_failed_request() {
    let mut local = LocalCluster::running(3);
    let (client, mut admin) = (local.client(), local.admin());
    under_load(&client, || {
        eventually("a snapshot", || {
            local.status(name("r1")).snapshot_index > Some(128)
        });
        let lost = local.leader();
        local.hosts.remove(&lost);
        std::fs::remove_dir_all(local.dir(lost)).unwrap();
        assert!(matches!(
            HostBuilder::open(local.dir(lost)),
            Err(HostError::NotFormatted(_))
        ));
        let address = local.join(lost, local.cluster.founders[usize::from(lost.0.0)].clone());
        // A repeated change succeeds, and is confirmed by consensus.
        for epoch in 1..=2 {
            assert_eq!(
                admin
                    .change_members(&[MemberEdit::Replace(lost, address.clone())], false)
                    .unwrap()
                    .epoch,
                epoch
            );
        }
        let added =
            ["r4", "r5"].map(|node| MemberEdit::AddVoter(local.join(name(node), free_address())));
        let leader = admin.change_members(&added, false).unwrap();
        assert_eq!(leader.members.iter().filter(|it| it.voter).count(), 5);
        // The three new members are now a quorum.
        local
            .hosts
            .retain(|node, _| *node == lost || *node > name("r3"));
    });
}

#[test]
fn a_client_follows_the_cluster_to_other_addresses_and_removed_nodes_exit() {
    let mut local = LocalCluster::running(1);
    let (client, mut admin) = (local.client(), local.admin());
    under_load(&client, || {
        let second = local.join(name("r2"), free_address());
        admin
            .change_members(&[MemberEdit::AddLearner(second.clone())], false)
            .unwrap();
        admin
            .change_members(
                &[MemberEdit::AddVoter(second), MemberEdit::Remove(name("r1"))],
                false,
            )
            .unwrap();
        assert_eq!(
            local.hosts.remove(&name("r1")).unwrap().wait().unwrap(),
            Exit::Removed
        );
        local.hosts.clear();
        local.start(name("r2"));
    });
}

#[test]
fn unsafe_and_mistaken_changes_are_refused() {
    simulate!();
    let mut local = LocalCluster::running(3);
    let mut admin = local.admin();
    eventually("version 4", || local.status(local.leader()).version == 4);
    assert_eq!(
        admin
            .transfer_leadership(Some(name("r1")))
            .unwrap()
            .member
            .node(),
        name("r1")
    );
    let twin = free_address();
    let dir = local.root.path().join("twin");
    Host::format_new_member(&dir, &local.cluster, name("r1"), twin.clone()).unwrap();
    let _twin = Host::start(dir, Counter::default()).unwrap();
    local.hosts.remove(&name("r3"));
    for (edit, reason) in [
        (MemberEdit::Remove(name("r9")), "r9 is not a member"),
        (
            MemberEdit::Replace(name("r9"), local.cluster.founders[0].clone()),
            "r9 is not a member",
        ),
        (MemberEdit::Remove(name("r2")), "no quorum without {r3}"),
        (MemberEdit::AddVoter(twin.clone()), "the same name"),
        (MemberEdit::Replace(name("r1"), twin), "r1 still runs"),
        (
            MemberEdit::Replace(name("r3"), local.cluster.founders[1].clone()),
            "runs the founder r2",
        ),
    ] {
        let error = admin.change_members(&[edit], false).unwrap_err();
        assert!(
            matches!(&error, AdminError::Refused(text) if text.contains(reason)),
            "{error}"
        );
    }
    assert_eq!(admin.leader().unwrap().1.epoch, 0);
}

/// Stops r2 in a cluster that r1 leads, and starts a replacement at another address.
fn replacement_of_r2(local: &mut LocalCluster, change: fn(&mut HostBuilder)) -> (Host, Address) {
    eventually("version 4", || {
        local.hosts.keys().all(|it| local.status(*it).version == 4)
    });
    eventually("r1 leads", || {
        local.admin().transfer_leadership(Some(name("r1"))).is_ok()
    });
    local.hosts.remove(&name("r2"));
    let (dir, address) = (local.root.path().join("spare"), free_address());
    Host::format_new_member(&dir, &local.cluster, name("r2"), address.clone()).unwrap();
    let mut builder = HostBuilder::open(dir).unwrap();
    change(&mut builder);
    (builder.start(Counter::default()).unwrap(), address)
}

/// Accepts connections, and cannot open any.
struct InboundOnly(Tcp);

impl Transport for InboundOnly {
    fn listen<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.listen(address)
    }

    fn connect<'a>(
        &'a self,
        _: &'a Address,
        _: Target,
    ) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }
}

#[test]
fn a_member_returns_after_its_replacement_has_timed_out() {
    simulate!();
    for cancels in [false, true] {
        let mut local = LocalCluster::running(3);
        let (_spare, address) = replacement_of_r2(&mut local, |builder| {
            builder.transport = Arc::new(InboundOnly(Tcp::default()));
        });
        let mut settings = AdminSettings::of(&local.cluster);
        settings.timeout = Duration::from_millis(200);
        let edit = MemberEdit::Replace(name("r2"), address);
        let result = Admin::new(settings).unwrap().change_members(&[edit], false);
        assert!(matches!(result, Err(AdminError::TimedOut(_))), "{result:?}");
        if cancels {
            assert_eq!(local.admin().change_members(&[], false).unwrap().epoch, 1);
        }
        for node in local.hosts.keys() {
            let addresses = local
                .status(*node)
                .members
                .into_iter()
                .flat_map(|it| it.address);
            assert_eq!(
                Vec::from_iter(addresses),
                local.cluster.founders,
                "at {node}"
            );
        }
        local.start(name("r2"));
        local.hosts.remove(&name("r3"));
        assert_eq!(add(&local.client()), 1);
    }
}

#[test]
fn a_node_that_missed_a_replacement_at_another_address_catches_up_from_the_new_member() {
    simulate!();
    let mut local = LocalCluster::running(5);
    let (_new, address) = replacement_of_r2(&mut local, |_| {});
    local.hosts.remove(&name("r3"));
    let edits = [
        MemberEdit::Replace(name("r2"), address),
        MemberEdit::Remove(name("r4")),
        MemberEdit::Remove(name("r5")),
    ];
    local.admin().change_members(&edits, false).unwrap();
    local.hosts.clear();
    local.start(name("r3"));
    assert_eq!(add(&local.client()), 1);
}
