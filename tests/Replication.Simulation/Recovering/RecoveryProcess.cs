using Microsoft.Extensions.Logging;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Cluster.Recovery;
using Replication.Groups.Proposals;
using Replication.Groups.Recovering;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Simulation.Recovering;

/// <summary>One life of a node: the production recovery agent, controller and groups, wired as in a host.</summary>
internal sealed class RecoveryProcess : IRecoveryNode, ITransport, ILogger
{
    private readonly RecoveryController _controller;
    private readonly List<GroupId> _changed = [];
    private SavedRecord _saved;
    private CatalogState _heard;
    private Instant _agentAt;
    private bool _isDisconnected;

    public RecoveryProcess(RecoveryNode node)
    {
        Node = node;
        _saved = SavedRecord.Read(node.Disk, incarnation: 1);
        _heard = _saved.Catalog;
        Progress = RecoveryProgress.Read(node.Disk, incarnation: 1);
        TimeSpan interval = TimeSpan.FromMilliseconds(World.Config.ElectionTimeoutMaxMilliseconds);
        _controller = new RecoveryController(this, _saved.Placement, interval);
        Hosted = new RecoveryReplicas(node, this, _changed.Add);
        Agent = new RecoveryAgent(this, interval, this);
    }

    public RecoveryNode Node { get; }

    public RecoveryWorld World => Node.World;

    public RecoveryReplicas Hosted { get; }

    public RecoveryAgent Agent { get; }

    public NodeId Id => Node.Id;

    public Guid DirectoryId => Node.DirectoryId;

    public ITransport Transport => this;

    public DeclaredLoss Loss { get; private set; } = DeclaredLoss.None;

    public RecoveryProgress Progress { get; private set; }

    public IReadOnlyList<GroupRecord> Replicas => [.. Hosted.Records.Values.Where(record => record.HasReplica)];

    public IReadOnlyList<GroupId> Freed => [.. Hosted.Records.Values.Where(each => each.IsFreed).Select(r => r.Id)];

    public IReadOnlyList<GroupId> Dormant => [];

    public CatalogMachine Applied => Hosted.Catalog;

    public (CatalogState Catalog, PlacementState Placement) Known =>
        (Applied.State.Changes.Count >= _heard.Changes.Count ? Applied.State : _heard, _controller.Agent.State);

    public void Step()
    {
        Hosted.Step(crashChance: Progress.IsUnfinished ? 0.004 : 0.0005);
        if (World.Now >= _agentAt)
        {
            _agentAt = Agent.Step(World.Now);
        }

        if (!Progress.IsUnfinished)
        {
            _changed.ForEach(_controller.Agent.MembersChanged);
            _changed.Clear();
            _controller.Agent.Step(World.Now);
        }

        if (World.Random.Chance(0.1))
        {
            FollowCatalog();
            Write();
        }

        if (Node.IsLost && World.Random.Chance(0.1))
        {
            World.Running.ToList().ForEach(peer => peer.Dialed(this));
        }
    }

    public void Receive(NodeId from, PeerMessage message)
    {
        if (_isDisconnected || Progress.Refused.Contains(from))
        {
            return;
        }

        _controller.Agent.Heard(from, message as HealthReport);
        if (message is RecoveryMessage recovery)
        {
            _agentAt = default;
            Agent.Received(from, recovery);
        }
        else if (Hosted.Find(message.Group) is { } replica)
        {
            Hosted.Home.Post(new PeerArrival(replica.Group, from, message));
        }
        else if (message is PlacementMessage placement && !Progress.IsUnfinished)
        {
            _controller.Agent.Received(from, placement);
        }
    }

    public void ProposeToCatalog(byte[] command) =>
        Hosted.Propose(
            World.Catalog.Id, new Call(_ => { }) { Payload = (byte[])[.. CommandEnvelope.Plain, .. command] });

    public void Save(RecoveryProgress progress)
    {
        Node.MayCrash(0.08);
        progress.Write(Node.Disk, incarnation: 1);
        World.Returns.Admitted(Progress.Refused.Except(progress.Refused), progress.Number);
        Progress = progress;
        World.Oracle.Saved(progress);
        Node.MayCrash(0.08);
    }

    public void Disconnect() => _isDisconnected = true;

    public void Stop(DeclaredLoss loss)
    {
        loss.Write(Node.Disk, incarnation: 1);
        (Loss, Node.HasStopped) = (loss, true);
        World.Returns.Stopped(this, loss.Stop!);
    }

    public void Post(GroupId group, ReplicaCall call) => call.Post(Hosted.Find(group)?.Group, Hosted.Home);

    public void Free(string name, RecoveredPlace place) => Hosted.Free(place.Group, place.Generation, place.SettledAt);

    public void Send(NodeId receiver, PeerMessage message) => World.Send(Id, receiver, message);

    public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

    // Nodes are found by their numbers here.
    public void SetMembers(IReadOnlyList<ClusterMember> members)
    {
    }

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) => default;

    public ValueTask DisposeAsync() => default;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => World.IsTraced && logLevel >= LogLevel.Information;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) => World.Write($"{Id} logs {formatter(state, exception)}");

    // This stands for the handshake with a node that is refused. The notice bypasses the other node's own refusals.
    private void Dialed(RecoveryProcess peer)
    {
        if (!Node.IsLost && Progress.Refused.Contains(peer.Id))
        {
            Agent.Contacts.Add(new(peer.Id), Agent.Clock);
            if (LossNotice.For(peer.Id, peer.DirectoryId, this) is { } notice)
            {
                peer.Agent.Received(Id, new(RecoveryCodec.Write(notice)));
            }
        }
    }

    // A host also hears of committed changes outside Raft, and saves them some time after it has acted on them.
    private void FollowCatalog()
    {
        CatalogState told =
            World.Pick(World.Running.Where(each => each.Node.IsLost == Node.IsLost)).Known.Catalog;
        _heard = told.Changes.Count > Known.Catalog.Changes.Count ? Known.Catalog.WithPage(0, told.Changes) : _heard;
        (CatalogState catalog, PlacementState placement) = Known;
        foreach (CatalogChange change in catalog.Groups.Values)
        {
            if (change.Replicas == 0 && Hosted.Find(change.Group.Id) is null)
            {
                Hosted.Create(change.Group);
            }
        }

        if (World.SavesRecords
            && (catalog.Changes.Count, placement.Version) != (_saved.Catalog.Changes.Count, _saved.Placement.Version))
        {
            _saved = new SavedRecord(catalog, placement);
            _saved.Write(Node.Disk, incarnation: 1);
        }
    }

    private void Write()
    {
        foreach ((Groups.ReplicaGroup group, GroupRecord record, _) in Hosted.All)
        {
            if (World.IsWriting && !record.IsCatalog && group.Raft.Role == RaftRole.Leader)
            {
                long value = (long)World.Random.Next();
                Call write = new(id => World.Oracle.Acknowledged(record, value, id, group.Raft.CurrentTerm));
                write.Payload = SequenceMachine.PayloadOf(value);
                Hosted.Propose(group.Id, write);
            }
        }
    }

    private sealed class Call(Action<LogId> committed) : Proposal
    {
        public override bool TryTake() => true;

        public override void Complete(in ProposalCompletion completion)
        {
            if (completion.Outcome == WriteOutcome.Committed)
            {
                committed(completion.Id);
            }
        }

        public override void Expire(LogId id)
        {
        }
    }
}
