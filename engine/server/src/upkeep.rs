//! The writes that a leader sends by itself: the ticks that expire keys, and its quota.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use synod_host::HostHandle;

use crate::resp::RespServer;
use crate::store::{Command, Operation, Response, Store, Timekeeper};

/// How often the leader and the other nodes look at their state.
const LEADER_POLL: Duration = Duration::from_millis(10);
const FOLLOWER_POLL: Duration = Duration::from_millis(50);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The bound on the rate error of [`raw_clock`]. The Linux kernel assumes 500 ppm for an oscillator.
const MAX_DRIFT_PPM: u32 = 1000;

/// Runs as long as the node's event loop.
pub(crate) async fn run(host: HostHandle, resp: Arc<RespServer>, quota_bytes: u64) {
    let (mut timekeeper, mut warned_at) = (Timekeeper::new(MAX_DRIFT_PPM), None);
    loop {
        let is_leader = host.status().await.is_some_and(|it| it.is_leader());
        let read = |store: &Store| Some((store.clock()?, store.quota_bytes(), store.is_full()));
        if let Some((clock, current_quota, is_full)) = host.read_state(read).await.flatten() {
            resp.has_version_3.store(true, Relaxed);
            if is_full && warned_at.is_none_or(|at| raw_clock() >= at + WARNING_INTERVAL) {
                warned_at = Some(raw_clock());
                tracing::warn!(
                    "the state has reached its quota of {current_quota} bytes, and refuses to grow"
                );
            }
            let tick = timekeeper.poll(clock, raw_clock());
            if let Some(tick) = tick.filter(|_| is_leader)
                && let Some(Response::Integer(work_remains)) =
                    write(&host, Command::Tick(tick)).await
            {
                timekeeper.on_applied(tick);
                if work_remains == 1 {
                    continue;
                }
            }
            let set_quota = Command::SetQuota { bytes: quota_bytes };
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

/// Returns the response of a command, if it is `Ok` or an integer.
async fn write(host: &HostHandle, command: Command<'_>) -> Option<Response<'static>> {
    let call = host.client().call(Operation::of(&command).to_call());
    match Response::first(&call.await.ok()?.result)? {
        Response::Ok => Some(Response::Ok),
        Response::Integer(number) => Some(Response::Integer(number)),
        _ => None,
    }
}

/// Reads a clock that no time daemon steps or slews. It may stop during a suspension, which only delays
/// expiry.
#[cfg(target_os = "linux")]
fn raw_clock() -> Duration {
    use rustix::time::{ClockId, clock_gettime};
    Duration::try_from(clock_gettime(ClockId::MonotonicRaw)).unwrap_or_default()
}

/// On macOS, `Instant` is such a clock.
#[cfg(not(target_os = "linux"))]
fn raw_clock() -> Duration {
    use std::time::Instant;
    static START: std::sync::LazyLock<Instant> = std::sync::LazyLock::new(Instant::now);
    START.elapsed()
}
