//! Makes seeded sequences of system calls, and prints each result.

use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{IoSlice, Seek, SeekFrom, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;

use nix::fcntl::{FallocateFlags, FcntlArg, OFlag, fallocate, fcntl, open};
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::socket::{
    self, AddressFamily, Backlog, MsgFlags, Shutdown, SockFlag, SockType, SockaddrIn, sockopt,
};
use nix::sys::stat::Mode;
use nix::sys::uio::{pread, pwrite};
use nix::unistd::{pipe2, read, write};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use xxhash_rust::xxh3::xxh3_64;

const CALLS: usize = 400;

struct Dice(ChaCha8Rng);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0.next_u32() as usize % bound
    }

    fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        options[self.below(options.len())]
    }
}

fn show(call: impl AsRef<str>, result: impl Debug) {
    println!("> {} = {result:?}", call.as_ref());
}

/// Calls `read` with a buffer of `length` bytes, and returns the count and a hash of the buffer.
fn into_buffer(
    length: usize,
    read: impl FnOnce(&mut [u8]) -> nix::Result<usize>,
) -> nix::Result<(usize, u16)> {
    let mut buffer = vec![0xff; length];
    read(&mut buffer).map(|count| (count, xxh3_64(&buffer) as u16))
}

pub fn files(seed: u64) {
    let paths = [
        "a",
        "b",
        "d",
        "d/a",
        "d/e",
        "d/e/a name that is far longer than 23 bytes@x.snap",
        "./b",
        "a/a",
        "d/../b",
        "b/",
    ];
    let (mut dice, mut files) = (Dice(ChaCha8Rng::seed_from_u64(seed)), Vec::<File>::new());
    fs::create_dir_all("d/e").unwrap();
    for _ in 0..CALLS {
        let (path, other) = (dice.pick(&paths), dice.pick(&paths));
        match dice.below(33) {
            0..5 => {
                let flags = dice.pick(&[
                    OFlag::O_RDWR,
                    OFlag::O_RDWR,
                    OFlag::O_RDONLY,
                    OFlag::O_WRONLY,
                ]) | dice.pick(&[
                    OFlag::empty(),
                    OFlag::O_CREAT,
                    OFlag::O_CREAT,
                    OFlag::O_CREAT | OFlag::O_EXCL,
                    OFlag::O_DIRECTORY,
                ]) | dice.pick(&[
                    OFlag::empty(),
                    OFlag::empty(),
                    OFlag::O_APPEND,
                    OFlag::O_TRUNC,
                    OFlag::O_DSYNC,
                ]);
                let file = open(path, flags, Mode::S_IRWXU).map(File::from);
                show(
                    format!("open {path} {flags:?}"),
                    file.as_ref().map(|_| files.len()),
                );
                // The offsets and lengths of directories differ between file systems.
                files.extend(file.ok().filter(|it| it.metadata().unwrap().is_file()));
            }
            5 => show(format!("mkdir {path}"), fs::create_dir(path)),
            6 => show(format!("rmdir {path}"), fs::remove_dir(path)),
            7 => show(format!("unlink {path}"), fs::remove_file(path)),
            8 | 9 => show(format!("rename {path} {other}"), fs::rename(path, other)),
            10 => show(
                format!("read all of {path}"),
                fs::read(path).map(|it| (it.len(), xxh3_64(&it))),
            ),
            11 => {
                let entry = |it: fs::DirEntry| (it.file_name(), it.file_type().unwrap().is_dir());
                show(
                    format!("list {path}"),
                    fs::read_dir(path)
                        .map(|it| std::collections::BTreeSet::from_iter(it.flatten().map(entry))),
                );
            }
            12 => show(format!("link {path} {other}"), fs::hard_link(path, other)),
            13 => show(
                format!("symlink {path} {other}"),
                std::os::unix::fs::symlink(path, other),
            ),
            14 => show(format!("readlink {path}"), fs::read_link(path)),
            _ if files.is_empty() => {}
            _ => use_file(&mut dice, &mut files),
        }
    }
}

fn use_file(dice: &mut Dice, files: &mut Vec<File>) {
    let sizes = [0, 1, 100, 511, 512, 513, 4096, 9000];
    let (index, offset, length) = (
        dice.below(files.len()),
        dice.pick(&sizes),
        dice.pick(&sizes),
    );
    let (mut file, data) = (&files[index], vec![dice.below(256) as u8; length as usize]);
    let call = |name: &str| format!("{name} of file {index}, {length} bytes at {offset}");
    match dice.below(16) {
        0 | 1 => show(call("write"), file.write(&data)),
        2 => show(
            call("writev"),
            file.write_vectored(&[&data[..], b"", b"end"].map(IoSlice::new)),
        ),
        3 => show(call("pwrite"), pwrite(file, &data, offset)),
        4 => show(call("read"), into_buffer(data.len(), |it| read(file, it))),
        5 => show(
            call("pread"),
            into_buffer(data.len(), |it| pread(file, it, offset)),
        ),
        6 => show(
            call("seek"),
            file.seek(dice.pick(&[
                SeekFrom::Start(offset as u64),
                SeekFrom::Current(-offset),
                SeekFrom::End(length - offset),
            ])),
        ),
        7 => show(call("truncate"), file.set_len(length as u64)),
        8 => show(
            call("fallocate"),
            fallocate(
                file,
                dice.pick(&[FallocateFlags::empty(), FallocateFlags::FALLOC_FL_KEEP_SIZE]),
                offset,
                length,
            ),
        ),
        9 => show(
            call("stat"),
            file.metadata().map(|it| (it.len(), it.nlink())),
        ),
        10 => match dice.below(4) {
            0 => show(call("lock"), file.try_lock()),
            1 => show(call("shared lock"), file.try_lock_shared()),
            2 => show(call("unlock"), file.unlock()),
            _ => show(call("fsync"), file.sync_data()),
        },
        11 | 12 => {
            let l_type = dice.pick(&[libc::F_RDLCK, libc::F_WRLCK, libc::F_UNLCK]) as i16;
            let lock = libc::flock {
                l_type,
                l_whence: 0,
                l_start: offset,
                l_len: length,
                l_pid: 0,
            };
            let command = if dice.below(2) == 0 {
                FcntlArg::F_SETLK(&lock)
            } else {
                FcntlArg::F_OFD_SETLK(&lock)
            };
            show(call(&format!("{command:?}")), fcntl(file, command));
        }
        13 => files.push(file.try_clone().unwrap()),
        _ => show(call("close"), files.remove(index).stream_position()),
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Kind {
    Listener,
    Tcp,
    /// After `shutdown`, the delayed acknowledgement of the FIN is an edge at an arbitrary time.
    ShutTcp,
    Udp,
    Unix,
    Pipe,
    Counter,
}

pub fn sockets(seed: u64) {
    let mut dice = Dice(ChaCha8Rng::seed_from_u64(seed));
    let epoll = Epoll::new(EpollCreateFlags::empty()).unwrap();
    // Other tests use the real loopback interface at the same time.
    let [_, b, c, d] = std::process::id().to_be_bytes();
    let bound = |kind| {
        let socket =
            socket::socket(AddressFamily::Inet, kind, SockFlag::SOCK_NONBLOCK, None).unwrap();
        socket::bind(socket.as_raw_fd(), &SockaddrIn::new(127, b | 0x80, c, d, 0)).unwrap();
        // Accepted sockets inherit this.
        let _ = socket::setsockopt(&socket, sockopt::TcpNoDelay, &true);
        (
            socket::getsockname::<SockaddrIn>(socket.as_raw_fd()).unwrap(),
            socket,
        )
    };
    let (mut open, mut opened, mut address) = (Vec::<(u64, Kind, OwnedFd)>::new(), 0, None);
    for _ in 0..CALLS {
        let (kind, created) = match (dice.below(8 + 5 * open.len()), address) {
            (0, _) | (_, None) => {
                let (own, socket) = bound(SockType::Stream);
                socket::listen(&socket, Backlog::MAXCONN).unwrap();
                address = Some(own);
                (Kind::Listener, vec![socket])
            }
            (1..4, Some(address)) => {
                let (_, socket) = bound(SockType::Stream);
                show("connect", socket::connect(socket.as_raw_fd(), &address));
                (Kind::Tcp, vec![socket])
            }
            (4, _) => match dice.pick(&[Kind::Udp, Kind::Unix, Kind::Pipe, Kind::Counter]) {
                Kind::Udp => {
                    let [(first, one), (second, other)] = [SockType::Datagram; 2].map(bound);
                    socket::connect(one.as_raw_fd(), &second)
                        .and(socket::connect(other.as_raw_fd(), &first))
                        .unwrap();
                    (Kind::Udp, vec![one, other])
                }
                Kind::Unix => {
                    let (one, other) = socket::socketpair(
                        AddressFamily::Unix,
                        SockType::Stream,
                        None,
                        SockFlag::SOCK_NONBLOCK,
                    )
                    .unwrap();
                    (Kind::Unix, vec![one, other])
                }
                Kind::Pipe => (
                    Kind::Pipe,
                    <[_; 2]>::from(pipe2(OFlag::O_NONBLOCK).unwrap()).into(),
                ),
                kind => (
                    kind,
                    vec![EventFd::from_flags(EfdFlags::EFD_NONBLOCK).unwrap().into()],
                ),
            },
            (5..8, _) => {
                let mut events = [EpollEvent::empty(); 256];
                let count = epoll.wait(&mut events, 0_u8).unwrap();
                show(
                    "epoll",
                    std::collections::BTreeMap::from_iter(
                        events[..count]
                            .iter()
                            .map(|it| (it.data(), it.events().bits())),
                    ),
                );
                continue;
            }
            _ => (
                Kind::Tcp,
                Vec::from_iter(use_descriptor(&mut dice, &epoll, &mut open)),
            ),
        };
        for descriptor in created {
            opened += 1;
            show(format!("new {kind:?}"), opened);
            open.push((opened, kind, descriptor));
        }
    }
}

/// Makes one call on one of the `open` descriptors. Returns a connection that it has accepted.
fn use_descriptor(
    dice: &mut Dice,
    epoll: &Epoll,
    open: &mut Vec<(u64, Kind, OwnedFd)>,
) -> Option<OwnedFd> {
    let (index, length) = (dice.below(open.len()), dice.pick(&[1, 8, 8, 300]));
    let (number, kind, ref descriptor) = open[index];
    let (raw, call) = (descriptor.as_raw_fd(), |name: &str| {
        format!("{name} of {kind:?} {number}")
    });
    let interest = dice.pick(&[
        EpollFlags::EPOLLIN,
        EpollFlags::EPOLLOUT,
        EpollFlags::EPOLLIN | EpollFlags::EPOLLOUT | EpollFlags::EPOLLRDHUP,
    ]) | dice.pick(&[
        EpollFlags::empty(),
        EpollFlags::EPOLLET,
        EpollFlags::EPOLLET,
        EpollFlags::EPOLLONESHOT,
    ]);
    // Linux wakes the writer of a Unix socket whenever it frees a buffer, although nothing has changed.
    let interest =
        if kind == Kind::ShutTcp || kind == Kind::Unix && interest.contains(EpollFlags::EPOLLOUT) {
            interest - EpollFlags::EPOLLET
        } else {
            interest
        };
    let mut event = EpollEvent::new(interest, number);
    match (dice.below(20), kind) {
        (0..9, Kind::Listener) => {
            let accepted = std::net::TcpListener::from(descriptor.try_clone().unwrap())
                .accept()
                .map(|it| it.0);
            show(
                call("accept"),
                accepted.as_ref().map(|it| it.set_nonblocking(true)),
            );
            return accepted.ok().map(OwnedFd::from);
        }
        (0..4, Kind::Counter) => show(
            call("write"),
            write(descriptor, &(length as u64).to_le_bytes()),
        ),
        (0..4, _) => show(
            call("write"),
            write(descriptor, &vec![dice.below(256) as u8; length]),
        ),
        (4..8, _) => show(call("read"), into_buffer(length, |it| read(descriptor, it))),
        (8, _) => show(
            call("peek"),
            into_buffer(length, |it| socket::recv(raw, it, MsgFlags::MSG_PEEK)),
        ),
        (9, Kind::Tcp | Kind::Unix) => {
            let how = dice.pick(&[Shutdown::Write, Shutdown::Write, Shutdown::Both]);
            show(
                call(&format!("shutdown {how:?}")),
                socket::shutdown(raw, how),
            );
            if kind == Kind::Tcp {
                show(call("delete"), epoll.delete(descriptor));
                open[index].1 = Kind::ShutTcp;
            }
        }
        (10, _) => show(
            call("error"),
            socket::getsockopt(descriptor, sockopt::SocketError),
        ),
        (11, Kind::Tcp | Kind::Listener) => show(
            call("peer"),
            socket::getpeername::<SockaddrIn>(raw).map(drop),
        ),
        (12..15, _) => show(
            call(&format!("add {interest:?}")),
            epoll.add(descriptor, event),
        ),
        (15, _) if length == 1 => show(call("delete"), epoll.delete(descriptor)),
        (15, _) => show(
            call(&format!("modify {interest:?}")),
            epoll.modify(descriptor, &mut event),
        ),
        (16 | 17, _) => show(call("close"), open.remove(index).0),
        _ => {
            let mut polled = [PollFd::new(
                descriptor.as_fd(),
                PollFlags::POLLIN | PollFlags::POLLOUT,
            )];
            show(call("poll"), (poll(&mut polled, 0_u8), polled[0].revents()));
        }
    }
    None
}
