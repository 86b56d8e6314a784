//! Coverage features: coarse abstractions of one replica, or of a pair of replicas.
//!
//! A feature combines a replica's role, the rank of its ballot, whether it lags, how it has learned
//! chosen values, and the kinds of message in flight to it. Features are coarse, so that only a few
//! thousand occur and each recurs often. A feature's *class* omits the incoming messages.

use std::cmp::Ordering;

use synod_engine::ids::NodeId;

use crate::cluster::{Cluster, ObservedReplica};
use crate::message_kind::{CATCH_UP, category, message_kind};

/// A coverage feature of a state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Feature {
    /// The feature without the incoming messages.
    pub class: u32,
    /// A hash of the whole feature, less than [`FEATURE_BUCKETS`].
    pub index: u32,
}

/// The size of the feature table. Features with the same hash count as one.
pub const FEATURE_BUCKETS: usize = 1 << 16;

/// Encodes a replica's role: follower (0), candidate (1), leader (2) or pre-candidate (3).
fn role_code(seen: &ObservedReplica) -> u32 {
    match (seen.leader_ballot, seen.candidate_ballot) {
        (Some(_), _) => 2,
        (None, Some(_)) => 1,
        (None, None) if seen.in_pre_vote => 3,
        (None, None) => 0,
    }
}

const fn order(order: Ordering) -> u32 {
    match order {
        Ordering::Less => 0,
        Ordering::Equal => 1,
        Ordering::Greater => 2,
    }
}

/// Packs `(value, width in bits)` fields into one word, starting at the least significant bit.
fn pack_bits(fields: &[(u32, u32)]) -> u32 {
    let mut word = 0;
    let mut at = 0;
    for (field, bits) in fields {
        assert!(field >> bits == 0, "{field} has more than {bits} bits");
        word |= field << at;
        at += bits;
    }
    word
}

/// Encodes a replica's part in membership changes. It is 0 in a search without changes.
fn change_class(seen: &ObservedReplica) -> u32 {
    pack_bits(&[
        (u32::try_from(seen.era.0.min(3)).unwrap_or(0), 2),
        (u32::from(seen.holds_change), 1),
        (u32::from(seen.stops), 2),
    ])
}

fn feature(class: u32, waiting: u32) -> Feature {
    let mut hash = u64::from(class) << 32 | u64::from(waiting);
    hash = (hash ^ hash >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    hash = (hash ^ hash >> 29).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    Feature {
        class,
        index: u32::try_from(hash >> 48).unwrap_or(0),
    }
}

/// Appends the features of `node` to `into`: one for the replica itself, and one for each peer.
pub fn features(cluster: &Cluster, node: NodeId, into: &mut Vec<Feature>) {
    let me = &cluster.observed[usize::from(node.0)];
    let farthest = cluster.observed.iter().map(|seen| seen.applied).max();
    let leader = cluster
        .observed
        .iter()
        .filter_map(|seen| seen.leader_ballot)
        .max();
    let mut asks = 0;
    let mut waiting = [0_u32; 32];
    for flight in &cluster.in_flight {
        if flight.to != node && flight.from != node || !cluster.is_useful(flight) {
            continue;
        }
        if flight.to == node {
            if let Some(matter) = category(&flight.message) {
                waiting[usize::from(flight.from.0)] |= 1 << matter as u32;
            }
        } else if message_kind(&flight.message) == CATCH_UP {
            asks = 1;
        }
    }
    let reach = match me.candidate_ballot {
        Some(_) => cluster.available_promises(node).count_ones().min(3),
        None => 0,
    };
    let mine = [
        (role_code(me), 2),
        (u32::from(me.learned), 2),
        (u32::from(me.overtaken), 1),
        (asks, 1),
    ];
    let class = pack_bits(&[
        mine[0],
        mine[1],
        mine[2],
        mine[3],
        (order(Some(me.promised).cmp(&leader)), 2),
        (u32::from(Some(me.applied) < farthest), 1),
        (reach, 2),
        (me.promisers.count_ones().min(3), 2),
    ]) | change_class(me) << 20;
    into.push(feature(
        class,
        waiting.iter().fold(0, |all, from| all | from),
    ));
    for (other, seen) in cluster.observed.iter().enumerate() {
        if other == usize::from(node.0) {
            continue;
        }
        let class = pack_bits(&[
            mine[0],
            mine[1],
            mine[2],
            mine[3],
            (order(me.promised.cmp(&seen.promised)), 2),
            (order(me.applied.cmp(&seen.applied)), 2),
            (role_code(seen), 2),
            (me.promisers >> other & 1, 1),
            (1, 4),
        ]) | change_class(me) << 20
            | u32::from(seen.holds_change) << 25
            | u32::from(seen.era > me.era) << 26;
        into.push(feature(class, waiting[other]));
    }
}
