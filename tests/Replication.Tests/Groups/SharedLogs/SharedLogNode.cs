using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups.SharedLogs;

/// <summary>A cluster of one node whose groups share an executor and a log: the production driver, stepped by hand.
/// Each flush takes a millisecond.</summary>
internal sealed class SharedLogNode
{
    /// <summary>With what the names of groups begin that make no checkpoint, and so need their whole log.</summary>
    public const string Idle = "idle";

    /// <summary>The free bytes below which the disk counts as full.</summary>
    public const long ReserveBytes = 1 << 20;

    private static readonly NodeId Self = new(1);
    private readonly SteppedInbox _inbox = new();
    private readonly SteppedInbox _logInbox = new();
    private readonly SteppedInbox _background = new();
    private readonly GroupExecutor _executor;
    private readonly WalWriter _writer;
    private readonly Dictionary<string, (ReplicaGroup Group, RecordingMachine Machine)> _groups = [];
    private Instant _now;

    /// <summary>Starts the node.</summary>
    /// <param name="files">Its disk.</param>
    /// <param name="machines">What survived of the groups' state machines.</param>
    /// <param name="segmentBits">The size of the log's segments as a power of two.</param>
    public SharedLogNode(IFileSystem files, IReadOnlyDictionary<string, MachineDisk> machines, int segmentBits = 13)
    {
        Log = WriteAheadLog.Open(new SegmentRecordLogFactory(), files, new RecordLogOptions
        {
            Directory = "wal",
            PageSizeBits = Math.Min(segmentBits, 22),
            MemorySizeBits = Math.Min(segmentBits, 22) + 2,
            SegmentSizeBits = segmentBits,
            SectorBytes = 512,
        });
        _writer = new WalWriter(Log);
        TurnContext turn = new()
        {
            MembersChanged = (_, _) => { },
            Transport = new InMemoryNetwork().CreateTransport(Self),
            Background = _background,
            Home = _inbox,
            Metrics = new ReplicationMetrics(),
            Logger = NullLogger.Instance,
        };
        _executor = new GroupExecutor(turn, _logInbox, Log, files, ReserveBytes);
        foreach ((string name, MachineDisk disk) in machines)
        {
            RecordingMachine machine = new(disk, files);
            ReplicaGroup group = new(Origin(name, machine, files), Settings(name), turn, Log.Read);
            _executor.Add(group);
            _groups.Add(name, (group, machine));
        }

        Assert.True(RunUntil(() => _groups.Values.All(part => IsReady(part.Group.Status)), 5));
    }

    public WriteAheadLog Log { get; }

    /// <summary>Gets how many bytes each flush added to the log.</summary>
    public List<long> Flushes { get; } = [];

    /// <summary>Gets or sets whether the log's writer waits for its disk.</summary>
    public bool IsDiskHanging { get; set; }

    public RecordingMachine Machine(string group) => _groups[group].Machine;

    public GroupStatus Status(string group) => _groups[group].Group.Status;

    public TestProposal Propose(string group, string text)
    {
        TestProposal proposal = new() { Group = _groups[group].Group, Payload = Encoding.UTF8.GetBytes(text) };
        _inbox.Post(proposal);
        return proposal;
    }

    public void Commit(string group, string text)
    {
        TestProposal proposal = Propose(group, text);
        Assert.True(RunUntil(() => proposal.IsCommitted, 1));
    }

    public void Remove(string group)
    {
        Assert.True(_groups.Remove(group, out (ReplicaGroup Group, RecordingMachine Machine) removed));
        _inbox.Post(new RemoveCommand(
            removed.Group, new GroupRemovedException(group, "It is removed."), new TaskCompletionSource(), () => { }));
    }

    public bool RunUntil(Func<bool> condition, double seconds)
    {
        Instant end = _now + TimeSpan.FromSeconds(seconds);
        while (!condition())
        {
            if (_inbox.IsEmpty && _executor.NextDeadline > _now)
            {
                if (_executor.NextDeadline > end)
                {
                    _now = end;
                    return false;
                }

                _now = _executor.NextDeadline;
            }

            Step();
        }

        return true;
    }

    /// <summary>Runs a turn, then whatever it asked the log and the background worker for.</summary>
    public void Step()
    {
        _executor.RunTurn(_now, 1_700_000_000_000 + (_now.Nanoseconds / 1_000_000), _inbox.TakeAll());
        if (!_logInbox.IsEmpty && !IsDiskHanging)
        {
            long tail = Log.TailAddress;
            _writer.Append(_logInbox.TakeAll());
            _writer.Flush();
            Flushes.Add(Log.TailAddress - tail);
            _now += TimeSpan.FromMilliseconds(1);
        }

        BackgroundWorker.Run(_background.TakeAll());
    }

    // Memory holds next to nothing: what is copied is read from the disk.
    private static GroupSettings Settings(string group) => new()
    {
        CheckpointLogBytes = group.StartsWith(Idle, StringComparison.Ordinal) ? long.MaxValue : 8_000,
        TrailingEntries = 2,
        EntryCacheBytesMax = 1_000,
    };

    private static bool IsReady(GroupStatus status) =>
        status.Raft.Role == RaftRole.Leader && status.AppliedId == status.Raft.LastLogId;

    private GroupOrigin Origin(string name, RecordingMachine machine, IFileSystem files) => new()
    {
        Name = name,
        Machine = machine,
        Files = files,
        Recovered = Log.Recovered.GetValueOrDefault(GroupId.FromName(name)) ?? new RecoveredGroup(),
        Config = new RaftConfig { NodeId = Self, Founders = new Membership([new RaftMember(Self)]), Seed = 1 },
    };
}
