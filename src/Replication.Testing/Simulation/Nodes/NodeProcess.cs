using Microsoft.Extensions.Logging.Abstractions;
using Replication.Diagnostics;
using Replication.Groups.Persistence;
using Replication.Groups.Resources;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Caching;
using Replication.Storage.Identity;
using Replication.Storage.Wal;
using Replication.Testing.Simulation.Declaring;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Repair;
using Replication.Testing.Simulation.Subjects;
using Replication.Transport;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>One life of a node: the production driver, log, engine and store, put together as the host does it, without
/// its threads.</summary>
internal sealed class NodeProcess : IBorrowingTransport
{
    /// <summary>The directory of the write-ahead log.</summary>
    public const string LogDirectory = "wal";

    // Nobody listens, and the runtime keeps every meter until it is disposed: one for all processes.
    private static readonly ReplicationMetrics Metrics = new();
    private readonly SimulatedNode _node;
    private readonly IFileSystem _files;
    private readonly SegmentRecordLogFactory _records = new();
    private readonly List<IEndedCall> _proposals = [];
    private readonly List<SimulatedRead> _reads = [];

    /// <summary>Recovers everything from disk.</summary>
    public NodeProcess(SimulatedNode node, SimulationConfig config, IFileSystem files)
    {
        (_node, _files) = (node, files);
        SimulatedGroup[] groups = node.Cluster.Groups;
        Cache = EngineSizes.CacheOf(config, node.Number);
        Home = new SimulatedInbox(node.WakeExecutor);
        LogInbox = new SimulatedInbox(node.WakeLog) { Posting = Submitted };
        Background = new SimulatedInbox(node.WakeBackground);
        int syncers = config.LogFlushesMax > 1 ? config.LogFlushesMax : 0;
        Rot = config.LogDamageMilliseconds > 0 ? new(this, files) : null;
        Log = WriteAheadLog.Open(_records, Rot ?? files, Options(config, LogDirectory, syncers));
        Syncers = [.. Enumerable.Range(0, syncers).Select(number => new SimulatedInbox(() => node.WakeSyncer(number)))];
        Writer = new WalWriter(Log, LogInbox, Syncers);
        TurnContext turn = new()
        {
            MembersChanged = (group, _) => Controller?.MembersChanged(group),
            Now = node.Clock.Now(node.Cluster.Now),
            Transport = this,
            Background = Background,
            Measurements = new SimulatedWorker(this, groups.Length, isSlow: false),
            Compactions = new SimulatedCompactor(this, groups.Length + 1),
            Memory = new NodeMemory(config.IndexBytesMaxOf(node.Number), config.UnwrittenBytesMax)
            {
                Appends = new(config.MaxSharedBytes),
                Forwards = new(config.MaxSharedBytes),
                Transfers = new(config.MaxSharedBytes),
                MaxApplyingBytes = config.MaxSharedBytes,
            },
            Home = Home,
            Metrics = Metrics,
            Logger = NullLogger.Instance,
        };
        Executor = new GroupExecutor(turn, LogInbox, Log, files, config.DiskReserveBytes)
        {
            FlushesMax = config.LogFlushesMax,
        };
        Replicas = new ReplicaSet(groups.Length);
        foreach (SimulatedGroup group in groups.Where(group => group.IsEverywhere))
        {
            Open(group, Log.Recovered.GetValueOrDefault(group.Id));
        }

        Controller = config.IsPlaced || config.SelfHealing != SelfHealingMode.Off ? new(this, files) : null;
        Recorder = node.Cluster.Deployments is null ? null : new SimulatedRecorder(this, files);
        Rot?.Start();
    }

    public SimulatedInbox Home { get; }

    public SimulatedInbox LogInbox { get; }

    public SimulatedInbox[] Syncers { get; }

    public SimulatedInbox Background { get; }

    public BlockCache Cache { get; }

    public WriteAheadLog Log { get; }

    public RottingLog? Rot { get; }

    public WalWriter Writer { get; }

    public GroupExecutor Executor { get; }

    public SimulatedController? Controller { get; }

    public SimulatedRecorder? Recorder { get; }

    public ReplicaSet Replicas { get; }

    /// <summary>Gets the node that the process is a life of.</summary>
    public SimulatedNode Node => _node;

    /// <summary>Gets the sum of the indexes up to which entries are applied.</summary>
    public long Applied
    {
        get
        {
            long applied = 0;
            foreach (GroupReplica replica in Replicas)
            {
                applied += replica.Group.AppliedId.Index.Value;
            }

            return applied;
        }
    }

    /// <summary>Gets or sets the table reads of oracles, which may look at the state within a turn.</summary>
    public long OracleReads { get; set; }

    /// <summary>Gets or sets the error that stopped the process; null while it is well.</summary>
    public Exception? Fault { get; set; }

    /// <summary>Gets or sets whether a turn has ever come more than a heartbeat interval late.</summary>
    public bool HasStalled { get; set; }

    /// <summary>Gets or sets a value indicating whether the process is gone: what still completes is unheard.</summary>
    public bool IsGone { get; set; }

    /// <summary>Finds out whether a log that is recovered from a disk holds an entry of a group, or its
    /// base is beyond it.</summary>
    public static bool Holds(IFileSystem files, SimulationConfig config, GroupId of, LogId id)
    {
        try
        {
            using WriteAheadLog log = WriteAheadLog.Open(
                new SegmentRecordLogFactory(), files, Options(config, LogDirectory));
            RecoveredGroup group = log.Recovered.GetValueOrDefault(of) ?? new RecoveredGroup();
            return group.Base.Index >= id.Index || group.Entries.Exists(entry => entry.Id == id);
        }
        catch (StorageCorruptedException)
        {
            return false;
        }
    }

    /// <summary>Gets the sizes of a record log of the run.</summary>
    public static RecordLogOptions Options(SimulationConfig config, string directory, int begunFlushesMax = 0) => new()
    {
        Directory = directory,
        PageSizeBits = config.PageSizeBits,
        MemorySizeBits = config.PageSizeBits + 1,
        SegmentSizeBits = config.SegmentSizeBits,
        SectorBytes = 512,
        GrowthBytes = config.GrowthBytes,
        BegunFlushesMax = begunFlushesMax,
    };

    /// <summary>Starts a replica from what the log held of it, if anything. A placed one has a record.</summary>
    public GroupReplica Open(SimulatedGroup group, RecoveredGroup? recovered, GroupRecord? record = null)
    {
        GroupReplica replica = new(this, group, _files, _records, recovered ?? new RecoveredGroup(), record);
        Replicas.Add(replica);
        Executor.Add(replica.Group);
        return replica;
    }

    public void Ended(IEndedCall proposal) => _proposals.Add(proposal);

    public void Ended(SimulatedRead read) => _reads.Add(read);

    /// <summary>Hands over the calls that were ended since the last time.</summary>
    public void PublishEnded()
    {
        if (IsGone)
        {
            return;
        }

        if (_proposals.Count > 1)
        {
            _node.Cluster.Probes.Reached(Probe.AnswersTogether);
        }

        for (int i = 0; i < _proposals.Count; i++)
        {
            _proposals[i].Publish(runsAtOnce: true);
        }

        _proposals.Clear();
        for (int i = 0; i < _reads.Count; i++)
        {
            _reads[i].Publish();
        }

        _reads.Clear();
    }

    public void Send(NodeId receiver, PeerMessage message)
    {
        if (!IsGone)
        {
            _node.Send(receiver, message);
        }
    }

    public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

    // Nodes are found by their numbers here.
    public void SetMembers(IReadOnlyList<ClusterMember> members)
    {
    }

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
        ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private void Submitted(InboxItem item)
    {
        if (item is not PersistBatch { Wal.Operations: var operations })
        {
            return;
        }

        foreach (SimulatedGroup group in _node.Cluster.Groups)
        {
            group.Oracle.Submitted(_node.Number, operations);
        }
    }
}
