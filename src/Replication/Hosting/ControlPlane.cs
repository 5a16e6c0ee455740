using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Purging.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Recovery.Shell;
using Replication.Cluster.Standby.Shell;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Hosting;

/// <summary>Builds, starts and stops the parts that keep a cluster's record, nodes and placement, and that recover it.
/// </summary>
internal sealed class ControlPlane : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly PlacementLoop _placing;
    private readonly RecoveryLoop _recovering;
    private Task _loops = Task.CompletedTask;

    public ControlPlane(CatalogContext host, HostRuntime runtime)
    {
        Agent = new CatalogAgent(host, runtime, _stop.Token);
        (CatalogReplica replica, CatalogClient client) = (Agent.Replica, Agent.Client);
        _placing = new PlacementLoop(host, runtime, replica, client, Agent.TryAsync);
        CatalogWaits waits = new(host, _placing);
        PlacedStores placed = new(host, replica, client, Agent.Survey);
        Calls = new CatalogCalls(host, replica, client, placed, Agent.Survey);
        Placement = new HostPlacement(host, replica, client, _placing.Agent);
        PlacementDescription description = new(host, Placement);
        NodeChanges nodes = new(
            host, replica, waits, description.IsReachable, id => Placement.View.Placement.Draining.Contains(id));
        NodeIntents intents = new(host, client, _placing, waits);
        DormantCheck dormant = new(Placement, Agent.Survey);
        Cluster = new ClusterCalls(host, Placement, description, nodes, intents, dormant, waits, client);
        Calls.Counts = new ReplicaCounts(host, client, Placement, Agent.Survey, Cluster);
        _recovering = new RecoveryLoop(host, runtime, Placement, Agent.TryAsync);
        _placing.IsPaused = () => _recovering.Progress.IsUnfinished;
        Recovery = new RecoveryCalls(host, _recovering, client);

        HostStandbyNode standby =
            new(host, runtime, Placement, client, Calls, new HostKeptCatalog(host, replica, client, Calls));
        Standby = new HostStandby(standby, host.Definition);
        Purge = new HostPurge(host, runtime, Placement, standby, Standby.Agent);
        Calls.PrepareDeletion = Standby.Agent.Inspector.PrepareDeletionAsync;
        Agent.StandbyReceived = (from, packet) => standby.Received(from, packet, Standby.Agent, _stop.Token);
        Agent.Changed = () =>
        {
            _placing.Wake();
            Standby.CatalogChanged();
        };
        runtime.Links.FindCopyAsync = Standby.Agent.FindCopyAsync;
        runtime.Links.MayCopyStore = Standby.Agent.MayCopyStore;
        runtime.MembersObserver = _placing.MembersChanged;
        runtime.Router.Observer = host.Definition.Options.SelfHealing == SelfHealingMode.Off ? null : _placing.Heard;
        runtime.Router.CatalogReceived = Agent.Received;
        runtime.Router.PlacementReceived = _placing.Received;
        runtime.Router.IsPlaced = group => _placing.Agent.State.Find(group) is not null;
        runtime.Router.NameOf = group => replica.State.Changes.Find(change => change.Group.Id == group)?.Group.Name;
        runtime.Links.Roster = () => Placement.View.Placement.Roster;
        host.Groups.KnownCatalog = () => Placement.View.Catalog;
    }

    public CatalogAgent Agent { get; }

    public CatalogCalls Calls { get; }

    public HostPlacement Placement { get; }

    public ClusterCalls Cluster { get; }

    public RecoveryCalls Recovery { get; }

    public HostStandby Standby { get; }

    public HostPurge Purge { get; }

    public void Start()
    {
        CancellationToken stopping = _stop.Token;
        _loops = Task.WhenAll(
            Agent.RunAsync(Calls, Placement),
            Task.Run(() => Standby.RunAsync(stopping)),
            Task.Run(() => _recovering.RunAsync(stopping)),
            Task.Run(() => _placing.RunAsync(stopping)));
    }

    /// <inheritdoc cref="PlacementLoop.LeaderChosen"/>
    public void LeaderChosen(HostedGroup group, NodeId leader) => _placing.LeaderChosen(group.Id, leader);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _loops.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Recovery.StopAsync().ConfigureAwait(false);
        _stop.Dispose();
    }
}
