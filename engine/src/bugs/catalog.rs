//! The list of injected bugs. Each entry has the fields of a [`BugDescription`], in order.

use super::BugDescription;

bugs! {
    AcceptBelowPromise = "accept-below-promise",
        "acceptor", "safety-agreement", "easy",
        "An acceptor accepts and acknowledges a value at a ballot below its promise.",
        "synthetic (canonical Paxos mutant)";
    AcceptDoesNotRaisePromise = "accept-does-not-raise-promise",
        "acceptor", "safety-agreement", "hard",
        "An acceptor that accepts a value at a ballot above its promise does not raise the \
         promise.",
        "Brooker 'The Bug in Paxos Made Simple'; Cassandra PR#1327 / CASSANDRA-17162 (claimed, \
         ruled not a bug there)";
    PromiseReportsPromisedAsAccepted = "promise-reports-promised-as-accepted",
        "acceptor", "safety-agreement", "hard",
        "A promise reports each accept with the promised ballot instead of the ballot at which it \
         was accepted.",
        "VR Revisited log-view rule (view != last normal view); synthetic form";
    PromiseBeforeFsync = "promise-before-fsync",
        "acceptor", "safety-agreement", "medium",
        "A promise is sent as soon as its first copy is written, before any fsync.",
        "NodeDB #161; Raft's persist-before-reply rule";
    PromiseForgottenAtRestart = "promise-forgotten-at-restart",
        "acceptor", "safety-agreement", "medium",
        "After a restart, a replica ignores its stored promise and honours only the ballots of \
         its accepts.",
        "Lamport, Paxos Made Simple, section 2.5; synthetic form";
    AcceptedBeforeFsync = "accepted-before-fsync",
        "acceptor", "durability-loss", "medium",
        "An accept is acknowledged when its record is written, before the fsync.",
        "tikv #994; etcd #10166";
    AcceptComparesRoundOnly = "accept-compares-round-only",
        "acceptor", "safety-agreement", "hard",
        "An acceptor compares only the rounds of ballots, so it accepts a lower ballot of the \
         promised round.",
        "synthetic (ballots compared as bare rounds); cf. orakl PR#2287";
    EqualPrepareRefused = "equal-prepare-refused",
        "acceptor", "liveness", "medium",
        "An acceptor rejects a repeated prepare, so a lost promise is never resent and no second \
         page can be requested.",
        "willemt/raft PR#116; phxpaxos #34";
    PromiseOmitsVotesInFlight = "promise-omits-votes-in-flight",
        "acceptor", "safety-agreement", "hard",
        "A promise omits the accepts that are not durable yet, although they are acknowledged \
         afterwards.",
        "etcd/raft unstable-log rule; synthetic form";
    ResentAcceptAckedAtOnce = "resent-accept-acked-at-once",
        "acceptor", "durability-loss", "medium",
        "A retransmitted accept is acknowledged at once, although its record is not durable yet.",
        "d-engine PR#447 class; synthetic form";
    PromiseRaisesOneCopy = "promise-raises-one-copy",
        "acceptor", "safety-agreement", "medium",
        "A raised promise is written only to its first copy. The second copy keeps the promise \
         from startup.",
        "TigerBeetle's superblock copies; synthetic form";
    Phase1PicksArbitraryValue = "phase1-picks-arbitrary-value",
        "phase1-recovery", "safety-agreement", "medium",
        "Phase 1 keeps the first accept that is reported for a slot, instead of the accept with \
         the highest ballot.",
        "synthetic (canonical Paxos mutant)";
    Phase1FillsHolesFromOwnLog = "phase1-fills-holes-from-own-log",
        "phase1-recovery", "safety-agreement", "medium",
        "A new leader fills the gaps in its own log with no-ops, even if promises report values \
         for those slots.",
        "Apache Iggy PR#3824 (view change discarded committed ops)";
    NextSlotFromOwnLog = "next-slot-from-own-log",
        "phase1-recovery", "safety-agreement", "easy",
        "A new leader continues after the last slot of its own log, instead of the last slot that \
         the promises report.",
        "OCons PR#21 / Iggy PR#3824 class";
    PromisePageTruncatedSilently = "promise-page-truncated-silently",
        "phase1-recovery", "safety-agreement", "medium",
        "A candidate treats the first page of a promise as the whole promise.",
        "OCons PR#21 (partial log merge); synthetic form";
    SkipPhase1IfWasLeader = "skip-phase1-if-was-leader",
        "phase1-recovery", "safety-agreement", "medium",
        "A replica that has led before skips phase 1 and starts phase 2 at its new ballot.",
        "synthetic (unsound stable-leader optimization)";
    OvertakenCandidateProposesAnew = "overtaken-candidate-proposes-anew",
        "phase1-recovery", "safety-agreement", "hard",
        "A new leader ignores the slots that it learned during its campaign, and proposes new \
         values in slots that a higher ballot has already chosen.",
        "past bug of this engine; found by `synod-explore`";
    PromiseCountedTwice = "promise-counted-twice",
        "phase1-recovery", "safety-agreement", "easy",
        "A candidate counts promise messages instead of replicas, so a duplicate can complete a \
         quorum.",
        "SandTable Xraft election_safety class";
    RetryTimerBumpsBallot = "retry-timer-bumps-ballot",
        "phase1-recovery", "safety-agreement", "medium",
        "A rejected leader raises its ballot and continues without running phase 1.",
        "synthetic";
    BallotReuseAfterRestart = "ballot-reuse-after-restart",
        "phase1-recovery", "safety-agreement", "hard",
        "After a restart, a replica campaigns again at its own ballot that it promised last.",
        "phxpaxos #145 (hazard as reported)";
    RecoveredValueKeepsOldBallot = "recovered-value-keeps-old-ballot",
        "phase1-recovery", "safety-agreement", "hard",
        "Phase 1 treats a value as chosen if a quorum of promises reports it, even if it was \
         accepted at different ballots.",
        "LogCabin #44; canonical/raft #220; PySyncObj #169 (SandTable)";
    TruncatedPrefixReadAsEmpty = "truncated-prefix-read-as-empty",
        "phase1-recovery", "safety-agreement", "medium",
        "A promise omits the slots that the acceptor has committed, as if it had accepted no \
         value in them.",
        "synthetic (cf. ArangoDB PR#3413)";
    Phase1RanksByBallotAlone = "phase1-ranks-by-ballot-alone",
        "phase1-recovery", "safety-agreement", "medium",
        "Phase 1 ranks a value that is reported as chosen like an accept at the lowest ballot, so \
         any other accept replaces it.",
        "synthetic";
    Phase1SkipsHeardPrefix = "phase1-skips-heard-prefix",
        "phase1-recovery", "liveness", "hard",
        "A candidate starts phase 1 at a commit index that it has only heard of, although no live \
         replica may be able to supply the earlier slots.",
        "TigerBeetle PR#561 class; synthetic form";
    PagesSkipWhatIsFetched = "pages-skip-what-is-fetched",
        "phase1-recovery", "safety-agreement", "hard",
        "A candidate's request for the next page of a promise skips the slots that catch-up has \
         not delivered yet.",
        "synthetic (phase 1 concurrent with catch-up)";
    CandidateSkipsOwnVotes = "candidate-skips-own-votes",
        "phase1-recovery", "safety-agreement", "medium",
        "A candidate counts its own promise but ignores its own accepts.",
        "synthetic";
    PromiseOfEarlierCampaignCounts = "promise-of-earlier-campaign-counts",
        "phase1-recovery", "safety-agreement", "hard",
        "A candidate counts a late promise for an earlier ballot towards its current campaign.",
        "little-raft #44; eatonphil/raft-rs #3";
    PromisePageSkipsBoundary = "promise-page-skips-boundary",
        "phase1-recovery", "safety-agreement", "medium",
        "The first accept that does not fit on a page of a promise is left out of the next page \
         too.",
        "synthetic";
    TakeoverLeavesHoles = "takeover-leaves-holes",
        "phase1-recovery", "liveness", "medium",
        "A new leader proposes the reported values again but does not fill the gaps between them \
         with no-ops.",
        "synthetic (Paxos Made Simple, section 3)";
    HalfIsAQuorum = "half-is-a-quorum",
        "phase1-recovery", "safety-agreement", "easy",
        "In a cluster with an even number of replicas, exactly half of them count as a quorum.",
        "synthetic (canonical)";
    AcceptAckCountedTwice = "accept-ack-counted-twice",
        "phase2-pipelining", "safety-agreement", "easy",
        "A leader counts acknowledgement messages instead of replicas, so a duplicate can \
         complete a quorum.",
        "synthetic (canonical)";
    AckBallotUnchecked = "ack-ballot-unchecked",
        "phase2-pipelining", "safety-agreement", "medium",
        "A leader counts an acknowledgement of an older ballot towards its current ballot.",
        "MyPaxos #18 class; synthetic form";
    CommitOnNack = "commit-on-nack",
        "phase2-pipelining", "safety-agreement", "medium",
        "A leader counts a reject as an acknowledgement of every slot in flight.",
        "CCF, NSDI '25 (commit advances on a refused append)";
    GappedAcceptCumulativeAck = "gapped-accept-cumulative-ack",
        "phase2-pipelining", "durability-loss", "medium",
        "A follower that acknowledges a slot also acknowledges earlier slots that it has not \
         accepted.",
        "Oxia PR#1239";
    CommitOverHole = "commit-over-hole",
        "phase2-pipelining", "safety-agreement", "easy",
        "A replica applies a chosen slot although an earlier slot is not known to be chosen.",
        "Iggy PR#4073 (contiguous commit rule)";
    CommitAppliesStaleBallotEntry = "commit-applies-stale-ballot-entry",
        "phase2-pipelining", "safety-agreement", "medium",
        "A follower applies its accepted values below the leader's commit index, even if they \
         were accepted at another ballot.",
        "Apache Iggy PR#4191 (seed 144); cockroach #122690";
    LeaderSelfAckBeforeFsync = "leader-self-ack-before-fsync",
        "phase2-pipelining", "durability-loss", "medium",
        "A leader counts its own accept when it proposes, before the accept is durable.",
        "etcd #14370 (single node loses a write); TigerBeetle PR#861";
    BatchAckedAfterFirstRecord = "batch-acked-after-first-record",
        "phase2-pipelining", "durability-loss", "medium",
        "A log write of several sectors is acknowledged when only its first sector has been \
         fsynced.",
        "synthetic";
    TalliesSurviveElection = "tallies-survive-election",
        "phase2-pipelining", "safety-agreement", "hard",
        "A re-elected leader keeps counting the acknowledgements of its earlier ballot.",
        "copycat #29 (matchIndex not reset)";
    AckRunFillsGaps = "ack-run-fills-gaps",
        "phase2-pipelining", "safety-agreement", "medium",
        "A leader counts an acknowledgement of several slots for the slots between them too.",
        "synthetic; cf. Oxia PR#1239";
    CommitIndexRegresses = "commit-index-regresses",
        "phase2-pipelining", "safety-linearizability", "easy",
        "A follower adopts the leader's commit index even if its own is higher.",
        "PySyncObj #166 (SandTable)";
    CommitBoundInclusive = "commit-bound-inclusive",
        "phase2-pipelining", "safety-agreement", "easy",
        "A follower treats the exclusive commit index as inclusive, and so commits a slot that \
         may not be chosen.",
        "scylladb #9965 class; synthetic form";
    OverruledLeaderGoesOn = "overruled-leader-goes-on",
        "phase2-pipelining", "safety-agreement", "hard",
        "A leader keeps leading after it learns that another value was chosen in a slot where it \
         proposed.",
        "past bug of this engine (`scenarios/regressions/deposed-leader-commits.toml`)";
    AcceptInChosenSlotAcked = "accept-in-chosen-slot-acked",
        "phase2-pipelining", "safety-agreement", "medium",
        "An acceptor acknowledges any accept for a slot that it knows to be chosen, regardless of \
         ballot and value.",
        "a faulty variant of TigerBeetle PR#751; synthetic form";
    CommitPointOverHole = "commit-point-over-hole",
        "phase2-pipelining", "safety-agreement", "medium",
        "A leader's heartbeat reports a commit index after its highest chosen slot, although \
         earlier slots are undecided.",
        "synthetic; cf. Iggy PR#4073";
    LearnedSlotKeepsItsPlace = "learned-slot-keeps-its-place",
        "phase2-pipelining", "liveness", "medium",
        "A slot that the leader learns from a peer is never removed from the leader's window.",
        "atomix PR#466 class; synthetic form";
    BatchDropsOverflow = "batch-drops-overflow",
        "phase2-pipelining", "liveness", "medium",
        "The command that does not fit in a batch is dropped, and its retries are ignored because \
         it still counts as pending.",
        "synthetic";
    TransferNeverTimesOut = "transfer-never-times-out",
        "leader-election-leases", "liveness", "easy",
        "A leader whose transfer target never campaigns refuses commands for ever.",
        "synthetic (the timeout of Raft thesis 3.10 is left out)";
    VetoOnlyAtTimeout = "veto-only-at-timeout",
        "leader-election-leases", "liveness", "easy",
        "The application's veto stops a campaign after an election timeout, but not one that an \
         operator or a leader asks for.",
        "synthetic";
    EqualPrioritiesSwap = "equal-priorities-swap",
        "leader-election-leases", "liveness", "medium",
        "A leader hands over to a voter of the same priority, which later hands back.",
        "synthetic";
    PriorityIgnoresConnectivity = "priority-ignores-connectivity",
        "leader-election-leases", "liveness", "medium",
        "A leader hands over to a preferred voter that cannot reach the other voters.",
        "synthetic";
    NoQuorumCheckPartialPartition = "no-quorum-check-partial-partition",
        "leader-election-leases", "liveness", "medium",
        "A leader does not step down when no quorum replies to it.",
        "Cloudflare/etcd 2020 outage; Omni-Paxos quorum-loss scenario";
    DeafCandidateDeposesForever = "deaf-candidate-deposes-forever",
        "leader-election-leases", "liveness", "medium",
        "A replica that hears no leader campaigns without waiting for its pre-vote to succeed.",
        "TigerBeetle 'Simulation Testing for Liveness' 2023";
    ConstrainedElectionRefused = "constrained-election-refused",
        "leader-election-leases", "liveness", "hard",
        "A replica does not promise a candidate whose commit index is lower than its own.",
        "Omni-Paxos constrained-election scenario";
    RefusalTeachesNoBallot = "refusal-teaches-no-ballot",
        "leader-election-leases", "liveness", "hard",
        "A replica ignores the ballots in rejects and pre-vote messages, so it may campaign at \
         too low a ballot for ever.",
        "synthetic; cf. nats-server PR#5021";
    HeartbeatComparesRoundOnly = "heartbeat-compares-round-only",
        "leader-election-leases", "safety-linearizability", "hard",
        "A follower compares only the rounds of ballots, so it acknowledges a heartbeat at a \
         lower ballot of the promised round.",
        "synthetic; cf. orakl PR#2287";
    DigestOfLaterState = "digest-of-later-state",
        "learner-apply", "liveness", "medium",
        "A replica compares a peer's digest with its current state, although it has applied further \
         slots, so healthy replicas halt.",
        "synthetic";
    DigestsNeedEqualSnapshots = "digests-need-equal-snapshots",
        "learner-apply", "safety-agreement", "medium",
        "A leader that has passed the slot of a peer's digest schedules no common comparison, so it \
         can diverge unnoticed.",
        "synthetic";
    FirstMismatchHalts = "first-mismatch-halts",
        "learner-apply", "liveness", "medium",
        "A replica halts at the first digest that differs from its own, without waiting for a \
         quorum, so a diverged replica stops healthy ones.",
        "synthetic";
    ReplyBeforeQuorum = "reply-before-quorum",
        "learner-apply", "safety-linearizability", "easy",
        "A leader commits a slot after two acknowledgements, regardless of the quorum size.",
        "synthetic (canonical); Jepsen redis-raft class";
    ApplyBeforeLogDurable = "apply-before-log-durable",
        "learner-apply", "durability-loss", "medium",
        "A persistent state machine commits slots before the log holds them durably, and a boot \
         takes its applied index for the commit index.",
        "etcd #10508";
    AppliedIndexNotAtomic = "applied-index-not-atomic",
        "learner-apply", "safety-linearizability", "medium",
        "A persistent state machine commits its state and its applied index in two steps, so a \
         crash between them applies commands again.",
        "etcd 3.5 data inconsistency postmortem #13766";
    LearnedValueOnlyInMemory = "learned-value-only-in-memory",
        "learner-apply", "safety-agreement", "hard",
        "A chosen value that is learned from a peer is not logged if the replica had accepted \
         another value in that slot.",
        "TigerBeetle PR#2711 (wrong header kept); openraft PR#559/561";
    NoopConsumesReply = "noop-consumes-reply",
        "learner-apply", "safety-linearizability", "medium",
        "Applying a no-op sends a success reply to an unrelated pending request.",
        "synthetic (cf. ClickHouse Keeper PR#114401)";
    HashOrderLeaks = "hash-order-leaks",
        "learner-apply", "safety-agreement", "easy",
        "Some replicas apply the commands of a batch in reverse order, as if they iterated over a \
         hash table.",
        "cockroach #7353 class; Jepsen VoltDB (determinism)";
    HintFromHeardCommitPoint = "hint-from-heard-commit-point",
        "learner-apply", "safety-agreement", "hard",
        "A replica logs a peer's commit index before it has the chosen values, so recovery treats \
         its own accepts in those slots as chosen.",
        "camunda PR#30354 class; synthetic form";
    ReplayKeepsFirstRecord = "replay-keeps-first-record",
        "learner-apply", "safety-agreement", "medium",
        "If a committed slot has several log records, recovery uses the first instead of the \
         latest.",
        "TigerBeetle PR#2711 class; synthetic form";
    CommitRedeliveryReapplies = "commit-redelivery-reapplies",
        "learner-apply", "safety-linearizability", "easy",
        "A follower that receives the same commit index again applies the last slot again.",
        "shaj13/raft #27 class; synthetic form";
    LateCatchUpReplyShifted = "late-catch-up-reply-shifted",
        "learner-apply", "safety-agreement", "hard",
        "A catch-up reply that overlaps committed slots is treated as if it started at the commit \
         index, so its values land in the wrong slots.",
        "synthetic";
    FsyncErrorIgnored = "fsync-error-ignored",
        "wal-fsync-recovery", "durability-loss", "easy",
        "A failed fsync of the log is treated as a success.",
        "Rebello et al., ATC '20; cockroach #37102";
    FsyncRetryTrusted = "fsync-retry-trusted",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A failed fsync is retried on the same file, and the result of the retry is trusted.",
        "Rebello et al., ATC '20; rostam #94; raft-engine #131";
    WriteAfterFailedFsyncAcked = "write-after-failed-fsync-acked",
        "wal-fsync-recovery", "durability-loss", "medium",
        "After a failed fsync, the log continues after the lost write, and recovery stops at the \
         gap.",
        "cockroach #37102";
    TornTailNotTruncated = "torn-tail-not-truncated",
        "wal-fsync-recovery", "durability-loss", "medium",
        "Recovery stops at a torn write but does not truncate it, so the next recovery misses the \
         records that are appended after it.",
        "amelie #17; turbokv #8";
    MidlogCorruptionIsTail = "midlog-corruption-is-tail",
        "wal-fsync-recovery", "durability-loss", "medium",
        "Recovery treats a corrupt sector in the middle of the log as the end of the log.",
        "Alagappan et al., FAST '18; pebble #453";
    NoDirectoryFsync = "no-directory-fsync",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A new log segment is used without an fsync of its directory.",
        "Pillai et al., OSDI '14; raft-engine #131";
    HardstateFileUnsynced = "hardstate-file-unsynced",
        "wal-fsync-recovery", "safety-agreement", "medium",
        "A raised promise is written to its files without an fsync.",
        "Pillai et al., OSDI '14; synthetic form";
    ReplayStopsBeforeLastSegment = "replay-stops-before-last-segment",
        "wal-fsync-recovery", "durability-loss", "hard",
        "A torn write at the end of a log segment makes recovery ignore the later segments.",
        "acoustid-index PR#157";
    ZeroedRecordValid = "zeroed-record-valid",
        "wal-fsync-recovery", "safety-agreement", "medium",
        "Recovery accepts a log write whose unwritten sectors read as zeros, and uses every \
         record that decodes.",
        "mysticeti #219 (parsing rule); synthetic form";
    SecondRescueForgetsGroup = "second-rescue-forgets-group",
        "wal-fsync-recovery", "durability-loss", "hard",
        "After a failed fsync, the unsynced records are copied to a new segment only on the first \
         attempt. They are lost if that attempt fails too.",
        "raft-engine #131 class; synthetic form";
    SyncCoversWhatCameLater = "sync-covers-what-came-later",
        "wal-fsync-recovery", "durability-loss", "medium",
        "An fsync is counted for the records that arrived while it was in progress too.",
        "milvus talon #428 (rule); synthetic form";
    RecoveredTailNotRewritten = "recovered-tail-not-rewritten",
        "wal-fsync-recovery", "durability-loss", "hard",
        "Recovery uses the records after the log's last confirmed fsync without writing them \
         again, so the next restart discards them.",
        "Rebello et al., ATC '20; synthetic form";
    GroupsShareABlock = "groups-share-a-block",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A log write shares a disk block with an earlier, fsynced write, so a power loss during \
         the write can destroy both.",
        "SQLite, Powersafe Overwrite; synthetic form";
    PromisePairUnnamed = "promise-pair-unnamed",
        "wal-fsync-recovery", "durability-loss", "hard",
        "The old pair of promise files is deleted before the directory entries of the new pair \
         are durable.",
        "Pillai et al., OSDI '14; synthetic form";
    DedupInLeaderMemory = "dedup-in-leader-memory",
        "client-sessions-reads", "safety-linearizability", "easy",
        "Only the leader under which a request was executed recognises its retries, so a later \
         leader executes it again.",
        "synthetic; RaftOS #2";
    DedupAtProposeOnly = "dedup-at-propose-only",
        "client-sessions-reads", "safety-linearizability", "medium",
        "Duplicate requests are filtered only when they are proposed, not when they are applied.",
        "RaftOS #2 (doubled entries)";
    SeqSkipCountsAsDup = "seq-skip-counts-as-dup",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A request with a lower sequence number than the session's highest executed request is \
         treated as already executed.",
        "related to atomix PR#466; synthetic form";
    CachedReplyOfWrongSeq = "cached-reply-of-wrong-seq",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A retry of an older request gets the cached reply of the session's newest request.",
        "synthetic";
    EvictionOrderNondeterministic = "eviction-order-nondeterministic",
        "client-sessions-reads", "safety-agreement", "medium",
        "Each replica picks the session to evict by its own hash order, so replicas evict \
         different sessions.",
        "Iggy PR#3023 (deterministic eviction rule); synthetic form";
    ReadBeforeRecoveryCommits = "read-before-recovery-commits",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A new leader serves reads before the slots recovered in phase 1 are committed and \
         applied.",
        "etcd #7331; tikv #9208/PR#9239";
    ReadIgnoresApplyLag = "read-ignores-apply-lag",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A confirmed read is answered before the applied index has reached its read index.",
        "tikv / etcd ReadIndex rules; synthetic form";
    ReadIndexAfterConfirm = "read-index-after-confirm",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A read is confirmed by a heartbeat round that started before the read arrived.",
        "etcd #20418 / PR#21399";
    DefiniteFailOnStepdown = "definite-fail-on-stepdown",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A leader that steps down reports a definite failure for commands in flight, although \
         they may still be chosen.",
        "consul #2893; Jepsen Redis-Raft (aborted reads)";
    SessionExpiryByLocalClock = "session-expiry-by-local-clock",
        "client-sessions-reads", "safety-agreement", "medium",
        "Each replica expires idle sessions by its own clock.",
        "Raft thesis 6.3; copycat #232";
    ReplyForgottenOneTooEarly = "reply-forgotten-one-too-early",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A session also drops the cached reply of its first unacknowledged request, so a retry of \
         that request is executed again.",
        "synthetic";
    ForgottenRequestRunsAgain = "forgotten-request-runs-again",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A late duplicate of a request whose reply the client has acknowledged is executed again.",
        "RaftOS #2 class; synthetic form";
    LateRegisterReopensSession = "late-register-reopens-session",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A late duplicate of a registration reopens its evicted session under the old id, without \
         the cached replies.",
        "TigerBeetle PR#2153 (there the client is stuck; here a retry can execute twice)";
    EvictedSessionReopened = "evicted-session-reopened",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A request for an evicted session reopens that session with an empty reply cache.",
        "copycat PR#134";
    OneNonceOneSession = "one-nonce-one-session",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A new session is given to any waiting client with the same nonce, even if another client \
         registered it.",
        "past bug of this engine; found by the default suite when clients used equal nonces";
    UnusedSessionEvicted = "unused-session-evicted",
        "client-sessions-reads", "liveness", "medium",
        "A registration evicts a session before that session's client has had time to use it.",
        "past bug of this engine; found by 1 of 40,000 seeds of the default suite";
    HungDiskKeepsLeader = "hung-disk-keeps-leader",
        "leader-election-leases", "liveness", "medium",
        "A leader whose disk hangs keeps leading, because its heartbeats prevent an election.",
        "hashicorp/raft#503";
    AnswerOfAnyLeadership = "answer-of-any-leadership",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A leader counts a reply to a heartbeat of its earlier ballot towards its current ballot.",
        "synthetic (model-written without knowledge of the checks)";
    LeaderTakesNoSnapshots = "leader-takes-no-snapshots",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A leader takes no periodic snapshots, so its log grows for as long as it leads.",
        "synthetic (model-written without knowledge of the checks)";
    QuestionsPileUp = "questions-pile-up",
        "learner-apply", "liveness", "medium",
        "A lagging replica never backs off its catch-up requests, and sends another request for \
         each duplicate reply.",
        "past bug of this engine";
    HungWitnessCounts = "hung-witness-counts",
        "leader-election-leases", "liveness", "medium",
        "A follower whose disk hangs keeps acknowledging heartbeats, which keeps in office a \
         leader that cannot commit.",
        "past bug of this engine";
    TruncateBeforeSnapshotDurable = "truncate-before-snapshot-durable",
        "wal-fsync-recovery", "durability-loss", "medium",
        "The log is compacted as soon as a snapshot is written, before the snapshot's fsync.",
        "ALICE (OSDI '14) class; related to camunda PR#4451";
    SnapshotPartsMixed = "snapshot-parts-mixed",
        "learner-apply", "safety-agreement", "hard",
        "A replica joins chunks of two different snapshots and does not verify the checksum of \
         the result.",
        "synthetic (cf. raft-rs snapshot chunks)";
    ForgottenSlotsAreEmpty = "forgotten-slots-are-empty",
        "phase1-recovery", "safety-agreement", "medium",
        "An acceptor promises a candidate that asks for compacted slots, and reports those slots \
         as empty.",
        "synthetic (cf. hashicorp/raft log compaction, Paxos Made Live section 5.2)";
    SnapshotOmitsSessions = "snapshot-omits-sessions",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A snapshot holds the sessions without their cached replies, so a retry is executed \
         again.",
        "Raft thesis 6.3; synthetic form";
    LogCutThroughOpenVotes = "log-cut-through-open-votes",
        "wal-fsync-recovery", "durability-loss", "medium",
        "Compaction deletes log segments that hold accepts for slots after the snapshot.",
        "synthetic (cf. phxpaxos checkpoint deletion)";
    AcceptIntoTruncatedSlot = "accept-into-truncated-slot",
        "phase2-pipelining", "panic", "easy",
        "A late accept for a compacted slot is looked up without a bounds check, and the replica \
         panics.",
        "etcd #1811; RedisLabs/raft #49 class";
    CorruptCachedReplyReexecutes = "corrupt-cached-reply-reexecutes",
        "corruption-handling", "safety-linearizability", "medium",
        "If the sessions that a persistent state machine stored fail their checksum, a boot keeps \
         the state and drops the cached replies, so a retried request executes again.",
        "TigerBeetle PR#2506 (client replies zone)";
    CorruptSnapshotMeansEmpty = "corrupt-snapshot-means-empty",
        "corruption-handling", "durability-loss", "medium",
        "If no snapshot is intact, the replica starts from an empty state and replays its \
         compacted log.",
        "NuRaft #185; FAST '17";
    LostVotesAreNone = "lost-votes-are-none",
        "phase1-recovery", "safety-agreement", "medium",
        "A replica with a corrupt log promises and accepts at once, as if the lost accepts had \
         never been made.",
        "FAST '18 (Protocol-Aware Recovery), section 2";
    DamagedSegmentGoesFirst = "damaged-segment-goes-first",
        "corruption-handling", "durability-loss", "hard",
        "A log segment that scrubbing finds corrupt is deleted before a snapshot covers it.",
        "synthetic (repair by deletion)";
    FetchedSnapshotDropped = "fetched-snapshot-dropped",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A snapshot that a peer is still fetching is dropped as soon as two newer snapshots \
         exist.",
        "past bug of this engine";
    SnapshotRestartLoop = "snapshot-restart-loop",
        "snapshot-truncation-transfer", "liveness", "medium",
        "The values after a snapshot are compacted while a peer fetches it, so the peer then \
         needs another snapshot.",
        "synthetic; the loop of hashicorp/raft #212, by another cause";
    ConflictAtSnapshotIndexLoop = "conflict-at-snapshot-index-loop",
        "snapshot-truncation-transfer", "liveness", "hard",
        "A value that was learned out of order is kept after an installed snapshot covers its \
         slot, and blocks all later slots.",
        "hashicorp/raft #697, adapted to a protocol without log matching";
    StartsWithoutAWord = "starts-without-a-word",
        "snapshot-truncation-transfer", "safety-agreement", "hard",
        "A replica that starts from a snapshot ahead of its log does not record that in the log, \
         so superseded accepts can later pass for chosen.",
        "past bug of this engine";
    ReadNamesItsIndex = "read-names-its-index",
        "client-sessions-reads", "safety-linearizability", "hard",
        "The reply to a read reports the read index instead of the applied index, although the \
         result reflects later slots.",
        "synthetic (model-written without knowledge of the checks)";
    ReadyBeforeLogReopens = "ready-before-log-reopens",
        "wal-fsync-recovery", "durability-loss", "hard",
        "A restarted replica serves as soon as its promise is durable, although the tail of its \
         log may not be durable yet.",
        "Rebello et al., ATC '20 (data read after a crash may be only in the page cache); \
         synthetic form";
    ChecksumExcludesPosition = "checksum-excludes-position",
        "wal-fsync-recovery", "durability-loss", "hard",
        "Recovery accepts a log sector that was written to the wrong position, and does not \
         notice that it overwrote another sector.",
        "TigerBeetle PR#2677, PR#2711 (misdirected writes)";
    SlowDisksDeposeLeaders = "slow-disks-depose-leaders",
        "timers-liveness", "liveness", "medium",
        "A leader with a slow disk resigns although no other disk is faster, so no leader lasts \
         long enough for an accept to become durable.",
        "synthetic (found by a model in this engine's source)";
    SlowPromiseNotAwaited = "slow-promise-not-awaited",
        "timers-liveness", "liveness", "medium",
        "A candidate starts over at a higher ballot at each election timeout, even if the \
         promises are only waiting for slow disks.",
        "past bug of this engine";
    ShortLivesPileUp = "short-lives-pile-up",
        "wal-fsync-recovery", "liveness", "medium",
        "Each start that crashes early leaves a log segment until a start completes, so a crash \
         loop can fill the disk.",
        "past bug of this engine";
    OverruledVotesPileUp = "overruled-votes-pile-up",
        "snapshot-truncation-transfer", "liveness", "hard",
        "Accepts that a higher ballot has superseded stay in the log until a slot is chosen, so \
         repeated elections can fill the disk.",
        "past bug of this engine";
    AbandonedSnapshotStays = "abandoned-snapshot-stays",
        "snapshot-truncation-transfer", "resource-leak", "medium",
        "The file of a failed or superseded snapshot is not deleted until the next restart.",
        "synthetic (disk space leak)";
    FailedSnapshotDropped = "failed-snapshot-dropped",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A snapshot whose write failed is not retried, and the replica waits for it for ever.",
        "synthetic (swallowed error)";
    LogCutBehindNewest = "log-cut-behind-newest",
        "wal-fsync-recovery", "durability-loss", "medium",
        "Two snapshots are kept but the log is compacted up to the newer, so the older snapshot \
         is useless as a fallback.",
        "synthetic (ineffective redundancy)";
    GoodReadCancelsRetry = "good-read-cancels-retry",
        "wal-fsync-recovery", "liveness", "medium",
        "During startup, a successful read cancels the retry timer of a read that failed.",
        "synthetic (lost timer)";
    RepairDeposesNobody = "repair-deposes-nobody",
        "timers-liveness", "liveness", "hard",
        "A replica with a corrupt log waits for a new leader but does not force an election, so \
         under a stable leader it never accepts again.",
        "synthetic (model-written without knowledge of the checks)";
    RepairEndsOneEarly = "repair-ends-one-early",
        "corruption-handling", "safety-agreement", "hard",
        "A replica with a corrupt log rejoins quorums when it has learned all but the last of the \
         slots that the repair requires.",
        "synthetic (off-by-one error)";
    OldestSessionEvicted = "oldest-session-evicted",
        "client-sessions-reads", "safety-linearizability", "medium",
        "The session that was opened first is evicted, instead of the least recently used \
         session.",
        "synthetic (model-written without knowledge of the checks)";
    UnknownSessionIsGone = "unknown-session-is-gone",
        "client-sessions-reads", "liveness", "medium",
        "A replica that has not applied a registration yet tells the client that its session is \
         gone.",
        "synthetic (model-written without knowledge of the checks)";
    SnapshotForgetsWhoAsked = "snapshot-forgets-who-asked",
        "client-sessions-reads", "safety-agreement", "hard",
        "A snapshot omits the registration of each unused session, so a replica that loaded it \
         opens a second session for a repeated registration.",
        "synthetic (model-written without knowledge of the checks)";
    IncarnationNotKept = "incarnation-not-kept",
        "client-sessions-reads", "safety-linearizability", "hard",
        "The incarnation number is incremented in memory but the old number is written, so every \
         start has the same incarnation.",
        "synthetic (cf. cockroach node liveness epochs)";
    RepairedByTheSameLeader = "repaired-by-the-same-leader",
        "phase1-recovery", "safety-agreement", "hard",
        "A replica with a corrupt log ends its repair under a leader whose quorum may have relied \
         on the lost accepts.",
        "synthetic (cf. FAST '18)";
    InstallOlderSnapshot = "install-older-snapshot",
        "snapshot-truncation-transfer", "safety-linearizability", "easy",
        "A replica installs a snapshot that has become durable although it has applied later \
         slots, and so rolls back its state.",
        "redisraft PR#45; RedisLabs/raft #49";
    FuzzySnapshot = "fuzzy-snapshot",
        "snapshot-truncation-transfer", "safety-agreement", "medium",
        "A snapshot is labelled with an index that is one slot lower than the state that it \
         holds.",
        "nebula #3710";
    UnfrozenSnapshot = "unfrozen-snapshot",
        "snapshot-truncation-transfer", "safety-agreement", "medium",
        "A snapshot that takes several steps to write reads the live state machine, so it mixes \
         states from different times.",
        "synthetic (cf. nebula #3710)";
    SnapshotRetrySkipsPieces = "snapshot-retry-skips-pieces",
        "snapshot-truncation-transfer", "safety-agreement", "medium",
        "After a failed write, a snapshot starts a new file but continues with the next piece of \
         the state machine, so the file lacks the earlier pieces.",
        "synthetic";
    EarlyChunkFillsGap = "early-chunk-fills-gap",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A snapshot chunk that overtook an earlier one is appended without a check of its offset, \
         so the download fails its checksum and starts again.",
        "synthetic";
    ChunkWindowIgnoresDelay = "chunk-window-ignores-delay",
        "snapshot-truncation-transfer", "liveness", "hard",
        "The window of snapshot chunks grows to its maximum whatever the round-trip time, so \
         heartbeats and accepts wait behind chunks on a narrow link.",
        "synthetic";
    FetchedSnapshotFileRemoved = "fetched-snapshot-file-removed",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A snapshot's file is removed once two newer snapshots are durable, although a peer is \
         still fetching it.",
        "synthetic (cf. hashicorp/raft #212)";
    LeaderBelowTruncationStays = "leader-below-truncation-stays",
        "timers-liveness", "liveness", "medium",
        "A leader that lacks slots which its peers have committed neither fetches them nor steps \
         down.",
        "TigerBeetle PR#561";
    CrashMidInstall = "crash-mid-install",
        "snapshot-truncation-transfer", "safety-agreement", "medium",
        "A replica logs the commit index of a fetched snapshot before the snapshot is durable.",
        "tikv #12618, #12470";
    GapBelowTruncationIgnored = "gap-below-truncation-ignored",
        "snapshot-truncation-transfer", "liveness", "easy",
        "A catch-up request for compacted slots gets no reply instead of a snapshot.",
        "camunda PR#4451; hashicorp/raft #212";
    InstallResetsPromise = "install-resets-promise",
        "snapshot-truncation-transfer", "safety-agreement", "hard",
        "Installing a snapshot resets the replica's promise and accepts in memory, until the next \
         restart.",
        "synthetic (cf. tikv #8381)";
    RetryThoughtUnderWay = "retry-thought-under-way",
        "client-sessions-reads", "liveness", "hard",
        "A re-elected leader ignores the retries of a request that it admitted at an earlier \
         ballot, as if the request were still in flight.",
        "atomix PR#466 (pending command after a change of leader)";
    RefusedCommandStaysQueued = "refused-command-stays-queued",
        "client-sessions-reads", "safety-linearizability", "hard",
        "Commands that a leader refuses when it steps down stay queued, and are proposed when it \
         leads again.",
        "Jepsen Redis-Raft (aborted reads); d-engine #64";
    BusyRequestStaysOnDesk = "busy-request-stays-on-desk",
        "client-sessions-reads", "liveness", "medium",
        "A request that is refused because the queue is full still counts as pending, so its \
         retries are ignored.",
        "synthetic";
    ReadAcksOfEarlierRound = "read-acks-of-earlier-round",
        "client-sessions-reads", "safety-linearizability", "medium",
        "The acknowledgements of a heartbeat round are not cleared, so they also confirm the \
         reads of later rounds.",
        "etcd #20418; d-engine #381";
    ReadConfirmedByOnePeerTwice = "read-confirmed-by-one-peer-twice",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A peer that acknowledges a heartbeat round twice counts twice towards the quorum that \
         confirms reads.",
        "synthetic";
    ReadConfirmedByLateAnswer = "read-confirmed-by-late-answer",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A late acknowledgement of an earlier heartbeat round counts towards confirming the reads \
         of the current round.",
        "etcd #20418 (heartbeat responses left in flight)";
    ReadLeaseFromAckReceipt = "read-lease-from-ack-receipt",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A leader serves reads without a heartbeat round while it holds a lease, but measures \
         that lease from when the acknowledgements arrived.",
        "yugabyte #16 (correct rule); sofa-jraft PR#26";
    LeaseFromAckReceipt = "lease-from-ack-receipt",
        "leader-election-leases", "safety-linearizability", "medium",
        "A lease runs from when a grant arrives, instead of from when its request was sent.",
        "synthetic";
    LeaseNoDriftMargin = "lease-no-drift-margin",
        "leader-election-leases", "safety-linearizability", "medium",
        "The leader uses the full lease length, without a margin for the drift of the clocks.",
        "synthetic";
    LeaseOnWallClock = "lease-on-wall-clock",
        "leader-election-leases", "safety-linearizability", "medium",
        "The end of a lease is a time on the wall clock, so a backward jump extends the lease.",
        "synthetic (cf. sofa-jraft PR#26)";
    PromiseDuringGrantedLease = "promise-during-granted-lease",
        "leader-election-leases", "safety-linearizability", "easy",
        "A voter promises another candidate's ballot while its grant to the leader lasts.",
        "synthetic";
    CandidateIgnoresOwnGrant = "candidate-ignores-own-grant",
        "leader-election-leases", "safety-linearizability", "medium",
        "A voter that is asked to campaign counts its own promise while its grant to the leader \
         lasts.",
        "synthetic";
    LeaseSurvivesTransfer = "lease-survives-transfer",
        "leader-election-leases", "safety-linearizability", "medium",
        "A leader releases its grantors for a leadership transfer, but keeps using the lease.",
        "tikv #1593";
    LeaseSurvivesStop = "lease-survives-stop",
        "leader-election-leases", "safety-linearizability", "hard",
        "A leader releases its grantors when it proposes a stop, but keeps using the lease \
         until the stop is applied.",
        "tikv #8034";
    LeaseRegressOnOwnHigherBallot = "lease-regress-on-own-higher-ballot",
        "leader-election-leases", "safety-linearizability", "hard",
        "A replica that is elected again resumes the lease of its earlier ballot, whose grants \
         it has released.",
        "cockroach #133764";
    GrantForgottenAtRestart = "grant-forgotten-at-restart",
        "leader-election-leases", "safety-linearizability", "medium",
        "A restarted voter promises at once, although it may have granted a lease just before \
         it stopped.",
        "tikv #15035";
    RestartWaitsOutNewLease = "restart-waits-out-new-lease",
        "leader-election-leases", "safety-linearizability", "hard",
        "A restarted voter waits out the lease of its new settings, which may be shorter than \
         the one that it granted.",
        "synthetic";
    StaleReleaseVoidsGrant = "stale-release-voids-grant",
        "leader-election-leases", "safety-linearizability", "hard",
        "A delayed release of an earlier lease ends the voter's current grant, so that grant's \
         end moves backwards.",
        "synthetic (cf. cockroach PR#123442)";
    LeaseNeverExpires = "lease-never-expires",
        "leader-election-leases", "safety-linearizability", "easy",
        "A read relies on the lease as long as the replica is the leader, without looking at \
         the clock.",
        "sofa-jraft #25";
    LeaseRenewedWithoutQuorum = "lease-renewed-without-quorum",
        "leader-election-leases", "safety-linearizability", "easy",
        "Any one grant extends the lease, even the leader's own, so a leader in a minority \
         keeps it.",
        "raft-rs #140";
    ReadIndexUnconfirmed = "read-index-unconfirmed",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A leader gives a follower a read index without confirming that it still leads.",
        "synthetic";
    ReadIndexOfEarlierBoot = "read-index-of-earlier-boot",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A follower takes the answer to an earlier boot's request for a read index as the \
         answer to a new request with the same number.",
        "synthetic";
    FollowerReadJoinsSentRequest = "follower-read-joins-sent-request",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A follower serves a read with the index of a request that it had sent before the read \
         arrived.",
        "synthetic";
    FollowerReadIgnoresApplyLag = "follower-read-ignores-apply-lag",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A follower serves a read when its index arrives, before it has applied the slots below \
         that index.",
        "synthetic";
    ReadPositionOneShort = "read-position-one-short",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A replica serves a read when it is one slot short of the required position.",
        "synthetic";
    StalenessFromReplyReceipt = "staleness-from-reply-receipt",
        "client-sessions-reads", "safety-linearizability", "medium",
        "The age of a read index is measured from when it arrived, instead of from before it \
         was requested.",
        "synthetic";
    RecoveredEndOffByOne = "recovered-end-off-by-one",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A new leader serves reads before the last slot recovered in phase 1 is committed.",
        "redisraft PR#22 class; synthetic form";
    ReadsSurviveStepDown = "reads-survive-step-down",
        "client-sessions-reads", "safety-linearizability", "hard",
        "Reads that are pending when a leader steps down are answered when it leads again, as if \
         they had been confirmed.",
        "tikv PR#4688 (pending reads not cleared)";
    NoAcceptRetransmit = "no-accept-retransmit",
        "timers-liveness", "liveness", "easy",
        "A leader never retransmits an accept.",
        "omnipaxos PR#85";
    BackoffNeverResets = "backoff-never-resets",
        "timers-liveness", "liveness", "medium",
        "The election backoff grows almost without bound, and is not reset when a leader is \
         elected.",
        "synthetic";
    TimerResetByDeposedLeader = "timer-reset-by-deposed-leader",
        "timers-liveness", "liveness", "hard",
        "A deposed leader ignores rejects, and its heartbeats keep resetting the followers' \
         election timers.",
        "cockroach #142994";
    Phase1ReplyLostNoRetry = "phase1-reply-lost-no-retry",
        "timers-liveness", "liveness", "easy",
        "A candidate never retransmits a prepare, and waits for the promises for ever.",
        "omnipaxos PR#85 (#68)";
    CatchupSourceNeverRotates = "catchup-source-never-rotates",
        "timers-liveness", "liveness", "easy",
        "A lagging replica keeps asking the same peer for catch-up, even if that peer never \
         replies.",
        "Iggy PR#4073";
    WindowSlotLeak = "window-slot-leak",
        "timers-liveness", "liveness", "hard",
        "Each time that a leader steps down, its window shrinks by the number of proposals in \
         flight.",
        "atomix PR#466 class; synthetic form";
    DuelingFixedTimeout = "dueling-fixed-timeout",
        "timers-liveness", "liveness", "medium",
        "The election timeout is fixed, without randomness or backoff.",
        "openraft PR#1838 class; synthetic form";
    RetransmitToFirstLaggard = "retransmit-to-first-laggard",
        "timers-liveness", "liveness", "medium",
        "An accept is retransmitted only to the first peer that has not acknowledged it.",
        "omnipaxos PR#85 class; synthetic form";
    OverdueIsLost = "overdue-is-lost",
        "timers-liveness", "liveness", "medium",
        "Every overdue accept is retransmitted, even if it is only queued on a saturated link.",
        "past bug of this engine; congestion collapse, RFC 896";
    SilentUntilSynced = "silent-until-synced",
        "timers-liveness", "liveness", "hard",
        "A follower that receives accepts but no heartbeats sends no reply until its accepts are \
         durable, so the leader thinks that it has lost its quorum.",
        "past bug of this engine";
    WindowLimitOffByConfig = "window-limit-off-by-config",
        "reconfiguration", "safety-agreement", "hard",
        "The leader keeps proposing commands behind its undecided stop.",
        "SMART; the alpha rule of Reconfiguring a State Machine; synthetic form";
    RecoveredStopIgnored = "recovered-stop-ignored",
        "reconfiguration", "safety-agreement", "medium",
        "A new leader proposes a recovered stop again, but also proposes commands behind it.",
        "Stoppable Paxos, condition E5; synthetic form";
    ConfigBeforeOwnBallotEntry = "config-before-own-ballot-entry",
        "reconfiguration", "safety-agreement", "very hard",
        "A new leader completes an earlier leader's change although a later slot has an accept at \
         a higher ballot, which makes that stop void.",
        "Ongaro, raft-dev 2015, single-server membership bug";
    SecondConfigBeforeFirstCommits = "second-config-before-first-commits",
        "reconfiguration", "safety-agreement", "medium",
        "The leader proposes a second membership change while the first is undecided.",
        "redpanda PR#17675; raft-dev 2015";
    AlphaWindowIgnored = "alpha-window-ignored",
        "reconfiguration", "safety-agreement", "hard",
        "The leader counts a quorum of the new voters as soon as it proposes the change, also for \
         the slots that are in flight.",
        "Lamport's alpha rule; SMART; synthetic form";
    QuorumOverUnion = "quorum-over-union",
        "reconfiguration", "safety-agreement", "medium",
        "While a change is undecided, the leader counts a majority of the old and the new voters \
         together.",
        "async-raft #62; CCF, NSDI '25";
    ConfigAppliedLate = "config-applied-late",
        "reconfiguration", "safety-agreement", "hard",
        "A candidate counts promises by the voters of the previous membership.",
        "etcd #7280";
    RemovedLeaderCountsItself = "removed-leader-counts-itself",
        "reconfiguration", "safety-agreement", "medium",
        "A leader that has removed itself continues to lead, and counts its own accepts.",
        "camunda PR#15232; RedisLabs/raft PR#13";
    LearnerCountsInQuorum = "learner-counts-in-quorum",
        "reconfiguration", "safety-agreement", "easy",
        "The promises and acknowledgements of learners count towards a quorum.",
        "synthetic (cf. the non-voters of CCF and hashicorp/raft)";
    ReaddedIdReusesProgress = "readded-id-reuses-progress",
        "reconfiguration", "durability-loss", "hard",
        "A new member with a blank disk acts as the voter that had the same node id.",
        "cockroach #3896 class";
    UninitializedMemberForgetsPromise = "uninitialized-member-forgets-promise",
        "reconfiguration", "safety-agreement", "very hard",
        "A new member keeps its promise only in memory until a snapshot has compacted its log.",
        "tikv #8381; cockroach #95513";
    OldConfigMessageAccepted = "old-config-message-accepted",
        "reconfiguration", "safety-agreement", "medium",
        "A replica answers a prepare or an accept without checking to which membership its ballot \
         belongs.",
        "openraft #1892; synthetic form";
    EraJoinedBeforeDurable = "era-joined-before-durable",
        "reconfiguration", "durability-loss", "medium",
        "A member promises and accepts in a new membership before its log durably shows that the \
         change is chosen.",
        "synthetic";
    SnapshotOmitsConfig = "snapshot-omits-config",
        "reconfiguration", "safety-agreement", "medium",
        "A snapshot that is taken soon after a membership change holds the previous membership.",
        "dragonboat, matrixone PR#23281";
    SnapshotKeepsPhantomConfig = "snapshot-keeps-phantom-config",
        "reconfiguration", "safety-agreement", "very hard",
        "A replica that installs a snapshot keeps its own membership instead of the snapshot's.",
        "openraft #1808; scylladb #9551";
    ConfigEpochFromSnapshotIndex = "config-epoch-from-snapshot-index",
        "reconfiguration", "safety-agreement", "very hard",
        "A replica that installs a snapshot takes the snapshot's slot as the epoch of its \
         membership.",
        "dragonboat, matrixone #24966";
    RemovedLeaderLeavesSilently = "removed-leader-leaves-silently",
        "reconfiguration", "liveness", "medium",
        "A leader that has applied its own removal stops at once, before another replica has \
         learned of the change.",
        "scylladb #10618; sofa-jraft #940";
    DecidedStopsignNotResent = "decided-stopsign-not-resent",
        "reconfiguration", "liveness", "easy",
        "A replica announces a new membership only once, and never retransmits the announcement.",
        "omnipaxos #68, PR#85, PR#101";
    RemovedNodeKeepsCampaigning = "removed-node-keeps-campaigning",
        "reconfiguration", "liveness", "medium",
        "A removed replica keeps campaigning, and the members promise its ballots.",
        "LogCabin #56; hashicorp/raft #524";
    ReformattedFounderAdmitted = "reformatted-founder-admitted",
        "reconfiguration", "safety-agreement", "medium",
        "Replicas take the messages of a founder whose disk was formatted again.",
        "Michael et al., DISC '17; synthetic form";
    RaiseIgnoresOldMembers = "raise-ignores-old-members",
        "reconfiguration", "liveness", "easy",
        "The leader raises the cluster version although a member runs an older build.",
        "synthetic";
    CorruptPromiseIsFreshStart = "corrupt-promise-is-fresh-start",
        "corruption-handling", "safety-agreement", "medium",
        "If no copy of the promise is intact, the replica starts as if it had never promised.",
        "Chandra et al., PODC '07; atlasdb #1508";
    BitrotTailTakenAsTorn = "bitrot-tail-taken-as-torn",
        "corruption-handling", "safety-agreement", "hard",
        "Recovery treats corruption in the last log write as a torn write, and truncates it.",
        "Alagappan et al., FAST '18";
    FrameChecksumUnverified = "frame-checksum-unverified",
        "corruption-handling", "safety-agreement", "medium",
        "The checksum of a catch-up reply is not verified.",
        "Apache Iggy PR#3824";
    RedundantCopiesOneWrite = "redundant-copies-one-write",
        "corruption-handling", "panic", "medium",
        "The promise is stored in a single copy, so a single disk fault destroys it.",
        "TigerBeetle's superblock copies; synthetic form";
    FaultyEntrySaysAbsent = "faulty-entry-says-absent",
        "corruption-handling", "safety-agreement", "medium",
        "Recovery skips a corrupt log write and continues after it, so its accepts are reported \
         as never made.",
        "Alagappan et al., FAST '18; TigerBeetle PR#618";
    OverruledVotesAreLeft = "overruled-votes-are-left",
        "corruption-handling", "safety-agreement", "hard",
        "Repair trusts the accepts that survive in a corrupt log, although a lost record may have \
         superseded them.",
        "synthetic (cf. Alagappan et al., FAST '18)";
    OpenVotesGoWithTheLog = "open-votes-go-with-the-log",
        "corruption-handling", "durability-loss", "hard",
        "Repair does not copy the surviving uncommitted accepts from a corrupt log to the log \
         that replaces it.",
        "synthetic (repair by deletion)";
    AmnesiacRejoinsAsVoter = "amnesiac-rejoins-as-voter",
        "corruption-handling", "safety-agreement", "medium",
        "A replica that has lost its disk starts as if it had never run, and rejoins quorums.",
        "Michael et al., DISC '17; Chandra et al., PODC '07; atlasdb #1504";
    RepairFromUndecidedCopy = "repair-from-undecided-copy",
        "corruption-handling", "safety-agreement", "medium",
        "A catch-up reply continues past the commit index with values that are only accepted, and \
         presents them as chosen.",
        "Alagappan et al., FAST '18 (protocol-unaware repair)";
    CorruptEntryForwarded = "corrupt-entry-forwarded",
        "corruption-handling", "safety-agreement", "medium",
        "The checksum of a log sector is not verified, so a corrupt value is treated as accepted \
         and passed to peers.",
        "Ganesan et al., FAST '17 (corruption propagation)";
    CommitAssertOnRegressedPeer = "commit-assert-on-regressed-peer",
        "corruption-handling", "panic", "easy",
        "A restarted replica panics if the leader's commit index is beyond the end of its log.",
        "etcd #10166; Iggy PR#3092";
    PmemNoFenceBeforeSwitch = "pmem-no-fence-before-switch",
        "persistent-memory", "durability-loss", "medium",
        "The switch is stored without waiting for a fence after the batch that it commits.",
        "Liu et al., PMTest, ASPLOS '19 (missing ordering); synthetic form";
    PmemUnalignedSwitch = "pmem-unaligned-switch",
        "persistent-memory", "durability-loss", "medium",
        "The switch straddles two 8-byte words, so a power loss can tear it.",
        "synthetic (failure atomicity ends at an aligned word)";
    PmemStaleLapAccepted = "pmem-stale-lap-accepted",
        "persistent-memory", "durability-loss", "medium",
        "Recovery continues past the ring's end while checksums are valid, and so replays batches \
         of an earlier lap.",
        "synthetic (reused log space)";
    PmemNoPayloadChecksum = "pmem-no-payload-checksum",
        "persistent-memory", "safety-agreement", "medium",
        "Recovery verifies the position and length of a batch, but not its records.",
        "Ganesan et al., FAST '17 (corruption propagation); synthetic form";
    PmemFlushOneLineShort = "pmem-flush-one-line-short",
        "persistent-memory", "durability-loss", "medium",
        "The flush of a batch of several cache lines omits the last line.",
        "Liu et al., PMTest, ASPLOS '19 (missing write-back); synthetic form";
    PmemAckBeforeSwitchFence = "pmem-ack-before-switch-fence",
        "persistent-memory", "durability-loss", "easy",
        "A batch is acknowledged when its switch is stored, before the fence after the switch.",
        "synthetic (visible but not durable)";
    PmemHeaderOverwrittenInPlace = "pmem-header-overwritten-in-place",
        "persistent-memory", "durability-loss", "medium",
        "A new header is stored over the active one instead of into the other slot.",
        "synthetic (torn multi-word update)";
    PmemBootTrustsUnfencedSwitch = "pmem-boot-trusts-unfenced-switch",
        "persistent-memory", "durability-loss", "hard",
        "A boot does not fence the switch that it has read before it overwrites the other header.",
        "Liu et al., XFDetector, ASPLOS '20 (cross-failure race); synthetic form";
    PmemCorruptionTakenForTornTail = "pmem-corruption-taken-for-torn-tail",
        "persistent-memory", "durability-loss", "medium",
        "Recovery ends the log at a corrupt batch, although the switch shows that it was committed.",
        "Alagappan et al., FAST '18 (truncation); synthetic form";
    LogTakesSnapshotSpace = "log-takes-snapshot-space",
        "snapshot-truncation-transfer", "liveness", "medium",
        "The log grows into the part of the disk budget that the next snapshot needs.",
        "past bug of this engine";
    BudgetOmitsHeaders = "budget-omits-headers",
        "wal-fsync-recovery", "resource-leak", "easy",
        "The node does not count file headers and promises against the disk budget.",
        "synthetic (incomplete accounting)";
    RereadLogAlwaysTrusted = "reread-log-always-trusted",
        "corruption-handling", "durability-loss", "hard",
        "When one unreadable file of a log becomes readable, a repair takes the whole log for \
         recovered.",
        "synthetic (written from the engine's source alone)";
    CommitCoversUnloggedValues = "commit-covers-unlogged-values",
        "wal-fsync-recovery", "durability-loss", "hard",
        "The commit index is logged although values below it are only in memory until the next \
         snapshot.",
        "synthetic (written from the engine's source alone)";
    StalenessNoDriftMargin = "staleness-no-drift-margin",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A replica measures the staleness bound of a read on its own clock, without a margin for \
         drift.",
        "synthetic (written from the engine's source alone)";
    PmemCorruptSwitchTakesFirstHeader = "pmem-corrupt-switch-takes-first-header",
        "persistent-memory", "safety-agreement", "hard",
        "If the switch is corrupt, recovery takes the first header instead of the later one.",
        "synthetic (written from the engine's source alone)";
    StopSkipsHandover = "stop-skips-handover",
        "leader-election-leases", "liveness", "easy",
        "A leader that is asked to stop exits before its successor has taken over.",
        "synthetic (the transfer of Raft thesis 3.10 is not awaited)";
    StopWaitsForEver = "stop-waits-for-ever",
        "leader-election-leases", "liveness", "easy",
        "A leader that is asked to stop waits for its successor without a timeout.",
        "synthetic (an unbounded wait)";
}
