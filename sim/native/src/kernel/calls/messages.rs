//! Calls that send and receive on sockets, with their control messages as in cmsg(3).

mod internet;

use nix::errno::Errno::{EAGAIN, EINVAL, ENOBUFS, EOPNOTSUPP};

use super::local_sockets;
use super::sockets::{Endpoint, SizedBuffer, read_name, write_name};
use super::transfers::{Source, end_write};
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Stop, require};
use crate::kernel::descriptors::OpenFileId;
use crate::kernel::memory::{Buffers, Record};

const CONTROL_HEADER_BYTES: usize = size_of::<libc::cmsghdr>();
/// `net.core.optmem_max`.
const CONTROL_MAX: u64 = 20_480;

pub(super) struct ControlMessage {
    pub level: i32,
    pub kind: i32,
    pub data: Vec<u8>,
}

/// What accompanies the data that is sent.
#[derive(Default)]
pub(super) struct Envelope {
    pub flags: i32,
    /// The receiver's `sockaddr`, which is empty for the peer.
    pub name: Vec<u8>,
    pub control: Vec<ControlMessage>,
}

/// A whole message, or a part of a stream.
#[derive(Default)]
pub(super) struct Arrival {
    pub bytes: Vec<u8>,
    /// Whether `MSG_WAITALL` waits for more.
    pub can_continue: bool,
    pub from: Vec<u8>,
    pub control: Vec<ControlMessage>,
    /// The receiver must release a reference to each.
    pub files: Vec<OpenFileId>,
}

pub(super) fn send(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    source: &Source,
    envelope: &Envelope,
) -> Outcome {
    let endpoint = Endpoint::of(kernel, call, fd)?;
    if envelope.flags & (libc::MSG_OOB | libc::MSG_FASTOPEN) != 0 {
        return kernel.refuse(call, "`MSG_OOB` or `MSG_FASTOPEN`", EOPNOTSUPP);
    }
    loop {
        let sent = match endpoint {
            Endpoint::Internet(id) => internet::send(kernel, call, id, source, envelope),
            Endpoint::Local(id) => local_sockets::send(kernel, call, id, source, envelope),
        };
        if let Err(Stop::Error(error)) = sent {
            let stop = endpoint.wait_or(kernel, call, libc::SO_SNDTIMEO, envelope.flags, error);
            return end_write(kernel, call, stop, envelope.flags);
        }
        call.transferred += sent?;
        if call.transferred >= source.length() {
            return Ok(call.transferred as u64);
        }
    }
}

fn optional_name(call: &Call, address: Address, length: u32) -> nix::Result<Vec<u8>> {
    read_name(call, address, if address.is_null() { 0 } else { length })
}

pub(super) fn sendto(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffers: Buffers,
    flags: i32,
    (name, length): (Address, u32),
) -> Outcome {
    let envelope = Envelope {
        flags,
        name: optional_name(call, name, length)?,
        control: Vec::new(),
    };
    let source = Source::of(call, buffers);
    send(kernel, call, fd, &source, &envelope)
}

pub(super) fn sendmsg(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    header: Address,
    flags: i32,
) -> Outcome {
    let [name, name_length, list, count, control, control_length] = call.memory.words(header)?;
    require(control_length <= CONTROL_MAX, ENOBUFS)?;
    let mut envelope = Envelope {
        flags,
        name: optional_name(call, Address(name), name_length as u32)?,
        control: Vec::new(),
    };
    let mut rest = &call.memory.bytes(Address(control), control_length)?[..];
    while let [length, kind, ..] = rest.as_chunks().0 {
        let [length, kind] = [*length, *kind].map(usize::from_le_bytes);
        let data = rest
            .get(CONTROL_HEADER_BYTES..length)
            .ok_or(EINVAL)?
            .to_vec();
        envelope.control.push(ControlMessage {
            level: kind as i32,
            kind: (kind >> 32) as i32,
            data,
        });
        rest = rest.get(length.next_multiple_of(8)..).unwrap_or_default();
    }
    let source = Source::of(call, call.memory.buffers(Address(list), count)?);
    send(kernel, call, fd, &source, &envelope)
}

/// Receives into `buffers`. Returns the call's value and the last part. `call.transferred` has the whole length.
fn receive(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffers: &Buffers,
    flags: i32,
) -> Outcome<(u64, Arrival)> {
    let (endpoint, limit, peeks) = (
        Endpoint::of(kernel, call, fd)?,
        buffers.length(),
        flags & libc::MSG_PEEK != 0,
    );
    require(flags & libc::MSG_OOB == 0, EINVAL)?;
    require(flags & libc::MSG_ERRQUEUE == 0, EAGAIN)?;
    loop {
        let rest = limit.saturating_sub(call.transferred);
        let result = match endpoint {
            Endpoint::Internet(id) => internet::receive(kernel, id, rest, peeks),
            Endpoint::Local(id) => local_sockets::receive(kernel, id, rest, peeks),
        };
        let arrival = match result
            .map_err(|error| endpoint.wait_or(kernel, call, libc::SO_RCVTIMEO, flags, error))
        {
            Err(Stop::Error(_)) if call.transferred > 0 => Arrival::default(),
            other => other?,
        };
        call.memory
            .scatter(buffers, call.transferred, &arrival.bytes)?;
        call.transferred += arrival.bytes.len();
        let wants_more = flags & libc::MSG_WAITALL != 0 && !peeks && call.transferred < limit;
        if !wants_more || !arrival.can_continue {
            let length = if flags & libc::MSG_TRUNC == 0 {
                call.transferred.min(limit)
            } else {
                call.transferred
            };
            return Ok((length as u64, arrival));
        }
    }
}

pub(super) fn recvfrom(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffers: &Buffers,
    flags: i32,
    name: SizedBuffer,
) -> Outcome {
    let (length, arrival) = receive(kernel, call, fd, buffers, flags)?;
    arrival.files.iter().for_each(|file| kernel.release(*file));
    write_name(call, name, &arrival.from).map(|_| length)
}

/// The control messages that fit the receiver's buffer.
struct ControlBuffer {
    bytes: Vec<u8>,
    size: usize,
    is_truncated: bool,
}

impl ControlBuffer {
    /// Returns the bytes of data that another message can have, if its header fits.
    const fn room(&self) -> Option<usize> {
        (self.size - self.bytes.len()).checked_sub(CONTROL_HEADER_BYTES)
    }

    fn push(&mut self, message: &ControlMessage) {
        self.is_truncated |= self.room() < Some(message.data.len());
        if let Some(room) = self.room() {
            let data = &message.data[..room.min(message.data.len())];
            let header = Record::new()
                .words(&[(CONTROL_HEADER_BYTES + data.len()) as u64])
                .ints(&[message.level as u32, message.kind as u32]);
            self.bytes.extend_from_slice(&header.bytes(data).align(8));
            self.bytes.truncate(self.size);
        }
    }
}

pub(super) fn recvmsg(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    header: Address,
    flags: i32,
) -> Outcome {
    let [name, _, list, count, control_at, size] = call.memory.words(header)?;
    let buffers = call.memory.buffers(Address(list), count)?;
    let (length, arrival) = receive(kernel, call, fd, &buffers, flags)?;
    let mut control = ControlBuffer {
        bytes: Vec::new(),
        size: if control_at == 0 { 0 } else { size as usize },
        is_truncated: false,
    };
    arrival
        .control
        .iter()
        .for_each(|message| control.push(message));

    let open_flags = if flags & libc::MSG_CMSG_CLOEXEC == 0 {
        0
    } else {
        libc::O_CLOEXEC
    };
    let fitting = arrival.files.iter().take(control.room().unwrap_or(0) / 4);
    let numbers = Vec::from_iter(
        fitting.map_while(|file| Some(kernel.install(call, *file, Fd(0), open_flags).ok()? as u32)),
    );
    arrival.files.iter().for_each(|file| kernel.release(*file));
    if !numbers.is_empty() {
        control.push(&ControlMessage {
            level: libc::SOL_SOCKET,
            kind: libc::SCM_RIGHTS,
            data: Record::new().ints(&numbers).to_vec(),
        });
    }

    let mut result = flags & libc::MSG_CMSG_CLOEXEC;
    if call.transferred > buffers.length() {
        result |= libc::MSG_TRUNC;
    }
    if control.is_truncated || numbers.len() < arrival.files.len() {
        result |= libc::MSG_CTRUNC;
    }
    write_name(call, [Address(name), header + 8], &arrival.from)?;
    call.output(Address(control_at), &control.bytes)?;
    // `msg_controllen` and `msg_flags`.
    call.output(
        header + 40,
        &Record::new()
            .words(&[control.bytes.len() as u64])
            .ints(&[result as u32]),
    )?;
    Ok(length)
}

/// Applies `transfer` to the first `mmsghdr` of a list.
pub(super) fn first_of(
    call: &mut Call,
    headers: Address,
    count: u32,
    transfer: impl FnOnce(&mut Call) -> Outcome,
) -> Outcome {
    if count == 0 {
        return Ok(0);
    }
    let length = transfer(call)? as u32;
    call.output(
        headers + size_of::<libc::msghdr>() as u64,
        &length.to_le_bytes(),
    )
    .map(|_| 1)
}
