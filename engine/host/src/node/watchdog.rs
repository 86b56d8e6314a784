//! The thread that sends a node's keepalives while its state machine blocks the event loop.
//!
//! The node's connections share the blocked thread, so the watchdog opens its own at their first use.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use synod_engine::node::{CommandCounter, Keepalive};
use synod_engine::time::{Mono, Span};

use super::peers::Peers;
use crate::clock;
use crate::error::HostError;
use crate::names::{Address, NodeName};

thread_local! {
    /// The calls of [`report_progress`] on this thread.
    static REPORTS: Arc<AtomicU64> = Arc::default();
}

/// Restarts the [`machine_timeout`](crate::HostBuilder::machine_timeout) of the node on this thread.
/// The caller must bound its own running time.
pub fn report_progress() {
    REPORTS.with(|count| count.fetch_add(1, Relaxed));
}

/// The settings of a watchdog.
#[derive(Clone, Copy)]
pub(crate) struct WatchdogTimes {
    /// The length from which a turn of the event loop is long, and the interval of keepalives.
    pub interval: Span,
    /// See [`HostBuilder::machine_timeout`](crate::HostBuilder::machine_timeout).
    pub limit: Span,
}

/// A keepalive with the addresses of its recipients.
type Delivery = (Keepalive, Vec<(NodeName, Address)>);

#[derive(Default)]
struct Shared {
    /// The start of the event loop's turn, or 0 while it waits for input.
    busy_since: AtomicU64,
    delivery: Mutex<Option<Delivery>>,
    /// The [`REPORTS`] of the event loop's thread.
    reports: Arc<AtomicU64>,
}

/// The event loop's end of the watchdog. The thread ends within one interval after this is dropped.
pub(super) struct Watchdog {
    shared: Arc<Shared>,
    keepalive: Option<Keepalive>,
}

impl Watchdog {
    pub(super) fn start(
        times: WatchdogTimes,
        peers: Peers,
        commands: CommandCounter,
    ) -> Result<Self, HostError> {
        let shared = Arc::new(Shared {
            reports: REPORTS.with(Arc::clone),
            ..Shared::default()
        });
        let watch = watch(Arc::downgrade(&shared), times, peers, commands);
        let span = tracing::info_span!("watchdog");
        let work = move || {
            let _span = span.entered();
            match tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
            {
                Ok(runtime) => runtime.block_on(watch),
                Err(error) => {
                    tracing::warn!("cannot start, so a slow operation causes an election: {error}")
                }
            }
        };
        let thread = std::thread::Builder::new().name("synod-watchdog".to_owned());
        thread.spawn(work).map_err(HostError::Runtime)?;
        Ok(Self {
            shared,
            keepalive: None,
        })
    }

    pub(super) fn begin_turn(&mut self, now: Mono, keepalive: Option<Keepalive>, peers: &Peers) {
        if std::mem::replace(&mut self.keepalive, keepalive) != keepalive {
            self.update_addresses(peers);
        }
        self.shared.busy_since.store(now.0, Relaxed);
    }

    pub(super) fn end_turn(&self) {
        self.shared.busy_since.store(0, Relaxed);
    }

    pub(super) fn update_addresses(&self, peers: &Peers) {
        let route = |node| Some((NodeName(node), peers.book().get(NodeName(node))?.clone()));
        let delivery = self
            .keepalive
            .map(|it| (it, it.recipients().iter().filter_map(route).collect()));
        *self
            .shared
            .delivery
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = delivery;
    }
}

async fn watch(
    shared: Weak<Shared>,
    times: WatchdogTimes,
    mut peers: Peers,
    commands: CommandCounter,
) {
    let (mut progress, mut progress_at, mut has_given_up) = ((0, 0), clock::mono(), false);
    loop {
        tokio::time::sleep(Duration::from_nanos(times.interval.0)).await;
        let Some(shared) = shared.upgrade() else {
            return;
        };
        let (since, now) = (shared.busy_since.load(Relaxed), clock::mono());
        if since == 0 || now - Mono(since) < times.interval {
            continue;
        }
        let steps = commands.get().wrapping_add(shared.reports.load(Relaxed));
        if std::mem::replace(&mut progress, (since, steps)) != progress {
            (progress_at, has_given_up) = (now, false);
        }
        if now - progress_at < times.limit {
            let delivery = shared
                .delivery
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            if let Some((keepalive, routes)) = &*delivery {
                peers.send_only_to(routes, &keepalive.frame());
            }
        } else if !std::mem::replace(&mut has_given_up, true) {
            tracing::error!(
                "the state machine has not returned for {:?}, so the peers now treat this node as down",
                Duration::from_nanos(times.limit.0)
            );
        }
    }
}
