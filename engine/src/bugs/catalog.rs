//! The list of injected bugs. Each entry has the fields of a [`Card`], in order.

use super::Card;

bugs! {
    AcceptBelowPromise = "accept-below-promise",
        "acceptor", "safety-agreement", "easy",
        "An accept of a deposed ballot is voted for and acknowledged.",
        "synthetic (canonical Paxos mutant)";
    AcceptDoesNotRaisePromise = "accept-does-not-raise-promise",
        "acceptor", "safety-agreement", "hard",
        "A vote at a ballot above the promise leaves the promise as it was.",
        "Brooker 'The Bug in Paxos Made Simple'; Cassandra PR#1327 / CASSANDRA-17162 (claimed, \
         ruled not a bug there)";
    PromiseReportsPromisedAsAccepted = "promise-reports-promised-as-accepted",
        "acceptor", "safety-agreement", "hard",
        "A promise reports each vote at the promised ballot instead of the ballot that it was \
         cast at.",
        "VR Revisited log-view rule (view != last normal view); synthetic form";
    PromiseBeforeFsync = "promise-before-fsync",
        "acceptor", "safety-agreement", "medium",
        "A promise is answered when its first copy is written, before any sync.",
        "NodeDB #161; Raft's persist-before-reply rule";
    PromiseForgottenAtRestart = "promise-forgotten-at-restart",
        "acceptor", "safety-agreement", "medium",
        "After a restart a node is bound by its votes alone, and not by what it promised since.",
        "Lamport, Paxos Made Simple, section 2.5; synthetic form";
    AcceptedBeforeFsync = "accepted-before-fsync",
        "acceptor", "durability-loss", "medium",
        "A vote is acknowledged when its record is written, before the sync.",
        "tikv #994; etcd #10166";
    AcceptComparesRoundOnly = "accept-compares-round-only",
        "acceptor", "safety-agreement", "hard",
        "An accept of the promised round is voted for, though its node is the lower one.",
        "synthetic (ballots compared as bare rounds); cf. orakl PR#2287";
    EqualPrepareRefused = "equal-prepare-refused",
        "acceptor", "liveness", "medium",
        "A prepare that comes again is refused, so a lost promise is lost, and there is no second \
         page.",
        "willemt/raft PR#116; phxpaxos #34";
    PromiseOmitsVotesInFlight = "promise-omits-votes-in-flight",
        "acceptor", "safety-agreement", "hard",
        "A promise reports durable votes alone; those on their way to the disk are acknowledged \
         after it.",
        "etcd/raft unstable-log rule; synthetic form";
    ResentAcceptAckedAtOnce = "resent-accept-acked-at-once",
        "acceptor", "durability-loss", "medium",
        "An accept that comes again is acknowledged though the vote is still on its way to the \
         disk.",
        "d-engine PR#447 class; synthetic form";
    PromiseRaisesOneCopy = "promise-raises-one-copy",
        "acceptor", "safety-agreement", "medium",
        "A raised promise is written to its first copy alone; the second keeps that of the boot.",
        "TigerBeetle's superblock copies; synthetic form";
    Phase1PicksArbitraryValue = "phase1-picks-arbitrary-value",
        "phase1-recovery", "safety-agreement", "medium",
        "Phase 1 keeps the first vote that is reported for a slot, not the highest.",
        "synthetic (canonical Paxos mutant)";
    Phase1FillsHolesFromOwnLog = "phase1-fills-holes-from-own-log",
        "phase1-recovery", "safety-agreement", "medium",
        "A new leader fills slots that are missing from its own log with no-ops, whatever the \
         promises report.",
        "Apache Iggy PR#3824 (view change discarded committed ops)";
    NextSlotFromOwnLog = "next-slot-from-own-log",
        "phase1-recovery", "safety-agreement", "easy",
        "A new leader goes on after its own last slot, not after the last one that the promises \
         report.",
        "OCons PR#21 / Iggy PR#3824 class";
    PromisePageTruncatedSilently = "promise-page-truncated-silently",
        "phase1-recovery", "safety-agreement", "medium",
        "The first page of a promise counts as all of it.",
        "OCons PR#21 (partial log merge); synthetic form";
    SkipPhase1IfWasLeader = "skip-phase1-if-was-leader",
        "phase1-recovery", "safety-agreement", "medium",
        "A node that has led before goes straight to phase 2 with a higher ballot.",
        "synthetic (unsound stable-leader optimization)";
    OvertakenCandidateProposesAnew = "overtaken-candidate-proposes-anew",
        "phase1-recovery", "safety-agreement", "hard",
        "A new leader forgets what it learned since its campaign, and proposes anew in slots that \
         are chosen above its ballot.",
        "Synod itself, until 2026-11-30; found by `synod-explore`";
    PromiseCountedTwice = "promise-counted-twice",
        "phase1-recovery", "safety-agreement", "easy",
        "Promises are counted as messages, so a duplicate makes a quorum.",
        "SandTable Xraft election_safety class";
    RetryTimerBumpsBallot = "retry-timer-bumps-ballot",
        "phase1-recovery", "safety-agreement", "medium",
        "A leader that is refused raises its ballot and goes on without phase 1.",
        "synthetic";
    BallotReuseAfterRestart = "ballot-reuse-after-restart",
        "phase1-recovery", "safety-agreement", "hard",
        "A node that comes back campaigns again at the ballot of its own that it promised last.",
        "phxpaxos #145 (hazard as reported)";
    RecoveredValueKeepsOldBallot = "recovered-value-keeps-old-ballot",
        "phase1-recovery", "safety-agreement", "hard",
        "A value that a quorum of promises reports counts as chosen, at whatever ballots it was \
         voted for.",
        "LogCabin #44; canonical/raft #220; PySyncObj #169 (SandTable)";
    TruncatedPrefixReadAsEmpty = "truncated-prefix-read-as-empty",
        "phase1-recovery", "safety-agreement", "medium",
        "A promise says nothing of slots whose votes are forgotten because they are chosen.",
        "synthetic (cf. ArangoDB PR#3413)";
    Phase1RanksByBallotAlone = "phase1-ranks-by-ballot-alone",
        "phase1-recovery", "safety-agreement", "medium",
        "A value that is reported as chosen counts as a vote of the lowest ballot.",
        "synthetic";
    Phase1SkipsHeardPrefix = "phase1-skips-heard-prefix",
        "phase1-recovery", "liveness", "hard",
        "A candidate asks for votes only beyond what it has heard to be chosen, and perhaps nobody \
         alive knows what was.",
        "TigerBeetle PR#561 class; synthetic form";
    PagesSkipWhatIsFetched = "pages-skip-what-is-fetched",
        "phase1-recovery", "safety-agreement", "hard",
        "The next page of a promise is asked for behind what catch-up is still to bring.",
        "synthetic (phase 1 beside catch-up)";
    CandidateSkipsOwnVotes = "candidate-skips-own-votes",
        "phase1-recovery", "safety-agreement", "medium",
        "A candidate counts its own promise but not its own votes.",
        "synthetic";
    PromiseOfEarlierCampaignCounts = "promise-of-earlier-campaign-counts",
        "phase1-recovery", "safety-agreement", "hard",
        "A late promise of an earlier campaign counts for the present one.",
        "little-raft #44; eatonphil/raft-rs #3";
    PromisePageSkipsBoundary = "promise-page-skips-boundary",
        "phase1-recovery", "safety-agreement", "medium",
        "The vote that did not fit on a page is not on the next one either.",
        "synthetic";
    TakeoverLeavesHoles = "takeover-leaves-holes",
        "phase1-recovery", "liveness", "medium",
        "A new leader proposes what was reported and leaves the holes between.",
        "synthetic (Paxos Made Simple, section 3)";
    HalfIsAQuorum = "half-is-a-quorum",
        "phase1-recovery", "safety-agreement", "easy",
        "In a cluster of an even number of nodes half of them decide.",
        "synthetic (canonical)";
    AcceptAckCountedTwice = "accept-ack-counted-twice",
        "phase2-pipelining", "safety-agreement", "easy",
        "Votes are counted as messages, so a duplicate makes a quorum.",
        "synthetic (canonical)";
    AckBallotUnchecked = "ack-ballot-unchecked",
        "phase2-pipelining", "safety-agreement", "medium",
        "A vote of an older ballot counts for the present one.",
        "MyPaxos #18 class; synthetic form";
    CommitOnNack = "commit-on-nack",
        "phase2-pipelining", "safety-agreement", "medium",
        "A refusal counts as a vote for whatever is on its way.",
        "CCF, NSDI '25 (commit advances on a refused append)";
    GappedAcceptCumulativeAck = "gapped-accept-cumulative-ack",
        "phase2-pipelining", "durability-loss", "medium",
        "An acknowledgement of a slot also acknowledges the slots before it that are missing.",
        "Oxia PR#1239";
    CommitOverHole = "commit-over-hole",
        "phase2-pipelining", "safety-agreement", "easy",
        "A chosen slot is applied though one before it is not chosen.",
        "Iggy PR#4073 (contiguous commit rule)";
    CommitAppliesStaleBallotEntry = "commit-applies-stale-ballot-entry",
        "phase2-pipelining", "safety-agreement", "medium",
        "What is below the commit point is applied whatever ballot it was voted for at.",
        "Apache Iggy PR#4191 (seed 144); cockroach #122690";
    LeaderSelfAckBeforeFsync = "leader-self-ack-before-fsync",
        "phase2-pipelining", "durability-loss", "medium",
        "The leader counts its own vote when it proposes, not when it is durable.",
        "etcd #14370 (single node loses a write); TigerBeetle PR#861";
    BatchAckedAfterFirstRecord = "batch-acked-after-first-record",
        "phase2-pipelining", "durability-loss", "medium",
        "A group of several sectors is acknowledged when the first of them is synced.",
        "synthetic";
    TalliesSurviveElection = "tallies-survive-election",
        "phase2-pipelining", "safety-agreement", "hard",
        "A leader that is elected again goes on counting the votes of its earlier ballot.",
        "copycat #29 (matchIndex not reset)";
    AckRunFillsGaps = "ack-run-fills-gaps",
        "phase2-pipelining", "safety-agreement", "medium",
        "An acknowledgement of several slots counts for those between them too.",
        "synthetic; cf. Oxia PR#1239";
    CommitIndexRegresses = "commit-index-regresses",
        "phase2-pipelining", "safety-linearizability", "easy",
        "A follower takes a leader's commit point for its own, though it knows more to be chosen.",
        "PySyncObj #166 (SandTable)";
    CommitBoundInclusive = "commit-bound-inclusive",
        "phase2-pipelining", "safety-agreement", "easy",
        "A follower takes the first slot that is not known to be chosen for chosen.",
        "scylladb #9965 class; synthetic form";
    OverruledLeaderGoesOn = "overruled-leader-goes-on",
        "phase2-pipelining", "safety-agreement", "hard",
        "A leader that learns that another value was chosen in a slot of its own goes on leading.",
        "Synod itself (`scenarios/regressions/deposed-leader-commits.toml`)";
    AcceptInChosenSlotAcked = "accept-in-chosen-slot-acked",
        "phase2-pipelining", "safety-agreement", "medium",
        "An accept in a slot that is known to be chosen is acknowledged, whatever its ballot and \
         value.",
        "TigerBeetle PR#751 gone wrong; synthetic form";
    CommitPointOverHole = "commit-point-over-hole",
        "phase2-pipelining", "safety-agreement", "medium",
        "A leader's heartbeats say that all is chosen up to the last chosen slot, holes included.",
        "synthetic; cf. Iggy PR#4073";
    LearnedSlotKeepsItsPlace = "learned-slot-keeps-its-place",
        "phase2-pipelining", "liveness", "medium",
        "A slot that the leader learns from a peer keeps its place in the window.",
        "atomix PR#466 class; synthetic form";
    BatchDropsOverflow = "batch-drops-overflow",
        "phase2-pipelining", "liveness", "medium",
        "The command that does not fit into a batch any more is lost, and its retries are thought \
         under way.",
        "synthetic";
    NoQuorumCheckPartialPartition = "no-quorum-check-partial-partition",
        "leader-election-leases", "liveness", "medium",
        "A leader that no quorum answers never steps down.",
        "Cloudflare/etcd 2020 outage; Omni-Paxos quorum-loss scenario";
    DeafCandidateDeposesForever = "deaf-candidate-deposes-forever",
        "leader-election-leases", "liveness", "medium",
        "A node that hears no leader campaigns without asking whether it could win.",
        "TigerBeetle 'Simulation Testing for Liveness' 2023";
    ConstrainedElectionRefused = "constrained-election-refused",
        "leader-election-leases", "liveness", "hard",
        "A replica that knows more to be chosen than a candidate does not promise.",
        "Omni-Paxos constrained-election scenario";
    RefusalTeachesNoBallot = "refusal-teaches-no-ballot",
        "leader-election-leases", "liveness", "hard",
        "A candidate learns no ballot from who refuses it or canvasses, and may ask too low for \
         ever.",
        "synthetic; cf. nats-server PR#5021";
    HeartbeatComparesRoundOnly = "heartbeat-compares-round-only",
        "leader-election-leases", "safety-linearizability", "hard",
        "A heartbeat of the promised round is answered, though its node is the lower one.",
        "synthetic; cf. orakl PR#2287";
    ReplyBeforeQuorum = "reply-before-quorum",
        "learner-apply", "safety-linearizability", "easy",
        "The second vote makes a slot chosen, whatever the quorum.",
        "synthetic (canonical); Jepsen redis-raft class";
    LearnedValueOnlyInMemory = "learned-value-only-in-memory",
        "learner-apply", "safety-agreement", "hard",
        "A learned value that replaces a conflicting vote is not logged.",
        "TigerBeetle PR#2711 (wrong header kept); openraft PR#559/561";
    NoopConsumesReply = "noop-consumes-reply",
        "learner-apply", "safety-linearizability", "medium",
        "Applying a no-op answers whoever has waited longest.",
        "synthetic (cf. ClickHouse Keeper PR#114401)";
    HashOrderLeaks = "hash-order-leaks",
        "learner-apply", "safety-agreement", "easy",
        "The commands of a batch are applied in an order of the replica's own.",
        "cockroach #7353 class; Jepsen VoltDB (determinism)";
    HintFromHeardCommitPoint = "hint-from-heard-commit-point",
        "learner-apply", "safety-agreement", "hard",
        "The log notes as chosen what was only heard to be, and recovery believes its votes there.",
        "camunda PR#30354 class; synthetic form";
    ReplayKeepsFirstRecord = "replay-keeps-first-record",
        "learner-apply", "safety-agreement", "medium",
        "Of several records of a chosen slot recovery takes the first, not the latest.",
        "TigerBeetle PR#2711 class; synthetic form";
    CommitRedeliveryReapplies = "commit-redelivery-reapplies",
        "learner-apply", "safety-linearizability", "easy",
        "A commit point that is heard of again has its last slot applied again.",
        "shaj13/raft #27 class; synthetic form";
    LateCatchUpReplyShifted = "late-catch-up-reply-shifted",
        "learner-apply", "safety-agreement", "hard",
        "A catch-up reply that is late in part is taken to begin where this replica is by now.",
        "synthetic";
    FsyncErrorIgnored = "fsync-error-ignored",
        "wal-fsync-recovery", "durability-loss", "easy",
        "A failed sync of the log counts as a success.",
        "Rebello et al., ATC '20; cockroach #37102";
    FsyncRetryTrusted = "fsync-retry-trusted",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A failed sync is tried again on the same file, and the second answer is trusted.",
        "Rebello et al., ATC '20; rostam #94; raft-engine #131";
    WriteAfterFailedFsyncAcked = "write-after-failed-fsync-acked",
        "wal-fsync-recovery", "durability-loss", "medium",
        "After a failed sync the log goes on behind the lost group, and recovery stops at the gap.",
        "cockroach #37102";
    TornTailNotTruncated = "torn-tail-not-truncated",
        "wal-fsync-recovery", "durability-loss", "medium",
        "Recovery stops at a torn group but does not cut it; what is appended later lies behind \
         it and is not read again.",
        "amelie #17; turbokv #8";
    MidlogCorruptionIsTail = "midlog-corruption-is-tail",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A damaged sector in the middle of the log is taken for its end.",
        "Alagappan et al., FAST '18; pebble #453";
    NoDirectoryFsync = "no-directory-fsync",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A new segment is used before the directory that names it is synced.",
        "Pillai et al., OSDI '14; raft-engine #131";
    HardstateFileUnsynced = "hardstate-file-unsynced",
        "wal-fsync-recovery", "safety-agreement", "medium",
        "A raised promise is written to its files, which are not synced.",
        "Pillai et al., OSDI '14; synthetic form";
    ReplayStopsBeforeLastSegment = "replay-stops-before-last-segment",
        "wal-fsync-recovery", "durability-loss", "hard",
        "A torn group at a segment's end makes recovery ignore the segments after it.",
        "acoustid-index PR#157";
    ZeroedRecordValid = "zeroed-record-valid",
        "wal-fsync-recovery", "safety-agreement", "medium",
        "Sectors of a group that were never written are read as zeros, and what decodes counts.",
        "mysticeti #219 (parsing rule); synthetic form";
    SecondRescueForgetsGroup = "second-rescue-forgets-group",
        "wal-fsync-recovery", "durability-loss", "hard",
        "What a failed sync left is carried into a new file at the first attempt alone.",
        "raft-engine #131 class; synthetic form";
    SyncCoversWhatCameLater = "sync-covers-what-came-later",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A sync counts for the records too that came while it was under way.",
        "milvus talon #428 (rule); synthetic form";
    RecoveredTailNotRewritten = "recovered-tail-not-rewritten",
        "wal-fsync-recovery", "durability-loss", "hard",
        "What recovery finds above the watermark counts but is not written again, and the next \
         boot voids it.",
        "Rebello et al., ATC '20; synthetic form";
    GroupsShareABlock = "groups-share-a-block",
        "wal-fsync-recovery", "durability-loss", "medium",
        "A group of the log is written beside a synced one, into the same block of the disk: a power loss \
         at that takes both.",
        "SQLite, Powersafe Overwrite; synthetic form";
    PromisePairUnnamed = "promise-pair-unnamed",
        "wal-fsync-recovery", "durability-loss", "hard",
        "The old pair of promise files is removed before the names of the new one are durable.",
        "Pillai et al., OSDI '14; synthetic form";
    DedupInLeaderMemory = "dedup-in-leader-memory",
        "client-sessions-reads", "safety-linearizability", "easy",
        "Only the leader that executed a request knows that it did.",
        "synthetic; RaftOS #2";
    DedupAtProposeOnly = "dedup-at-propose-only",
        "client-sessions-reads", "safety-linearizability", "medium",
        "Duplicates are filtered when proposed, not when applied.",
        "RaftOS #2 (doubled entries)";
    SeqSkipCountsAsDup = "seq-skip-counts-as-dup",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A request below the highest executed one counts as executed.",
        "atomix PR#466 neighbourhood; synthetic form";
    CachedReplyOfWrongSeq = "cached-reply-of-wrong-seq",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A retry of an older request gets the newest one's reply.",
        "synthetic";
    EvictionOrderNondeterministic = "eviction-order-nondeterministic",
        "client-sessions-reads", "safety-agreement", "medium",
        "Which session is evicted depends on the memory of the replica.",
        "Iggy PR#3023 (deterministic eviction rule); synthetic form";
    ReadBeforeRecoveryCommits = "read-before-recovery-commits",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A new leader serves reads before what phase 1 reported is chosen and applied.",
        "etcd #7331; tikv #9208/PR#9239";
    ReadIgnoresApplyLag = "read-ignores-apply-lag",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A confirmed read does not wait for what it must see to be applied.",
        "tikv / etcd ReadIndex rules; synthetic form";
    ReadIndexAfterConfirm = "read-index-after-confirm",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A read joins a confirmation round that began before it.",
        "etcd #20418 / PR#21399";
    DefiniteFailOnStepdown = "definite-fail-on-stepdown",
        "client-sessions-reads", "safety-linearizability", "easy",
        "A deposed leader refuses requests that are on their way.",
        "consul #2893; Jepsen Redis-Raft (aborted reads)";
    SessionExpiryByLocalClock = "session-expiry-by-local-clock",
        "client-sessions-reads", "safety-agreement", "medium",
        "A session expires by the replica's own clock.",
        "Raft thesis 6.3; copycat #232";
    ReplyForgottenOneTooEarly = "reply-forgotten-one-too-early",
        "client-sessions-reads", "safety-linearizability", "medium",
        "The reply of the first request that is not acknowledged is forgotten too, and a retry \
         executed.",
        "synthetic";
    ForgottenRequestRunsAgain = "forgotten-request-runs-again",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A late copy of a request whose reply was acknowledged is executed again.",
        "RaftOS #2 class; synthetic form";
    EvictedSessionReopened = "evicted-session-reopened",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A request of a session that was evicted opens it again, empty.",
        "copycat PR#134";
    OneNonceOneSession = "one-nonce-one-session",
        "client-sessions-reads", "safety-linearizability", "medium",
        "Whoever waits with the nonce of a registration gets its session, whoever asked for it.",
        "Synod itself, until 2026-12-18; found in the mix once clients chose the same nonces";
    UnusedSessionEvicted = "unused-session-evicted",
        "client-sessions-reads", "liveness", "medium",
        "A registration closes a session that its client had no time to use.",
        "Synod itself, until 2026-12-22; found by one seed of 40,000 in the mix";
    HungDiskKeepsLeader = "hung-disk-keeps-leader",
        "leader-election-leases", "liveness", "medium",
        "A leader whose disk answers no more goes on leading, since its followers hear it.",
        "hashicorp/raft#503";
    AnswerOfAnyLeadership = "answer-of-any-leadership",
        "client-sessions-reads", "safety-linearizability", "hard",
        "The answer to a heartbeat of an earlier leadership counts for the present one.",
        "synthetic (model-written without knowledge of the checks)";
    LeaderTakesNoSnapshots = "leader-takes-no-snapshots",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A leader leaves snapshots to its followers, and its log grows for as long as it leads.",
        "synthetic (model-written without knowledge of the checks)";
    QuestionsPileUp = "questions-pile-up",
        "learner-apply", "liveness", "medium",
        "Who lags asks again at the same pace however slow answers are, and once more for each copy of one.",
        "past bug of this engine";
    HungWitnessCounts = "hung-witness-counts",
        "leader-election-leases", "liveness", "medium",
        "A follower whose disk answers no more tells its leader that it is there, and keeps it in office.",
        "past bug of this engine";
    TruncateBeforeSnapshotDurable = "truncate-before-snapshot-durable",
        "wal-fsync-recovery", "durability-loss", "medium",
        "The log is cut as soon as a snapshot is written, before it is synced.",
        "ALICE (OSDI '14) class; camunda PR#4451 neighbourhood";
    SnapshotPartsMixed = "snapshot-parts-mixed",
        "learner-apply", "safety-agreement", "hard",
        "Parts of two snapshots are joined, and nobody looks at the checksum of the whole.",
        "synthetic (cf. raft-rs snapshot chunks)";
    ForgottenSlotsAreEmpty = "forgotten-slots-are-empty",
        "phase1-recovery", "safety-agreement", "medium",
        "A promise is given for slots that were forgotten behind a snapshot, as if nobody had voted there.",
        "synthetic (cf. hashicorp/raft log compaction, Paxos Made Live section 5.2)";
    SnapshotOmitsSessions = "snapshot-omits-sessions",
        "client-sessions-reads", "safety-linearizability", "medium",
        "A snapshot has the sessions without their replies, so a retry runs again.",
        "Raft thesis 6.3; synthetic form";
    LogCutThroughOpenVotes = "log-cut-through-open-votes",
        "wal-fsync-recovery", "durability-loss", "medium",
        "The log is cut behind a snapshot though votes for later slots lie before the cut.",
        "synthetic (cf. phxpaxos checkpoint deletion)";
    AcceptIntoTruncatedSlot = "accept-into-truncated-slot",
        "phase2-pipelining", "panic", "easy",
        "A late accept for a slot that was forgotten is looked up without a look at the bounds.",
        "etcd #1811; RedisLabs/raft #49 class";
    CorruptSnapshotMeansEmpty = "corrupt-snapshot-means-empty",
        "corruption-handling", "durability-loss", "medium",
        "When no snapshot is whole the node begins with an empty state, and the log that was cut.",
        "NuRaft #185; FAST '17";
    LostVotesAreNone = "lost-votes-are-none",
        "phase1-recovery", "safety-agreement", "medium",
        "A node whose log is damaged votes and promises at once, as if it had never voted.",
        "FAST '18 (Protocol-Aware Recovery), section 2";
    DamagedSegmentGoesFirst = "damaged-segment-goes-first",
        "corruption-handling", "durability-loss", "hard",
        "A segment that scrubbing finds damaged is removed before a snapshot stands for it.",
        "synthetic (repair by deletion)";
    FetchedSnapshotDropped = "fetched-snapshot-dropped",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A snapshot that somebody is fetching is dropped as soon as there are two newer ones.",
        "past bug of this engine";
    SnapshotRestartLoop = "snapshot-restart-loop",
        "snapshot-truncation-transfer", "liveness", "medium",
        "The values that follow a snapshot are forgotten while it is fetched, so it takes another.",
        "synthetic; the loop of hashicorp/raft #212, by another cause";
    ConflictAtSnapshotIndexLoop = "conflict-at-snapshot-index-loop",
        "snapshot-truncation-transfer", "liveness", "hard",
        "A value that waited behind a hole outlives the snapshot that covers it, and holds up all \
         that follows.",
        "hashicorp/raft #697; in the form that it has without log matching";
    StartsWithoutAWord = "starts-without-a-word",
        "snapshot-truncation-transfer", "safety-agreement", "hard",
        "Who starts from a snapshot that its log knows nothing of does not log that.",
        "past bug of this engine";
    ReadNamesItsIndex = "read-names-its-index",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A read says that it does not see slots which it does: it names what it waited for, \
         not what was applied.",
        "synthetic (model-written without knowledge of the checks)";
    ReadyBeforeLogReopens = "ready-before-log-reopens",
        "wal-fsync-recovery", "durability-loss", "hard",
        "A node that comes back answers once its promise is durable, and the tail of its log perhaps is \
         not.",
        "Rebello et al., ATC '20 (what is read after a crash may be in memory alone); synthetic form";
    ChecksumExcludesPosition = "checksum-excludes-position",
        "wal-fsync-recovery", "durability-loss", "hard",
        "A log sector that went to another place counts as if it were at home, and what was there is not missed.",
        "TigerBeetle PR#2677, PR#2711 (misdirected writes)";
    SlowDisksDeposeLeaders = "slow-disks-depose-leaders",
        "timers-liveness", "liveness", "medium",
        "A leader whose disk is slow hands over, though no other disk is faster: nobody leads long enough for a \
         vote to become durable.",
        "synthetic (found by a model in this engine's source)";
    SlowPromiseNotAwaited = "slow-promise-not-awaited",
        "timers-liveness", "liveness", "medium",
        "A candidate begins anew at a higher ballot when its patience ends, however long promises take on their \
         disks.",
        "past bug of this engine";
    ShortLivesPileUp = "short-lives-pile-up",
        "wal-fsync-recovery", "liveness", "medium",
        "Segments of starts that came to no end are kept until one does: the disk may be full before that.",
        "past bug of this engine";
    OverruledVotesPileUp = "overruled-votes-pile-up",
        "snapshot-truncation-transfer", "liveness", "hard",
        "Votes that each ballot casts anew stay in the log until something is chosen: the disk may be full before that.",
        "past bug of this engine";
    AbandonedSnapshotStays = "abandoned-snapshot-stays",
        "snapshot-truncation-transfer", "resource-leak", "medium",
        "The file of a snapshot that failed, or that a newer one replaced, is removed at the next start alone.",
        "synthetic (a disk that fills for nothing)";
    FailedSnapshotDropped = "failed-snapshot-dropped",
        "snapshot-truncation-transfer", "liveness", "medium",
        "A snapshot that could not be written is given up, and whoever waits for it is not told.",
        "synthetic (an error path that ends in silence)";
    LogCutBehindNewest = "log-cut-behind-newest",
        "wal-fsync-recovery", "durability-loss", "medium",
        "Two snapshots are kept, and the log behind the newer one alone.",
        "synthetic (redundancy that is none)";
    GoodReadCancelsRetry = "good-read-cancels-retry",
        "wal-fsync-recovery", "liveness", "medium",
        "While a node boots, a read that goes well ends the wait after which a failed one is repeated.",
        "synthetic (a wait that is forgotten)";
    RepairDeposesNobody = "repair-deposes-nobody",
        "timers-liveness", "liveness", "hard",
        "A node that has lost votes waits for a new leader and asks for none, so under a \
         stable one it never votes again.",
        "synthetic (model-written without knowledge of the checks)";
    RepairEndsOneEarly = "repair-ends-one-early",
        "corruption-handling", "safety-agreement", "hard",
        "A node that lost votes is a witness again when it knows all but the last slot that was reported.",
        "synthetic (an off by one)";
    OldestSessionEvicted = "oldest-session-evicted",
        "client-sessions-reads", "safety-linearizability", "medium",
        "The session that was opened first is evicted, however busy it is, not the one that \
         is idle longest.",
        "synthetic (model-written without knowledge of the checks)";
    UnknownSessionIsGone = "unknown-session-is-gone",
        "client-sessions-reads", "liveness", "medium",
        "A replica that has not applied a registration yet tells the client that its session is gone.",
        "synthetic (model-written without knowledge of the checks)";
    SnapshotForgetsWhoAsked = "snapshot-forgets-who-asked",
        "client-sessions-reads", "safety-agreement", "hard",
        "A snapshot does not say who asked for a session that is not used yet, so a repeated \
         registration opens another one where it was loaded.",
        "synthetic (model-written without knowledge of the checks)";
    IncarnationNotKept = "incarnation-not-kept",
        "client-sessions-reads", "safety-linearizability", "hard",
        "The number of a boot is counted up in memory, and the old one written: all boots have the same.",
        "synthetic (cf. cockroach node liveness epochs)";
    RepairedByTheSameLeader = "repaired-by-the-same-leader",
        "phase1-recovery", "safety-agreement", "hard",
        "A node that has lost votes is repaired by a leader whose quorum may have counted on them.",
        "synthetic (cf. FAST '18)";
    InstallOlderSnapshot = "install-older-snapshot",
        "snapshot-truncation-transfer", "safety-linearizability", "easy",
        "A replica goes on from a snapshot that has become durable though it has applied more since.",
        "redisraft PR#45; RedisLabs/raft #49";
    FuzzySnapshot = "fuzzy-snapshot",
        "snapshot-truncation-transfer", "safety-agreement", "medium",
        "A snapshot is named after the slot at which it was begun, and has the state at its end.",
        "nebula #3710";
    UnfrozenSnapshot = "unfrozen-snapshot",
        "snapshot-truncation-transfer", "safety-agreement", "medium",
        "A snapshot that takes many steps to write is of the state as it goes on, and of no moment.",
        "synthetic (cf. nebula #3710)";
    LeaderBelowTruncationStays = "leader-below-truncation-stays",
        "timers-liveness", "liveness", "medium",
        "A leader that lacks what others know to be chosen neither fetches it nor steps down.",
        "TigerBeetle PR#561";
    CrashMidInstall = "crash-mid-install",
        "snapshot-truncation-transfer", "safety-agreement", "medium",
        "The log says what a fetched snapshot brings to be chosen before the snapshot is durable.",
        "tikv #12618, #12470";
    GapBelowTruncationIgnored = "gap-below-truncation-ignored",
        "snapshot-truncation-transfer", "liveness", "easy",
        "Who asks for slots that were forgotten gets no answer.",
        "camunda PR#4451; hashicorp/raft #212";
    InstallResetsPromise = "install-resets-promise",
        "snapshot-truncation-transfer", "safety-agreement", "hard",
        "Whoever installs a snapshot forgets what it has promised, until the next boot.",
        "synthetic (cf. tikv #8381)";
    RetryThoughtUnderWay = "retry-thought-under-way",
        "client-sessions-reads", "liveness", "hard",
        "A request that was taken in at an earlier leadership of this node is thought under way \
         for ever.",
        "atomix PR#466 (pending command after a change of leader)";
    RefusedCommandStaysQueued = "refused-command-stays-queued",
        "client-sessions-reads", "safety-linearizability", "hard",
        "Commands that are refused at a step-down are proposed when the node leads again.",
        "Jepsen Redis-Raft (aborted reads); d-engine #64";
    BusyRequestStaysOnDesk = "busy-request-stays-on-desk",
        "client-sessions-reads", "liveness", "medium",
        "A request that found the queue full is thought under way when it comes again.",
        "synthetic";
    ReadAcksOfEarlierRound = "read-acks-of-earlier-round",
        "client-sessions-reads", "safety-linearizability", "medium",
        "The answers to earlier confirmation rounds count for later ones.",
        "etcd #20418; d-engine #381";
    ReadConfirmedByOnePeerTwice = "read-confirmed-by-one-peer-twice",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A peer that answers a confirmation round twice counts twice.",
        "synthetic";
    ReadConfirmedByLateAnswer = "read-confirmed-by-late-answer",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A late answer to an earlier confirmation round counts for the present one.",
        "etcd #20418 (heartbeat responses left in flight)";
    ReadLeaseFromAckReceipt = "read-lease-from-ack-receipt",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A leader whom a quorum answered within a follower's patience, counted from when the \
         answers came, confirms no read.",
        "yugabyte #16 (correct rule); sofa-jraft PR#26";
    RecoveredEndOffByOne = "recovered-end-off-by-one",
        "client-sessions-reads", "safety-linearizability", "hard",
        "A new leader serves reads before the last slot that phase 1 reported is chosen.",
        "redisraft PR#22 class; synthetic form";
    ReadsSurviveStepDown = "reads-survive-step-down",
        "client-sessions-reads", "safety-linearizability", "hard",
        "Reads that wait at a step-down are answered when the node leads again, as if they were \
         confirmed.",
        "tikv PR#4688 (pending reads not cleared)";
    NoAcceptRetransmit = "no-accept-retransmit",
        "timers-liveness", "liveness", "easy",
        "Accepts are never sent again.",
        "omnipaxos PR#85";
    BackoffNeverResets = "backoff-never-resets",
        "timers-liveness", "liveness", "medium",
        "The election backoff grows almost without bound, and no leader ends it.",
        "synthetic";
    TimerResetByDeposedLeader = "timer-reset-by-deposed-leader",
        "timers-liveness", "liveness", "hard",
        "A deposed leader does not mind refusals, and its heartbeats calm its followers.",
        "cockroach #142994";
    Phase1ReplyLostNoRetry = "phase1-reply-lost-no-retry",
        "timers-liveness", "liveness", "easy",
        "Prepares are never sent again, and a candidate waits for the promises for ever.",
        "omnipaxos PR#85 (#68)";
    CatchupSourceNeverRotates = "catchup-source-never-rotates",
        "timers-liveness", "liveness", "easy",
        "A lagging replica asks only the peer that it asked first.",
        "Iggy PR#4073";
    WindowSlotLeak = "window-slot-leak",
        "timers-liveness", "liveness", "hard",
        "Places in the window are lost at each step-down.",
        "atomix PR#466 class; synthetic form";
    DuelingFixedTimeout = "dueling-fixed-timeout",
        "timers-liveness", "liveness", "medium",
        "The election timeout is not drawn and does not grow.",
        "openraft PR#1838 class; synthetic form";
    RetransmitToFirstLaggard = "retransmit-to-first-laggard",
        "timers-liveness", "liveness", "medium",
        "An accept is sent again only to the first peer that has not voted.",
        "omnipaxos PR#85 class; synthetic form";
    OverdueIsLost = "overdue-is-lost",
        "timers-liveness", "liveness", "medium",
        "Each value that is overdue is sent again, though it only waits on a link that is full.",
        "past bug of this engine; congestion collapse, RFC 896";
    SilentUntilSynced = "silent-until-synced",
        "timers-liveness", "liveness", "hard",
        "A follower that gets values, and no heartbeat, says nothing before its votes are durable.",
        "past bug of this engine";
    CorruptPromiseIsFreshStart = "corrupt-promise-is-fresh-start",
        "corruption-handling", "safety-agreement", "medium",
        "When no copy of the promise is intact, the node starts as if it had promised nothing.",
        "Chandra et al., PODC '07; atlasdb #1508";
    BitrotTailTakenAsTorn = "bitrot-tail-taken-as-torn",
        "corruption-handling", "safety-agreement", "hard",
        "A damaged last group is taken for a torn one and cut.",
        "Alagappan et al., FAST '18";
    FrameChecksumUnverified = "frame-checksum-unverified",
        "corruption-handling", "safety-agreement", "medium",
        "The checksum of a catch-up reply is not looked at.",
        "Apache Iggy PR#3824";
    RedundantCopiesOneWrite = "redundant-copies-one-write",
        "corruption-handling", "panic", "medium",
        "The promise has one copy in one file, so one fault destroys all that is known of it.",
        "TigerBeetle's superblock copies; synthetic form";
    FaultyEntrySaysAbsent = "faulty-entry-says-absent",
        "corruption-handling", "safety-agreement", "medium",
        "A damaged group is left out, and what follows it counts: its votes are reported as never \
         cast.",
        "Alagappan et al., FAST '18; TigerBeetle PR#618";
    OverruledVotesAreLeft = "overruled-votes-are-left",
        "corruption-handling", "safety-agreement", "hard",
        "What is left of a damaged log counts, though what is lost of it may have overruled it.",
        "synthetic (cf. Alagappan et al., FAST '18)";
    OpenVotesGoWithTheLog = "open-votes-go-with-the-log",
        "corruption-handling", "durability-loss", "hard",
        "Votes that are left of a damaged log are not written into the one that takes its place.",
        "synthetic (repair by deletion)";
    AmnesiacRejoinsAsVoter = "amnesiac-rejoins-as-voter",
        "corruption-handling", "safety-agreement", "medium",
        "A node whose disk comes back empty starts as if it had never run.",
        "Michael et al., DISC '17; Chandra et al., PODC '07; atlasdb #1504";
    RepairFromUndecidedCopy = "repair-from-undecided-copy",
        "corruption-handling", "safety-agreement", "medium",
        "A catch-up request is answered with votes where the answerer does not know what is \
         chosen.",
        "Alagappan et al., FAST '18 (protocol-unaware repair)";
    CorruptEntryForwarded = "corrupt-entry-forwarded",
        "corruption-handling", "safety-agreement", "medium",
        "The checksum of a log sector is not looked at, so what is rotten is voted for and passed \
         on.",
        "Ganesan et al., FAST '17 (corruption propagation)";
    CommitAssertOnRegressedPeer = "commit-assert-on-regressed-peer",
        "corruption-handling", "panic", "easy",
        "A node that comes back panics when more is chosen than its log holds.",
        "etcd #10166; Iggy PR#3092";
}
