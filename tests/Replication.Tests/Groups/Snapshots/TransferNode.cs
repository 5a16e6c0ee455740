using Microsoft.Extensions.Logging.Abstractions;
using Replication.Diagnostics;
using Replication.Groups.Scheduling;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Manifests;
using Replication.Transport;

namespace Replication.Tests.Groups.Snapshots;

/// <summary>A group that only sends and receives snapshots, stepped by a <see cref="TransferNetwork"/>.</summary>
internal sealed class TransferNode : ISnapshotOwner, ITransport
{
    private readonly TransferNetwork _network;
    private readonly SnapshotSettings _settings;
    private IFileSystem _files;
    private SteppedInbox _inbox = new();
    private SteppedInbox _background = new();
    private TurnContext _turn = null!;
    private bool _isWoken;

    public TransferNode(TransferNetwork network, int id, IFileSystem files, SnapshotSettings settings)
    {
        (_network, NodeId, _files, _settings) = (network, new NodeId(id), files, settings);
        Start(files);
    }

    public NodeId NodeId { get; }

    public string Name => "test";

    public GroupId Id { get; } = GroupId.FromName("test");

    public LogId AppliedId { get; set; }

    public LogIndex LogBase { get; set; }

    public ManifestStore? Store { get; set; }

    public bool ShipsFiles => Store is not null && Exporter is null;

    /// <summary>Gets or sets what writes a logical snapshot to a path, instead of <see cref="State"/>.</summary>
    public Func<string, IBackgroundWork>? Exporter { get; set; }

    public bool IsMachineBusy => false;

    /// <summary>Gets or sets the state that is exported.</summary>
    public byte[] State { get; set; } = [];

    public int Exports { get; private set; }

    public SnapshotSender Sender { get; private set; } = null!;

    public SnapshotReceiver Receiver { get; private set; } = null!;

    public SnapshotLeftovers Leftovers { get; private set; }

    public int RefusedCopies => _turn.Disk.RefusedCopies;

    public bool IsDiskFull
    {
        get => _turn.IsDiskFull;
        set => _turn.IsDiskFull = value;
    }

    /// <summary>Gets what was received, and has not been installed.</summary>
    public ReceivedSnapshot? Snapshot { get; private set; }

    public List<NodeId> Ended { get; } = [];

    /// <summary>Gets or sets whether disk work makes no progress.</summary>
    public bool IsStalled { get; set; }

    public Instant NextEvent => !_inbox.IsEmpty || _isWoken || (!IsStalled && !_background.IsEmpty)
        ? default
        : Instant.Min(Sender.Deadline, Receiver.Deadline);

    /// <summary>Begins a new process on a disk.</summary>
    public void Start(IFileSystem files)
    {
        _files = files;
        (_inbox, _background, _isWoken, Snapshot) = (new SteppedInbox(), new SteppedInbox(), true, null);
        _turn = new TurnContext
        {
            MembersChanged = (_, _) => { },
            Now = _network.Now,
            Transport = this,
            Background = _background,
            Home = _inbox,
            Metrics = new ReplicationMetrics(),
            Logger = NullLogger.Instance,
        };
        Leftovers = new SnapshotFolder(files, "transfer").Recover(AppliedId.Index);
        Snapshot = Leftovers.Whole;
        Sender = new SnapshotSender(this, _turn, files, "transfer", _settings);
        Receiver = new SnapshotReceiver(this, _turn, files, "transfer", _settings, Leftovers);
    }

    public void Run(Instant now)
    {
        _turn.Now = now;
        if (!IsStalled)
        {
            BackgroundWorker.Run(_background.TakeAll());
        }

        InboxItem? items = _inbox.TakeAll();
        while (items is ExecutorItem item)
        {
            items = item.Next;
            item.Next = null;
            item.Deliver(null!);
        }

        _isWoken = false;
        Sender.Run();
        Receiver.Run();
        _turn.Messages.Leave();
    }

    public void Receive(NodeId from, PeerMessage message) => _inbox.Post(new Arrival(this, from, message));

    public byte[] Read(string path)
    {
        using IFile file = _files.Open(path, FileOpenMode.Existing);
        byte[] bytes = new byte[file.Length];
        Assert.Equal(bytes.Length, file.Read(0, bytes));
        return bytes;
    }

    public IReadOnlyList<string> List() => _files.List("transfer");

    /// <summary>The core found that a follower needs a snapshot.</summary>
    public void SendTo(NodeId follower, Term term, LogIndex floor)
    {
        Sender.Send(follower, term, floor);
        _isWoken = true;
    }

    /// <summary>Installs what was received.</summary>
    public void Install()
    {
        AppliedId = Snapshot!.Id;
        Snapshot = null;
        Receiver.Installed();
    }

    public bool RequireCheckpoint(LogIndex index) => Store!.Current.Id.Index >= index;

    public void WakeForSnapshots() => _isWoken = true;

    public SnapshotExport CaptureExport(string path)
    {
        Exports++;
        return new SnapshotExport(
            AppliedId,
            Exporter?.Invoke(path) ?? new Export(_files, path, AppliedId, State, _settings.DiskReserveBytes));
    }

    public void SnapshotSendingEnded(NodeId follower) => Ended.Add(follower);

    public void SnapshotReceived(ReceivedSnapshot snapshot)
    {
        Assert.Null(Snapshot);
        Snapshot = snapshot;
    }

    public void Send(NodeId receiver, PeerMessage message) => _network.Send(NodeId, receiver, message);

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
        ValueTask.CompletedTask;

    public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

    public void SetMembers(IReadOnlyList<ClusterMember> members)
    {
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private void Received(NodeId from, PeerMessage message)
    {
        switch (message)
        {
            case SnapshotOffer offer:
                Receiver.Received(from, offer);
                break;
            case SnapshotRequest request:
                Sender.Received(from, request);
                break;
            case SnapshotChunk chunk:
                Receiver.Received(chunk);
                break;
            case SnapshotRefusal refusal:
                Sender.Received(from, refusal);
                Receiver.Received(from, refusal);
                break;
            default:
                Assert.Fail($"{message} has no place here.");
                break;
        }
    }

    private sealed class Arrival(TransferNode node, NodeId from, PeerMessage message) : ExecutorItem
    {
        public override void Deliver(GroupExecutor executor) => node.Received(from, message);
    }

    private sealed class Export(IFileSystem files, string path, LogId id, byte[] state, long reserveBytes)
        : IBackgroundWork
    {
        private bool _isDone;

        public void Run()
        {
            SnapshotFile.TryWrite(
                files, path, id, "attachment"u8.ToArray(), reserveBytes, file => file.Write(state));
            _isDone = true;
        }

        public void Completed() => Assert.True(_isDone);
    }
}
