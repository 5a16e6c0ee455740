using System.Collections.Concurrent;
using System.Threading.Channels;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Groups.Recovering;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Cluster.Recovery.Shell;

/// <summary>Steps a host's <see cref="RecoveryAgent"/>.</summary>
internal sealed class RecoveryLoop : IRecoveryNode, IHandshakeObserver
{
    private const int MaxContacts = 256;

    private readonly CatalogContext _host;
    private readonly HostRuntime _runtime;
    private readonly HostPlacement _placement;
    private readonly Func<string, Func<CancellationToken, Task>, Task> _try;
    private readonly RecoveryAgent _agent;
    private readonly AgentLoop<RecoveryMessage> _loop;
    private readonly Channel<Order> _orders = Channel.CreateBounded<Order>(1);

    // A refused node may send many messages, so its contacts must not share that queue.
    private readonly ConcurrentDictionary<PeerContact, bool> _contacts = [];

    // Only the loop uses this.
    private (Order Order, RecoveryRun Run)? _running;

    private volatile RecoveryProgress _progress;

    /// <summary>Creates the loop. <paramref name="tryAsync"/> runs named work, and logs its failure.</summary>
    public RecoveryLoop(
        CatalogContext host, HostRuntime runtime, HostPlacement placement,
        Func<string, Func<CancellationToken, Task>, Task> tryAsync)
    {
        (_host, _runtime, _placement, _try) = (host, runtime, placement, tryAsync);
        _loop = new(host.Time, runtime, maxMessages: 256);
        _progress = RecoveryProgress.Read(Directory.View, host.Incarnation);
        Directory.Refuse(_progress.Refused);
        _agent = new RecoveryAgent(this, host.Definition.Options.ElectionTimeoutMax, host.Logger);
        Loss = DeclaredLoss.Read(Directory.View, host.Incarnation);
        runtime.Router.RecoveryReceived = _loop.Received;
        Directory.Observer = this;
    }

    public NodeId Id => _host.Self;

    public Guid DirectoryId => Directory.Identity.DirectoryId;

    public DeclaredLoss Loss { get; private set; }

    /// <inheritdoc cref="RecoveryAgent.Report"/>
    public ContactReport Contacts => _agent.Report;

    public ITransport Transport => _host.Definition.Transport;

    public RecoveryProgress Progress => _progress;

    // An isolated replica has no history, or one that must not mix with the group's.
    public IReadOnlyList<GroupRecord> Replicas =>
    [
        .. _host.Groups.WithCatalog.Where(group => _runtime.FindPlace(group.Id) is { Group.IsIsolated: false })
            .Select(group => _host.Records.Find(group.Id) ?? group.Record),
    ];

    public IReadOnlyList<GroupId> Freed => [.. _host.Records.Freed.Select(record => record.Id)];

    public IReadOnlyList<GroupId> Dormant => [.. _runtime.Dormant.All.Select(group => group.Id)];

    public CatalogMachine Applied => _host.Groups.CatalogMachine;

    public (CatalogState Catalog, PlacementState Placement) Known =>
        (_placement.View.Catalog, _placement.View.Placement);

    /// <inheritdoc cref="RecoveryAgent.IsReplacing"/>
    public bool IsReplacing
    {
        get => _agent.IsReplacing;
        set => _agent.IsReplacing = value;
    }

    private DataDirectory Directory => _host.Definition.Directory;

    /// <summary>Makes one run after the earlier ones. Once begun, it continues without its caller. Thread-safe.
    /// </summary>
    /// <returns>The ended run, which may have failed.</returns>
    public Task<RecoveryRun> ExecuteAsync(IReadOnlyList<NodeId> lost, bool acceptsLoss, CancellationToken token) =>
        ExecuteAsync(new Order(id => _agent.Start(id, lost, acceptsLoss), token));

    /// <summary>Cancels an unfinished recovery, in a run like that of a recovery.</summary>
    public Task<RecoveryRun> CancelAsync(CancellationToken token) => ExecuteAsync(new Order(_agent.StartCancel, token));

    /// <summary>Runs until the host stops. An error is a failed disk or a broken invariant, and faults it.</summary>
    public Task RunAsync(CancellationToken stopping) => _loop.RunAsync(now => new(Step(now)), stopping);

    public void Save(RecoveryProgress progress)
    {
        progress.Write(Directory.View, _host.Incarnation);
        Directory.Refuse(progress.Refused);
        _progress = progress;
    }

    public void Disconnect() => _runtime.Router.Disconnect();

    public void Stop(DeclaredLoss loss)
    {
        loss.Write(Directory.View, _host.Incarnation);
        Loss = loss;
        _runtime.Failed(new DataDirectoryException(loss.Stop!.Explain(Id)));
    }

    public void Contacted(PeerContact contact)
    {
        if (!_contacts.ContainsKey(contact) && _contacts.Count < MaxContacts)
        {
            _contacts[contact] = true;
        }
    }

    public byte[]? NoticeFor(NodeId peer, Guid directory) =>
        LossNotice.For(peer, directory, this) is { } notice ? RecoveryCodec.Write(notice) : null;

    public void Notified(NodeId sender, byte[] notice) => _loop.Received(sender, new(notice));

    public void Post(GroupId group, ReplicaCall call)
    {
        GroupPlace? place = _runtime.FindPlace(group);
        call.Post(place?.Group, place?.Loop.Inbox);
    }

    public void Free(string name, RecoveredPlace place) =>
        _loop.Start(place.Group, () => _try($"free its replica of '{name}'", async token =>
        {
            // The nodes may have been lost while an unplaced group was being placed.
            if (_host.Groups.Find(name) is { Record: { IsPlaced: false } record } && record.Id == place.Group)
            {
                await _host.Changes.AdoptAsync(record).WaitAsync(token).ConfigureAwait(false);
            }

            await _host.Changes.FreeAsync(name, place.Group, place.Generation, place.SettledAt).WaitAsync(token)
                .ConfigureAwait(false);
        }));

    private async Task<RecoveryRun> ExecuteAsync(Order order)
    {
        await _orders.Writer.WriteAsync(order, order.Token).ConfigureAwait(false);
        _loop.Wake();
        return await order.Ended.Task.WaitAsync(order.Token).ConfigureAwait(false);
    }

    private Instant Step(Instant now)
    {
        foreach ((PeerContact contact, _) in _contacts)
        {
            _contacts.TryRemove(contact, out _);
            _agent.Contacts.Add(contact, _agent.Clock);
        }

        _loop.Deliver(_agent.Received);
        if (_running is null && _orders.Reader.TryRead(out Order? order) && !order.Token.IsCancellationRequested)
        {
            _running = (order, order.Start(Random.Shared.NextInt64()));
        }

        Instant next = _agent.Step(now);
        if (_running is { Run.HasEnded: true } ended)
        {
            _running = null;
            ended.Order.Ended.SetResult(ended.Run);
        }

        return next;
    }

    private sealed record Order(Func<long, RecoveryRun> Start, CancellationToken Token)
    {
        public TaskCompletionSource<RecoveryRun> Ended { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
