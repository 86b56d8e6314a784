//! The files of `/proc/PID`, as in proc_pid(5).

use crate::kernel::fs::inode::Volume;
use crate::kernel::fs::{DATA, host};
use crate::kernel::memory::{PAGE, TICK};
use crate::kernel::platform::{Region, USER};
use crate::kernel::signals::{IGNORE, bit};
use crate::kernel::tasks::{Process, Thread, ThreadId};
use crate::kernel::{Kernel, text};

/// The memory that every process is said to use. The true figure depends on the host.
pub(crate) const RESIDENT_BYTES: u64 = 64 << 20;
/// The end of the first thread's stack, without address randomisation.
const STACK_END: u64 = 0x7fff_ffff_f000;

/// The source, the mount point, the type and the options of each mount.
const MOUNTS: [[&str; 4]; 5] = [
    ["/dev/vda", "/", "ext4", "ro"],
    ["proc", "/proc", "proc", "rw"],
    ["tmpfs", "/tmp", "tmpfs", "rw"],
    ["tmpfs", "/dev/shm", "tmpfs", "rw"],
    ["/dev/vdb", DATA, "ext4", "rw,noatime"],
];

#[rustfmt::skip]
const LIMITS: [(&str, &str); 16] = [
    ("cpu time", "seconds"), ("file size", "bytes"), ("data size", "bytes"), ("stack size", "bytes"),
    ("core file size", "bytes"), ("resident set", "bytes"), ("processes", "processes"), ("open files", "files"),
    ("locked memory", "bytes"), ("address space", "bytes"), ("file locks", "locks"), ("pending signals", "signals"),
    ("msgqueue size", "bytes"), ("nice priority", ""), ("realtime priority", ""), ("realtime timeout", "us"),
];

pub(crate) struct View<'a> {
    pub kernel: &'a Kernel,
    pub id: ThreadId,
    pub thread: &'a Thread,
    pub process: &'a Process,
}

type Generator = fn(&View<'_>) -> String;

#[rustfmt::skip]
pub(crate) const FILES: &[(&str, Generator)] = &[
    ("auxv", |view| text::decode(&view.kernel.memory_of(view.thread.process).image().auxiliary_vector)),
    ("cgroup", |_| "0::/\n".into()),
    ("cmdline", |view| view.process.program.arguments.join("\0") + "\0"),
    ("comm", |view| format!("{}\n", view.thread.name)),
    ("environ", environment),
    ("limits", limits),
    ("maps", maps),
    ("mountinfo", |_| mount_info()),
    ("mounts", |_| MOUNTS.map(|fields| fields.join(" ") + " 0 0\n").concat()),
    ("oom_score_adj", |_| "0\n".into()),
    ("stat", stat),
    ("statm", |_| format!("{0} {0} 0 0 0 {0} 0\n", RESIDENT_BYTES / PAGE)),
    ("status", status),
];

impl View<'_> {
    const fn state(&self) -> &'static str {
        match self.thread.blocked {
            _ if self.process.is_stopped => "T (stopped)",
            Some(_) => "S (sleeping)",
            None => "R (running)",
        }
    }

    fn parent(&self) -> u32 {
        self.process.parent.map_or(1, |parent| parent.0)
    }

    fn threads(&self) -> usize {
        self.kernel.tasks.threads_of(self.thread.process).len()
    }
}

fn environment(view: &View<'_>) -> String {
    view.process
        .program
        .environment
        .iter()
        .map(|(name, value)| format!("{name}={value}\0"))
        .collect()
}

fn limits(view: &View<'_>) -> String {
    let rows = LIMITS
        .iter()
        .zip(view.process.limits)
        .map(|((name, unit), values)| {
            let [soft, hard] = values.map(|value| {
                if value == libc::RLIM_INFINITY {
                    "unlimited".to_owned()
                } else {
                    value.to_string()
                }
            });
            format!("Max {name:<21} {soft:<20} {hard:<20} {unit:<10}\n")
        });
    format!(
        "{:<26}{:<21}{:<21}Units     \n{}",
        "Limit",
        "Soft Limit",
        "Hard Limit",
        String::from_iter(rows)
    )
}

fn maps(view: &View<'_>) -> String {
    // The host fails only once the process is gone, which its next step reports.
    let regions = view.kernel.memory_of(view.thread.process).regions();
    let line = |region: &Region| {
        let Region {
            addresses,
            access,
            offset,
            name,
        } = region;
        let file = match name.as_str() {
            // The runner has replaced the host's vDSO.
            "[vdso]" | "[vvar]" | "[vvar_vclock]" | "[vsyscall]" => return None,
            path if path.starts_with('/') => {
                format!("00:{:02x} {}", Volume::Host as u8, host::number_of(path))
            }
            _ => "00:00 0".to_owned(),
        };
        let head = format!(
            "{:08x}-{:08x} {access} {offset:08x} {file} ",
            addresses.start, addresses.end
        );
        Some(if name.is_empty() {
            head + "\n"
        } else {
            format!("{head:<72} {name}\n")
        })
    };
    regions.iter().flatten().filter_map(line).collect()
}

fn mount_info() -> String {
    (1..)
        .zip(MOUNTS)
        .map(|(id, [source, path, kind, options])| {
            format!("{id} 1 0:{id} / {path} {options} - {kind} {source} {options}\n")
        })
        .collect()
}

fn stat(view: &View<'_>) -> String {
    let View {
        thread, process, ..
    } = view;
    let identity = format!(
        "{} ({}) {:.1} {} {} {}",
        view.id.0,
        thread.name,
        view.state(),
        view.parent(),
        process.group.0,
        process.session.0
    );
    let [own, children, start] = [
        process.cpu_time,
        process.children_cpu_time,
        process.started_at,
    ]
    .map(|time| time / TICK);
    let (nice, threads) = (thread.scheduling.0, view.threads());
    let memory = format!(
        "{RESIDENT_BYTES} {} {} 0 0 {}",
        RESIDENT_BYTES / PAGE,
        u64::MAX,
        STACK_END - PAGE
    );
    format!(
        "{identity} 0 -1 0 0 0 0 0 {own} 0 {children} 0 {} {nice} {threads} 0 {start} {memory}{}\n",
        20 + nice,
        " 0".repeat(24)
    )
}

fn status(view: &View<'_>) -> String {
    let View {
        thread, process, ..
    } = view;
    let signals = |selects: fn(u64) -> bool| {
        let selected = process
            .actions
            .iter()
            .filter(|(_, action)| selects(action.handler));
        format!(
            "{:016x}",
            selected.fold(0, |mask, (signal, _)| mask | bit(*signal))
        )
    };
    let (ids, memory) = (
        format!("{USER}\t{USER}\t{USER}\t{USER}"),
        format!("{} kB", RESIDENT_BYTES >> 10),
    );
    let fields = [
        ("Name", thread.name.clone()),
        ("Umask", format!("{:04o}", process.umask)),
        ("State", view.state().into()),
        ("Tgid", thread.process.0.to_string()),
        ("Pid", view.id.0.to_string()),
        ("PPid", view.parent().to_string()),
        ("TracerPid", "0".into()),
        ("Uid", ids.clone()),
        ("Gid", ids),
        ("VmPeak", memory.clone()),
        ("VmSize", memory.clone()),
        ("VmHWM", memory.clone()),
        ("VmRSS", memory),
        ("Threads", view.threads().to_string()),
        ("SigBlk", format!("{:016x}", thread.signal_mask)),
        ("SigIgn", signals(|handler| handler == IGNORE)),
        ("SigCgt", signals(|handler| handler > IGNORE)),
        ("CapEff", "0".repeat(16)),
        ("Cpus_allowed", "1".into()),
        ("Cpus_allowed_list", "0".into()),
        ("Mems_allowed", "1".into()),
    ];
    fields
        .map(|(name, value)| format!("{name}:\t{value}\n"))
        .concat()
}
