using Replication.Geo.Merging;
using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Keeps the endpoints in a group's replicated link state up to date. Thread-safe.</summary>
/// <remarks>The leader asks each linked cluster for its nodes, and announces its own. An announcement repairs a link
/// whose other end can reach none of the nodes that it knows.</remarks>
internal sealed class AddressUpkeep(LinkedReplica replica, LinkContacts contacts)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    // A store may have hundreds of partitions, and a node is drained before it leaves.
    private static readonly TimeSpan PlacedInterval = TimeSpan.FromSeconds(10);

    private string Group => replica.Group.Name;

    /// <summary>Runs one round, and returns the delay until the next.</summary>
    public async Task<TimeSpan> RunAsync(GeoState state, CancellationToken stop)
    {
        if (state is { Links: [{ IsManaged: true }], Mesh: null })
        {
            // The cluster's record has the addresses. A further link changes the state, which ends the wait.
            return TimeSpan.FromHours(1);
        }

        // Followers note the nodes too, so that a later leader knows which have left.
        NodeList own = contacts.Addresses.OwnNodes();
        if (replica.IsLeader && state.Role != GeoRole.Draining)
        {
            List<Task> work = [.. PeersOf(state).SelectMany(
                peer => new[] { DiscoverAsync(peer, Group, stop), AnnounceAsync(peer, own, stop) })];
            work.AddRange(state.Links.Where(link => !link.IsManaged)
                .Select(link => ReplaceAsync(link.Self, own.Renew(link.Self), stop)));
            if (state.ArbitratedLink?.Arbiter is { } arbiter)
            {
                work.Add(DiscoverAsync(arbiter.Cluster, arbiter.Store, stop));
            }

            try
            {
                await Task.WhenAll(work).ConfigureAwait(false);
            }
            catch (ReplicationException)
            {
                // The link's other loops report an outage, and the next round tries again.
            }
        }

        return replica.IsPlaced ? PlacedInterval : Interval;
    }

    /// <summary>Acts on the announcement of a linked cluster.</summary>
    public async Task ReceivedAsync(Guid cluster, NodeList nodes, CancellationToken token)
    {
        foreach (ClusterAddress peer in PeersOf(replica.State).Where(peer => peer.ClusterId == cluster))
        {
            ClusterAddress next =
                await contacts.Addresses.FollowAsync(peer, Group, nodes, isCurrent: true, token).ConfigureAwait(false);
            await ReplaceAsync(peer, next, token).ConfigureAwait(false);
        }
    }

    // A hub never dials its edges.
    private static IEnumerable<ClusterAddress> PeersOf(GeoState state) =>
        state.Mesh?.Peers.Select(peer => peer.Address)
        ?? state.Links.Where(link => !link.IsManaged && (link.IsWhole || link.Name == state.SourceName))
            .Select(link => link.Peer);

    private async Task DiscoverAsync(ClusterAddress cluster, string group, CancellationToken token)
    {
        ClusterAddress next = await contacts.Addresses.DiscoverAsync(cluster, group, token).ConfigureAwait(false);
        await ReplaceAsync(cluster, next, token).ConfigureAwait(false);
    }

    private Task<LinkMessage> AnnounceAsync(ClusterAddress peer, NodeList own, CancellationToken token) =>
        contacts.CallAsync(peer, Group, new(LinkCall.Describe, "") { Nodes = own }, token).AsTask();

    // An operator's update that came first stays, because the old list is then gone.
    private async Task ReplaceAsync(ClusterAddress old, ClusterAddress next, CancellationToken token)
    {
        if (next == old)
        {
            return;
        }

        GeoState state = await replica.CatchUpAsync(token).ConfigureAwait(false);
        Link[] links = Array.ConvertAll(state.Links, link => link.IsManaged ? link : link with
        {
            Self = Swap(link.Self),
            Peer = Swap(link.Peer),
            Arbiter = link.Arbiter is { } arbiter ? arbiter with { Cluster = Swap(arbiter.Cluster) } : null,
        });
        MeshMember[] peers = Array.ConvertAll(state.Mesh?.Peers ?? [], at => at with { Address = Swap(at.Address) });
        if (state.Mesh is { } mesh && !peers.SequenceEqual(mesh.Peers))
        {
            await replica.TrySetAsync(state with { Mesh = mesh with { Peers = peers } }, token, LinkStep.SetMesh)
                .ConfigureAwait(false);
        }
        else if (!links.SequenceEqual(state.Links))
        {
            await replica.TrySetAsync(state with { Links = links }, token).ConfigureAwait(false);
        }

        ClusterAddress Swap(ClusterAddress at) =>
            at.ClusterId == old.ClusterId && at.Endpoints.SequenceEqual(old.Endpoints) ? next : at;
    }
}
