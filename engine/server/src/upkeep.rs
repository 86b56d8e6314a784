//! The writes that a node sends by itself: the ticks that expire keys, and the leader's quota.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use synod_engine::membership::ClusterVersion;
use synod_host::HostHandle;

use crate::resp::RespServer;
use crate::store::{Command, Operation, Response, TimedStore};

/// How often the leader and the other nodes look at their state.
const LEADER_POLL: Duration = Duration::from_millis(10);
const FOLLOWER_POLL: Duration = Duration::from_millis(50);
/// After its start, a node lets the author of the last tick count the downtime for this long.
const DOWNTIME_WAIT: Duration = Duration::from_millis(500);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Runs as long as the node's event loop.
pub(crate) async fn run(host: HostHandle, resp: Arc<RespServer>, quota_bytes: u64) {
    let (mut warned_at, mut ticks_from): (Option<Instant>, Option<Instant>) = (None, None);
    let is_restart = host.status().await.is_some_and(|it| it.applied_index > 0);
    let wait = DOWNTIME_WAIT * u32::from(is_restart);
    while let Some(status) = host.status().await {
        let is_leader = status.is_leader();
        ticks_from = ticks_from.or_else(|| status.leader.map(|_| Instant::now() + wait));
        let may_tick = is_leader && ticks_from.is_some_and(|it| it <= Instant::now());
        let is_raised = status.version >= ClusterVersion::FOURTH.0;
        resp.reply_room.limits_reads.store(is_raised, Relaxed);
        let read = move |timed: &TimedStore| {
            let store = &timed.store;
            store.clock().map(|_| {
                (
                    timed.poll().filter(|_| may_tick || timed.has_downtime()),
                    store.quota_bytes(),
                    store.is_full(),
                    store.level(),
                )
            })
        };
        if let Some((tick, current_quota, is_full, level)) = host.read_state(read).await.flatten() {
            resp.level
                .send_if_modified(|known| std::mem::replace(known, level) != level);
            if is_full && warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
                warned_at = Some(Instant::now());
                tracing::warn!(
                    "the state has reached its quota of {current_quota} bytes, and refuses to grow"
                );
            }
            let work_remains = Some(Response::Integer(1));
            if let Some(tick) = tick.filter(|_| status.leader.is_some())
                && write(&host, tick).await == work_remains
            {
                continue;
            }
            let set_quota = Operation::of(&Command::SetQuota { bytes: quota_bytes });
            if is_leader && current_quota != quota_bytes && write(&host, set_quota).await.is_some()
            {
                match quota_bytes {
                    0 => tracing::info!("turned the quota of the state off"),
                    _ => tracing::info!("set the quota of the state to {quota_bytes} bytes"),
                }
            }
        }
        tokio::time::sleep(if is_leader {
            LEADER_POLL
        } else {
            FOLLOWER_POLL
        })
        .await;
    }
}

/// Returns the last response of an operation, if it is `Ok` or an integer.
async fn write(host: &HostHandle, operation: Operation) -> Option<Response<'static>> {
    let call = host.client().call(operation.to_call());
    match Response::all(&call.await.ok()?.result).last()? {
        Response::Ok => Some(Response::Ok),
        Response::Integer(number) => Some(Response::Integer(number)),
        _ => None,
    }
}
