//! Runs three nodes, each in a thread with its own directory and UDP socket. A client writes a
//! value, all nodes restart, and the client reads the value back.
//!
//! For brevity, this host blocks on each disk operation and reopens the file every time. A
//! production host runs disk operations on another thread, and must keep files open: if a file is
//! closed between a write and its fsync, a write error may never be reported, and the node would
//! acknowledge lost data.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a host needs clocks and threads"
)]

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use synod_engine::codec::request::{decode_reply, encode_request};
use synod_engine::config::Config;
use synod_engine::ids::{ClientAddr, ClusterId, NodeId, Sequence};
use synod_engine::io::{Input, Output, Outputs};
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_engine::message::{Outcome, Request};
use synod_engine::node::Node;
use synod_engine::time::{Mono, Now, Wall};
use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName};

/// A buffer size that holds any UDP datagram.
const DATAGRAM: usize = 1 << 16;

fn config(node: u8) -> Config {
    Config {
        message_bytes: 1 << 15,
        ..Config::new(ClusterId(7), NodeId(node), 3)
    }
}

/// Runs a node until `stop` is set or the node halts.
fn run(
    config: Config,
    folder: &Path,
    socket: &UdpSocket,
    nodes: &[SocketAddr],
    stop: &AtomicBool,
) -> io::Result<()> {
    let start = Instant::now();
    let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    let now = || Now {
        mono: Mono(nanos(start.elapsed())),
        wall: Wall(nanos(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())),
    };
    // The entropy only randomises timeouts. It should differ between nodes and between boots.
    let mut entropy = [config.node.0; 32];
    entropy[..8].copy_from_slice(&now().wall.0.to_le_bytes());
    let mut node = Node::new(config, KeyValue::new(), ());
    let (mut outputs, mut buffer) = (Outputs::new(), vec![0; DATAGRAM]);
    node.step(now(), Input::Boot { entropy }, &mut outputs);
    while !stop.load(Ordering::Relaxed) {
        while !outputs.is_empty() {
            for output in std::mem::take(&mut outputs) {
                match output {
                    // Send errors can be ignored, because nodes and clients retransmit.
                    Output::Send { to, bytes } => {
                        let _ = socket.send_to(&bytes, nodes[usize::from(to.0)]);
                    }
                    Output::Reply { to, bytes } => {
                        let port = u16::try_from(to.0).expect("a client address is a port");
                        let _ = socket.send_to(&bytes, (Ipv4Addr::LOCALHOST, port));
                    }
                    Output::Disk { op, what } => {
                        let result = perform(folder, what).map_err(|error| match error.kind() {
                            ErrorKind::NotFound => DiskError::NotFound,
                            ErrorKind::AlreadyExists => DiskError::Exists,
                            ErrorKind::StorageFull => DiskError::NoSpace,
                            _ => DiskError::Io,
                        });
                        node.step(now(), Input::Disk { op, result }, &mut outputs);
                    }
                    Output::Ready => {}
                    Output::Halt(halt) => {
                        let detail = node.unsupported().map(io::Error::other);
                        return Err(detail.unwrap_or_else(|| io::Error::other(halt)));
                    }
                }
            }
        }
        let timeout = node.deadline().map_or(0, |at| (at - now().mono).0);
        socket.set_read_timeout(Some(Duration::from_nanos(timeout.max(1_000))))?;
        if let Ok((length, from)) = socket.recv_from(&mut buffer) {
            let bytes = &buffer[..length];
            let peer = (0..).zip(nodes).find(|(_, address)| **address == from);
            let input = match peer.map(|(peer, _)| NodeId(peer)) {
                Some(from) => Input::Message { from, bytes },
                None => Input::Request {
                    from: ClientAddr(from.port().into()),
                    bytes,
                },
            };
            node.step(now(), input, &mut outputs);
        }
        // An early deadline is harmless.
        node.step(now(), Input::Deadline, &mut outputs);
    }
    Ok(())
}

/// Performs a disk operation in a node's directory.
fn perform(folder: &Path, what: DiskOp) -> io::Result<DiskOk> {
    let path = |file: FileName| folder.join(file.as_str());
    let open = |file| OpenOptions::new().read(true).write(true).open(path(file));
    match what {
        DiskOp::List => {
            let mut names = Vec::new();
            for entry in fs::read_dir(folder)? {
                names.extend(entry?.file_name().to_str().and_then(FileName::new));
            }
            names.sort_unstable();
            return Ok(DiskOk::Names(names));
        }
        DiskOp::Length(file) => return Ok(DiskOk::Length(open(file)?.metadata()?.len())),
        DiskOp::Read {
            file,
            offset,
            length,
        } => {
            let (mut file, mut data) = (open(file)?, Vec::new());
            file.seek(SeekFrom::Start(offset))?;
            file.take(length.into()).read_to_end(&mut data)?;
            return Ok(DiskOk::Data(data.into()));
        }
        DiskOp::Create(file) => drop(File::create_new(path(file))?),
        DiskOp::Write { file, offset, data } => {
            let mut file = open(file)?;
            file.seek(SeekFrom::Start(offset))?;
            file.write_all(&data)?;
        }
        DiskOp::Truncate { file, length } => open(file)?.set_len(length)?,
        DiskOp::Rename { from, to } => fs::rename(path(from), path(to))?,
        DiskOp::Remove(file) => fs::remove_file(path(file))?,
        DiskOp::Sync(file) => open(file)?.sync_all()?,
        DiskOp::SyncDir => File::open(folder)?.sync_all()?,
    }
    Ok(DiskOk::Done)
}

/// Runs all nodes until `work`, which receives their addresses, returns.
fn serve<T>(folder: &Path, work: impl FnOnce(&[SocketAddr]) -> io::Result<T>) -> io::Result<T> {
    let bind = |_| UdpSocket::bind((Ipv4Addr::LOCALHOST, 0));
    let sockets = (0..3).map(bind).collect::<io::Result<Vec<_>>>()?;
    let nodes = sockets.iter().map(UdpSocket::local_addr);
    let (nodes, stop) = (
        &nodes.collect::<io::Result<Vec<_>>>()?,
        &AtomicBool::new(false),
    );
    thread::scope(|threads| {
        for (node, socket) in (0..).zip(&sockets) {
            let folder = folder.join(node.to_string());
            threads.spawn(move || {
                if let Err(error) = run(config(node), &folder, socket, nodes, stop) {
                    eprintln!("node {node} stopped: {error}");
                }
            });
        }
        let done = work(nodes);
        stop.store(true, Ordering::Relaxed);
        done
    })
}

/// Sends a request to each node in turn until the leader answers.
fn send_request(nodes: &[SocketAddr], request: &Request) -> io::Result<Outcome> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
    socket.set_read_timeout(Some(Duration::from_millis(100)))?;
    let bytes = encode_request(&mut Vec::new(), config(0).cluster, request);
    let mut buffer = vec![0; DATAGRAM];
    for node in nodes.iter().cycle().take(1_000) {
        socket.send_to(&bytes, node)?;
        let length = socket.recv(&mut buffer).unwrap_or(0);
        match decode_reply(&buffer[..length]).map(|(_, reply)| reply.outcome) {
            Ok(Outcome::NotLeader { .. } | Outcome::Busy) => {
                thread::sleep(Duration::from_millis(10));
            }
            Ok(outcome) => return Ok(outcome),
            Err(_) => {}
        }
    }
    Err(ErrorKind::TimedOut.into())
}

fn encoded(operation: Operation<'_>) -> Bytes {
    let mut bytes = Vec::new();
    operation.encode(&mut bytes);
    bytes.into()
}

fn main() -> io::Result<()> {
    let folder = std::env::temp_dir().join(format!("synod-host-{}", std::process::id()));
    for node in 0..3 {
        let folder = folder.join(node.to_string());
        fs::create_dir_all(&folder)?;
        // Format a node only once. Formatting it again would erase its promises.
        for (file, data) in Node::<KeyValue, ()>::format(&config(node)) {
            fs::write(folder.join(file.as_str()), data)?;
            perform(&folder, DiskOp::Sync(file))?;
        }
        perform(&folder, DiskOp::SyncDir)?;
    }
    let (key, value) = (&b"colour"[..], &b"green"[..]);
    let put = serve(&folder, |nodes| {
        let opened = send_request(nodes, &Request::Register { nonce: 1 })?;
        let Outcome::Registered(session) = opened else {
            return Ok(opened);
        };
        let put = Request::Apply {
            session,
            sequence: Sequence(0),
            answered_below: Sequence(0),
            operation: encoded(Operation::Put { key, value }),
        };
        send_request(nodes, &put)
    })?;
    assert!(matches!(put, Outcome::Done { .. }), "{put:?}");

    let (nonce, operation) = (2, encoded(Operation::Get { key }));
    let read = serve(&folder, |nodes| {
        send_request(nodes, &Request::Read { nonce, operation })
    })?;
    let Outcome::Read { result, .. } = read else {
        panic!("expected the result of the read, got {read:?}");
    };
    let found = OperationResult::decode(&result);
    assert_eq!(found, Some(OperationResult::Value(Some(value))));
    fs::remove_dir_all(folder)
}
