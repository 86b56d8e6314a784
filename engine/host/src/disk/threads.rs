//! The threads that perform disk operations, so that the event loop never waits for one.
//!
//! One thread writes and syncs the log, or stores, flushes and fences it. The other does everything else, so a snapshot or the
//! preparation of a segment never queues ahead of a commit. Group commit is the engine's: it keeps
//! one group in flight, and the records that arrive meanwhile form the next.
//!
//! The engine follows each write of a segment with an fsync. The log's thread runs both as one job, so that the
//! fsync does not wait for a turn of the event loop, and the engine's own request then has nothing left to do.

use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use synod_port::files::{DiskOp, FileName, OpId};
use synod_port::memory::MemoryOp;
use tokio::sync::mpsc::UnboundedSender;

use super::files::{DiskResult, Files};
use crate::error::HostError;

/// The interval of the check that the node's files still exist.
const PRESENCE_CHECK: Duration = Duration::from_millis(500);

/// A finished operation.
pub(crate) struct Completion {
    pub id: OpId,
    pub op: DiskOp,
    pub took: Duration,
    pub result: Result<DiskResult, HostError>,
}

enum Job {
    Disk(OpId, DiskOp),
    Memory(MemoryOp),
    CheckPresence,
}

/// Whether `file` is a segment in use. It was synced before it got its name, and each write to it includes an fsync.
pub(crate) fn is_segment(file: FileName) -> bool {
    matches!(
        file.as_bytes().strip_prefix(b"log-"),
        Some([b'0'..=b'9', ..])
    )
}

/// Waits for a job, or until `check_at`. Returns `None` once the queue is closed.
fn next_job(jobs: &mpsc::Receiver<Job>, check_at: &mut Option<Instant>) -> Option<Job> {
    let Some(due) = check_at else {
        return jobs.recv().ok();
    };
    let left = due.checked_duration_since(Instant::now());
    match left.map(|left| jobs.recv_timeout(left)) {
        Some(Ok(job)) => Some(job),
        Some(Err(mpsc::RecvTimeoutError::Disconnected)) => None,
        None | Some(Err(mpsc::RecvTimeoutError::Timeout)) => {
            *due = Instant::now() + PRESENCE_CHECK;
            Some(Job::CheckPresence)
        }
    }
}

/// The two threads of one node. The engine bounds the number of its operations in flight.
pub(crate) struct DiskThreads {
    /// The queues of the log's thread and of the other.
    queues: Vec<mpsc::Sender<Job>>,
    threads: Vec<JoinHandle<()>>,
    files: Arc<Files>,
}

impl DiskThreads {
    pub(crate) fn start(
        files: Files,
        done: &UnboundedSender<Completion>,
    ) -> Result<Self, HostError> {
        let files = Arc::new(files);
        let mut disk = Self {
            queues: Vec::new(),
            threads: Vec::new(),
            files: files.clone(),
        };
        for (name, changes_names) in [("synod-log", false), ("synod-disk", true)] {
            let (queue, jobs) = mpsc::channel::<Job>();
            let (files, done) = (files.clone(), done.clone());
            let work = move || {
                // A store has no completion, so the fence after it reports its error.
                let mut stored = Ok(());
                let mut check_at = changes_names.then(|| Instant::now() + PRESENCE_CHECK);
                while let Some(job) = next_job(&jobs, &mut check_at) {
                    let (id, op) = match job {
                        Job::Disk(id, op) => (id, op),
                        // Only a failure is reported, as that of a listing. It stops the node.
                        Job::CheckPresence => match files.check_presence() {
                            Ok(()) => continue,
                            failed => {
                                stored = failed;
                                (OpId::default(), DiskOp::List)
                            }
                        },
                        Job::Memory(op) => {
                            stored = stored.and_then(|()| files.perform_memory_op(&op));
                            continue;
                        }
                    };
                    let started = Instant::now();
                    let mut result =
                        std::mem::replace(&mut stored, Ok(())).and_then(|()| files.perform(&op));
                    if let (DiskOp::Write { file, .. }, Ok(Ok(_))) = (&op, &result)
                        && is_segment(*file)
                    {
                        result = files.perform(&DiskOp::Sync(*file));
                    }
                    if done
                        .send(Completion {
                            id,
                            op,
                            took: started.elapsed(),
                            result,
                        })
                        .is_err()
                    {
                        return;
                    }
                }
            };
            let thread = thread::Builder::new().name(name.to_owned()).spawn(work);
            disk.threads.push(thread.map_err(HostError::Runtime)?);
            disk.queues.push(queue);
        }
        Ok(disk)
    }

    pub(crate) fn submit(&self, id: OpId, op: DiskOp) {
        let is_log = match &op {
            DiskOp::Write { file, .. } | DiskOp::Sync(file) => file.as_bytes().starts_with(b"log-"),
            _ => false,
        };
        // A thread ends only after the event loop has.
        let _ = self.queues[usize::from(!is_log)].send(Job::Disk(id, op));
    }

    /// Returns the free space of the file system, which the kernel knows without any I/O.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        let status = rustix::fs::fstatvfs(self.files.dir().handle()).ok()?;
        // A file system without a size reports no blocks at all.
        (status.f_blocks > 0).then(|| status.f_bavail.saturating_mul(status.f_frsize))
    }

    /// Queues a store or a flush for the log's thread, which also performs the fences.
    pub(crate) fn submit_memory_op(&self, op: MemoryOp) {
        let _ = self.queues[0].send(Job::Memory(op));
    }
}

/// Waits for the running operations, after which the directory is unlocked.
impl Drop for DiskThreads {
    fn drop(&mut self) {
        self.queues.clear();
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}
