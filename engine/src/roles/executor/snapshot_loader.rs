//! Builds an executor from the bytes of a snapshot, as they arrive from a file or a peer.

use super::Executor;
use crate::codec::Malformed;
use crate::codec::wire::Reader;
use crate::io::Unsupported;
use crate::snapshot::StateBytes;
use crate::streaming::StreamingStateMachine;

/// The reason why an intact snapshot was not loaded.
#[derive(Clone, Hash, Debug)]
pub(crate) enum LoadError {
    /// The engine or the state machine cannot decode the bytes.
    Invalid,
    Unsupported(Unsupported),
    /// The new state machine has reported this I/O error.
    Io(String),
}

/// A snapshot that is partly decoded.
///
/// A decoding error is reported only by [`finish`](Self::finish), because it may be the result of
/// corruption that the snapshot's checksum has yet to reveal.
#[derive(Clone, Hash, Debug)]
pub(crate) struct SnapshotLoader<M> {
    /// The bytes that are not consumed yet.
    pending: Vec<u8>,
    /// The sessions and the membership, once all of their bytes have arrived.
    head: Option<Executor<()>>,
    /// The length of `pending` at which the head is decoded again. Doubling it keeps the total work
    /// linear.
    retry_head_at: usize,
    machine: Option<M>,
    error: Option<LoadError>,
}

impl<M> Default for SnapshotLoader<M> {
    fn default() -> Self {
        Self {
            pending: Vec::new(),
            head: None,
            retry_head_at: 0,
            machine: None,
            error: None,
        }
    }
}

impl<M: StreamingStateMachine> SnapshotLoader<M> {
    /// Decodes the next bytes of the snapshot. `current` is the state machine in use.
    pub(crate) fn push(&mut self, current: &M, bytes: &[u8]) {
        if self.error.is_some() {
            return;
        }
        self.pending.extend_from_slice(bytes);
        if let Err(error) = self.decode(current, false) {
            (self.error, self.pending, self.machine) = (Some(error), Vec::new(), None);
        }
    }

    /// Like [`push`](Self::push), but starts again if `read` is the start of a snapshot.
    pub(crate) fn push_at(&mut self, current: &M, read: &StateBytes) {
        if read.at == 0 {
            *self = Self::default();
        }
        self.push(current, &read.bytes);
    }

    /// Ends the snapshot, and returns its state with the settings of the `current` executor.
    pub(crate) fn finish(mut self, current: &Executor<M>) -> Result<Executor<M>, LoadError> {
        self.error.take().map_or(Ok(()), Err)?;
        self.decode(&current.machine, true)?;
        let loaded = self.head.zip(self.machine);
        let (head, machine) = loaded
            .filter(|_| self.pending.is_empty())
            .ok_or(LoadError::Invalid)?;
        let mut loaded = Executor::new(machine, current.sessions_max, current.salt());
        loaded.set_head(head);
        Ok(loaded)
    }

    /// The number of bytes that wait to be decoded.
    pub(crate) const fn pending_bytes(&self) -> u64 {
        self.pending.len() as u64
    }

    fn decode(&mut self, current: &M, is_last: bool) -> Result<(), LoadError> {
        let mut rest = &self.pending[..];
        if self.head.is_none() {
            if !is_last && rest.len() < self.retry_head_at {
                return Ok(());
            }
            let mut from = Reader::new(rest);
            match Executor::read_head(&mut from) {
                Err(Malformed::Short) if !is_last => {
                    self.retry_head_at = 2 * rest.len();
                    return Ok(());
                }
                Err(_) => return Err(LoadError::Invalid),
                Ok(head) => match head.unsupported_by(current) {
                    Some(unsupported) => return Err(LoadError::Unsupported(unsupported)),
                    None => self.head = Some(head),
                },
            }
            rest = from.rest();
        }
        let consumed = current.load(&mut self.machine, rest, is_last);
        if let Some(error) = self.machine.as_ref().and_then(M::io_error) {
            return Err(LoadError::Io(error));
        }
        let left = consumed.and_then(|consumed| rest.len().checked_sub(consumed));
        let done = self.pending.len() - left.ok_or(LoadError::Invalid)?;
        self.pending.drain(..done);
        Ok(())
    }
}
