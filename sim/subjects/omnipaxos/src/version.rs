//! The differences between the crate's current API and that of 0.2.0 and 0.2.1.

use omnipaxos::OmniPaxos;
use omnipaxos::messages::Message;

pub use self::selected::*;
use crate::disk::Store;
use crate::log::Command;

pub const IS_OLD: bool = cfg!(feature = "api-0-2-1");

type Engine<const S: bool> = OmniPaxos<Command<S>, Store<S>>;

/// Returns the position in the whole log of an index that the engine passes to its storage. The
/// older releases count from the first entry that is not compacted.
pub const fn position(index: Index, compacted: u64) -> u64 {
    index as u64 + if IS_OLD { compacted } else { 0 }
}

#[cfg(not(feature = "api-0-2-1"))]
mod selected {
    use super::*;

    pub type Index = usize;

    /// The result of an append to the storage.
    pub type Appended = ();

    pub const fn appended<E>(_length: u64) -> Result<Appended, E> {
        Ok(())
    }

    pub fn leads<const S: bool>(engine: &Engine<S>, pid: u64) -> bool {
        engine.get_current_leader() == Some((pid, true))
    }

    pub fn take_messages<const S: bool>(engine: &mut Engine<S>) -> Vec<Message<Command<S>>> {
        let mut messages = Vec::new();
        engine.take_outgoing_messages(&mut messages);
        messages
    }
}

#[cfg(feature = "api-0-2-1")]
mod selected {
    use super::*;

    pub type Index = u64;

    /// The result of an append to the storage: the number of entries that are not compacted.
    pub type Appended = u64;

    pub const fn appended<E>(length: u64) -> Result<Appended, E> {
        Ok(length)
    }

    pub fn leads<const S: bool>(engine: &Engine<S>, pid: u64) -> bool {
        engine.get_current_leader() == Some(pid)
    }

    pub fn take_messages<const S: bool>(engine: &mut Engine<S>) -> Vec<Message<Command<S>>> {
        engine.outgoing_messages()
    }
}
