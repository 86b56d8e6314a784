//! Every system call that the kernel knows: its arguments, its properties, its limits and its handler.
//!
//! A row is `name(arguments) [PROPERTIES] "how it differs from Linux" => handler;`. The manual's list of
//! calls is generated from the rows. Every other call of Linux 6.1 is in one of the lists of calls that fail.

use libc::{AT_REMOVEDIR, AT_SYMLINK_NOFOLLOW};
use nix::errno::Errno::{self, EINVAL, ENOSYS, EOPNOTSUPP, EPERM};
use syscalls::Sysno;

use super::transfers::Position::{self, At, Current};
use super::{
    aio, attributes, descriptors, exec, files, futex, identity, mappings, messages, metadata,
    paths, polling, processes, resources, shared_memory, signals, socket_options, sockets, system,
    time, timers, transfers, waiting,
};
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Argument, Fd, Millis, Text, Timespec, Timeval};
use crate::kernel::call::{Call, Outcome, Wait, unsupported};
use crate::kernel::fs::lookup::FileArgument::{self, Descriptor};
use crate::kernel::fs::lookup::PathAt;
use crate::kernel::memory::Buffers;
use crate::kernel::platform::USER;

/// The last call of Linux 6.1. Later ones fail with `ENOSYS`, as they do there.
pub(crate) const NEWEST: Sysno = Sysno::set_mempolicy_home_node;

/// A file, another process or another machine can depend on the call, so earlier stores to mapped files precede it.
pub(crate) const FOLLOWS_STORES: u8 = 1;
/// The call changes nothing for which a blocked call has to be examined.
pub(crate) const QUIET: u8 = 2;
/// Programs repeat the call while they wait for something.
pub(crate) const POLLS: u8 = 4;
/// A signal handler interrupts the call even with `SA_RESTART`, as signal(7) lists.
pub(crate) const NEVER_RESTARTS: u8 = 8;

/// The calls that fail although Linux has them. Some kernels, containers or file systems do too, so programs have a fallback.
#[rustfmt::skip]
pub(crate) const REFUSED: &[(Errno, &[Sysno])] = &[
    (ENOSYS, &[
        Sysno::fanotify_init, Sysno::fanotify_mark, Sysno::futex_waitv, Sysno::get_mempolicy, Sysno::get_robust_list,
        Sysno::getdents, Sysno::inotify_add_watch, Sysno::inotify_init, Sysno::inotify_init1, Sysno::inotify_rm_watch,
        Sysno::io_uring_enter, Sysno::io_uring_register, Sysno::io_uring_setup, Sysno::landlock_add_rule,
        Sysno::landlock_create_ruleset, Sysno::landlock_restrict_self, Sysno::mbind, Sysno::memfd_secret, Sysno::migrate_pages,
        Sysno::modify_ldt, Sysno::move_pages, Sysno::mq_getsetattr, Sysno::mq_notify, Sysno::mq_open, Sysno::mq_timedreceive,
        Sysno::mq_timedsend, Sysno::mq_unlink, Sysno::msgctl, Sysno::msgget, Sysno::msgrcv, Sysno::msgsnd, Sysno::openat2,
        Sysno::perf_event_open, Sysno::pkey_alloc, Sysno::pkey_free, Sysno::pkey_mprotect, Sysno::process_madvise,
        Sysno::process_mrelease, Sysno::quotactl, Sysno::quotactl_fd, Sysno::remap_file_pages, Sysno::restart_syscall,
        Sysno::sched_getattr, Sysno::sched_setattr, Sysno::seccomp, Sysno::semctl, Sysno::semget, Sysno::semop, Sysno::semtimedop,
        Sysno::set_mempolicy, Sysno::set_mempolicy_home_node, Sysno::sysfs, Sysno::uselib, Sysno::ustat,
    ]),
    (EINVAL, &[Sysno::splice, Sysno::tee, Sysno::vmsplice]),
    (EOPNOTSUPP, &[Sysno::fsetxattr, Sysno::lsetxattr, Sysno::name_to_handle_at, Sysno::setxattr]),
    (EPERM, &[
        Sysno::add_key, Sysno::adjtimex, Sysno::bpf, Sysno::clock_adjtime, Sysno::ioperm, Sysno::iopl, Sysno::kcmp, Sysno::keyctl,
        Sysno::open_tree, Sysno::personality, Sysno::pidfd_getfd, Sysno::process_vm_readv, Sysno::process_vm_writev,
        Sysno::ptrace, Sysno::request_key, Sysno::syslog, Sysno::unshare, Sysno::userfaultfd,
    ]),
];

/// The calls that fail with `EPERM`, as they do for an ordinary user.
#[rustfmt::skip]
pub(crate) const PRIVILEGED: &[Sysno] = &[
    Sysno::acct, Sysno::chroot, Sysno::clock_settime, Sysno::delete_module, Sysno::finit_module, Sysno::fsconfig, Sysno::fsmount,
    Sysno::fsopen, Sysno::fspick, Sysno::init_module, Sysno::kexec_file_load, Sysno::kexec_load, Sysno::mount,
    Sysno::mount_setattr, Sysno::move_mount, Sysno::open_by_handle_at, Sysno::pivot_root, Sysno::reboot, Sysno::setdomainname,
    Sysno::setgroups, Sysno::sethostname, Sysno::setns, Sysno::settimeofday, Sysno::swapoff, Sysno::swapon, Sysno::umount2,
    Sysno::vhangup,
];

/// The calls that fail with `ENOSYS` on Linux 6.1 too. They are obsolete, or were added later.
#[rustfmt::skip]
pub(crate) const UNIMPLEMENTED: &[Sysno] = &[
    Sysno::_sysctl, Sysno::afs_syscall, Sysno::create_module, Sysno::epoll_ctl_old, Sysno::epoll_wait_old, Sysno::get_kernel_syms,
    Sysno::get_thread_area, Sysno::getpmsg, Sysno::lookup_dcookie, Sysno::nfsservctl, Sysno::putpmsg, Sysno::query_module,
    Sysno::security, Sysno::set_thread_area, Sysno::tuxcall, Sysno::uprobe, Sysno::uretprobe, Sysno::vserver,
];

fn without_handler(kernel: &mut Kernel, call: &Call) -> Outcome {
    let name = format!("the system call `{}`", call.number);
    match REFUSED
        .iter()
        .find(|(_, calls)| calls.contains(&call.number))
    {
        Some((error, _)) => kernel.refuse(call, name, *error),
        None if PRIVILEGED.contains(&call.number) => Err(EPERM.into()),
        None if UNIMPLEMENTED.contains(&call.number) => Err(ENOSYS.into()),
        None => unsupported(name),
    }
}

const fn here(path: Text) -> PathAt {
    PathAt(Fd::CWD, path)
}

const fn file_at(directory: Fd, path: Text, flags: i32) -> FileArgument {
    FileArgument::Path(PathAt(directory, path), flags)
}

const fn file(path: Text) -> FileArgument {
    file_at(Fd::CWD, path, 0)
}

const fn link(path: Text) -> FileArgument {
    file_at(Fd::CWD, path, AT_SYMLINK_NOFOLLOW)
}

/// The calls that set times take a null path for the descriptor itself.
const fn file_or_descriptor(directory: Fd, path: Text, flags: i32) -> FileArgument {
    if path.0.is_null() {
        Descriptor(directory)
    } else {
        file_at(directory, path, flags)
    }
}

fn next<T: Argument>(registers: &mut impl Iterator<Item = u64>) -> T {
    T::from_register(registers.next().unwrap_or_default())
}

macro_rules! calls {
    (
        |$kernel:ident, $call:ident|
        $($($name:ident)|+ ($($argument:ident: $type:ty),*) $([$properties:expr])? $($note:literal)? => $handler:expr;)*
    ) => {
        pub(super) fn dispatch($kernel: &mut Kernel, $call: &mut Call) -> Outcome {
            let registers = &mut $call.registers.into_iter();
            match $call.number {
                $($(Sysno::$name)|+ => {
                    $(let $argument: $type = next(registers);)*
                    $handler
                })*
                _ => without_handler($kernel, $call),
            }
        }

        /// Returns the arguments of `call` for a log.
        pub(super) fn arguments(call: &Call) -> Vec<String> {
            type Show = fn(u64, &Call) -> String;
            fn show<T: Argument>(register: u64, call: &Call) -> String {
                T::from_register(register).show(&call.memory)
            }
            let types: &[Show] = match call.number {
                $($(Sysno::$name)|+ => &[$(show::<$type>),*],)*
                _ => &[],
            };
            types.iter().zip(call.registers).map(|(show, register)| show(register, call)).collect()
        }

        pub(crate) const fn has(number: Sysno, property: u8) -> bool {
            let properties = match number {
                $($(Sysno::$name)|+ => 0 $(| $properties)?,)*
                _ => 0,
            };
            properties & property != 0
        }

        /// The calls of each row, and its note, which is empty if no difference from Linux is known.
        #[cfg(test)]
        pub(crate) const NOTES: &[(&[Sysno], &str)] = &[$((&[$(Sysno::$name),+], concat!($($note)?))),*];
    };
}

calls! {
    |kernel, call|

    // Reads and writes.
    read(fd: Fd, buffer: Address, count: u64) [FOLLOWS_STORES]
        => transfers::readv(kernel, call, fd, &Buffers::one(buffer, count), Current);
    readv(fd: Fd, list: Address, count: u64) [FOLLOWS_STORES]
        => transfers::readv(kernel, call, fd, &call.memory.buffers(list, count)?, Current);
    pread64(fd: Fd, buffer: Address, count: u64, offset: i64) [FOLLOWS_STORES]
        => transfers::readv(kernel, call, fd, &Buffers::one(buffer, count), At(offset));
    preadv(fd: Fd, list: Address, count: u64, offset: i64) [FOLLOWS_STORES]
        => transfers::readv(kernel, call, fd, &call.memory.buffers(list, count)?, At(offset));
    preadv2(fd: Fd, list: Address, count: u64, offset: i64, _high: i64, flags: i32) [FOLLOWS_STORES] "`RWF_NOWAIT` is refused."
        => transfers::preadv2(kernel, call, fd, &call.memory.buffers(list, count)?, Position::optional(offset), flags);
    write(fd: Fd, buffer: Address, count: u64) [FOLLOWS_STORES]
        => transfers::pwritev2(kernel, call, fd, Buffers::one(buffer, count), Current, 0);
    writev(fd: Fd, list: Address, count: u64) [FOLLOWS_STORES]
        => transfers::pwritev2(kernel, call, fd, call.memory.buffers(list, count)?, Current, 0);
    pwrite64(fd: Fd, buffer: Address, count: u64, offset: i64) [FOLLOWS_STORES]
        => transfers::pwritev2(kernel, call, fd, Buffers::one(buffer, count), At(offset), 0);
    pwritev(fd: Fd, list: Address, count: u64, offset: i64) [FOLLOWS_STORES]
        => transfers::pwritev2(kernel, call, fd, call.memory.buffers(list, count)?, At(offset), 0);
    pwritev2(fd: Fd, list: Address, count: u64, offset: i64, _high: i64, flags: i32) [FOLLOWS_STORES] "`RWF_NOWAIT` is refused."
        => transfers::pwritev2(kernel, call, fd, call.memory.buffers(list, count)?, Position::optional(offset), flags);
    sendfile(to: Fd, from: Fd, offset: Address, count: u64) [FOLLOWS_STORES] "The source must be a regular file."
        => transfers::sendfile(kernel, call, to, (from, offset), count);
    copy_file_range(from: Fd, from_offset: Address, to: Fd, to_offset: Address, count: u64, flags: u32) [FOLLOWS_STORES]
        => transfers::copy_file_range(kernel, call, (from, from_offset), (to, to_offset), count, flags);

    // Asynchronous I/O.
    io_setup(events: u32, context: Address) [QUIET] "More than 256 contexts on a machine are refused." => aio::io_setup(kernel, call, events, context);
    io_destroy(context: Address) => aio::io_destroy(kernel, call, context);
    io_submit(context: Address, count: i64, list: Address) [FOLLOWS_STORES]
        "`IOCB_CMD_POLL` is refused, as is a transfer above 256 MiB, or on anything but a regular file. See [AIO](#asynchronous-io)."
        => aio::io_submit(kernel, call, context, count, list);
    io_cancel(_context: Address, block: Address) [QUIET] => aio::io_cancel(call, block);
    io_getevents(context: Address, least: i64, most: i64, events: Address, timeout: Timespec) [QUIET | POLLS | NEVER_RESTARTS]
        => aio::io_pgetevents(kernel, call, context, [least, most], events, timeout, Address::NULL);
    io_pgetevents(context: Address, least: i64, most: i64, events: Address, timeout: Timespec, masks: Address) [QUIET | POLLS | NEVER_RESTARTS]
        => aio::io_pgetevents(kernel, call, context, [least, most], events, timeout, masks);

    // Descriptors.
    close(fd: Fd) [FOLLOWS_STORES] => descriptors::close(kernel, call, fd);
    close_range(first: u32, last: u32, flags: u32) => descriptors::close_range(kernel, call, first..=last, flags);
    dup(fd: Fd) => kernel.install(call, kernel.file_of(call, fd)?, Fd(0), 0);
    dup2(old: Fd, new: Fd) => descriptors::dup2(kernel, call, old, new);
    dup3(old: Fd, new: Fd, flags: i32) => descriptors::dup3(kernel, call, old, new, flags);
    fcntl(fd: Fd, command: i32, argument: Address)
        "Leases, seals, notifications and owners are refused. `O_ASYNC` has no effect, and only files keep a write hint. Deadlocks between locks are not detected."
        => descriptors::fcntl(kernel, call, fd, command, argument);
    ioctl(fd: Fd, request: u32, argument: Address) "There are no terminals, but `isatty` holds for `/dev/assertions`. Only the generic requests, and those that describe network interfaces, exist."
        => descriptors::ioctl(kernel, call, fd, request, argument);
    pipe(ends: Address) => descriptors::pipe2(kernel, call, ends, 0);
    pipe2(ends: Address, flags: i32) "`O_DIRECT` is refused." => descriptors::pipe2(kernel, call, ends, flags);
    eventfd(value: u32) => descriptors::eventfd2(kernel, call, value, 0);
    eventfd2(value: u32, flags: i32) => descriptors::eventfd2(kernel, call, value, flags);
    memfd_create(_name: Text, flags: u32) => descriptors::memfd_create(kernel, call, flags);

    // Open files.
    lseek(fd: Fd, offset: i64, whence: i32) [QUIET] "`SEEK_HOLE` finds only the end." => files::lseek(kernel, call, fd, offset, whence);
    fsync | fdatasync(fd: Fd) [FOLLOWS_STORES] => files::fsync(kernel, call, fd);
    sync() [FOLLOWS_STORES] "It waits until the disk works, where Linux would lose the data silently." => files::sync(kernel);
    syncfs(fd: Fd) [FOLLOWS_STORES] "It does not report the errors of earlier fsyncs." => files::syncfs(kernel, call, fd);
    ftruncate(fd: Fd, length: i64) [FOLLOWS_STORES] => files::ftruncate(kernel, call, fd, length);
    truncate(path: Text, length: i64) [FOLLOWS_STORES] => files::truncate(kernel, call, file(path), length);
    fallocate(fd: Fd, mode: i32, offset: i64, length: i64) [FOLLOWS_STORES] "It also reserves the space before `offset`. Modes other than `FALLOC_FL_KEEP_SIZE` are refused."
        => files::fallocate(kernel, call, fd, mode, offset, length);
    flock(fd: Fd, operation: i32) => files::flock(kernel, call, fd, operation);
    fadvise64 | readahead | sync_file_range(fd: Fd) [QUIET] "These hints have no effect." => files::advise(kernel, call, fd);

    // Memory. Linux itself performs `brk`, `mremap`, `munmap` and anonymous mappings.
    mmap(address: Address, length: u64, access: i32, flags: i32, fd: Fd, offset: u64)
        "A mapped file shows corruption only after a restart, and a store needs no free space."
        => mappings::mmap(kernel, call, (address, length), access, flags, fd, offset);
    mprotect(address: Address, length: u64, access: i32) [QUIET] => mappings::mprotect(kernel, call, address, length, access);
    msync(address: Address, length: u64, flags: i32) [FOLLOWS_STORES] => mappings::msync(kernel, call, address, length, flags);
    madvise(address: Address, _length: u64, advice: i32) [QUIET] "Hints have no effect. `MADV_REMOVE` is refused."
        => mappings::madvise(kernel, call, address, advice);
    mincore(address: Address, length: u64, vector: Address) [QUIET] "Every page counts as resident."
        => mappings::mincore(call, address, length, vector);
    mlock | mlock2 | mlockall | munlock | munlockall | membarrier() [QUIET] "They have no effect, with one CPU and no swap." => Ok(0);
    shmget(key: i32, size: u64, flags: i32) => shared_memory::shmget(kernel, call, key, size, flags);
    shmat(id: i32, address: Address, flags: i32) => shared_memory::shmat(kernel, call, id, address, flags);
    shmdt(address: Address) => shared_memory::shmdt(kernel, call, address);
    shmctl(id: i32, command: i32, buffer: Address) "Only `IPC_STAT` and `IPC_RMID` exist." => shared_memory::shmctl(kernel, call, id, command, buffer);

    // Names.
    open(path: Text, flags: i32, mode: u32) [FOLLOWS_STORES] "`O_TMPFILE` is refused in the data folder." => paths::openat(kernel, call, here(path), flags, mode);
    openat(directory: Fd, path: Text, flags: i32, mode: u32) [FOLLOWS_STORES] "`O_TMPFILE` is refused in the data folder."
        => paths::openat(kernel, call, PathAt(directory, path), flags, mode);
    creat(path: Text, mode: u32) [FOLLOWS_STORES] => paths::openat(kernel, call, here(path), libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, mode);
    mkdir(path: Text, mode: u32) [FOLLOWS_STORES] => paths::mkdirat(kernel, call, here(path), mode);
    mkdirat(directory: Fd, path: Text, mode: u32) [FOLLOWS_STORES] => paths::mkdirat(kernel, call, PathAt(directory, path), mode);
    mknod(path: Text, mode: u32) [FOLLOWS_STORES] => paths::mknodat(kernel, call, here(path), mode);
    mknodat(directory: Fd, path: Text, mode: u32) [FOLLOWS_STORES] => paths::mknodat(kernel, call, PathAt(directory, path), mode);
    symlink(target: Text, path: Text) [FOLLOWS_STORES] => paths::symlinkat(kernel, call, target, here(path));
    symlinkat(target: Text, directory: Fd, path: Text) [FOLLOWS_STORES] => paths::symlinkat(kernel, call, target, PathAt(directory, path));
    link(old: Text, new: Text) [FOLLOWS_STORES] => paths::linkat(kernel, call, here(old), here(new), 0);
    linkat(from: Fd, old: Text, to: Fd, new: Text, flags: i32) [FOLLOWS_STORES] => paths::linkat(kernel, call, PathAt(from, old), PathAt(to, new), flags);
    unlink(path: Text) [FOLLOWS_STORES] => paths::unlinkat(kernel, call, here(path), 0);
    rmdir(path: Text) [FOLLOWS_STORES] => paths::unlinkat(kernel, call, here(path), AT_REMOVEDIR);
    unlinkat(directory: Fd, path: Text, flags: i32) [FOLLOWS_STORES] => paths::unlinkat(kernel, call, PathAt(directory, path), flags);
    rename(old: Text, new: Text) [FOLLOWS_STORES] => paths::renameat2(kernel, call, here(old), here(new), 0);
    renameat(from: Fd, old: Text, to: Fd, new: Text) [FOLLOWS_STORES] => paths::renameat2(kernel, call, PathAt(from, old), PathAt(to, new), 0);
    renameat2(from: Fd, old: Text, to: Fd, new: Text, flags: u32) [FOLLOWS_STORES] "`RENAME_EXCHANGE` is refused."
        => paths::renameat2(kernel, call, PathAt(from, old), PathAt(to, new), flags);
    readlink(path: Text, buffer: Address, size: i32) [QUIET] => paths::readlinkat(kernel, call, here(path), buffer, size);
    readlinkat(directory: Fd, path: Text, buffer: Address, size: i32) [QUIET] => paths::readlinkat(kernel, call, PathAt(directory, path), buffer, size);
    chdir(path: Text) => paths::chdir(kernel, call, file(path));
    fchdir(fd: Fd) => paths::chdir(kernel, call, Descriptor(fd));
    getcwd(buffer: Address, size: u64) [QUIET] => paths::getcwd(kernel, call, buffer, size);
    umask(mask: u32) [QUIET] => Ok(std::mem::replace(&mut kernel.tasks[call.process].umask, mask & 0o777).into());

    // Metadata.
    stat(path: Text, buffer: Address) [QUIET] => metadata::stat(kernel, call, file(path), buffer);
    lstat(path: Text, buffer: Address) [QUIET] => metadata::stat(kernel, call, link(path), buffer);
    fstat(fd: Fd, buffer: Address) [QUIET] => metadata::stat(kernel, call, Descriptor(fd), buffer);
    newfstatat(directory: Fd, path: Text, buffer: Address, flags: i32) [QUIET] => metadata::stat(kernel, call, file_at(directory, path, flags), buffer);
    statx(directory: Fd, path: Text, flags: i32, _mask: u32, buffer: Address) [QUIET] "It returns only the fields of `stat`."
        => metadata::statx(kernel, call, file_at(directory, path, flags), buffer);
    statfs(path: Text, buffer: Address) [QUIET] "It always shows 64 GiB that are half full." => metadata::statfs(kernel, call, file(path), buffer);
    fstatfs(fd: Fd, buffer: Address) [QUIET] "It always shows 64 GiB that are half full." => metadata::statfs(kernel, call, Descriptor(fd), buffer);
    access(path: Text, rights: i32) [QUIET] => metadata::access(kernel, call, file(path), rights);
    faccessat(directory: Fd, path: Text, rights: i32) [QUIET] => metadata::access(kernel, call, file_at(directory, path, 0), rights);
    faccessat2(directory: Fd, path: Text, rights: i32, flags: i32) [QUIET] => metadata::access(kernel, call, file_at(directory, path, flags), rights);
    getdents64(fd: Fd, buffer: Address, size: u32) [QUIET] => metadata::getdents64(kernel, call, fd, buffer, size);
    chmod(path: Text, mode: u32) => attributes::chmod(kernel, call, file(path), mode);
    fchmod(fd: Fd, mode: u32) => attributes::chmod(kernel, call, Descriptor(fd), mode);
    fchmodat(directory: Fd, path: Text, mode: u32) => attributes::chmod(kernel, call, file_at(directory, path, 0), mode);
    chown(path: Text, user: u32, group: u32) => attributes::chown(kernel, call, file(path), [user, group]);
    lchown(path: Text, user: u32, group: u32) => attributes::chown(kernel, call, link(path), [user, group]);
    fchown(fd: Fd, user: u32, group: u32) => attributes::chown(kernel, call, Descriptor(fd), [user, group]);
    fchownat(directory: Fd, path: Text, user: u32, group: u32, flags: i32) => attributes::chown(kernel, call, file_at(directory, path, flags), [user, group]);
    utime(path: Text, times: Address) => attributes::utime(kernel, call, file(path), times);
    utimes(path: Text, times: Timeval) => attributes::utimensat(kernel, call, file(path), times);
    futimesat(directory: Fd, path: Text, times: Timeval) => attributes::utimensat(kernel, call, file_or_descriptor(directory, path, 0), times);
    utimensat(directory: Fd, path: Text, times: Timespec, flags: i32) => attributes::utimensat(kernel, call, file_or_descriptor(directory, path, flags), times);
    getxattr | removexattr(path: Text) => attributes::getxattr(kernel, call, file(path));
    lgetxattr | lremovexattr(path: Text) => attributes::getxattr(kernel, call, link(path));
    fgetxattr | fremovexattr(fd: Fd) => attributes::getxattr(kernel, call, Descriptor(fd));
    listxattr(path: Text) => file(path).find(kernel, call).map(|_| 0);
    llistxattr(path: Text) => link(path).find(kernel, call).map(|_| 0);
    flistxattr(fd: Fd) => Descriptor(fd).find(kernel, call).map(|_| 0);

    // Sockets.
    socket(family: i32, kind: i32, protocol: i32)
        "TCP and UDP over IPv4 and IPv6 exist, as do Unix sockets and netlink's dumps of links, addresses, routes, and TCP and UDP sockets. A dump of sockets ignores a filter. The rest is refused."
        => sockets::socket(kernel, call, family, kind, protocol);
    socketpair(family: i32, kind: i32, _protocol: i32, ends: Address) => sockets::socketpair(kernel, call, family, kind, ends);
    bind(fd: Fd, name: Address, length: u32) "Every port is allowed, and none lingers in `TIME_WAIT`." => sockets::bind(kernel, call, fd, name, length);
    listen(fd: Fd) "The backlog is always 4,096." => sockets::listen(kernel, call, fd);
    connect(fd: Fd, name: Address, length: u32) "A connection to a replica that is down waits until it is up." => sockets::connect(kernel, call, fd, name, length);
    accept(fd: Fd, name: Address, length: Address) => sockets::accept4(kernel, call, fd, [name, length], 0);
    accept4(fd: Fd, name: Address, length: Address, flags: i32) => sockets::accept4(kernel, call, fd, [name, length], flags);
    shutdown(fd: Fd, how: i32) [FOLLOWS_STORES] => sockets::shutdown(kernel, call, fd, how);
    getsockname(fd: Fd, name: Address, length: Address) [QUIET] => sockets::getsockname(kernel, call, fd, [name, length]);
    getpeername(fd: Fd, name: Address, length: Address) [QUIET] => sockets::getpeername(kernel, call, fd, [name, length]);
    getsockopt(fd: Fd, level: i32, name: i32, value: Address, length: Address) [QUIET] "`TCP_INFO` has only the state. A rare option reads as zero, and is listed as ignored."
        => socket_options::getsockopt(kernel, call, fd, (level, name), [value, length]);
    setsockopt(fd: Fd, level: i32, name: i32, value: Address, length: u32) "A TCP peer can have 1 MiB unread, or 256 KiB more than a set `SO_SNDBUF`. Multicast and other rare options are listed as ignored."
        => socket_options::setsockopt(kernel, call, fd, (level, name), value, length);
    sendto(fd: Fd, buffer: Address, count: u64, flags: i32, name: Address, length: u32) [FOLLOWS_STORES] "`MSG_OOB` and `MSG_FASTOPEN` are refused."
        => messages::sendto(kernel, call, fd, Buffers::one(buffer, count), flags, (name, length));
    sendmsg(fd: Fd, header: Address, flags: i32) [FOLLOWS_STORES] "`MSG_OOB` and `MSG_FASTOPEN` are refused." => messages::sendmsg(kernel, call, fd, header, flags);
    sendmmsg(fd: Fd, headers: Address, count: u32, flags: i32) [FOLLOWS_STORES] "It transfers one message."
        => messages::first_of(call, headers, count, |call| messages::sendmsg(kernel, call, fd, headers, flags));
    recvfrom(fd: Fd, buffer: Address, count: u64, flags: i32, name: Address, length: Address)
        => messages::recvfrom(kernel, call, fd, &Buffers::one(buffer, count), flags, [name, length]);
    recvmsg(fd: Fd, header: Address, flags: i32) => messages::recvmsg(kernel, call, fd, header, flags);
    recvmmsg(fd: Fd, headers: Address, count: u32, flags: i32) "It transfers one message."
        => messages::first_of(call, headers, count, |call| messages::recvmsg(kernel, call, fd, headers, flags));

    // Readiness.
    poll(list: Address, count: u32, timeout: Millis) [QUIET | POLLS | NEVER_RESTARTS]
        => polling::ppoll(kernel, call, list, count, timeout.nanoseconds(), Address::NULL);
    ppoll(list: Address, count: u32, timeout: Timespec, mask: Address) [QUIET | POLLS | NEVER_RESTARTS]
        => polling::ppoll(kernel, call, list, count, timeout.nanoseconds(&call.memory)?, mask);
    select(count: i32, reads: Address, writes: Address, errors: Address, timeout: Timeval) [QUIET | POLLS | NEVER_RESTARTS]
        => polling::pselect6(kernel, call, count, [reads, writes, errors], timeout, Address::NULL);
    pselect6(count: i32, reads: Address, writes: Address, errors: Address, timeout: Timespec, mask: Address) [QUIET | POLLS | NEVER_RESTARTS]
        => polling::pselect6(kernel, call, count, [reads, writes, errors], timeout, mask);
    epoll_create(size: i32) => if size > 0 { polling::epoll_create1(kernel, call, 0) } else { Err(EINVAL.into()) };
    epoll_create1(flags: i32) => polling::epoll_create1(kernel, call, flags);
    epoll_ctl(epoll: Fd, operation: i32, fd: Fd, event: Address) => polling::epoll_ctl(kernel, call, epoll, operation, fd, event);
    epoll_wait(epoll: Fd, events: Address, count: i32, timeout: Millis) [QUIET | POLLS | NEVER_RESTARTS]
        => polling::epoll_pwait(kernel, call, epoll, events, count, timeout.nanoseconds(), Address::NULL);
    epoll_pwait(epoll: Fd, events: Address, count: i32, timeout: Millis, mask: Address) [QUIET | POLLS | NEVER_RESTARTS]
        => polling::epoll_pwait(kernel, call, epoll, events, count, timeout.nanoseconds(), mask);
    epoll_pwait2(epoll: Fd, events: Address, count: i32, timeout: Timespec, mask: Address) [QUIET | POLLS | NEVER_RESTARTS]
        => polling::epoll_pwait(kernel, call, epoll, events, count, timeout.nanoseconds(&call.memory)?, mask);

    // Threads and processes.
    futex(word: Address, operation: i32, value: u32, timeout: Timespec, other: Address, extra: u32) [QUIET | POLLS] "Priority inheritance is refused."
        => futex::futex(kernel, call, [word, other], operation, [value, extra], timeout);
    set_robust_list(head: Address) [QUIET] => futex::set_robust_list(kernel, call, head);
    clone(flags: i32, stack: Address, parent_word: Address, child_word: Address, tls: Address) "Namespaces are refused, and processes cannot share their descriptor table."
        => processes::clone(kernel, call, flags, [stack, parent_word, child_word, tls]);
    fork() => processes::clone(kernel, call, libc::SIGCHLD, [Address::NULL; 4]);
    vfork() => processes::clone(kernel, call, libc::CLONE_VM | libc::CLONE_VFORK | libc::SIGCHLD, [Address::NULL; 4]);
    clone3 | rseq() [QUIET] "They fail with `ENOSYS`, as in many containers. The C library does without them." => Err(ENOSYS.into());
    execve(path: Text, arguments: Address, environment: Address) [FOLLOWS_STORES] "The environment is sorted by name."
        => exec::execveat(kernel, call, here(path), arguments, environment, 0);
    execveat(directory: Fd, path: Text, arguments: Address, environment: Address, flags: i32) [FOLLOWS_STORES] "The environment is sorted by name."
        => exec::execveat(kernel, call, PathAt(directory, path), arguments, environment, flags);
    exit(status: i32) => processes::exit(kernel, call, status);
    exit_group(status: i32) => processes::exit_group(kernel, call, status);
    wait4(id: i32, status: Address, options: i32, usage: Address) [POLLS] => waiting::wait4(kernel, call, id, status, options, usage);
    waitid(kind: u32, id: i32, info: Address, options: i32, usage: Address) [POLLS] => waiting::waitid(kernel, call, (kind, id), info, options, usage);
    pidfd_open(id: i32, flags: i32) => waiting::pidfd_open(kernel, call, id, flags);
    arch_prctl(operation: i32, address: Address) [QUIET] => processes::arch_prctl(kernel, call, operation, address);
    set_tid_address(word: Address) [QUIET] => processes::set_tid_address(kernel, call, word);
    prctl(option: i32, argument: Address, size: u64) [QUIET] "Rare options are refused. `PR_SET_PDEATHSIG` follows the parent process, not its thread."
        => system::prctl(kernel, call, option, argument, size);

    // Identity.
    gettid() [QUIET] => Ok(call.thread.0.into());
    getpid() [QUIET] => Ok(call.process.0.into());
    getppid() [QUIET] => Ok(kernel.tasks[call.process].parent.map_or(1, |parent| parent.0.into()));
    getpgrp() [QUIET] => identity::getpgid(kernel, call, 0);
    getpgid(id: i32) [QUIET] => identity::getpgid(kernel, call, id);
    setpgid(id: i32, group: i32) => identity::setpgid(kernel, call, id, group);
    getsid(id: i32) [QUIET] => identity::getsid(kernel, call, id);
    setsid() => identity::setsid(kernel, call);
    getuid | geteuid | getgid | getegid | setfsuid | setfsgid() [QUIET] => Ok(USER.into());
    getresuid | getresgid(real: Address, effective: Address, saved: Address) => identity::getresuid(call, [real, effective, saved]);
    setuid | setgid(id: u32) => identity::keep_user(&[id]);
    setreuid | setregid(real: u32, effective: u32) => identity::keep_user(&[real, effective]);
    setresuid | setresgid(real: u32, effective: u32, saved: u32) => identity::keep_user(&[real, effective, saved]);
    getgroups() => Ok(0);
    capget(header: Address, data: Address) => identity::capget(call, header, data);
    capset(_header: Address, data: Address) => identity::capset(call, data);

    // Signals.
    rt_sigaction(signal: i32, new: Address, old: Address) [QUIET] => signals::rt_sigaction(kernel, call, signal, new, old);
    rt_sigprocmask(how: i32, new: Address, old: Address) => signals::rt_sigprocmask(kernel, call, how, new, old);
    rt_sigpending(set: Address) [POLLS] => signals::rt_sigpending(kernel, call, set);
    rt_sigreturn() => signals::rt_sigreturn(kernel, call);
    rt_sigsuspend(mask: Address) [NEVER_RESTARTS] => signals::wait_under_mask(kernel, call, mask).and(Err(Wait::Event.into()));
    rt_sigtimedwait(set: Address, info: Address, timeout: Timespec) [NEVER_RESTARTS] => signals::rt_sigtimedwait(kernel, call, set, info, timeout);
    pause() [NEVER_RESTARTS] => Err(Wait::Event.into());
    sigaltstack(new: Address, old: Address) [QUIET] => signals::sigaltstack(kernel, call, new, old);
    signalfd(fd: Fd, mask: Address) => signals::signalfd4(kernel, call, fd, mask, 0);
    signalfd4(fd: Fd, mask: Address, _size: u64, flags: i32) => signals::signalfd4(kernel, call, fd, mask, flags);
    kill(id: i32, signal: i32) => signals::kill(kernel, call, id, signal, Address::NULL);
    rt_sigqueueinfo(id: i32, signal: i32, info: Address) => signals::kill(kernel, call, id, signal, info);
    pidfd_send_signal(fd: Fd, signal: i32, info: Address) => signals::kill(kernel, call, waiting::process_of(kernel, call, fd)?.0 as i32, signal, info);
    tkill(thread: u32, signal: i32) => signals::tgkill(kernel, call, None, thread, signal, Address::NULL);
    tgkill(process: u32, thread: u32, signal: i32) => signals::tgkill(kernel, call, Some(process), thread, signal, Address::NULL);
    rt_tgsigqueueinfo(process: u32, thread: u32, signal: i32, info: Address) => signals::tgkill(kernel, call, Some(process), thread, signal, info);

    // Time.
    clock_gettime(clock: i32, time: Address) [QUIET | POLLS] "CPU time counts only system calls and readings of a clock." => time::clock_gettime(kernel, call, clock, time);
    clock_getres(clock: i32, resolution: Address) [QUIET] => time::clock_getres(kernel, call, clock, resolution);
    gettimeofday(time: Address, zone: Address) [QUIET | POLLS] => time::gettimeofday(kernel, call, time, zone);
    time(seconds: Address) [QUIET | POLLS] => time::time(kernel, call, seconds);
    nanosleep(time: Timespec, remaining: Address) [QUIET | POLLS] "A sleep from 20 µs on takes at least 1 ms."
        => time::clock_nanosleep(kernel, call, libc::CLOCK_MONOTONIC, 0, time, remaining);
    clock_nanosleep(clock: i32, flags: i32, time: Timespec, remaining: Address) [QUIET | POLLS] "A sleep from 20 µs on takes at least 1 ms."
        => time::clock_nanosleep(kernel, call, clock, flags, time, remaining);
    sched_yield() [QUIET | POLLS] "It sleeps for 20 µs." => time::sched_yield(kernel, call);
    alarm(seconds: u32) => timers::alarm(kernel, call, seconds);
    getitimer(which: i32, old: Timeval) [POLLS] => timers::setitimer(kernel, call, which, None, old);
    setitimer(which: i32, new: Timeval, old: Timeval) => timers::setitimer(kernel, call, which, Some(new), old);
    timer_create(clock: i32, event: Address, id: Address) "The CPU clocks of threads are refused." => timers::timer_create(kernel, call, clock, event, id);
    timer_gettime(id: i32, old: Timespec) [POLLS] => timers::timer_settime(kernel, call, id, 0, None, old);
    timer_settime(id: i32, flags: i32, new: Timespec, old: Timespec) => timers::timer_settime(kernel, call, id, flags, Some(new), old);
    timer_getoverrun(id: i32) => timers::timer_getoverrun(kernel, call, id);
    timer_delete(id: i32) => timers::timer_delete(kernel, call, id);
    timerfd_create(clock: i32, flags: i32) => timers::timerfd_create(kernel, call, clock, flags);
    timerfd_gettime(fd: Fd, old: Timespec) [POLLS] => timers::timerfd_settime(kernel, call, fd, 0, None, old);
    timerfd_settime(fd: Fd, flags: i32, new: Timespec, old: Timespec) => timers::timerfd_settime(kernel, call, fd, flags, Some(new), old);

    // The machine and its resources.
    getrandom(buffer: Address, count: u64, flags: u32) [QUIET] "It returns at most 64 KiB." => system::getrandom(kernel, call, buffer, count, flags);
    uname(buffer: Address) [QUIET] => system::uname(kernel, call, buffer);
    sysinfo(buffer: Address) [QUIET] => system::sysinfo(kernel, call, buffer);
    getcpu(cpu: Address, node: Address) [QUIET] => call.optional_output(cpu, &[0; 4]).and(call.optional_output(node, &[0; 4]));
    getrlimit(resource: u32, old: Address) [QUIET] => resources::prlimit64(kernel, call, 0, resource, Address::NULL, old);
    setrlimit(resource: u32, new: Address) "Only `RLIMIT_NOFILE`, `RLIMIT_NPROC` and `RLIMIT_FSIZE` are enforced." => resources::prlimit64(kernel, call, 0, resource, new, Address::NULL);
    prlimit64(id: i32, resource: u32, new: Address, old: Address) [QUIET] "Only `RLIMIT_NOFILE`, `RLIMIT_NPROC` and `RLIMIT_FSIZE` are enforced."
        => resources::prlimit64(kernel, call, id, resource, new, old);
    getrusage(who: i32, usage: Address) [QUIET | POLLS] "It has only the CPU time, and a fixed resident size." => resources::getrusage(kernel, call, who, usage);
    times(buffer: Address) [QUIET | POLLS] => resources::times(kernel, call, buffer);
    getpriority(_which: i32, id: i32) => resources::getpriority(kernel, call, id);
    setpriority(_which: i32, id: i32, nice: i32) "Priorities have no effect." => resources::setpriority(kernel, call, id, nice);
    ioprio_get | ioprio_set() "Priorities have no effect." => Ok(0);
    sched_getscheduler(id: i32) => resources::sched_getscheduler(kernel, call, id);
    sched_setscheduler(id: i32, policy: i32, priority: Address) "Priorities have no effect." => resources::sched_setscheduler(kernel, call, id, Some(policy), priority);
    sched_getparam(id: i32, priority: Address) => resources::sched_getscheduler(kernel, call, id).and(call.output(priority, &[0; 4]));
    sched_setparam(id: i32, priority: Address) => resources::sched_setscheduler(kernel, call, id, None, priority);
    sched_get_priority_min(policy: i32) => Ok(*resources::priorities(policy)?.start());
    sched_get_priority_max(policy: i32) => Ok(*resources::priorities(policy)?.end());
    sched_rr_get_interval(id: i32, interval: Address) => resources::sched_getscheduler(kernel, call, id).and(call.output(interval, &[0; 16]));
    sched_getaffinity(id: i32, size: u32, mask: Address) [QUIET] => resources::sched_getaffinity(kernel, call, id, size, mask);
    sched_setaffinity(id: i32, _size: u32, mask: Address) => resources::sched_setaffinity(kernel, call, id, mask);
}
