namespace Replication.Testing.Simulation.Probes;

/// <summary>Rare conditions that a campaign must reach, or it has not tested what it says. Names stand in ledgers:
/// they are
/// never given to another condition.</summary>
internal enum Probe
{
    ElectionWon,
    LeaderDeposed,
    NodeRestarted,
    AllNodesDown,
    LeaderKilled,
    LeaderPaused,
    TornTailCut,
    CrashWithinFlush,
    CrashWithinCheckpoint,
    LogTruncated,
    LogCompacted,
    CheckpointWritten,
    CheckpointRestored,
    ReplayAfterCheckpoint,
    LogFull,
    DiskFull,
    NodeFaultedByDisk,
    DamageRefused,
    WriteForwarded,
    ForwardedWriteLost,
    WriteRejected,
    WriteIndeterminate,
    ReadFromFollower,
    ReadUnavailable,
    StaleRead,
    SessionRetry,
    SessionReplay,
    SessionOpened,
    EntryFromEarlierTermCommitted,
    VoteLostWithPower,
    ConnectionBroken,
    MessageLost,
    MessageDuplicated,
    MessageReordered,
    MessageReplayed,
    MessageCorrupted,
    MessageMalformed,
    MessageDelayed,
    MessageCut,
    LeadershipTransferred,
    BatchOfManyEntries,
    OneNodeCluster,
    EvenCluster,
    DeepAckChecked,
    CompareAndSetFailed,
    TransactionCommitted,
    ReadOverlapsWrite,
    ClockJumped,
    ClockRateChanged,
    ProcessorSlow,
    DiskSlow,
    DiskStalled,
    BackgroundStalled,
    MessageQueued,
    MessageDropped,
    SyncFailed,
    WriteFailed,
    ReadFailed,
    RotRead,
    FlushLied,
    WriteLost,
    WriteMisdirected,
    DiskRolledBack,
    ForgottenRefused,
    ForgottenUnnoticed,
    VoteAskedAgainAfterRestart,
    CandidateWithOlderLog,
    LeaderAskedForItsTerm,
    MessageOfEarlierTerm,
    MessageOfLongAgoTerm,
    VoteOfEarlierElection,
    VoteArrivedTwice,
    PreVoteAtCandidate,
    PreVoteWhileLeaderKnown,
    LeaderGaveUpWithoutQuorum,
    ReplyOfEarlierTermAtLeader,
    TransferGivenUp,
    RivalCandidates,
    EarlierTermOnMajority,
    CommitBeyondMessage,
    AppendOfOlderPart,
    AppendBeforeDeadTail,
    RefusalOfMatched,
    AcknowledgementOutOfOrder,
    OlderCommitIndex,
    SeveralTermsCommittedAtOnce,
    AppendSentAgain,
    LeaderWithUncommittedEntries,
    AppendBelowBase,
    AppendAtBase,
    AppendAfterGap,
    TruncatedWhileWritten,
    RestartAfterTruncation,
    CommittedWithoutSlowFollower,
    SessionReplayInLaterTerm,
    SessionReplayAfterRestore,
    AnswersTogether,
    UnknownWriteSeen,
    ReadBeforeNoOp,
    ReadAtDeposedLeader,
    ReadAnsweredTwice,
    OldRoundAnswered,
    ReadOnLaggingNode,
    ReadDuringReplay,
    UnsyncedLostWithPower,
    NodeStoppedByFullDisk,
    CrashSoonAfterStart,
    LeaderDiskSlow,
    RestoredWithoutPrefix,
    AppliedDuringCheckpoint,
    EntryExecutedAgain,
    TwoNodeCluster,
    SeveralGroups,
    KeyDeleted,
    ScanOfSeveral,
    MessageSlowed,
    TransferAsked,
    SnapshotInstalled,
    MembersChanged,
    ReadByLease,
    OlderStartRefused,
    OlderLogRefused,
    EntryCopied,

    /// <summary>A witness appended a command without its bytes.</summary>
    CommandWithheld,

    /// <summary>An entry was committed for which a witness stood in for a node with data.</summary>
    WitnessStoodIn,

    /// <summary>A write was answered by a rule that asks for more than a majority.</summary>
    AcknowledgedByRule,

    /// <summary>An entry was executed that holds the puts of several callers.</summary>
    PutsMerged,

    /// <summary>A flush of the write-ahead log began while another was under way.</summary>
    FlushesOverlapped,

    /// <summary>The disk was done with such a flush before it was with an earlier one.</summary>
    FlushOvertaken,

    /// <summary>The power went while several flushes were under way.</summary>
    PowerLostWithinOverlap,

    /// <summary>Members were refused of whose votes witnesses would have been a majority.</summary>
    WitnessMajorityRefused,

    /// <summary>A read returned a value of no bytes.</summary>
    EmptyValueRead,

    /// <summary>A read returned a value of the largest size that a store can be configured for.</summary>
    LargestValueRead,

    /// <summary>A condition failed that expected almost the last value written.</summary>
    NearMissRefused,

    /// <summary>A condition held on a key of more than 4,000 bytes.</summary>
    ConditionOnLongKey,

    /// <summary>A store ended with more than four times as many value bytes as its cache holds.</summary>
    DataExceedsCache,

    /// <summary>A manifest held the rows of a table.</summary>
    InlineTable,

    /// <summary>A tree had tables at level 1, which is the last to come into use.</summary>
    EveryLevelInUse,

    /// <summary>Large values were stored apart from their rows.</summary>
    ValueFile,

    /// <summary>A stream had more than one segment.</summary>
    SeveralSegments,

    /// <summary>A full cache dropped a block of a live table.</summary>
    BlockEvicted,

    /// <summary>A table was closed to stay within the limit of open files.</summary>
    DescriptorEvicted,

    /// <summary>A command of an application's own state machine was acknowledged.</summary>
    MachineCommandCommitted,

    /// <summary>A client read a record of a replicated log.</summary>
    LogRecordRead,

    /// <summary>A read of a replicated log was refused because its position was trimmed.</summary>
    TrimmedPositionRefused,

    /// <summary>A condition on the version of a key failed.</summary>
    StaleVersionRefused,

    /// <summary>An application's machine or engine applied a command off the executor.</summary>
    UserCodeOffloaded,

    /// <summary>The built-in store applied a command off the executor, because a batch had to read the disk.</summary>
    DiskReadOffloaded,

    /// <summary>An engine wrote its memtables to files in the middle of an entry.</summary>
    EntrySpilled,

    /// <summary>A call into a leader's state machine took longer than the write timeout.</summary>
    LeaderMachineStuck,

    /// <summary>A leader proposed an entry to remove the rest of the trimmed records.</summary>
    TrimContinuedByLeader,

    /// <summary>A client's write was rejected by the memory quota.</summary>
    MemoryFull,

    /// <summary>A client's write was rejected as overloaded.</summary>
    WriteOverloaded,

    /// <summary>A leader enforced the quota of a member with less memory.</summary>
    QuotaOfFollowerEnforced,

    /// <summary>A delete committed while all disks were below their reserve.</summary>
    DeleteAtDiskFull,

    /// <summary>A follower below the floor of its reserve survived more writes than its disk could hold.</summary>
    FollowerAtDiskFloor,

    /// <summary>Idle nodes freed the disk space of deleted values.</summary>
    SpaceReclaimed,

    /// <summary>A store turned revisions on after a rolling upgrade.</summary>
    RevisionsAfterUpgrade,

    /// <summary>Puts with a revision each shared an entry.</summary>
    RevisionedPutsMerged,

    /// <summary>A write was acknowledged with durability All.</summary>
    AcknowledgedByAll,

    /// <summary>A condition of a transaction did not hold.</summary>
    ElseBranchTaken,

    /// <summary>A transaction compared a value of more than 1 KiB with a near miss of it.</summary>
    LongNearMissCompared,

    /// <summary>A transaction on a collection committed.</summary>
    CollectionTransactionCommitted,

    /// <summary>A transaction on a collection ended in a conflict.</summary>
    CollectionTransactionConflicted,

    /// <summary>A read was served at one of its fallback levels.</summary>
    FallbackServed,

    /// <summary>A node refused a session read because it was behind the token.</summary>
    SessionNotReady,

    /// <summary>A node refused a read because it could not meet the staleness bound.</summary>
    TooStale,

    /// <summary>A snapshot was read by its timestamp.</summary>
    SnapshotByTimestamp,

    /// <summary>A scan needed a further page at the same revision.</summary>
    ScanPaged,

    /// <summary>A watcher got its next changes from another node.</summary>
    WatchResumedElsewhere,

    /// <summary>A watcher fell behind the retained history.</summary>
    WatchCompacted,

    /// <summary>A tentative write was reported as applied.</summary>
    TentativeApplied,

    /// <summary>A tentative write was reported as lost.</summary>
    TentativeLost,

    /// <summary>A message between two clusters was lost to a cut in both directions.</summary>
    RegionCut,

    /// <summary>A message between two clusters was lost to a cut in one direction.</summary>
    RegionCutOneWay,

    /// <summary>The leader of a linked primary crashed.</summary>
    PrimaryLeaderKilled,

    /// <summary>The leader of a standby crashed.</summary>
    StandbyLeaderKilled,

    /// <summary>A standby was promoted without an arbiter while the primary had a leader.</summary>
    FailedOverFromLivePrimary,

    /// <summary>A call to another cluster was sent twice.</summary>
    LinkCallRepeated,

    /// <summary>A standby node with data began to stage a new snapshot, because its cursor was compacted.</summary>
    StandbyReseeded,

    /// <summary>A node installed a Raft snapshot while its leader was staging a link's snapshot.</summary>
    SnapshotInstalledWhileSeeding,

    /// <summary>A node began to install table files that another had sent.</summary>
    ShippedFilesInstalled,

    /// <summary>A leader wrote a logical snapshot, because it could not send table files.</summary>
    LogicalSnapshotExported,

    /// <summary>A draining cluster became the standby.</summary>
    SwitchedOver,

    /// <summary>A primary learned that it was replaced.</summary>
    PrimaryFenced,

    /// <summary>A fenced cluster became the standby.</summary>
    FailedBack,

    /// <summary>A standby stopped, because its source had lost writes.</summary>
    StandbyKeptOnlyCopy,

    /// <summary>A primary took writes again after a switchover was called off.</summary>
    SwitchoverCalledOff,

    /// <summary>A complete divergence report was read.</summary>
    DivergenceListed,

    /// <summary>An incomplete divergence report was read.</summary>
    DivergenceCompacted,

    /// <summary>Self-healing completed the replacement of a voter.</summary>
    VoterReplaced,

    /// <summary>A replaced voter was running again at the end.</summary>
    ReplacedVoterReturned,

    /// <summary>Self-healing began to move a leader off a slow disk.</summary>
    SlowLeaderMoved,

    /// <summary>Self-healing began to move a leader for balance.</summary>
    LeaderBalanced,

    /// <summary>Self-healing logged why it cannot act.</summary>
    HealingBlocked,

    /// <summary>A dry run of self-healing logged a decision.</summary>
    HealingDryRun,

    /// <summary>A replica found one of its files damaged.</summary>
    ReplicaDamaged,

    /// <summary>Damage interrupted an entry, or the loading of a state.</summary>
    StateTorn,

    /// <summary>A replica started without its manifest.</summary>
    ManifestLost,

    /// <summary>A damaged replica returned to its own checkpoint.</summary>
    CheckpointReloaded,

    /// <summary>A damaged replica served again.</summary>
    ReplicaRepaired,

    /// <summary>A member behind the log deleted its tables to make room for the group's state.</summary>
    StaleTablesDropped,

    /// <summary>A damaged replica did so.</summary>
    DamagedTablesDropped,

    /// <summary>A node started while its tables were deleted.</summary>
    StartedWithoutTables,

    /// <summary>The leader changed while a member's tables were deleted.</summary>
    GrantInherited,

    /// <summary>A producer's retry resolved a batch whose outcome was unknown.</summary>
    ProducerRetryCommitted,

    /// <summary>A producer lost its session or history while a batch was unresolved.</summary>
    ProducerSessionLost,

    /// <summary>A batch committed that was sent before the previous one had its result.</summary>
    ProducerEarlyBatchCommitted,

    /// <summary>A log refused the commit of a claim that had ended.</summary>
    ConsumerCommitRefused,

    /// <summary>Retention had trimmed exactly up to a lagging consumer.</summary>
    RetentionReachedConsumer,

    /// <summary>A move of a placed replica completed under load.</summary>
    ReplicaMoved,

    /// <summary>A move ended without its target becoming a voter.</summary>
    MoveAbandoned,

    /// <summary>A node stopped a replica in order to delete its data.</summary>
    ReplicaFreed,

    /// <summary>A group returned to a node that had freed it.</summary>
    ReplicaReturned,

    /// <summary>A move replaced the replica of a node that is lost for good.</summary>
    LostReplicaReplaced,

    /// <summary>A group with too few replicas got another.</summary>
    GroupGrown,

    /// <summary>A process ended while it added or freed a replica.</summary>
    CrashWithinReplicaChange,

    /// <summary>The balance was checked while a lost replica had nowhere to go.</summary>
    BalancedWithLostReplica,

    /// <summary>A node that had run without encryption restarted with it.</summary>
    EncryptionTurnedOn,

    /// <summary>A node wrapped its data key with a new master key.</summary>
    MasterKeyRotated,

    /// <summary>A node finished encrypting the files that it had written in plain text.</summary>
    PlainTextRewritten,

    /// <summary>A transaction of an etcd client was acknowledged.</summary>
    EtcdTransactionCommitted,

    /// <summary>An etcd client updated an earlier list from a watch, and compared it with the store.</summary>
    EtcdWatchResumed,

    /// <summary>An etcd client saw revisions from before and after a failover.</summary>
    EtcdRevisionJumped,

    /// <summary>A heartbeat of an earlier term asked a node to confirm its round.</summary>
    RoundOfEarlierTerm,

    /// <summary>A recorded replacement of a node finished during the faults.</summary>
    NodeReplaced,

    /// <summary>A node left the cluster without a successor during the faults.</summary>
    NodeRemoved,

    /// <summary>The record pinned a group that an operator had changed.</summary>
    GroupPinned,

    /// <summary>The catalog gave a declared group other first members than the founders.</summary>
    GroupSeeded,

    /// <summary>A resent attempt executed a stamped write.</summary>
    ResentWriteExecuted,

    /// <summary>A resent attempt got the result of an earlier one.</summary>
    StampedResultRepeated,

    /// <summary>A first attempt arrived after a resent one had executed.</summary>
    FirstAttemptOvertaken,

    /// <summary>A stamped entry neither executed nor got a result.</summary>
    StampRefused,

    /// <summary>A standby cluster became the primary in a switchover.</summary>
    ClusterSwitchedOver,

    /// <summary>A draining cluster resumed as the primary.</summary>
    ClusterSwitchoverCalledOff,

    /// <summary>A standby cluster replaced a primary that still ran, with an arbiter's grant.</summary>
    ClusterFailedOverWithLease,

    /// <summary>A standby cluster replaced a primary that still ran, without an arbiter.</summary>
    ClusterFailedOverUnguarded,

    /// <summary>A cluster was promoted on the operator's word that the primary is stopped.</summary>
    StoppedPrimaryReplaced,

    /// <summary>A replaced cluster became the standby.</summary>
    ClusterFailedBack,

    /// <summary>A standby's catalog got a new leader between a claim and its promotion.</summary>
    ClaimInherited,

    /// <summary>A standby cluster was armed again under new terms of its arbiter.</summary>
    ArbiterTermsReplaced,

    /// <summary>A standby cluster created a store that was declared after it.</summary>
    LateStoreCopied,

    /// <summary>A cluster was promoted while it had no complete copy of a store.</summary>
    PromotedWithoutCopy,

    /// <summary>Writes resumed in time after a healthy primary was lost.</summary>
    PrimarySiteLost,

    /// <summary>Writes went on for longer than a lease without the standby.</summary>
    StandbySiteLost,

    /// <summary>Writes went on for longer than a lease without the arbiter.</summary>
    ArbiterSiteLost,

    /// <summary>Writes resumed in time after a site was lost during a switchover.</summary>
    SiteLostWithinSwitchover,

    /// <summary>A node opened its tables in the middle of a purge.</summary>
    PurgeResumed,

    /// <summary>Every disk was searched for a value that was deleted before a purge.</summary>
    PurgedValueSought,

    /// <summary>A log's segment refers to a payload file that it adopted.</summary>
    PayloadFileAdopted,

    /// <summary>A tick of the lease clock was applied after an outage that began after it was stamped.</summary>
    TickAppliedAfterOutage,
}
