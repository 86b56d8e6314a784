//! One live instance of a user's state machine.

use std::any::Any;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;

use synod_linearizability::history::operation::Text;
use synod_port::files::Bytes;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{DynWorkload, Operation, OperationKind, Raise, Storage};

/// A view of a machine's state that later writes must not change.
pub type Checkpoint = Box<dyn Any>;

/// A type-erased state machine. The methods are those of the engine's state machine traits.
pub trait DynMachine: Any {
    /// Applies a write at a log position, and returns its result.
    fn apply(&mut self, position: (u64, u16), operation: &[u8]) -> Vec<u8>;

    /// Returns the result of a read.
    fn read(&self, operation: &[u8]) -> Vec<u8>;

    /// Returns the digest of the state.
    fn digest(&self) -> u64;

    /// Returns a view of the current state.
    fn checkpoint(&self) -> Checkpoint;

    /// Serialises all pieces of a checkpoint of this type of machine.
    fn save(&self, checkpoint: Checkpoint) -> Vec<u8>;

    /// Returns the machine that replaces this one when it loads `bytes`, or `None` if it rejects them.
    fn load(&self, bytes: &[u8]) -> Option<Box<dyn DynMachine>>;

    /// Returns whether equal states must have equal snapshots.
    fn has_canonical_snapshots(&self) -> bool;

    /// Commits `checkpoint` with `record`, and waits for the end. Only for a persistent machine.
    fn commit(&mut self, checkpoint: Checkpoint, record: Bytes);

    /// Returns the record of the commit in which a persistent machine was opened.
    fn recovered_record(&self) -> Option<Bytes>;

    /// Returns a persistent machine to the empty state.
    fn reset(&mut self);

    /// Tells the machine the cluster version. It ignores a version that it has already reached.
    fn raise_version(&mut self, _version: u16) {}

    /// Returns whether a write cannot grow the state.
    fn frees_space(&self, _operation: &[u8]) -> bool {
        false
    }

    /// Returns the machine versions that this build supports.
    fn machine_versions(&self) -> RangeInclusive<u16> {
        1..=1
    }

    /// Migrates the state to the next machine version.
    fn raise_machine_version(&mut self, _version: u16) {}

    /// Like [`save`](Self::save), after a first attempt that has saved up to `pieces` pieces.
    fn save_again(&self, checkpoint: Checkpoint, _pieces: u64) -> Vec<u8> {
        self.save(checkpoint)
    }

    /// Like [`load`](Self::load), with one call for the bytes up to each of `ends` before the last call.
    /// This machine is passed to `meanwhile` after each of those.
    fn load_in_parts(
        &mut self,
        bytes: &[u8],
        _ends: &[usize],
        _meanwhile: &mut dyn FnMut(&mut dyn DynMachine),
    ) -> Option<Box<dyn DynMachine>> {
        self.load(bytes)
    }
}

/// A write in the log.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Write {
    /// The number that identifies the client's request in the run.
    pub id: u32,
    /// The slot, and the index in its batch.
    pub position: (u64, u16),
    /// The bytes that the machine receives.
    pub bytes: Text,
    /// The cluster version to which the engine has raised the machine before this write, if any.
    pub version: Option<u16>,
    /// Set if this entry raises a version. It then has no client, no bytes and no position.
    #[doc(hidden)]
    pub raise: Option<Raise>,
}

impl Write {
    /// Creates a write from its fields.
    #[must_use]
    pub fn new(id: u32, position: (u64, u16), bytes: &[u8]) -> Self {
        let bytes = bytes.into();
        Self {
            id,
            position,
            bytes,
            version: None,
            raise: None,
        }
    }

    /// Returns the entry of `raise`. Its id is above those of all requests.
    #[doc(hidden)]
    #[must_use]
    pub fn of_raise(raise: Raise) -> Self {
        let number = match raise {
            Raise::Cluster(version) => u32::from(version),
            Raise::Machine(version) => u32::from(version) + (1 << 16),
        };
        Self {
            raise: Some(raise),
            ..Self::new(u32::MAX - number, (0, 0), &[])
        }
    }

    /// Returns the hash of a sequence of writes that ends with this one, given that of the others.
    #[doc(hidden)]
    #[must_use]
    pub fn extend_history(&self, history: u64) -> u64 {
        let words = [self.id.into(), self.position.0, self.position.1.into()].map(u64::to_le_bytes);
        xxh3_64_with_seed(
            &self.bytes,
            xxh3_64_with_seed(words.as_flattened(), history),
        )
    }

    /// Describes the entry.
    #[doc(hidden)]
    #[must_use]
    pub fn show(&self, workload: &dyn DynWorkload) -> String {
        self.raise
            .map_or_else(|| workload.show(self.operation()), |it| it.to_string())
    }

    /// Returns the write as an operation.
    #[must_use]
    pub fn operation(&self) -> Operation<'_> {
        Operation::new(OperationKind::Write, &self.bytes)
    }
}

/// A panic in a method of a user's machine, as [`Machine`] passes it on in the panic's message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct MachinePanic<'a> {
    /// The method.
    pub method: &'a str,
    /// The description of the method's operation. Empty if it has none.
    pub operation: &'a str,
    /// The original message.
    pub message: &'a str,
}

impl<'a> MachinePanic<'a> {
    const PREFIX: &'static str = "synod state machine: ";

    /// Decodes the message of a panic, or returns `None` if it did not come from a machine.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        let mut parts = text.strip_prefix(Self::PREFIX)?.splitn(3, '\n');
        Some(Self {
            method: parts.next()?,
            operation: parts.next()?,
            message: parts.next()?,
        })
    }
}

/// A user's state machine with its workload. A panic in any method becomes a [`MachinePanic`].
pub struct Machine {
    workload: &'static dyn DynWorkload,
    audit_reads: Rc<[Vec<u8>]>,
    inner: Box<dyn DynMachine>,
}

impl Machine {
    /// Returns an empty machine, at the oldest version that it supports.
    ///
    /// # Panics
    /// Panics if the machine of `workload` is inside a child process.
    #[must_use]
    pub fn new(workload: &'static dyn DynWorkload) -> Self {
        let inner = guard(workload, "machine", None, || workload.machine());
        let mut machine = Self::of(workload, inner.expect("the workload has a machine"));
        machine.raise_empty(*machine.versions().start());
        machine
    }

    /// Like [`new`](Self::new), for the previous release, if the workload names one.
    #[doc(hidden)]
    #[must_use]
    pub fn previous(workload: &'static dyn DynWorkload) -> Option<Self> {
        let inner = guard(workload, "previous_release", None, || {
            workload.previous_machine()
        })?;
        let mut machine = Self::of(workload, inner);
        let first = *Self::new(workload).versions().start();
        machine.raise_empty(first.min(*machine.versions().end()));
        Some(machine)
    }

    /// Takes an empty machine to `version`, as a new cluster does before it serves a client.
    fn raise_empty(&mut self, version: u16) {
        (2..=version).for_each(|it| self.raise(Raise::Machine(it)));
    }

    fn raise(&mut self, raise: Raise) {
        let (workload, inner) = (self.workload, &mut self.inner);
        match raise {
            Raise::Cluster(it) => {
                guard(workload, "raise_version", None, || inner.raise_version(it))
            }
            Raise::Machine(it) => guard(workload, "raise_machine_version", None, || {
                inner.raise_machine_version(it)
            }),
        }
    }

    /// Returns the machine versions that this machine's build supports.
    #[doc(hidden)]
    #[must_use]
    pub fn versions(&self) -> RangeInclusive<u16> {
        guard(self.workload, "machine_versions", None, || {
            self.inner.machine_versions()
        })
    }

    /// Opens a machine in the last commit in `storage`, or returns `None` if it is not persistent.
    #[must_use]
    pub fn open(workload: &'static dyn DynWorkload, storage: &Storage) -> Option<Self> {
        let inner = guard(workload, "open", None, || workload.open(storage))?;
        let mut machine = Self::of(workload, inner);
        let first = *machine.versions().start();
        if first > 1 && machine.recovered_record().is_none() {
            machine.raise_empty(first);
        }
        Some(machine)
    }

    fn of(workload: &'static dyn DynWorkload, inner: Box<dyn DynMachine>) -> Self {
        Self {
            workload,
            audit_reads: workload.audit_reads().into(),
            inner,
        }
    }

    /// Applies `write`, and returns its result.
    pub fn apply(&mut self, write: &Write) -> Vec<u8> {
        if let Some(version) = write.version {
            self.raise(Raise::Cluster(version));
        }
        if let Some(raise) = write.raise {
            self.raise(raise);
            return Vec::new();
        }
        guard(self.workload, "apply", Some(write.operation()), || {
            self.inner.apply(write.position, &write.bytes)
        })
    }

    /// Returns the result of a read.
    #[must_use]
    pub fn read(&self, bytes: &[u8]) -> Vec<u8> {
        let operation = Some(Operation::new(OperationKind::Read, bytes));
        guard(self.workload, "read", operation, || self.inner.read(bytes))
    }

    /// Passes an operation that the workload has not drawn, and so may be unable to describe, to each
    /// method that takes one. `slot` must be above those of all earlier writes.
    #[doc(hidden)]
    pub fn try_operation(&mut self, slot: u64, bytes: &[u8]) {
        guard(self.workload, "read", None, || self.inner.read(bytes));
        guard(self.workload, "frees_space", None, || {
            self.inner.frees_space(bytes)
        });
        guard(self.workload, "apply", None, || {
            self.inner.apply((slot, 0), bytes)
        });
    }

    /// Returns whether a write cannot grow the state.
    #[must_use]
    pub fn frees_space(&self, bytes: &[u8]) -> bool {
        let operation = Some(Operation::new(OperationKind::Write, bytes));
        guard(self.workload, "frees_space", operation, || {
            self.inner.frees_space(bytes)
        })
    }

    /// Returns the machine's own digest.
    #[must_use]
    pub fn digest(&self) -> u64 {
        guard(self.workload, "digest", None, || self.inner.digest())
    }

    /// Returns the reads that observe the whole state.
    #[must_use]
    pub fn audit_reads(&self) -> &[Vec<u8>] {
        &self.audit_reads
    }

    /// Returns a hash of all that can be observed without a write: the digest and the audit reads.
    #[must_use]
    pub fn observed_state(&self) -> u64 {
        let results = self.audit_reads.iter().map(|read| self.read(read));
        results.fold(self.digest(), |all, it| xxh3_64_with_seed(&it, all))
    }

    /// Checks the workload's invariant.
    ///
    /// # Errors
    /// Returns what is wrong with the state.
    pub fn invariant(&self) -> Result<(), String> {
        guard(self.workload, "invariant", None, || {
            self.workload.invariant(&*self.inner)
        })
    }

    /// Returns a view of the current state.
    #[must_use]
    pub fn checkpoint(&self) -> Checkpoint {
        guard(self.workload, "checkpoint", None, || {
            self.inner.checkpoint()
        })
    }

    /// Serialises a checkpoint.
    #[must_use]
    pub fn save(&self, checkpoint: Checkpoint) -> Vec<u8> {
        guard(self.workload, "save", None, || self.inner.save(checkpoint))
    }

    /// Serialises the current state.
    #[must_use]
    pub fn snapshot(&self) -> Vec<u8> {
        self.save(self.checkpoint())
    }

    /// Returns the machine that replaces this one when it loads `bytes`, or `None` if it rejects them.
    #[must_use]
    pub fn load(&self, bytes: &[u8]) -> Option<Self> {
        Some(Self {
            workload: self.workload,
            audit_reads: self.audit_reads.clone(),
            inner: guard(self.workload, "load", None, || self.inner.load(bytes))?,
        })
    }

    /// Like [`load`](Self::load), for bytes that the machine must accept.
    pub(super) fn load_intact(&self, bytes: &[u8]) -> Self {
        let loaded = self.load(bytes);
        guard(self.workload, "load", None, || {
            loaded.expect("it has rejected the bytes that `save` has written")
        })
    }

    /// See [`DynMachine::save_again`].
    #[doc(hidden)]
    #[must_use]
    pub fn save_again(&self, checkpoint: Checkpoint, pieces: u64) -> Vec<u8> {
        guard(self.workload, "save", None, || {
            self.inner.save_again(checkpoint, pieces)
        })
    }

    /// See [`DynMachine::load_in_parts`]. This machine applies `write` after the first part.
    #[doc(hidden)]
    pub fn load_in_parts(
        &mut self,
        bytes: &[u8],
        ends: &[usize],
        mut write: Option<&Write>,
    ) -> Option<Self> {
        let mut meanwhile = |machine: &mut dyn DynMachine| {
            if let Some(write) = write.take() {
                machine.apply(write.position, &write.bytes);
            }
        };
        let inner = guard(self.workload, "load", None, || {
            self.inner.load_in_parts(bytes, ends, &mut meanwhile)
        });
        Some(Self::of(self.workload, inner?))
    }

    /// Returns whether equal states must have equal snapshots.
    #[must_use]
    pub fn has_canonical_snapshots(&self) -> bool {
        self.inner.has_canonical_snapshots()
    }

    /// Commits `checkpoint` with `record`, and waits for the end.
    pub fn commit(&mut self, checkpoint: Checkpoint, record: Bytes) {
        guard(self.workload, "commit", None, || {
            self.inner.commit(checkpoint, record);
        });
    }

    /// Returns the record of the commit in which the machine was opened.
    #[must_use]
    pub fn recovered_record(&self) -> Option<Bytes> {
        guard(self.workload, "recovered_record", None, || {
            self.inner.recovered_record()
        })
    }

    /// Returns the machine to the empty state.
    pub fn reset(&mut self) {
        guard(self.workload, "reset", None, || self.inner.reset());
        self.raise_empty(*self.versions().start());
    }
}

/// Calls a `method` of the user's machine. Resuming a panic keeps its source location.
fn guard<T>(
    workload: &dyn DynWorkload,
    method: &str,
    operation: Option<Operation<'_>>,
    call: impl FnOnce() -> T,
) -> T {
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str);
        let message = message.or_else(|| panic.downcast_ref::<&str>().copied());
        let message = message.unwrap_or("a panic without a message");
        let operation = operation.map(|it| workload.show(it)).unwrap_or_default();
        let prefix = MachinePanic::PREFIX;
        resume_unwind(Box::new(format!(
            "{prefix}{method}\n{operation}\n{message}"
        )))
    })
}
