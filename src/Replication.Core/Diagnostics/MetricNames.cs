namespace Replication;

/// <summary>Names of the meter, the activity source, the instruments and their tags.</summary>
public static class MetricNames
{
    /// <summary>The meter.</summary>
    public const string Meter = "Replication";

    /// <summary>The activity source of all packages.</summary>
    public const string ActivitySource = "Replication";

    /// <summary>Histogram, seconds: calls on a group of this node, embedded or remote.</summary>
    public const string RequestDuration = "replication.request.duration";

    /// <summary>Histogram of the unary calls of etcd clients, in seconds.</summary>
    public const string EtcdRequestDuration = "replication.etcd.request.duration";

    /// <summary>Gauge: 1 if this node knows a leader of the group, else 0.</summary>
    public const string HasLeader = "replication.raft.has_leader";

    /// <summary>Gauge: 1 if this node leads the group, else 0.</summary>
    public const string IsLeader = "replication.raft.is_leader";

    /// <summary>Counter: times that this node learned of a leader, itself included.</summary>
    public const string LeaderChanges = "replication.raft.leader_changes";

    /// <summary>Gauge, on a leader: how many more voters can fail before the majority is lost.</summary>
    public const string SpareVoters = "replication.raft.spare_voters";

    /// <summary>Gauge, entries, on a leader: committed entries that a member lacks.</summary>
    public const string FollowerLag = "replication.raft.follower.lag";

    /// <summary>Gauge, on a leader: 1 if a member responded within the election timeout, else 0.</summary>
    public const string FollowerActive = "replication.raft.follower.active";

    /// <summary>Histogram, seconds: from when a batch of entries can be applied until readers see it.</summary>
    public const string ApplyDuration = "replication.raft.apply.duration";

    /// <summary>Counter: elections that this node stood for.</summary>
    public const string Elections = "replication.raft.elections";

    /// <summary>Histogram, seconds: on a leader, from the arrival of a proposal until it is committed and
    /// applied.</summary>
    public const string CommitDuration = "replication.raft.commit.duration";

    /// <summary>Gauge, bytes: payload bytes of the retained log.</summary>
    public const string LogSize = "replication.raft.log.size";

    /// <summary>Gauge, entries: how far the applied entry is behind the commit index.</summary>
    public const string ApplyLag = "replication.raft.apply.lag";

    /// <summary>Gauge: 1 while this node's replica of a group is damaged.</summary>
    public const string Damaged = "replication.storage.damaged";

    /// <summary>Gauge: how often damage was found in a group's files since the node started.</summary>
    public const string DamageFound = "replication.storage.damage_found";

    /// <summary>Counter: proposals that were rejected.</summary>
    public const string RejectedProposals = "replication.raft.rejected_proposals";

    /// <summary>Histogram, seconds: from handing a batch to the write-ahead log until it is durable.</summary>
    public const string FlushDuration = "replication.storage.flush.duration";

    /// <summary>Gauge, bytes: disk that the write-ahead log of all groups takes, from its first record to its
    /// last.</summary>
    public const string LogSpan = "replication.storage.log.span";

    /// <summary>Counter: messages that found a full queue, no connection or no such group.</summary>
    public const string DroppedMessages = "replication.transport.dropped_messages";

    /// <summary>Gauge, revisions: how far a standby was behind at the last contact. Absent while unknown.</summary>
    public const string LinkLag = "replication.link.lag";

    /// <summary>Gauge, seconds: the standby has every write acknowledged this long ago. Absent while unknown.</summary>
    public const string LinkRpo = "replication.link.rpo";

    /// <summary>Gauge, on a leader: 0 if the link reports an error, else 1. Absent while paused.</summary>
    public const string LinkUp = "replication.link.up";

    /// <summary>Gauge: 1, with the cluster's role as <see cref="StandbyState"/>. Absent unless the cluster has a
    /// standby or is one.</summary>
    public const string StandbyRole = "replication.standby.role";

    /// <summary>Gauge, on the catalog's leader: 0 if the other cluster has been silent for 10 s, else 1.</summary>
    public const string StandbyUp = "replication.standby.up";

    /// <summary>Gauge, seconds, on the catalog's leader: the worst RPO. Absent while it is unknown, or a group that is
    /// not excluded has no copy.</summary>
    public const string StandbyRpo = "replication.standby.rpo";

    /// <summary>Gauge, on the catalog's leader: 1 if a group has no known copy on the standby, else 0.
    /// <see cref="StandbyState"/> says why. Absent for an excluded group.</summary>
    public const string StandbyUnprotected = "replication.standby.unprotected";

    /// <summary>Gauge, on the catalog's leader: how many outboxes a failover can split.</summary>
    public const string StandbyUnprotectedOutboxes = "replication.standby.unprotected_outboxes";

    /// <summary>Gauge, on the catalog's leader: how many problems the standby's status lists.</summary>
    public const string StandbyProblems = "replication.standby.problems";

    /// <summary>Gauge, bytes, on a leader: the size of the records that a replicated log keeps.</summary>
    public const string LogRecordsSize = "replication.log.size";

    /// <summary>Gauge, on a leader: the records that a named consumer has not committed.</summary>
    public const string ConsumerLag = "replication.log.consumer.lag";

    /// <summary>Gauge, on a leader: 1 if a named consumer has an active instance, else 0.</summary>
    public const string ConsumerActive = "replication.log.consumer.active";

    /// <summary>Gauge, on a leader: the records that were trimmed before a named consumer committed them.</summary>
    public const string ConsumerTrimmed = "replication.log.consumer.trimmed";

    /// <summary>Gauge, on a primary store's leader: the outbox events that no relay has sent yet. It counts up to
    /// 100,000 for each log.</summary>
    public const string OutboxBacklog = "replication.outbox.backlog";

    /// <summary>Gauge, seconds, on a primary store's leader: the age of the oldest unsent outbox event; 0 if there is
    /// none.</summary>
    public const string OutboxOldestAge = "replication.outbox.oldest_age";

    /// <summary>Gauge, on a primary store's leader: the messages of a queue that are due, and that no handler has. It
    /// counts up to 100,000. A queue without messages has no series.</summary>
    public const string QueueBacklog = "replication.queue.backlog";

    /// <summary>Gauge, seconds, on a primary store's leader: how long the oldest of those has been due; 0 if there is
    /// none.</summary>
    public const string QueueOldestAge = "replication.queue.oldest_age";

    /// <summary>Gauge, on a primary store's leader: the dead messages of a queue, up to 100,000.</summary>
    public const string QueueDead = "replication.queue.dead";

    /// <summary>Counter, in a consumer's process: the trimmed records that it skipped.</summary>
    public const string ConsumerSkipped = "replication.log.consumer.skipped";

    /// <summary>Gauge, in seconds: the age of the last good scheduled backup. Absent while none is known.</summary>
    public const string BackupAge = "replication.backup.age";

    /// <summary>Gauge, in seconds: the age beyond which a backup is overdue. Absent without a schedule, and while
    /// the cluster leaves the backups to its primary.</summary>
    public const string BackupAgeLimit = "replication.backup.age_limit";

    /// <summary>Gauge: 1 if the node's last attempt to back up, prune or read the location failed.</summary>
    public const string BackupFailing = "replication.backup.failing";

    /// <summary>Gauge: 1 if another lineage owns the backup location.</summary>
    public const string BackupSeparateLineage = "replication.backup.separate_lineage";

    /// <summary>Tag: the name of a queue.</summary>
    public const string QueueName = "replication.queue.name";

    /// <summary>Tag: the name of a log's consumer.</summary>
    public const string ConsumerName = "replication.consumer.name";

    /// <summary>Gauge, bytes: use of the quota that <see cref="QuotaName"/> names.</summary>
    public const string QuotaUsage = "replication.quota.usage";

    /// <summary>Gauge, bytes: the use at which writes are rejected.</summary>
    public const string QuotaLimit = "replication.quota.limit";

    /// <summary>Gauge, bytes: memory that requests, responses and streams have reserved.</summary>
    public const string RequestMemoryUsage = "replication.request.memory.usage";

    /// <summary>Gauge, bytes: the budget for requests, responses and streams.</summary>
    public const string RequestMemoryLimit = "replication.request.memory.limit";

    /// <summary>Gauge: calls that wait for memory.</summary>
    public const string RequestMemoryWaiting = "replication.request.memory.waiting";

    /// <summary>Gauge: calls that were refused for lack of memory since the node started.</summary>
    public const string RequestMemoryRefused = "replication.request.memory.refused";

    /// <summary>Gauge, bytes: free disk space, less what the next checkpoints need.</summary>
    public const string DiskAvailable = "replication.storage.disk.available";

    /// <summary>Gauge, bytes: the available disk space below which writes are rejected.</summary>
    public const string DiskReserve = "replication.storage.disk.reserve";

    /// <summary>Gauge, bytes: the tables, segments and value files of a store or log.</summary>
    public const string TableSize = "replication.storage.table.size";

    /// <summary>Counter, bytes: what checkpoints, compactions and installations of a store or log wrote.</summary>
    public const string TableBytesWritten = "replication.storage.table.written";

    /// <summary>Counter: reads of table files, including those of background work.</summary>
    public const string TableReads = "replication.storage.table.reads";

    /// <summary>Gauge: level-0 runs of a store or log. Each lookup may search all of them.</summary>
    public const string CompactionBacklog = "replication.storage.compaction.backlog";

    /// <summary>Counter, on a leader: compaction steps for which writes had to wait.</summary>
    public const string CompactionStalls = "replication.storage.compaction.stalls";

    /// <summary>Counter, on the catalog's leader: moves of replicas that ended, by outcome.</summary>
    public const string PlacementMoves = "replication.placement.moves";

    /// <summary>Gauge: moves of replicas that are in progress in the cluster.</summary>
    public const string PlacementMoving = "replication.placement.moving";

    /// <summary>Gauge: replicas of placed groups that this node has or is receiving.</summary>
    public const string PlacementReplicas = "replication.placement.replicas";

    /// <summary>Gauge, bytes: memory that the block cache has allocated.</summary>
    public const string CacheUsage = "replication.storage.cache.usage";

    /// <summary>Gauge, bytes: the capacity of the block cache.</summary>
    public const string CacheLimit = "replication.storage.cache.limit";

    /// <summary>Counter: lookups that found their block in the cache.</summary>
    public const string CacheHits = "replication.storage.cache.hits";

    /// <summary>Counter: lookups that did not find their block in the cache.</summary>
    public const string CacheMisses = "replication.storage.cache.misses";

    /// <summary>Gauge: open watches of a store on this node.</summary>
    public const string Watchers = "replication.watch.active";

    /// <summary>Gauge: the most watches that a store accepts on this node.</summary>
    public const string WatcherLimit = "replication.watch.limit";

    /// <summary>Gauge, on a leader: the indexes of a store, by <see cref="IndexState"/>. Absent if it has none.
    /// </summary>
    public const string IndexCount = "replication.index.count";

    /// <summary>Gauge, on a leader: values of a store's unique indexes that several items have.</summary>
    public const string IndexDuplicates = "replication.index.duplicates";

    /// <summary>Gauge, on a leader: items of a store that are too large to index.</summary>
    public const string IndexOversized = "replication.index.oversized";

    /// <summary>Tag: <c>building</c>, <c>ready</c> or <c>invalid</c>.</summary>
    public const string IndexState = "replication.index.state";

    /// <summary>Gauge, seconds: time until a certificate expires; negative afterwards.</summary>
    public const string CertificateRemaining = "replication.certificate.remaining";

    /// <summary>Gauge, seconds: the whole validity period of a certificate.</summary>
    public const string CertificateLifetime = "replication.certificate.lifetime";

    /// <summary>Gauge: 1 while a key, certificate, policy or password file would stop the next start.</summary>
    public const string StartupFileUnusable = "replication.startup_file.unusable";

    /// <summary>Tag of <see cref="StartupFileUnusable"/>: which file, such as <c>policy</c>.</summary>
    public const string FileKind = "replication.file.kind";

    /// <summary>Histogram, seconds: reads of a federation or gateway.</summary>
    public const string FederationRequestDuration = "replication.federation.request.duration";

    /// <summary>Histogram, seconds: requests to a source of a federation.</summary>
    public const string SourceDuration = "replication.federation.source.duration";

    /// <summary>Gauge: 0 if a source's last request failed or one of its circuits is open, else 1.</summary>
    public const string SourceUp = "replication.federation.source.up";

    /// <summary>Tag: the kind of call, such as <c>get</c> or <c>write</c>.</summary>
    public const string Operation = "replication.operation";

    /// <summary>Tag: the requested read level, or the durability of a write.</summary>
    public const string Level = "replication.level";

    /// <summary>Tag: how a call ended, such as <c>ok</c> or <c>rejected</c>.</summary>
    public const string Outcome = "replication.outcome";

    /// <summary>Tag: why a proposal was rejected.</summary>
    public const string Reason = "replication.reason";

    /// <summary>Tag: the id of another member.</summary>
    public const string PeerId = "replication.peer.id";

    /// <summary>Tag: <c>memory</c> for the keys of all groups, or <c>log</c> for the log of one.</summary>
    public const string QuotaName = "replication.quota.name";

    /// <summary>Tag: the position in the chain; 0 is the server's own certificate.</summary>
    public const string CertificateDepth = "replication.certificate.depth";

    /// <summary>Tag: the name of a source of a federation.</summary>
    public const string SourceName = "replication.source.name";

    /// <summary>Tag of a node's meters and spans: its id.</summary>
    public const string NodeId = "replication.node.id";

    /// <summary>Tag of a node's meters: the id of its cluster.</summary>
    public const string ClusterId = "replication.cluster.id";

    /// <summary>Tag: the name of the link.</summary>
    public const string LinkName = "replication.link.name";

    /// <summary>Tag: <c>true</c> on the links of a standby cluster, and absent on others.</summary>
    public const string LinkManaged = "replication.link.managed";

    /// <summary>Tag: a cluster's role (<c>primary</c>, <c>standby</c>, <c>draining</c> or <c>fenced</c>), or the state
    /// of a group's copy (<c>copied</c>, <c>copying</c>, <c>unprotected</c> or <c>unknown</c>).</summary>
    public const string StandbyState = "replication.standby.state";

    /// <summary>Tag: the name of the group.</summary>
    public const string GroupName = "replication.group.name";
}
