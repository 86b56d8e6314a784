//! The files with which every machine starts.

use std::sync::Arc;

use synod_adapter::Node;

use super::host::Host;
use super::inode::{Device, Inode, Kind, Volume};
use super::tree::Tree;
use super::{CONFIG, DATA, SYNOD, TEMPORARY, TEMPORARY_FOLDERS};
use crate::kernel::net::{Network, address_of};
use crate::kernel::platform::USER;

pub(crate) const ASSERTIONS: &str = "/dev/assertions";
const DEVICES: [(&str, Device); 6] = [
    ("null", Device::Null),
    ("zero", Device::Zero),
    ("full", Device::Full),
    ("random", Device::Random),
    ("urandom", Device::Urandom),
    ("tty", Device::Terminal),
];

const LINKS: [(&str, &str); 4] = [
    ("/dev/fd", "/proc/self/fd"),
    ("/dev/stdin", "/proc/self/fd/0"),
    ("/dev/stdout", "/proc/self/fd/1"),
    ("/dev/stderr", "/proc/self/fd/2"),
];

#[rustfmt::skip]
const FILES: &[(&str, &str)] = &[
    ("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns"),
    ("/etc/resolv.conf", ""),
    ("/etc/host.conf", "multi on"),
    ("/etc/gai.conf", ""),
    ("/sys/devices/system/cpu/online", "0"),
    ("/sys/devices/system/cpu/possible", "0"),
    ("/sys/devices/system/cpu/present", "0"),
    ("/sys/devices/system/cpu/cpu0/topology/core_id", "0"),
    ("/sys/devices/system/cpu/cpu0/topology/physical_package_id", "0"),
    ("/sys/kernel/mm/transparent_hugepage/enabled", "always madvise [never]"),
    ("/sys/kernel/mm/transparent_hugepage/defrag", "always defer defer+madvise madvise [never]"),
    ("/sys/kernel/mm/transparent_hugepage/hpage_pmd_size", "2097152"),
];

fn put_text(tree: &mut Tree, path: &str, text: &str) {
    tree.put(
        path,
        Inode::file(format!("{text}\n")).with_permissions(0o644),
    );
}

pub(crate) fn new_tree(host: Arc<dyn Host>) -> Tree {
    let mut tree = Tree::of_host(host);
    for (path, volume, permissions) in [
        (SYNOD, Volume::Memory, 0o755),
        (DATA, Volume::Memory, 0o700),
        (CONFIG, Volume::Memory, 0o700),
        ("/dev", Volume::System, 0o755),
        ("/dev/shm", Volume::Memory, 0o1777),
        ("/sys", Volume::System, 0o555),
        ("/proc", Volume::Proc, 0o555),
    ] {
        let id = tree.put(path, Inode::directory().with_permissions(permissions));
        tree[id].volume = volume;
    }
    let own = tree.find(SYNOD).expect("the folder was just made");
    tree[own].host_path = Some(SYNOD.into());
    for path in TEMPORARY_FOLDERS {
        let id = tree.put(path, Inode::directory().with_permissions(0o1777));
        (tree[id].volume, tree[id].host_path) = (Volume::Memory, Some(path.into()));
    }
    for (name, device) in DEVICES {
        tree.put(
            &format!("/dev/{name}"),
            Inode::new(Kind::Device(device), 0o666),
        );
    }
    for (path, target) in LINKS {
        tree.put(path, Inode::symlink(target));
    }
    for (path, text) in FILES {
        put_text(&mut tree, path, text);
    }
    put_text(
        &mut tree,
        "/etc/passwd",
        &format!(
            "root:x:0:0::/root:/bin/sh\nsynod:x:{USER}:{USER}::{TEMPORARY}:/bin/sh\nnobody:x:65534:65534::/:"
        ),
    );
    put_text(
        &mut tree,
        "/etc/group",
        &format!("root:x:0:\nsynod:x:{USER}:\nnogroup:x:65534:"),
    );
    tree.put(
        ASSERTIONS,
        Inode::new(Kind::Device(Device::Assertions), 0o666),
    );
    tree
}

pub(crate) fn add_host_names(tree: &mut Tree, net: &Network) {
    let replicas = (0..net.replicas)
        .map(Node)
        .map(|node| format!("\n{} {node}", address_of(node)));
    put_text(
        tree,
        "/etc/hosts",
        &format!(
            "127.0.0.1 localhost\n::1 ip6-localhost{}",
            String::from_iter(replicas)
        ),
    );
    put_text(tree, "/etc/hostname", &net.node.to_string());
}
