//! The files of `/proc` that describe the machine.

use crate::kernel::memory::{SECOND, TICK};
use crate::kernel::net::address::Family;
use crate::kernel::net::listing;
use crate::kernel::net::netlink::interfaces;
use crate::kernel::net::socket::Protocol;
use crate::kernel::platform::MEMORY_BYTES;
use crate::kernel::{Kernel, aio};

/// The version of Linux that the kernel emulates.
pub(crate) const RELEASE: &str = "6.1.0";

type Generator = fn(&mut Kernel) -> String;

/// Each path, and its content without the last newline.
#[rustfmt::skip]
pub(crate) const FILES: &[(&str, Generator)] = &[
    ("cpuinfo", |kernel| kernel.hardware.platform.cpu_info()),
    ("filesystems", |_| "\text4\nnodev\tproc\nnodev\ttmpfs".into()),
    ("loadavg", |kernel| format!("0.00 0.00 0.00 1/{} 1", kernel.tasks.threads.len())),
    ("meminfo", |_| memory()),
    ("net/if_inet6", |kernel| ipv6_addresses(kernel)),
    ("net/tcp", |kernel| listing::table(kernel, Family::V4, Protocol::Tcp)),
    ("net/tcp6", |kernel| listing::table(kernel, Family::V6, Protocol::Tcp)),
    ("net/udp", |kernel| listing::table(kernel, Family::V4, Protocol::Udp)),
    ("net/udp6", |kernel| listing::table(kernel, Family::V6, Protocol::Udp)),
    ("stat", |kernel| statistics(kernel)),
    ("sys/fs/aio-max-nr", |_| aio::EVENTS_MAX.to_string()),
    ("sys/fs/aio-nr", |kernel| kernel.aio.reserved_events().to_string()),
    ("sys/fs/file-max", |_| i64::MAX.to_string()),
    ("sys/fs/pipe-max-size", |_| "1048576".into()),
    ("sys/kernel/hostname", |kernel| kernel.net.node.to_string()),
    ("sys/kernel/ngroups_max", |_| "65536".into()),
    ("sys/kernel/osrelease", |_| RELEASE.into()),
    ("sys/kernel/ostype", |_| "Linux".into()),
    ("sys/kernel/pid_max", |_| "4194304".into()),
    ("sys/kernel/random/boot_id", |kernel| uuid(kernel.boot_id)),
    ("sys/kernel/random/uuid", |kernel| uuid(xxhash_rust::xxh3::xxh3_128(&kernel.random_bytes(16)))),
    ("sys/net/core/somaxconn", |_| "4096".into()),
    ("sys/net/ipv4/ip_local_port_range", |_| "32768\t60999".into()),
    ("sys/vm/max_map_count", |_| "65530".into()),
    ("sys/vm/overcommit_memory", |_| "0".into()),
    ("sys/vm/swappiness", |_| "0".into()),
    ("uptime", |kernel| format!("{0}.{1:02} {0}.{1:02}", kernel.now() / SECOND, kernel.now() % SECOND / TICK)),
    ("version", |_| format!("Linux version {RELEASE} (synod) #1")),
];

fn memory() -> String {
    let all = ["MemTotal", "MemFree", "MemAvailable"]
        .map(|name| format!("{name}: {} kB\n", MEMORY_BYTES >> 10));
    let none = [
        "Buffers",
        "Cached",
        "Active",
        "Inactive",
        "SwapTotal",
        "SwapFree",
        "Dirty",
        "Shmem",
    ]
    .map(|name| format!("{name}: 0 kB\n"));
    format!("{}{}Hugepagesize: 2048 kB", all.concat(), none.concat())
}

fn ipv6_addresses(kernel: &Kernel) -> String {
    let lines = interfaces(kernel.net.node).map(|interface| {
        let (address, prefix) = interface.ipv6;
        let scope = if address.is_loopback() { 0x10 } else { 0 };
        format!(
            "{:032x} {:02x} {prefix:02x} {scope:02x} 80 {:>8}",
            address.to_bits(),
            interface.index,
            interface.name
        )
    });
    lines.join("\n")
}

fn statistics(kernel: &Kernel) -> String {
    let times = format!("0 0 0 {} 0 0 0 0 0 0", kernel.now() / TICK);
    let booted = kernel.clock().wall().saturating_sub(kernel.now()) / SECOND;
    format!(
        "cpu  {times}\ncpu0 {times}\nintr 0\nctxt 0\nbtime {booted}\nprocesses 1\nprocs_running 1\nprocs_blocked 0"
    )
}

fn uuid(bits: u128) -> String {
    let hex = format!("{bits:032x}");
    format!(
        "{}-{}-4{}-8{}-{}",
        &hex[..8],
        &hex[8..12],
        &hex[13..16],
        &hex[17..20],
        &hex[20..]
    )
}
