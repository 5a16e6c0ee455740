using System.Text;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Moving;
using Replication.Groups.Persistence;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups;

/// <summary>A node of a <see cref="SteppedCluster"/>: the production driver, stepped by hand.</summary>
internal sealed class SteppedNode : ITransport
{
    private readonly SteppedCluster _cluster;
    private readonly ReplicationMetrics _metrics = new();
    private readonly SteppedInbox _syncer = new();
    private readonly Queue<(Instant EndsAt, LogSync Sync)> _syncs = new();
    private MachineDisk _machineDisk = new();
    private SteppedInbox _inbox = new();
    private SteppedInbox _logInbox = new();
    private SteppedInbox _background = new();
    private WriteAheadLog _log = null!;
    private WalWriter _writer = null!;
    private int _boots;

    public SteppedNode(SteppedCluster cluster, int id)
    {
        _cluster = cluster;
        Id = new NodeId(id);
        Record = cluster.IsPlaced ? PlacedRecords.Place(null, Listed(generation: 1)) : null;
        Start();
    }

    public NodeId Id { get; }

    /// <summary>Gets the record of a placed group.</summary>
    public GroupRecord? Record { get; private set; }

    public IFileSystem Files { get; set; } = new InMemoryFileSystem();

    public InMemoryFileSystem Disk { get; private set; } = new();

    /// <summary>Gets or sets where it logs from its next start on.</summary>
    public ILogger Logger { get; set; } = NullLogger.Instance;

    public bool IsAlive { get; private set; }

    public GroupExecutor Executor { get; private set; } = null!;

    public ReplicaGroup Group { get; private set; } = null!;

    public RecordingMachine Machine { get; private set; } = null!;

    /// <summary>Gets or sets what replaces <see cref="Machine"/> from the next start.</summary>
    public Func<ICheckpointedStateMachine>? OpenMachine { get; set; }

    public Exception? Fault { get; private set; }

    /// <summary>Gets or sets whether the disk hangs: what is appended stays in memory.</summary>
    public bool IsFlushStalled { get; set; }

    /// <summary>Gets or sets whether background work, checkpoints above all, makes no progress.</summary>
    public bool IsBackgroundStalled { get; set; }

    /// <summary>Gets or sets whether the transport reports that it has no connections.</summary>
    public bool IsDialing { get; set; }

    /// <summary>Gets or sets how long the disk takes for a flush.</summary>
    public TimeSpan FlushTime { get; set; } = TimeSpan.FromMilliseconds(1);

    public TimeSpan ClockOffset { get; set; }

    public Instant FlushAt { get; private set; } = Instant.Never;

    public GroupStatus Status => Group.Status;

    public bool IsLeader => IsAlive && Fault is null && Status.Raft.Role == RaftRole.Leader;

    public long WrittenBytes => _log.RetainedBytes;

    /// <summary>Gets when something is to be done here; the past if at once.</summary>
    public Instant NextEvent => !IsAlive ? Instant.Never
        : !_inbox.IsEmpty || (!_background.IsEmpty && !IsBackgroundStalled) || !_logInbox.IsEmpty ? default
        : Instant.Min(Fault is null ? Executor.NextDeadline : Instant.Never, IsFlushStalled ? Instant.Never : DiskAt);

    private Instant DiskAt => _syncs.Count > 0 ? _syncs.Peek().EndsAt : FlushAt;

    public TestProposal Propose(string text)
    {
        TestProposal proposal = new() { Group = Group, Payload = Encoding.UTF8.GetBytes(text) };
        _inbox.Post(proposal);
        return proposal;
    }

    public TestProposal Propose(Membership present, params RaftMember[] wanted)
    {
        TestProposal proposal = new() { Group = Group, Payload = MembershipRequest.ToPayload(wanted, present) };
        _inbox.Post(proposal);
        return proposal;
    }

    public TestRead Read()
    {
        TestRead read = new(Machine) { Group = Group };
        _inbox.Post(read);
        return read;
    }

    public void Post(ExecutorItem item) => _inbox.Post(item);

    /// <summary>Runs the cluster until the replica is freed, or that is refused.</summary>
    public bool Free(long generation, LogId removal)
    {
        bool? result = null;
        Post(new FreeCommand(Group, Record!, generation, removal, Files)
        {
            Save = record => Record = record,
            Close = () => _machineDisk = new(),
            Ended = (isFreed, _) => result = isFreed,
        });
        Assert.True(_cluster.RunUntil(() => result is not null));
        return result!.Value;
    }

    /// <summary>Takes a freed group back without a restart.</summary>
    public void Rejoin(long generation)
    {
        Record = PlacedRecords.Place(Record, Listed(generation))!;
        Machine = new RecordingMachine(_machineDisk, Files);
        GroupOrigin origin = Origin();
        origin.Recovered = new RecoveredGroup();
        Group = new ReplicaGroup(origin, _cluster.Settings(_boots), Executor.Turn, _log.Read);
        Executor.Add(Group);
    }

    /// <summary>Runs what is due.</summary>
    public void Run(Instant now)
    {
        if (!_background.IsEmpty && !IsBackgroundStalled)
        {
            BackgroundWorker.Run(_background.TakeAll());
        }

        if (Executor.FlushesOverlap)
        {
            RunOverlappingFlushes(now);
        }
        else if (!_logInbox.IsEmpty)
        {
            _writer.Append(_logInbox.TakeAll());
            FlushAt = Instant.Min(FlushAt, now + FlushTime);
        }

        if (FlushAt <= now && !IsFlushStalled)
        {
            FlushAt = Instant.Never;
            _writer.Flush();
        }

        if (!_inbox.IsEmpty || (Fault is null && Executor.NextDeadline <= now))
        {
            RunTurn(now);
        }
    }

    /// <summary>Loses everything that is not durable.</summary>
    public void Kill()
    {
        IsAlive = false;
        Disk = Disk.CrashClone();
        _cluster.Trace($"{Id} killed");
    }

    public void Start()
    {
        _boots++;
        Fault = null;
        IsFlushStalled = false;
        IsBackgroundStalled = false;
        FlushAt = Instant.Never;
        _inbox = new SteppedInbox();
        _logInbox = new SteppedInbox();
        _background = new SteppedInbox();
        Files = _cluster.WrapDisk(Id, Disk);
        _log = WriteAheadLog.Open(new SegmentRecordLogFactory(), Files, _cluster.LogOptions);
        _writer = new WalWriter(_log, _logInbox, [.. Enumerable.Repeat(_syncer, _cluster.LogOptions.BegunFlushesMax)]);
        _syncs.Clear();
        Machine = new RecordingMachine(_machineDisk, Files);
        TurnContext turn = new()
        {
            MembersChanged = (_, _) => { },
            Now = _cluster.Now,
            Transport = this,
            Background = _background,
            Home = _inbox,
            Metrics = _metrics,
            Logger = Logger,
            Memory = new()
            {
                Positions = new(_cluster.MaxPositionBytes),
                Waiting = new(_cluster.MaxWaitingBytes),
                Forwards = new(_cluster.MaxForwardedBytes),
                RecentWrites = new(1 << 20),
            },
        };
        Executor = new GroupExecutor(turn, _logInbox, _log, Files, SteppedCluster.DiskReserveBytes)
        {
            FlushesMax = Math.Max(1, _cluster.LogOptions.BegunFlushesMax),
        };
        GroupOrigin origin = Origin();
        origin.FinishInstallation(_log);
        Group = new ReplicaGroup(origin, _cluster.Settings(_boots), turn, _log.Read);
        Executor.Add(Group);
        IsAlive = true;
        _cluster.Trace($"{Id} started");
    }

    public void Receive(NodeId from, PeerMessage message) => _inbox.Post(new PeerArrival(Group, from, message));

    public void Lose(NodeId peer) => _inbox.Post(new PeerLoss(peer, hasClosed: false));

    public void Send(NodeId receiver, PeerMessage message) => _cluster.Send(Id, receiver, message);

    public bool IsConnectedTo(NodeId peer) => !IsDialing;

    public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

    // Nodes are found by their numbers here.
    public void SetMembers(IReadOnlyList<ClusterMember> members)
    {
    }

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
        ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private void RunOverlappingFlushes(Instant now)
    {
        while (_syncs.Count > 0 && _syncs.Peek().EndsAt <= now && !IsFlushStalled)
        {
            _syncs.Dequeue().Sync.Run();
        }

        _writer.Append(_logInbox.TakeAll());
        _writer.Flush();
        if (_syncer.TakeAll() is LogSync begun)
        {
            _syncs.Enqueue((now + FlushTime, begun));
        }
    }

    private void RunTurn(Instant now)
    {
        long utc = SteppedCluster.UtcOrigin + (now.Nanoseconds / 1_000_000) + (long)ClockOffset.TotalMilliseconds;
        try
        {
            Executor.RunTurn(now, utc, _inbox.TakeAll());
        }
        catch (Exception error)
        {
            Fault ??= error;
            Executor.Fail(error);
            _cluster.Trace($"{Id} faulted: {error.Message}");
            _cluster.Disconnected(Id);
        }
    }

    private GroupRecord Listed(long generation) =>
        new(GroupId.FromName("test"), "test", GroupKind.StateMachine)
        {
            Founders = _cluster.Founders,
            Generation = generation,
        };

    private GroupOrigin Origin() => new()
    {
        Name = "test",
        Record = Record,
        Machine = OpenMachine?.Invoke()
            ?? (_cluster.Sessions is { } limits ? new SessionedStateMachine(Machine, limits) : Machine),
        Duties = _cluster.Duties,
        IsWitness = _cluster.Witnesses.Contains(Id.Value) || _cluster.Founders.Find(Id) is { HoldsData: false },
        Files = Files,
        Recovered = _log.Recovered.GetValueOrDefault(GroupId.FromName("test")) ?? new RecoveredGroup(),
        Config = new RaftConfig
        {
            NodeId = Id,
            Founders = Record?.FoundersOn(Id) ?? (_cluster.Founders.IsVoter(Id) ? _cluster.Founders : Membership.None),
            Seed = _cluster.Seed + ((ulong)Id.Value * 1000) + (ulong)_boots,
            AppendBytesMax = _cluster.AppendBytesMax,
        },
    };
}
