//! The settings that a host passes to [`Node::with_options`](crate::node::Node::with_options), in
//! addition to its [`Config`](crate::config::Config).

use crate::drift::DriftBound;
use crate::membership::ClusterVersion;
use crate::time::Span;

/// The longest lease. A node withholds its promises for one lease after each boot.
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
    /// With [`ClusterVersion::FIRST`], the node behaves like release 0.1.0: it exchanges no
    /// [`Control`](crate::control::Control) messages, and halts on data of a later version. Tests
    /// use this to mix versions in one cluster.
    pub max_version: ClusterVersion,
    /// Whether the node greets its peers at boot while the cluster is at its first version. Default
    /// `true`.
    ///
    /// Through greetings, every founder learns the disk of every other, and so recognises one that
    /// was formatted again. Otherwise it knows only the peers with which it has exchanged messages.
    pub greets_at_boot: bool,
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
}

impl Default for Options {
    fn default() -> Self {
        Self {
            max_version: ClusterVersion::LATEST,
            greets_at_boot: true,
            max_drift: None,
            lease: None,
        }
    }
}

impl Options {
    /// Returns the options with which a replica behaves like release 0.1.0.
    #[must_use]
    pub fn first_version() -> Self {
        Self {
            max_version: ClusterVersion::FIRST,
            ..Self::default()
        }
    }

    /// Returns the options of [`Node::new`](crate::node::Node::new). A host of release 0.1.0 may decode
    /// the frames that it carries, so the node sends no control message until a new feature is used.
    pub(crate) fn for_released_hosts() -> Self {
        Self {
            greets_at_boot: false,
            ..Self::default()
        }
    }

    /// Whether the replica sends and receives [`Control`](crate::control::Control) messages.
    #[inline]
    pub(crate) fn has_controls(&self) -> bool {
        self.max_version > ClusterVersion::FIRST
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
        Ok(())
    }
}
