//! Linux AIO: the contexts of a machine, and the requests that run without a thread.
//!
//! A request takes its [turn](super::fs::disk) on the disk as a system call does, and so meets the same
//! faults. As on Linux, only direct I/O and fsyncs are asynchronous. They start after a random delay and in a
//! random order, so an fsync need not cover a write that was submitted before it.

pub mod ring;

use synod_adapter::Bytes;

use self::ring::{Event, Ring};
use super::Kernel;
use super::arguments::Address;
use super::call::{Outcome, Stop};
use super::descriptors::{Object, OpenFileId};
use super::fs::content;
use super::fs::disk::DiskUser;
use super::fs::inode::InodeId;
use super::fs::sync::{self, SyncRequest};
use super::hardware::SpaceId;
use super::memory::{Buffers, MICROSECOND};
use super::table::{Id, Table};
use super::tasks::ProcessId;
use crate::error::RunnerError;

/// The value of `/proc/sys/fs/aio-max-nr`.
pub(crate) const EVENTS_MAX: u64 = 65_536;
/// The longest time before an asynchronous request starts.
const DELAY_MAX: u64 = 100 * MICROSECOND;

pub(crate) type ContextId = Id<Context>;
pub(crate) type RequestId = Id<Request>;

/// The result of `io_setup`. It belongs to an address space, so a child of `fork` cannot use it.
#[derive(Clone)]
pub(crate) struct Context {
    pub space: SpaceId,
    /// The address of the ring, by which the program names the context.
    pub address: Address,
    /// The size that the program has asked for, which counts against [`EVENTS_MAX`].
    pub events: u64,
    pub ring: Ring,
}

/// Where a request reports its result.
#[derive(Clone, Copy)]
pub(crate) struct Completion {
    /// The context may have been destroyed.
    pub context: ContextId,
    /// The `aio_data` of the request, and the address of its `iocb`.
    pub tag: [u64; 2],
    pub eventfd: Option<OpenFileId>,
}

/// What a request still has to do.
#[derive(Clone)]
pub(crate) enum Work {
    Read {
        offset: u64,
        buffers: Buffers,
    },
    Write {
        /// `None` for the end of the file.
        offset: Option<u64>,
        data: Bytes,
        then_syncs: bool,
    },
    /// An fsync, after whose success the request has this result.
    Sync(u64),
}

/// Invariants:
/// - `file` and the eventfd of `completion` each hold one reference.
/// - `process` exists, and has the address space in which it has submitted the request.
#[derive(Clone)]
pub(crate) struct Request {
    pub process: ProcessId,
    pub file: OpenFileId,
    pub inode: InodeId,
    pub work: Work,
    pub completion: Completion,
    /// The monotonic time from which the request may start. `None` once it has started.
    pub due: Option<u64>,
}

impl Request {
    pub fn held_files(&self) -> impl Iterator<Item = OpenFileId> + use<> {
        [self.file].into_iter().chain(self.completion.eventfd)
    }
}

#[derive(Clone, Default)]
pub(crate) struct Aio {
    pub contexts: Table<Context>,
    pub requests: Table<Request>,
    /// The bytes that the writes among `requests` hold.
    pub held_bytes: usize,
}

impl Aio {
    /// Returns the value of `/proc/sys/fs/aio-nr`.
    pub fn reserved_events(&self) -> u64 {
        self.contexts.values().map(|it| it.events).sum()
    }

    /// Returns whether `process` has a request in flight. Linux delays its exit and its `execve` until it has none.
    pub fn is_used_by(&self, process: ProcessId) -> bool {
        self.requests.values().any(|it| it.process == process)
    }

    /// Returns the first time after `now` at which a request may start.
    pub fn next_start(&self, now: u64) -> Option<u64> {
        let times = self.requests.values().filter_map(|it| it.due);
        times.filter(|time| *time > now).min()
    }
}

/// Returns the time from which an asynchronous request that is submitted now may start.
pub(super) fn draw_start(kernel: &mut Kernel) -> u64 {
    kernel.now() + kernel.draw(DELAY_MAX as usize) as u64
}

pub(super) fn submit(kernel: &mut Kernel, request: Request) -> RequestId {
    for file in request.held_files() {
        kernel.files[file].references += 1;
    }
    if let Work::Write { data, .. } = &request.work {
        kernel.aio.held_bytes += data.len();
    }
    kernel.aio.requests.add(request)
}

/// Removes the contexts of an address space that is freed.
pub(super) fn forget_space(kernel: &mut Kernel, space: SpaceId) {
    for id in Vec::from_iter(kernel.aio.contexts.ids(|it| it.space == space)) {
        remove_context(kernel, id);
    }
}

pub(super) fn remove_context(kernel: &mut Kernel, id: ContextId) {
    if let Some(context) = kernel.aio.contexts.remove(&id) {
        context.ring.free(&kernel.hardware);
    }
}

/// Continues the requests that have started. Starts others while the disk is free, and one has been due
/// since `waiting_since`. The scheduler passes the time of the next blocked call, so neither starves the other.
pub(super) fn advance(kernel: &mut Kernel, waiting_since: u64) -> Result<(), RunnerError> {
    if kernel.aio.requests.is_empty() {
        return Ok(());
    }
    let due_by = |kernel: &Kernel, time: u64| {
        let is_due = |request: &Request| request.due.is_some_and(|due| due <= time);
        Vec::from_iter(kernel.aio.requests.ids(is_due))
    };
    for id in Vec::from_iter(kernel.aio.requests.ids(|it| it.due.is_none())) {
        step(kernel, id)?;
    }
    while kernel.fs.disk.turn().is_none() && !due_by(kernel, waiting_since).is_empty() {
        let due = due_by(kernel, kernel.now().max(waiting_since));
        let id = due[kernel.draw(due.len())];
        kernel.aio.requests[id].due = None;
        step(kernel, id)?;
    }
    Ok(())
}

/// Runs a request until it waits for the disk, or has completed.
fn step(kernel: &mut Kernel, id: RequestId) -> Result<(), RunnerError> {
    let user = DiskUser::Request(id);
    let had_turn = kernel.fs.disk.turn() == Some(user);
    kernel.fs.disk.begin(user);
    let outcome = perform(kernel, id);
    kernel.fs.disk.end_turn_if_idle();
    kernel.scheduler.has_news |= had_turn && kernel.fs.disk.turn().is_none();
    let result = match outcome {
        Ok(count) => Ok(count),
        Err(Stop::Error(error)) => Err(error),
        Err(Stop::Runner(error)) => return Err(error),
        Err(Stop::Wait(_) | Stop::NoReturn) => return Ok(()),
    };
    set_work(kernel, id, Work::Sync(0));
    if let Some(request) = kernel.aio.requests.remove(&id) {
        complete(kernel, request.completion, result)?;
        request.held_files().for_each(|file| kernel.release(file));
    }
    Ok(())
}

/// Replaces the work of a request, and so frees its data.
fn set_work(kernel: &mut Kernel, id: RequestId, work: Work) {
    let old = std::mem::replace(&mut kernel.aio.requests[id].work, work);
    if let Work::Write { data, .. } = old {
        kernel.aio.held_bytes -= data.len();
    }
}

/// Like the handler of a call, this runs again from its start after each wait.
fn perform(kernel: &mut Kernel, id: RequestId) -> Outcome {
    let request = &kernel.aio.requests[id];
    let (process, file, inode) = (request.process, request.file, request.inode);
    match request.work.clone() {
        Work::Read { offset, buffers } => {
            let bytes = content::read(&mut kernel.fs, inode, offset, buffers.length() as u64)?;
            let memory = kernel.memory_of(process);
            memory.scatter(&buffers, 0, &bytes)?;
            Ok(bytes.len() as u64)
        }
        Work::Write {
            offset,
            data,
            then_syncs,
        } => {
            let offset = offset.unwrap_or(kernel.fs.tree[inode].length);
            let count = content::write(&mut kernel.fs, inode, offset, &data)?;
            kernel.fs.tree[inode].has_dirty_pages = !kernel.files[file].has(libc::O_DIRECT);
            if !then_syncs {
                return Ok(count);
            }
            set_work(kernel, id, Work::Sync(count));
            perform(kernel, id)
        }
        Work::Sync(result) => {
            let request = SyncRequest {
                inode,
                file: Some(file),
                bytes: None,
            };
            sync::perform(kernel, &request).map(|()| result)
        }
    }
}

/// Puts the event of a request into its ring, and then signals its eventfd.
pub(super) fn complete(
    kernel: &mut Kernel,
    completion: Completion,
    result: nix::Result<u64>,
) -> Result<(), RunnerError> {
    if let Some(context) = kernel.aio.contexts.get_mut(&completion.context) {
        let event = Event::new(completion.tag, result);
        context.ring.push(&kernel.hardware, &event)?;
    }
    if let Some(eventfd) = completion.eventfd
        && let Object::Counter(counter) = &mut kernel.files[eventfd].object
    {
        counter.value = counter.value.saturating_add(1);
        counter.wakeups.readers += 1;
    }
    kernel.scheduler.has_news = true;
    Ok(())
}
