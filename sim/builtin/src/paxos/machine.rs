//! The state machine of simulated nodes: the engine's key-value store, which a scenario can make
//! persistent.

use synod_engine::ids::CommandPosition;
use synod_engine::key_value::KeyValue;
use synod_engine::persistent::PersistentStateMachine;
use synod_engine::streaming::StreamingStateMachine;
use synod_port::files::Bytes;

/// The number of slots between two commits. It is small, so that crashes often hit a commit.
const COMMIT_SLOTS: u64 = 3;

/// A key-value store whose commits a [`StateFile`](super::state_file::StateFile) writes.
#[derive(Clone, Default)]
pub(super) struct SimMachine {
    pub store: KeyValue,
    /// If set, a checkpoint starts with this byte and as many bytes of padding. Each replica has
    /// another value, so the checkpoints of equal states differ.
    padding: Option<u8>,
    /// The record of the commit that the boot found.
    pub recovered: Option<Bytes>,
    /// The commit that has yet to be written.
    pub commit: Option<(KeyValue, Bytes)>,
    /// Whether an earlier commit is being written.
    pub is_writing: bool,
}

impl SimMachine {
    /// Returns an empty store whose checkpoints have this much padding.
    pub fn padded(padding: u8) -> Self {
        Self {
            padding: Some(padding),
            ..Self::default()
        }
    }

    fn empty(&self) -> Self {
        self.padding.map_or_else(Self::default, Self::padded)
    }
}

impl StreamingStateMachine for SimMachine {
    type Checkpoint = (KeyValue, Option<u8>);

    #[inline]
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        self.store.apply(place, operation, result);
    }

    #[inline]
    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        self.store.read(operation, result);
    }

    #[inline]
    fn digest(&self) -> u64 {
        self.store.digest()
    }

    fn checkpoint(&self) -> Self::Checkpoint {
        (self.store.checkpoint(), self.padding)
    }

    fn save((store, padding): &mut Self::Checkpoint, piece: u64, out: &mut Vec<u8>) -> bool {
        if let Some(padding) = padding.filter(|_| piece == 0) {
            out.extend(std::iter::repeat_n(padding, 1 + usize::from(padding)));
        }
        KeyValue::save(store, piece, out)
    }

    fn load(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        let skipped = match (&partial, self.padding) {
            (None, Some(_)) => 1 + usize::from(bytes.first().copied().unwrap_or(0)),
            _ => 0,
        };
        let Some(rest) = bytes.get(skipped..) else {
            return (!is_last).then_some(0);
        };
        let mut store = partial.take().map(|partial| partial.store);
        let consumed = self.store.load(&mut store, rest, is_last)?;
        partial.insert(self.empty()).store = store?;
        Some(skipped + consumed)
    }
}

impl PersistentStateMachine for SimMachine {
    fn recovered_record(&self) -> Option<Bytes> {
        self.recovered.clone()
    }

    fn commit(&mut self, (store, _): Self::Checkpoint, record: Bytes) {
        self.commit = Some((store, record));
    }

    fn is_committing(&self) -> bool {
        self.is_writing || self.commit.is_some()
    }

    fn reset(&mut self) {
        *self = self.empty();
    }

    fn commit_slots(&self) -> u64 {
        COMMIT_SLOTS
    }
}
