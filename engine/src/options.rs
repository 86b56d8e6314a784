//! The settings that a host passes to [`Node::with_options`](crate::node::Node::with_options), in
//! addition to its [`Config`](crate::config::Config).

use crate::drift::DriftBound;
use crate::leadership::Policy;
use crate::membership::{ClusterVersion, MachineVersion};
use crate::time::Span;

/// The longest lease. A node withholds its promises for one lease after each boot.
/// Fixed: it is a documented bound on arguments.
const MAX_LEASE: Span = Span::from_millis(3_600_000);

/// The optional settings of one replica. All of them may change between boots.
///
/// ```
/// use synod_engine::membership::ClusterVersion;
/// use synod_engine::options::Options;
///
/// let mut options = Options::default();
/// options.max_version = ClusterVersion::FIRST;
/// assert_eq!(options.validate(), Ok(()));
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The highest cluster version that this node supports. Default [`ClusterVersion::LATEST`].
    ///
    /// The node halts on data of a later version. With [`ClusterVersion::FIRST`], it behaves like
    /// software version 1, and exchanges no [`Control`](crate::control::Control) messages. Tests use this
    /// to mix versions in one cluster.
    pub max_version: ClusterVersion,
    /// The application's initial choices: priority, veto and data for the peers.
    pub policy: Policy,
    /// How long a leader that hands over refuses commands before it gives up. Above 0; default
    /// `None`, which stands for twice the maximum election timeout.
    pub transfer_timeout: Option<Span>,
    /// Whether the node compares its [state digest](crate::state_machine::StateMachine::digest) with
    /// its peers' whenever a snapshot is due, and halts if it has diverged. Default `true`.
    ///
    /// Turn it off during a rolling upgrade that changes the digest of equal states.
    pub compares_digests: bool,
    /// The most accepts that a leader sends to one peer without an answer. The peer gets further
    /// slots once it answers, by catch-up if they are chosen by then. At least 1; default `None`, which sets no limit.
    ///
    /// A limit below twice [`window`](crate::config::Config::window) also slows healthy peers.
    pub peer_window: Option<usize>,
    /// How long a batch may wait while it is not twice as large as the last one in flight. Fewer batches need fewer
    /// fsyncs and messages. At most 1 second; default 0.
    pub busy_batch_delay: Span,
    /// The time after which the node halts if its disk completes no write, or if it leads and cannot
    /// commit. Above 0; default `None`, with which the node keeps trying.
    pub stuck_timeout: Option<Span>,
    /// Whether a command that will not be answered on its connection is reported as
    /// [`Aborted`](crate::notification::Notification::Aborted), so that a host can release what it
    /// holds for the request. Default `false`: a leader that steps down keeps its commands in flight,
    /// and answers those that are committed later.
    pub aborts_requests: bool,
    /// Whether the node greets its peers at boot while the cluster is at its first version. Default
    /// `true`.
    ///
    /// Through greetings, every founder learns the disk of every other, and so recognises one that
    /// was formatted again. Otherwise it knows only the peers with which it has exchanged messages.
    pub greets_at_boot: bool,
    /// Whether a founder's disk draws a random tag at its first boot, which becomes the high half of
    /// its [`Incarnation`](crate::ids::Incarnation)s. Default `true`.
    ///
    /// Peers cannot recognise a founder that was formatted again if neither of its disks has a tag.
    pub tags_founder_disk: bool,
    /// The bound on the rate error of this node's monotonic clock. Default `None`: the node's
    /// answers do not depend on its clock.
    ///
    /// Leases need the bound, and reads with a [staleness bound](crate::read::Freshness::Within) use
    /// it to avoid a round trip. If the clock violates it, such reads may be stale.
    pub max_drift: Option<DriftBound>,
    /// The length of a leader lease, on this node's clock. Default `None`: the node neither holds nor
    /// grants leases. Requires `max_drift`.
    ///
    /// A leader with a lease serves reads without a heartbeat round. The lease should last several
    /// heartbeats, and one longer than `election_min` delays a failover. Nodes may differ in both
    /// settings.
    pub lease: Option<Span>,
    /// The most disk space that the node's files take, in bytes. Default `None`: the node takes what it
    /// needs until the disk is full. See [Disk space](crate::log#disk-space).
    ///
    /// The smallest budget of a voter limits the state. A node exceeds a budget that is below the cluster's
    /// reservation, and keeps the state from growing.
    pub disk_budget_bytes: Option<u64>,
    /// See [`Control::FirstMachineVersion`](crate::control::Control::FirstMachineVersion).
    pub(crate) first_machine_version: MachineVersion,
}

/// Fixed: a smaller budget has hardly any room with the largest blocks.
const MIN_DISK_BUDGET_BYTES: u64 = 128 << 10;

impl Default for Options {
    fn default() -> Self {
        Self {
            max_version: ClusterVersion::LATEST,
            policy: Policy::default(),
            transfer_timeout: None,
            compares_digests: true,
            peer_window: None,
            busy_batch_delay: Span(0),
            stuck_timeout: None,
            aborts_requests: false,
            greets_at_boot: true,
            tags_founder_disk: true,
            max_drift: None,
            lease: None,
            disk_budget_bytes: None,
            first_machine_version: MachineVersion::FIRST,
        }
    }
}

impl Options {
    /// Returns the options of *software version 1*, the protocol without control messages. Tests of mixed
    /// versions use it.
    #[must_use]
    pub fn first_version() -> Self {
        Self {
            max_version: ClusterVersion::FIRST,
            ..Self::default()
        }
    }

    /// Returns the options of [`Node::new`](crate::node::Node::new). The node sends no control message
    /// until a feature needs one, and its incarnation is the number of its boots.
    pub(crate) fn minimal() -> Self {
        Self {
            greets_at_boot: false,
            tags_founder_disk: false,
            compares_digests: false,
            ..Self::default()
        }
    }

    /// Whether the replica sends and receives [`Control`](crate::control::Control) messages.
    #[inline]
    pub(crate) fn has_controls(&self) -> bool {
        self.max_version > ClusterVersion::FIRST
    }

    /// Whether the node stores and exchanges boot histories. Builds without version 3 do not.
    pub(crate) fn has_boot_histories(&self) -> bool {
        self.max_version >= ClusterVersion::THIRD
    }

    /// The true time for which a grant of this node lasts at least, if leases are on.
    #[inline]
    pub(crate) fn grant_length(&self) -> Option<Span> {
        let lease = self.lease.filter(|_| self.has_controls())?;
        Some(self.max_drift?.least_true_time(lease))
    }

    /// Checks the settings against their limits.
    ///
    /// # Errors
    /// A description of the first violated limit.
    pub fn validate(&self) -> Result<(), &'static str> {
        if !(ClusterVersion::FIRST..=ClusterVersion::LATEST).contains(&self.max_version) {
            return Err("`max_version` must be a version that this build supports");
        }
        if self.lease.is_some() && self.max_drift.is_none() {
            return Err("`lease` requires `max_drift`");
        }
        if self.lease.is_some_and(|it| it == Span(0) || it > MAX_LEASE) {
            return Err("`lease` must be above 0 and at most 1 hour");
        }
        if self.policy.validate().is_err() {
            return Err("`policy.data` must be at most 1 KiB");
        }
        if self.transfer_timeout == Some(Span(0)) || self.stuck_timeout == Some(Span(0)) {
            return Err("`transfer_timeout` and `stuck_timeout` must be above 0");
        }
        if self
            .disk_budget_bytes
            .is_some_and(|it| it < MIN_DISK_BUDGET_BYTES)
        {
            return Err("`disk_budget_bytes` must be at least 128 KiB");
        }
        if self.busy_batch_delay > Span::from_millis(1000) {
            return Err("`busy_batch_delay` must be at most 1 second");
        }
        if self.peer_window == Some(0) {
            return Err("`peer_window` must be at least 1");
        }
        Ok(())
    }
}
