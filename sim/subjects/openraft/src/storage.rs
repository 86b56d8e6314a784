//! The storage traits of openraft 0.9, implemented by the [`Store`].

use std::fmt::Debug;
use std::io::Cursor;
use std::ops::RangeBounds;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{LogState, RaftLogReader, RaftSnapshotBuilder, StorageError};
use serde_bytes::ByteBuf;

use crate::log::Applied;
use crate::store::{Builder, Store};
use crate::version::{Entry, LogId, Meta, Snapshot, StoredMembership, Types, Vote};

type StorageResult<T> = Result<T, StorageError<u64>>;

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug>(
        &mut self,
        range: R,
    ) -> StorageResult<Vec<Entry>> {
        Ok(self.entries(range))
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        Ok(self.log_state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> StorageResult<()> {
        self.set_vote(*vote).await;
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote>> {
        Ok(self.vote())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> StorageResult<()> {
        self.set_committed(committed).await;
        Ok(())
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId>> {
        Ok(self.committed())
    }

    async fn append<I: IntoIterator<Item = Entry>>(
        &mut self,
        entries: I,
        callback: LogFlushed<Types>,
    ) -> StorageResult<()> {
        self.put(entries, || callback.log_io_completed(Ok(())));
        Ok(())
    }

    async fn truncate(&mut self, since: LogId) -> StorageResult<()> {
        self.remove_from(since.index);
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> StorageResult<()> {
        self.remove_up_to(last);
        Ok(())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId>, StoredMembership)> {
        Ok(self.applied())
    }

    async fn apply<I: IntoIterator<Item = Entry>>(
        &mut self,
        entries: I,
    ) -> StorageResult<Vec<Applied>> {
        Ok(self.execute(entries).await)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (last_log_id, last_membership) = self.applied();
        self.builder(Meta {
            last_log_id,
            last_membership,
            snapshot_id: format!("{last_log_id:?}"),
        })
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &Meta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        self.install(meta, snapshot.into_inner().into()).await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot>> {
        Ok(self.current_snapshot().map(snapshot))
    }
}

impl RaftSnapshotBuilder<Types> for Builder {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot> {
        Ok(snapshot(self.build().await))
    }
}

fn snapshot((meta, state): (Meta, ByteBuf)) -> Snapshot {
    let snapshot = Box::new(Cursor::new(state.into_vec()));
    Snapshot { meta, snapshot }
}
