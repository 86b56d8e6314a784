//! The properties in which engines differ beyond their public [`Capabilities`](crate::Capabilities).

use crate::time::Span;

/// The declared properties of an engine's machines, operator and runner.
#[derive(Clone, Copy, Default, Debug)]
pub struct Platform {
    /// Whether files behave as on Linux, behind a page cache.
    ///
    /// A kill leaves a prefix of a write. An operation that fails with an I/O error changes nothing that is
    /// visible, unless it is an fsync. A store to a mapping is a write that completes at once, and
    /// `SyncDir` is `syncfs`. A journal orders truncations along with names.
    pub has_page_cache: bool,
    /// Whether the plan of a run starts only once no machine [is starting](super::OperatingSystem::is_starting).
    pub has_startup: bool,
    /// Whether random faults wait for the first successful operation.
    pub needs_warm_up: bool,
    /// Whether a boot or a copy takes milliseconds. Searches and audits then make fewer of them.
    pub is_boot_costly: bool,
    /// Whether every fault is outside the fault model, unless the engine [tolerates](crate::Subject::tolerates) it.
    pub lists_tolerated_faults: bool,
    /// Whether the default suite is `servers/`, whose scenarios name their voters and offer every operation.
    pub uses_server_suite: bool,
    /// Whether an option also takes the values that it does not list.
    pub has_open_options: bool,
    /// Whether the user cannot change the engine's code, for example to report more events.
    pub is_unmodifiable: bool,
    /// Whether the engine's runner limits the CPU time of a step, in place of the watchdog.
    pub limits_own_steps: bool,
    /// Whether a replica takes [`Task::Lock`](crate::server::Task::Lock).
    pub has_locks: bool,
    /// The watch, the log and the queue of the engine.
    pub feeds: super::feed::Feeds,
    /// Whether the engine has only those, and no key-value store.
    pub lacks_store: bool,
    /// The rules of each [`Feed`](super::feed::Feed). A queue has none.
    pub stream_rules: [super::feed::StreamRules; 3],
    /// Whether an old copy of a disk gets no vote from peers that have run with a later boot.
    pub refuses_old_copies: bool,
    /// Whether the ballots of its leaders and candidates are stand-ins that only order them, and are never shown.
    pub hides_ballots: bool,
    /// The reaction to a read that the replica audit requires of every member.
    pub replica_duty: ReplicaDuty,
    /// Whether a replica reports a digest as a part of its local state.
    pub has_digest: bool,
    /// Whether a replica reports its own value of a key as a part of its local state.
    pub has_local_reads: bool,
    /// Whether the engine's knobs are those of Synod's own crates, and not those of the user's.
    pub has_built_in_knobs: bool,
    /// The knobs that, once drawn, let a session expire earlier than `keeps_sessions` promises.
    pub session_knobs: &'static [&'static str],
    /// The knobs that bound the bytes of stored data in one message.
    pub chunk_knobs: &'static [&'static str],
    /// Whether each request passes through the engine's own client library.
    pub has_client_library: bool,
    /// The names of the maintenance commands.
    pub maintenance: &'static [&'static str],
    /// Whether the operator has a [command](super::MachineTask::Recover) that ends an outage.
    pub has_recovery_command: bool,
    /// The names of the assertions that a replica may violate wherever a disk fault would excuse its halt.
    pub disk_fault_assertions: &'static [String],
    /// How the operator learns the results of its commands.
    pub operator: OperatorFeedback,
    /// Returns the engine's disk budget for some data, on a disk with at most this many bytes.
    pub disk_budget: Option<fn(&crate::Setup, DataBound, u64) -> DiskBudget>,
    /// Returns the time that the engine needs for a recovery under some limits, beyond what it usually needs.
    pub recovery_allowance: Option<fn(&crate::Setup, &RunLimits<'_>) -> Span>,
}

/// The drawn properties of a run that bound the speed of a recovery.
#[derive(Clone, Copy)]
pub struct RunLimits<'a> {
    /// The data that a replica may have to fetch.
    pub data: DataBound,
    /// The mean time of a round trip and a disk read.
    pub fetch_time: Span,
    /// The mean time of a round trip, a write and an fsync.
    pub commit_time: Span,
    /// The time for which a client waits for a replica that does not answer.
    pub attempt_timeout: Span,
    /// Whether a fault makes sectors unreadable.
    pub has_unreadable_sectors: bool,
    /// Returns the smallest value that a knob has in the run, if it is drawn.
    pub least: &'a dyn Fn(&str) -> Option<u64>,
}

/// Upper bounds on the data that a run stores.
#[derive(Clone, Copy, Debug)]
pub struct DataBound {
    /// The number of keys.
    pub entries: u64,
    /// The total length of the keys and their values.
    pub entry_bytes: u64,
    /// The length of a value in an operation.
    pub value_bytes: u64,
    /// The length of a value in a result, which appends may have built.
    pub result_bytes: u64,
    /// The number of requests that the clients have open at a time.
    pub open_requests: u64,
}

/// The disk space of one replica.
#[derive(Clone, Copy, Debug)]
pub struct DiskBudget {
    /// The space within which the engine promises to stay.
    pub bytes: u64,
    /// The space for files that the budget does not cover.
    pub other_bytes: u64,
}

/// The required reaction of a healthy member to a read.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum ReplicaDuty {
    /// A member may ignore it.
    #[default]
    None,
    /// As `Reply`, provided that every member replies in a run without faults.
    ReplyIfUsual,
    /// A member returns the result, a refusal or an error.
    Reply,
    /// A member returns the result.
    Serve,
}

/// The source of the operator's knowledge.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum OperatorFeedback {
    /// Replicas report their [membership](crate::Process::membership).
    #[default]
    Reported,
    /// Commands are [tasks](crate::server::Task) that succeed or fail. A spare is off until it is added, and
    /// may exit until it has joined.
    ExitStatus {
        /// Whether one command replaces a member.
        replaces: bool,
    },
}

impl Platform {
    /// Returns whether the operator's commands are tasks.
    pub const fn has_admin_tasks(&self) -> bool {
        matches!(self.operator, OperatorFeedback::ExitStatus { .. })
    }
}
