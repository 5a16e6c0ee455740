using System.Collections.Concurrent;
using System.Text.Json;
using Replication.Cluster.Levels;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Transport;

namespace Replication.Cluster.Standby.Shell;

/// <summary>A running host, as its standby agent sees it. Thread-safe.</summary>
internal sealed class HostStandbyNode(
    CatalogContext host, HostRuntime runtime, HostPlacement placement, CatalogClient client, CatalogCalls calls,
    IKeptCatalog kept) : IStandbyNode
{
    private readonly ConcurrentDictionary<long, TaskCompletionSource<ReadOnlyMemory<byte>>> _asked = [];
    private volatile Parsed<SetStandby, StandbyRecord>? _record;
    private volatile Parsed<CatalogState, ListedStore[]>? _stores;

    public NodeId Id => host.Self;

    public LinkEnvironment Environment { get; } = runtime.Links.NewEnvironment();

    /// <summary>Gets whether the cluster has the level for a record, and this node holds data.</summary>
    public bool IsReady => host.Groups.Catalog is { Client.IsWitness: false }
        && placement.View.Catalog.Level.Allows(Feature.StandbyClusters);

    public GroupClient Catalog => host.Groups.Catalog!.Client;

    public StandbyRecord? Record
    {
        get
        {
            // The placement agent has no state before its first step, and gossip may bring one before the log does.
            (PlacementState own, PlacementState heard) = (host.Placement, placement.View.Placement);
            if ((own.Version >= heard.Version ? own : heard).Standby is not { } stored)
            {
                return null;
            }

            Parsed<SetStandby, StandbyRecord>? last = _record;
            if (last is null || last.Source.Version != stored.Version)
            {
                _record = last =
                    new(stored, JsonSerializer.Deserialize(stored.Record, StandbyJson.Default.StandbyRecord)!);
            }

            return last.Value;
        }
    }

    public IKeptCatalog Kept => kept;

    public IEnumerable<LinkedGroup> Groups => host.Groups.Names.Select(Kept.Find).OfType<LinkedGroup>();

    public ListedStore[] Stores
    {
        get
        {
            CatalogState state = placement.View.Catalog;
            Parsed<CatalogState, ListedStore[]>? last = _stores;
            if (last is null || !ReferenceEquals(last.Source, state))
            {
                _stores = last = new(state, List(state));
            }

            return last.Value;
        }
    }

    public IEnumerable<NodeId> Peers => DataNodes.Select(member => member.Id)
        .Where(node => node != Id && host.Definition.Transport.IsConnectedTo(node));

    public NodeList Addresses
    {
        get
        {
            Uri[] current = [.. DataNodes.Take(LinkArguments.MaxEndpoints).Select(member => new Uri(member.Address))];
            return new(current, [.. Environment.EarlierNodes().Except(current).TakeLast(NodeList.MaxFormer)]);
        }
    }

    public bool IsFull => runtime.IsDiskFull;

    private IEnumerable<RaftMember> DataNodes =>
        Catalog.Status.Raft.Membership.Members.Where(member => member.HoldsData);

    /// <summary>Refuses a call that the agent cannot serve on this node now.</summary>
    public async ValueTask RequireReadyAsync(CancellationToken cancellationToken)
    {
        if (!IsReady)
        {
            await placement.ReadAsync(cancellationToken).ConfigureAwait(false);
            host.Groups.Catalog?.Client.ThrowIfUnreadable();
        }

        if (!IsReady)
        {
            throw new LinkException(
                LinkError.Incompatible,
                $"Cluster {Environment.ClusterId} has not finished its upgrade to release 0.5, which a standby cluster "
                + "needs. Start and upgrade every member, and remove HoldUpgrade.");
        }
    }

    public async ValueTask CatchUpAsync(CancellationToken cancellationToken) =>
        await client.ReadAsync(cancellationToken).ConfigureAwait(false);

    public async ValueTask<bool> TrySetAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        SetStandby command =
            new(record.Version, JsonSerializer.SerializeToUtf8Bytes(record, StandbyJson.Default.StandbyRecord));
        bool isSet = await client.ProposeAsync([command], cancellationToken).ConfigureAwait(false);
        await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        return isSet;
    }

    public string? RefusalOf(ListedStore store) => DataNodes.Any(member => host.Allows(store.Name, member.Id))
        ? null
        : "A residency rule of the standby keeps it out of that region. Change the rule, or exclude it.";

    public Task CreateAsync(ListedStore store, CancellationToken cancellationToken)
    {
        // A store that not all nodes may hold must be placed.
        int allowed = DataNodes.Count(member => host.Allows(store.Name, member.Id));
        int? replicas = store.Replicas ?? (allowed < DataNodes.Count() ? StoreLayout.DefaultReplicas : null);
        bool isDefault = store.Partitions is not null && replicas == StoreLayout.DefaultReplicas;
        StoreLayout layout = new()
        {
            Partitions = store.Partitions,
            Replicas = replicas is int count && !isDefault ? Math.Min(count, allowed) : null,
        };
        return calls.CreateWithLayoutAsync(store.Name, store.Kind, layout, cancellationToken);
    }

    public async ValueTask<ReadOnlyMemory<byte>> AskAsync(
        NodeId node, ReadOnlyMemory<byte> request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        long round = Random.Shared.NextInt64();
        TaskCompletionSource<ReadOnlyMemory<byte>> reply = _asked[round] =
            new(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            Send(node, new(round, IsReply: false, request));
            return await reply.Task.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw new QuorumUnavailableException(
                $"Node {node} did not reply to node {Id}. Check 'standby status' and retry.",
                RejectReason.NoQuorum,
                node);
        }
        finally
        {
            _asked.TryRemove(round, out _);
        }
    }

    /// <summary>Completes a request of this node, or serves another node's in the background.</summary>
    public void Received(NodeId from, StandbyPacket packet, StandbyAgent agent, CancellationToken stopping)
    {
        if (packet.IsReply)
        {
            _asked.GetValueOrDefault(packet.Round)?.TrySetResult(packet.Message);
        }
        else if (host.Groups.Catalog is not null)
        {
            _ = Task.Run(ServeAsync, stopping);
        }

        // If the node stops meanwhile, the other one times out.
        async Task ServeAsync()
        {
            byte[] reply = await agent.ServeNodeAsync(packet.Message, stopping).ConfigureAwait(false);
            Send(from, new(packet.Round, IsReply: true, reply));
        }
    }

    private static ListedStore[] List(CatalogState state) =>
    [
        .. StoreListing.Of(state).Select(each => new ListedStore(each.Name, each.Kind, each.Partitions, each.Replicas))
            .Concat(state.Local.Values.Select(each => new ListedStore(each.Group.Name, each.Group.Kind!.Value)))
            .OrderBy(store => store.Name, StringComparer.Ordinal),
    ];

    private void Send(NodeId node, StandbyPacket packet) =>
        host.Definition.Transport.Send(node, new CatalogMessage(CatalogCodec.WritePacket(packet)));

    private sealed record Parsed<TSource, TValue>(TSource Source, TValue Value);
}
