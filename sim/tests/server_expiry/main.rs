//! The expiry of `synod-kv` in the simulator: no key expires early, and two model-written bugs are found.
//!
//! These tests have a program of their own, because a registered subject becomes the default.
#![expect(clippy::unwrap_used, reason = "a failed step fails the test")]

mod machine;
mod replica;

use std::sync::atomic::Ordering::Relaxed;

use synod_adapter::ids::Node;
use synod_adapter::internal::test_methods;
use synod_adapter::process::{Process, Setup, Subject};
use synod_builtin::paxos::Synod;
use synod_engine::config::Config;
use synod_engine::ids::{ClusterId, NodeId};
use synod_engine::node::Node as EngineNode;
use synod_port::files::FileName;
use synod_sim::testing::{Settings, Tested, passes};

use self::machine::Machine;
use self::replica::{EXPIRED_AFTER_FAILOVER, Replica, Timing};

struct Server(&'static str, Timing);

fn config(setup: &Setup, node: Node) -> Config {
    Config {
        snapshot_slots: setup.knobs.snapshot.into(),
        segment_bytes: 1 << 16,
        ..Config::new(ClusterId(setup.cluster), NodeId(node.0), setup.replicas)
    }
}

impl Subject for Server {
    test_methods!(Synod => files, dialect, leads);
    test_methods! { campaigns_when_asked = true }

    fn name(&self) -> &'static str {
        self.0
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        EngineNode::<Machine, ()>::format(&config(setup, node))
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Replica::new(config(setup, node), self.1))
    }
}

fn sweep(server: &'static Server) {
    let settings = Settings {
        subject: Some(Tested::name(server)),
        ..Settings::default()
    };
    passes(
        env!("CARGO_MANIFEST_DIR"),
        "tests/server_expiry/failovers.toml",
        0..60,
        settings,
    );
}

#[test]
fn no_key_expires_early() {
    sweep(&Server("expiry", Timing::Correct));
    let count = EXPIRED_AFTER_FAILOVER.load(Relaxed);
    assert!(count > 500, "only {count} locks outlasted their leader");
}

#[test]
#[should_panic(expected = "expired early")]
fn a_timekeeper_that_reads_the_wall_clock_is_found() {
    sweep(&Server("expiry-by-wall-clock", Timing::WallClock));
}

#[test]
#[should_panic(expected = "expired early")]
fn a_timekeeper_without_a_margin_for_drift_is_found() {
    sweep(&Server("expiry-without-margin", Timing::NoDriftMargin));
}
