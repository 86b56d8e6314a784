//! The storage traits of openraft 0.10, implemented by the [`Store`].

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;

use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{LogState, RaftLogReader, RaftSnapshotBuilder};
use serde_bytes::ByteBuf;

use crate::store::{Builder, Store};
use crate::version::{Entry, LogId, Meta, Snapshot, StoredMembership, Types, Vote};

impl RaftLogReader<Types> for Store {
    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.vote())
    }

    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        Ok(self.entries(range))
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(self.log_state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.set_vote(*vote).await;
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.set_committed(committed).await;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.committed())
    }

    async fn append<I: IntoIterator<Item = Entry>>(
        &mut self,
        entries: I,
        callback: IOFlushed<Types>,
    ) -> io::Result<()> {
        self.put(entries, || callback.io_completed(Ok(())));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.remove_from(last.map_or(0, |last| last.index + 1));
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        self.remove_up_to(last);
        Ok(())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = ByteBuf;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok(self.applied())
    }

    async fn apply<S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin>(
        &mut self,
        entries: S,
    ) -> io::Result<()> {
        let (entries, responders): (Vec<_>, Vec<_>) = entries.try_collect().await?;
        let results = self.execute(entries).await;
        for (responder, result) in responders.into_iter().zip(results) {
            if let Some(responder) = responder {
                responder.send(result);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (last_log_id, last_membership) = self.applied();
        self.builder(Meta {
            last_log_id,
            last_membership,
        })
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: ByteBuf) -> io::Result<()> {
        self.install(meta, snapshot).await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.current_snapshot().map(snapshot))
    }
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = ByteBuf;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        Ok(snapshot(self.build().await))
    }
}

fn snapshot((meta, snapshot): (Meta, ByteBuf)) -> Snapshot {
    Snapshot { meta, snapshot }
}
