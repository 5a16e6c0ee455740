using System.ComponentModel;
using Microsoft.Extensions.Configuration;
using Replication.Backup;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Hosting;

/// <summary>The settings of a <see cref="ReplicaHost"/>. They are validated when it starts.</summary>
public sealed class ReplicaHostOptions
{
    private KeyFile? _keyFile;

    /// <summary>Gets or sets the cluster's id, which is equal on all its nodes.</summary>
    public Guid ClusterId { get; set; }

    /// <summary>Gets or sets the name that <see cref="ClusterId"/> comes from, for display. A UUID is none.</summary>
    internal string? ClusterName { get; set => field = Guid.TryParse(value, out _) ? null : value; }

    /// <summary>Gets or sets this node's id.</summary>
    public NodeId NodeId { get; set; }

    /// <summary>Gets or sets the defaults of <see cref="HeartbeatInterval"/> and the election timeouts. A change
    /// replaces those that still have the previous preset's value. Use the same preset on all nodes.</summary>
    /// <value>The default value is <see cref="TimingPreset.Lan"/>.</value>
    public TimingPreset Timing
    {
        get;
        set
        {
            // The configuration binder writes back even the properties that it has no key for, so only their values
            // tell whether they were changed. It binds in order of declaration, so this property comes before them.
            TimingPreset previous = field;
            field = value;
            HeartbeatInterval = Follow(HeartbeatInterval, lanMs: 50, wanMs: 100);
            ElectionTimeoutMin = Follow(ElectionTimeoutMin, lanMs: 300, wanMs: 600);
            ElectionTimeoutMax = Follow(ElectionTimeoutMax, lanMs: 600, wanMs: 1000);

            TimeSpan Follow(TimeSpan current, int lanMs, int wanMs) =>
                current == TimeSpan.FromMilliseconds(previous == TimingPreset.Wan ? wanMs : lanMs)
                    ? TimeSpan.FromMilliseconds(value == TimingPreset.Wan ? wanMs : lanMs)
                    : current;
        }
    }

    /// <summary>Gets or sets the time between two heartbeats of a leader.</summary>
    /// <value>The default value is 50 ms. From 5 ms to 10 s.</value>
    public TimeSpan HeartbeatInterval { get; set; } = TimeSpan.FromMilliseconds(50);

    /// <summary>Gets or sets the time between heartbeats once a group has been idle for twenty of them. Raise it on
    /// nodes with hundreds of groups.</summary>
    /// <value>The default value is zero, which means <see cref="HeartbeatInterval"/>, scaled up for a store or log with
    /// more than 32 partitions. Up to 1 h; 30 s is a good choice.</value>
    /// <remarks>Followers of an idle group start an election as soon as the transport reports the leader's connection
    /// as lost.</remarks>
    public TimeSpan IdleHeartbeatInterval { get; set; }

    // However many partitions an idle store has, it sends no more heartbeats than one with 32.
    internal TimeSpan IdleHeartbeatIntervalOf(int partitions)
    {
        const int MaxAtFullRate = 32;
        return IdleHeartbeatInterval == TimeSpan.Zero && partitions > MaxAtFullRate
            ? HeartbeatInterval * Math.Ceiling((double)partitions / MaxAtFullRate)
            : IdleHeartbeatInterval;
    }

    /// <summary>Gets or sets the shortest time a follower waits for its leader before it stands for election.</summary>
    /// <value>The default value is 300 ms. At least twice <see cref="HeartbeatInterval"/>, at most 60 s.</value>
    public TimeSpan ElectionTimeoutMin { get; set; } = TimeSpan.FromMilliseconds(300);

    /// <summary>Gets or sets the upper end of the range from which election timeouts are drawn.</summary>
    /// <value>The default value is 600 ms. More than <see cref="ElectionTimeoutMin"/>.</value>
    /// <remarks>After a local pause, such as a garbage collection, a node extends its timeouts by up to twice this
    /// value. The extension decays over a hundred times this value.</remarks>
    public TimeSpan ElectionTimeoutMax { get; set; } = TimeSpan.FromMilliseconds(600);

    /// <summary>Gets or sets how long a leader may serve LeaseLinearizable reads after a majority has heard from it.
    /// For that long, and as long after its own start, a node votes for no other leader. The leader's setting
    /// applies.</summary>
    /// <value>The default value is zero: no leases. Less than <see cref="ElectionTimeoutMin"/>; at least three
    /// heartbeat intervals are sensible.</value>
    public TimeSpan LeaseDuration { get; set; }

    /// <summary>Gets or sets the largest error in a clock's rate, as a fraction, with which lease reads are
    /// safe.</summary>
    /// <value>The default value is 0.1, because chrony slews a clock by up to 8.3% unless its <c>maxslewrate</c> is
    /// lowered. From 0 to 0.25. Each lease is shortened by twice this fraction.</value>
    public double ClockDriftMax { get; set; } = 0.1;

    /// <summary>Gets or sets whether the cluster keeps its present formats, so that it can go back to the previous
    /// release. Features that need newer formats are refused meanwhile. A new cluster takes that release's formats, and
    /// a node with an older data directory refuses to start.</summary>
    /// <value>The default is false: the cluster upgrades once all nodes run this release. That cannot be undone.
    /// </value>
    public bool HoldUpgrade { get; set; }

    /// <summary>Gets or sets whether the node agrees to no level, for tests of a cluster that has no record yet.
    /// </summary>
    internal bool RefusesRecord { get; set; }

    /// <summary>Gets or sets whether a stop skips the hand-over, for tests that end a whole cluster.</summary>
    internal bool StopsAtOnce { get; set; }

    /// <summary>Gets or sets the path of a <see cref="KeyFile"/>, which turns encryption at rest on. From then on, the
    /// data directory cannot be opened without its key.</summary>
    /// <value>The default is null: files are not encrypted.</value>
    public string? EncryptionKey { get; set => (field, _keyFile) = (value, null); }

    /// <summary>Gets or sets the application's key service, instead of <see cref="EncryptionKey"/>.</summary>
    public IKeyWrapper? KeyWrapper { get; set; }

    /// <summary>Gets the master keys from either option; null if encryption is off.</summary>
    internal IKeyWrapper? Keys => KeyWrapper ?? (EncryptionKey is null ? null : _keyFile ??= new(EncryptionKey));

    /// <summary>Gets or sets the copies that an entry needs, in addition to a majority, before it commits. The leader's
    /// setting applies, so use the same on all nodes.</summary>
    /// <value>The default value is <see cref="CopyRule.Majority"/>. While the required nodes are unreachable, nothing
    /// commits, and a new leader serves no linearizable reads.</value>
    public CopyRule CommitRule { get; set; } = CopyRule.Majority;

    /// <summary>Gets the rules that replace <see cref="CommitRule"/> for single groups, by name.</summary>
    /// <value>Empty by default.</value>
    public IDictionary<string, CopyRule> GroupCommitRules { get; } =
        new Dictionary<string, CopyRule>(StringComparer.Ordinal);

    /// <summary>Receives <see cref="CommitRule"/> from the configuration binder. Always reads as null.</summary>
    [ConfigurationKeyName(nameof(CommitRule))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? CommitRuleSection
    {
        get => null;

        // For an explicit null or {}, the binder has just set CommitRule to null.
        set => CommitRule = CopyRuleSection.Read(value) ?? CommitRule ?? CopyRule.Majority;
    }

    /// <summary>Receives <see cref="GroupCommitRules"/> from the configuration binder. Always reads as null.</summary>
    [ConfigurationKeyName(nameof(GroupCommitRules))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? GroupCommitRulesSection
    {
        get => null;
        set => CopyRuleSection.ReadAll(value, GroupCommitRules);
    }

    /// <summary>Gets or sets whether this node, in the groups that it leads, replaces dead voters with learners, leaves
    /// a slow disk and balances leaders. Use the same mode on all nodes.</summary>
    /// <value>The default value is <see cref="SelfHealingMode.Off"/>.</value>
    public SelfHealingMode SelfHealing { get; set; }

    /// <summary>Gets or sets how long a voter must be silent before self-healing replaces it. Choose more than a
    /// restart or planned maintenance takes.</summary>
    /// <value>The default value is 10 min. From five times <see cref="ElectionTimeoutMax"/> to 30 days.</value>
    public TimeSpan ReplaceVoterAfter { get; set; } = TimeSpan.FromMinutes(10);

    /// <summary>Gets or sets how long a slow disk or an imbalance must last before self-healing moves a leader,
    /// and how long a restarted node runs before the leaders of its partitions are spread again.</summary>
    /// <value>The default value is 1 min. From five times <see cref="ElectionTimeoutMax"/> to 30 days.</value>
    public TimeSpan MoveLeaderAfter { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Gets or sets how many replicas of placed groups may move at one time in the cluster. The setting of
    /// the catalog's leader applies.</summary>
    /// <value>The default value is 4. From 1 to 64.</value>
    public int MaxConcurrentMoves { get; set; } = 4;

    /// <summary>Gets or sets whether a write called on a follower is forwarded to the leader.</summary>
    /// <value>The default value is true. If false it is Rejected(NotLeader).</value>
    public bool ForwardWrites { get; set; } = true;

    /// <summary>Gets or sets how long a write may wait for a leader and for its outcome, over all attempts.
    /// </summary>
    /// <value>The default value is 10 s. From 100 ms to 10 min.</value>
    public TimeSpan WriteTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Gets or sets how long a linearizable read waits for a confirmed leader.</summary>
    /// <value>The default value is 5 s. From 100 ms to 10 min.</value>
    public TimeSpan ReadTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Gets or sets the most bytes of writes per group that are queued or not yet applied. Beyond that,
    /// callers wait.</summary>
    /// <value>The default value is 64 MiB. At least 4 MiB.</value>
    public long PendingBytesMax { get; set; } = 64L << 20;

    /// <summary>Gets or sets the bytes of recent entries that each group caches for lagging members. Older entries are
    /// read from disk, on the group's thread.</summary>
    /// <value>The default value is 4 MiB. At least 64 KiB.</value>
    public long EntryCacheBytesMax { get; set; } = 4L << 20;

    /// <summary>Gets or sets whether the write-ahead log bypasses the page cache, where the system supports that.
    /// Flushes are then faster, with the same durability and file contents.</summary>
    /// <remarks>Entries beyond <see cref="EntryCacheBytesMax"/> must then be read from disk for a lagging member, and
    /// the group waits for those reads. Leave it off with many groups, and on disks with slow reads. Overlapping
    /// flushes always use the page cache.</remarks>
    /// <value>The default value is false.</value>
    public bool DirectLogWrites { get; set; }

    /// <summary>Gets or sets how many flushes of the write-ahead log may overlap while each takes 1 ms or more. Writes
    /// still become durable in order.</summary>
    /// <remarks>Each needs a thread. More than one needs a system that reports a failed write to every handle of a
    /// file, such as Linux 4.17 or later with a local file system. A disk that serializes flushes gains
    /// nothing.</remarks>
    /// <value>The default value is 1. From 1 to 8.</value>
    public int LogFlushesMax { get; set; } = 1;

    /// <summary>Gets or sets the bytes of applied log after which a group writes a checkpoint. Several groups share
    /// this amount, but each gets at least a quarter of it. Writes wait while a leader has four times its share
    /// unwritten.</summary>
    /// <remarks>A larger value writes frequently changed keys less often, and makes a restart replay more
    /// log.</remarks>
    /// <value>The default value is 64 MiB. At least 64 KiB.</value>
    public long CheckpointLogBytes { get; set; } = 64L << 20;

    /// <summary>Gets or sets the bytes of retained log at which writes are rejected with LogFull, because checkpoints
    /// are too slow. From half of it on, entries are removed even if a member needs them, and that member gets a
    /// snapshot.</summary>
    /// <remarks>For a member that does not respond, a group keeps 256 MiB, four times
    /// <see cref="CheckpointLogBytes"/> or, while the disk has space, four times its state, whichever is most. Unless
    /// this option is set, a leader exceeds it for a member that is catching up, while the disk has space.</remarks>
    /// <value>The default value is 8 GiB. At least four times <see cref="CheckpointLogBytes"/>.</value>
    public long LogBytesMax { get; set => (field, HasLogLimit) = (value, true); } = 8L << 30;

    /// <summary>Gets or sets whether <see cref="LogBytesMax"/> was set.</summary>
    internal bool HasLogLimit { get; set; }

    /// <summary>Gets or sets how many bytes of disk are kept free: below it writes are Rejected(DiskFull).
    /// Deletes and trims are accepted down to a quarter of it.</summary>
    /// <value>The default value is 256 MiB. At least 16 MiB.</value>
    public long DiskReserveBytes { get; set; } = 256L << 20;

    /// <summary>Gets or sets the memory, in bytes, within which this node keeps its caches and buffers, however much
    /// data it stores.</summary>
    /// <remarks>The library does not configure the garbage collector; <c>replication run</c> also limits its heap.
    /// The keys of custom engines may take a third of the limit, and further ones are Rejected(MemoryFull).</remarks>
    /// <value>The default value is 0: the limit of the .NET heap, which follows a container's limit. Set it when the
    /// application needs much of that memory itself. Otherwise at least 16 MiB.</value>
    public long MemoryLimitBytes { get; set; }

    /// <summary>Gets or sets how many bytes per second a replica on this node may receive while it catches up from a
    /// snapshot.</summary>
    /// <value>The default value is 512 MiB. At least 64 KiB.</value>
    public long SnapshotBytesPerSecondMax { get; set; } = 512L << 20;

    /// <summary>Gets or sets how many bytes per second this node copies of each replica that moves to it.
    /// <see cref="SnapshotBytesPerSecondMax"/> applies too.</summary>
    /// <value>The default value is 64 MiB. At least 64 KiB.</value>
    public long MaxMoveBytesPerSecond { get; set; } = 64L << 20;

    /// <summary>Gets or sets about how often each file of a store or log is read back from disk and verified.</summary>
    /// <remarks>A node reads at most 16 MiB per second for this, so a pass over much data may take longer. Reads verify
    /// their data, and damage is repaired, whatever this value is.</remarks>
    /// <value>The default value is 1 day. At most 365 days; zero turns the scrub off.</value>
    public TimeSpan ScrubInterval { get; set; } = TimeSpan.FromDays(1);

    /// <summary>Gets or sets the default log time without a write after which a client session expires.</summary>
    /// <value>The default value is 1 h. From 1 s to 365 days.</value>
    public TimeSpan SessionTimeout { get; set; } = TimeSpan.FromHours(1);

    /// <summary>Gets or sets whether the code after an awaited call may run on one of the host's threads, or inside
    /// another caller's call. That saves a thread switch.</summary>
    /// <value>The default value is false.</value>
    /// <remarks>If true, that code must not block: the host and other callers wait for it, and its own calls may start
    /// only when it awaits or returns. Slow continuations, and those of large reads, still move to the thread pool.
    /// Continuations may run concurrently, and in any order.</remarks>
    public bool AllowSynchronousContinuations { get; set; }

    /// <summary>Gets or sets the seed of the host's random numbers. The default, 0, picks one and logs it at the
    /// start.</summary>
    public ulong Seed { get; set; }

    /// <summary>Gets the limits of the key-value stores.</summary>
    public KeyValueLimits KeyValue { get; } = new();

    /// <summary>Gets the settings of the key-value stores that have no entry in <see cref="StoreOverrides"/>.</summary>
    public KeyValueStoreOptions StoreDefaults { get; } = new();

    /// <summary>Gets the settings of single stores, by name. An entry replaces all of <see cref="StoreDefaults"/>.
    /// </summary>
    /// <remarks>An entry that <c>AddReplicationNode</c> or the tool reads from settings starts as a copy of the
    /// defaults.</remarks>
    public IDictionary<string, KeyValueStoreOptions> StoreOverrides { get; } =
        new Dictionary<string, KeyValueStoreOptions>(StringComparer.Ordinal);

    /// <summary>Gets a store's entry in <see cref="StoreOverrides"/>. A new one is a copy of the defaults.</summary>
    internal KeyValueStoreOptions OverrideStore(string name) =>
        StoreOverrides.TryGetValue(name, out var own) ? own : StoreOverrides[name] = StoreDefaults.Copy();

    /// <summary>Gets the settings of the key-value engines.</summary>
    public KeyValueEngineOptions Engine { get; } = new();

    /// <summary>Gets the backup schedule, which is off until it has a location.</summary>
    public BackupScheduleOptions Backup { get; } = new();

    /// <summary>Gets the two regions of a service that has a standby cluster. By default there are none.</summary>
    public StandbyOptions Standby { get; } = new();

    /// <summary>Gets or sets the clock by which a test makes keys expire. Only for a single node.</summary>
    internal TestWallClock? TestClock { get; set; }

    /// <summary>Sets <see cref="Timing"/> for groups that span regions, and returns these options.</summary>
    public ReplicaHostOptions UseWanTiming()
    {
        Timing = TimingPreset.Wan;
        return this;
    }
}
