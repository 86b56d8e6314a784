//! The settings that may differ between replicas, and between the boots of one replica.
//!
//! The deadlines of the checks derive from the scenario's timeouts, so a drawn timeout is never longer.

use synod_adapter::assert::knob;
use synod_engine::config::Config;
use synod_engine::options::Options;
use synod_engine::time::Span;

/// Replaces some of the scenario's settings by those that the run has drawn for this boot.
pub(super) fn vary(config: &mut Config, options: &mut Options) {
    config.window = knob!("window", config.window, 1..=64, per_replica);
    config.batch_count = knob!("batch", config.batch_count, 1..=32, per_replica);
    config.batch_delay = Span(knob!(
        "batch-delay-ns",
        config.batch_delay.0,
        0..=2_000_000,
        per_replica
    ));
    options.busy_batch_delay = Span(knob!("busy-batch-delay-ns", 0, 0..=2_000_000, per_replica));
    config.queue = knob!("queue", config.queue, 1..=256, per_replica);
    config.backlog = knob!("backlog", config.backlog, 1..=128, per_replica);
    config.message_bytes = knob!(
        "message-bytes",
        config.message_bytes,
        512..=16384,
        per_replica
    );
    // A snapshot takes one message for each chunk of this size, so only a few runs can afford it.
    if config.message_bytes == 512 {
        config.message_bytes = knob!("short-message-bytes", 512, 1..=256, per_replica);
    }
    config.snapshot_slots = knob!(
        "snapshot-slots",
        config.snapshot_slots,
        1..=100,
        per_replica
    );
    config.snapshot_bytes = knob!(
        "snapshot-bytes",
        config.snapshot_bytes,
        2048..=32768,
        per_replica
    );
    config.scrub_interval = Span(knob!(
        "scrub-ns",
        config.scrub_interval.0,
        30_000_000..=500_000_000,
        per_replica
    ));
    config.scrub_bytes = 512
        * knob!(
            "scrub-sectors",
            config.scrub_bytes / 512,
            1..=32,
            per_replica
        );
    // Every replica must take the workload's values, and keep to the disk's blocks.
    config.segment_bytes += 4096 * knob!("extra-segment-pages", 0, 1..=4, per_replica);
    config.batch_bytes = (config.segment_bytes / 2).min(1 << 14);
    config.block_bytes = config
        .block_bytes
        .max(1 << knob!("block-bytes-log2", 9_u32, 10..=12, per_replica));

    let shortened = |span: Span, percent: u64| Span((span.0 * percent).div_ceil(100));
    config.heartbeat = shortened(
        config.heartbeat,
        knob!("heartbeat-percent", 100, 70..=99, per_replica),
    );
    config.retransmit = shortened(
        config.retransmit,
        knob!("retransmit-percent", 100, 50..=99, per_replica),
    );
    let election_min = shortened(
        config.election_min,
        knob!("election-min-percent", 100, 70..=99, per_replica),
    );
    config.election_min = election_min.max(config.heartbeat.twice());
    let lease = options
        .lease
        .map(|lease| shortened(lease, 10 * knob!("lease-tenths", 10, 0..=9, per_replica)));
    options.lease = lease.filter(|lease| lease.0 > 0);

    let peer_window = knob!(
        "peer-window",
        options.peer_window.unwrap_or(0),
        1..=32,
        per_replica
    );
    options.peer_window = (peer_window > 0).then_some(peer_window);
    let transfer_timeout = knob!("transfer-timeout-ms", 0, 5..=200, per_replica);
    options.transfer_timeout = (transfer_timeout > 0)
        .then(|| Span::from_millis(transfer_timeout).min(config.election_max.twice()));
}
