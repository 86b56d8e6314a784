//! The optional features and the thresholds that an engine declares.

use crate::process::Subject;
#[cfg(doc)]
use crate::{membership::OperatorCommand, process::ProbeLevel, *};

/// Defines [`Capabilities`], and the macro with which [`Subject`] gets a method for each flag.
macro_rules! capabilities {
    ($($(#[$doc:meta])+ $flag:ident = $default:literal;)+) => {
        /// The features and guarantees that an engine declares. They decide which faults and checks
        /// apply. Build the value like this, and return it from [`Subject::capabilities`]:
        ///
        /// ```
        /// let mut capabilities = synod_adapter::Capabilities::default();
        /// capabilities.campaigns_when_asked = true;
        /// capabilities.count_thresholds = &[64];
        /// ```
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[non_exhaustive]
        pub struct Capabilities {
            $(
                $(#[$doc])+
                #[doc = concat!("\n\nDefault: `", $default, "`.")]
                pub $flag: bool,
            )+
            /// The numbers of keys or log entries at which the engine takes another path, such as the
            /// keys in one piece of a snapshot. An adaptive scenario with a `preload` draws its number of
            /// keys around their multiples, up to 1,024.
            pub count_thresholds: &'static [u32],
            /// The lengths of a value at which the engine takes another path. `workload.boundaries`
            /// draws lengths around their multiples, up to 4 KiB.
            pub byte_thresholds: &'static [u32],
            /// The most heartbeat intervals for which a leader with a healthy quorum delays its writes,
            /// beyond the time that links and disks take. A longer stall fails `progress`. Without a
            /// bound, a stall of a minimum election timeout gives a warning.
            pub max_stall_heartbeats: Option<u32>,
        }

        impl Default for Capabilities {
            #[inline]
            fn default() -> Self {
                Self {
                    $($flag: $default,)+
                    count_thresholds: &[],
                    byte_thresholds: &[],
                    max_stall_heartbeats: None,
                }
            }
        }

        impl Capabilities {
            /// Returns the capabilities of `subject`, including the flags whose own methods it overrides.
            #[must_use]
            pub fn of(subject: &dyn Subject) -> Self {
                Self { $($flag: subject.$flag(),)+ ..subject.capabilities() }
            }
        }

        macro_rules! flag_methods {
            () => {$(
                #[doc = concat!("Returns [`Capabilities::", stringify!($flag), "`], unless it is overridden.")]
                fn $flag(&self) -> bool {
                    self.capabilities().$flag
                }
            )+};
        }
        pub(crate) use flag_methods;
    };
}

capabilities! {
    /// Whether the engine can replicate a user's state machine. Its replicas then pass every
    /// [`OpaqueCall`](crate::workload::OpaqueCall) to a
    /// [`SimulatedMachine`](crate::workload::SimulatedMachine), and reply with [`Return::Value`].
    runs_workloads = false;

    /// Whether a request takes effect at most once, however often and wherever it arrives.
    ///
    /// If not, client links never duplicate a message, and a client repeats a write only after a
    /// replica has refused it. A write that times out ends with an unknown outcome.
    deduplicates = true;

    /// Whether a replica keeps its state across a restart. If not, crashes and disk faults
    /// are not injected, and [`quorums`](Subject::quorums) must be empty.
    has_storage = true;

    /// Whether the engine is too slow for the default suite. A sweep that names no scenario
    /// then draws from those in `short/`, and shrinking gets a smaller budget by default.
    is_slow = false;

    /// Whether the engine uses leader leases if
    /// [`ReadSettings::lease`](crate::reads::ReadSettings::lease) is set. Scenarios that need leases
    /// do not apply otherwise.
    has_leases = false;

    /// Whether the engine keeps its log on persistent memory if
    /// [`EngineSettings::ring`] is set. Scenarios with `log = "pmem"` do not apply otherwise.
    has_persistent_memory_log = false;

    /// Whether the protocol has a leader.
    ///
    /// Without one, every running replica satisfies a scenario's leader expectations, and leader
    /// milestones are not required. A fault that targets the leader then hits the replica that last
    /// replied to a client.
    has_leader = true;

    /// Whether a replica that cannot reach the leader catches up from other peers.
    ///
    /// If not, as in Raft, a healed replica may stay behind while the leader is a replica that
    /// reaches only one peer (`heal.others = "chained"`).
    catches_up_from_peers = false;

    /// Whether a replica starts an election on [`Input::Campaign`]. The `campaign` fault
    /// requires this.
    campaigns_when_asked = false;

    /// Whether a replica takes a snapshot on [`Input::Snapshot`], provided that its state
    /// has changed since the last snapshot. The `snapshot` fault requires this.
    snapshots_when_asked = false;

    /// Whether a replica shuts down on [`Input::Stop`], and then reports [`Process::has_exited`]. If not, the
    /// `stop` fault ends its process at once.
    stops_when_asked = false;

    /// Whether the engine takes [`OperatorCommand::Reconfigure`]. Scenarios with spare
    /// machines or membership changes require this.
    reconfigures = false;

    /// Whether the engine takes [`OperatorCommand::Reconfigure`] as a request for new voters,
    /// although it does not [reconfigure](Self::reconfigures): every other replica stays in the cluster
    /// as a learner, and keeps its disk and its identity.
    ///
    /// The operator sends each request once, and the engine may ignore it. Only all replicas together
    /// are then certain to be a quorum, so a run with a request heals them all and destroys no data.
    changes_voters = false;

    /// Whether a configuration may have learners.
    has_learners = false;

    /// Whether the engine takes [`OperatorCommand::TransferLeadership`]. The `transfer`
    /// fault requires this.
    transfers_leadership = false;

    /// Whether a replica halts if its state differs from its peers'. The `diverge` fault
    /// requires this, together with [`Process::diverge`] and [`Process::has_diverged`].
    detects_divergence = false;

    /// Whether a founder halts if its disk was formatted again, once a peer that knew the
    /// old disk tells it so. The `reformat` fault requires this.
    refuses_reformatted_disks = false;

    /// Whether a session with up to 256 requests expires only after more than
    /// [`EngineSettings::sessions`] sessions were opened. If so, an earlier [`Refusal::SessionGone`] fails
    /// the `reply-consistency` check.
    keeps_sessions = false;

    /// Whether a replica behaves the same at every [`ProbeLevel`]. If so, audits run
    /// without assertions and instrumentation events, which is faster.
    is_probe_independent = false;

    /// Whether the engine's behaviour can depend on the wall clock. If not, clock jumps do
    /// not count as faults that took effect, and a sweep does not require them.
    reads_wall_clock = true;
}
