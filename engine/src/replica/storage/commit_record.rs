//! The record that a persistent state machine stores with each commit.
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | CRC-32C of the rest |
//! | 4..12 | the [peer cluster id](crate::config::Config::peer_cluster) |
//! | 12.. | the [head of a snapshot](crate::roles::executor::snapshot_format): the membership, the applied index and the sessions |

use crc_fast::crc32_iscsi;
use synod_port::files::Bytes;

use crate::codec::wire::Reader;
use crate::ids::ClusterId;
use crate::probe::Probe;
use crate::roles::executor::Executor;

/// Returns the record with this `head`.
pub(super) fn encode(cluster: ClusterId, head: &[u8]) -> Bytes {
    let mut record = [&[0; 4][..], &cluster.0.to_le_bytes(), head].concat();
    let sum = crc32_iscsi(&record[4..]);
    record[..4].copy_from_slice(&sum.to_le_bytes());
    record.into()
}

/// Returns the head in `record`, or `None` if the record is corrupt or of another cluster.
pub(crate) fn decode(
    cluster: ClusterId,
    record: &[u8],
    probe: &mut impl Probe,
) -> Option<Executor<()>> {
    let mut from = Reader::new(record);
    let is_intact = from.u32().ok()? == crc32_iscsi(from.rest());
    if from.u64().ok()? != cluster.0 {
        return None;
    }
    let mut head = Executor::read_head(&mut from).ok()?;
    (is_intact || head.bug_corrupt_cached_reply_reexecutes(probe)).then_some(head)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Slot;
    use crate::key_value::KeyValue;

    #[test]
    fn only_an_intact_record_of_this_cluster_is_used() {
        let head = Executor::new(KeyValue::new(), 1, 0).head(Slot(7), &mut ());
        let record = encode(ClusterId(1), &head);
        let applied = |cluster, record: &[u8]| {
            decode(ClusterId(cluster), record, &mut ()).map(|head| head.applied_below())
        };
        assert_eq!(applied(1, &record), Some(Slot(7)));
        assert_eq!(applied(2, &record), None);
        for at in 0..record.len() {
            let mut bad = record.to_vec();
            bad[at] ^= 1;
            assert_eq!(applied(1, &bad), None, "byte {at}");
            assert_eq!(applied(1, &record[..at]), None, "{at} bytes");
        }
    }
}
