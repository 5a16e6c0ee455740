using System.Collections.Concurrent;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Computes the endpoints that a link should have after nodes have changed. Thread-safe.</summary>
/// <remarks>Only a list that names a node's own address follows the nodes. Any other leads through a proxy or a load
/// balancer, which a link must not bypass.</remarks>
internal sealed class LinkAddresses(LinkedReplica replica, LinkContacts contacts)
{
    private const int MaxRemembered = 1024;
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    // The peer address of the node to which an address was seen to belong.
    private readonly ConcurrentDictionary<(Guid Cluster, Uri Address), Uri> _owners = new(1, 0);
    private readonly ConcurrentDictionary<Uri, Instant> _retryAt = new(1, 0);

    public ILinkDirectory? Directory => replica.Environment.Transport as ILinkDirectory;

    /// <summary>Gets the nodes of this cluster that serve the group, and those known to have left.</summary>
    public NodeList OwnNodes()
    {
        Guid own = replica.Environment.ClusterId;
        Uri[] current = [.. replica.Endpoints];
        Array.ForEach(current, address => Remember(own, address, address));
        IEnumerable<Uri> seen = _owners.Keys.Where(key => key.Cluster == own).Select(key => key.Address);
        return new(
            current, [.. replica.Environment.EarlierNodes().Union(seen).Except(current).TakeLast(NodeList.MaxFormer)]);
    }

    /// <summary>Adds to an operator's list of this cluster's nodes those that a link has learned from it.</summary>
    public ClusterAddress? WithLearned(ClusterAddress? given, ClusterAddress? stored) =>
        Directory is not null && stored is not null && given?.Endpoints.Intersect(replica.Endpoints).Any() == true
            ? given with { Endpoints = [.. given.Endpoints.Union(stored.Endpoints.Intersect(replica.Endpoints))] }
            : given;

    /// <summary>Completes the endpoints of a link that is about to be stored.</summary>
    public async ValueTask<Link> DiscoverAsync(Link link, CancellationToken token) => link with
    {
        Peer = await DiscoverAsync(link.Peer, replica.Group.Name, token).ConfigureAwait(false),
        Arbiter = link.Arbiter is { } third
            ? third with { Cluster = await DiscoverAsync(third.Cluster, third.Store, token).ConfigureAwait(false) }
            : null,
    };

    /// <summary>Asks a cluster for its nodes. Returns the same instance if nothing changes, or if that fails.</summary>
    public async ValueTask<ClusterAddress> DiscoverAsync(ClusterAddress cluster, string group, CancellationToken token)
    {
        if (Directory is null || await Directory.ListAsync(cluster, group, token).ConfigureAwait(false) is not { } list)
        {
            return cluster;
        }

        foreach ((Uri peer, Uri advertised) in list.Nodes)
        {
            // An address that several nodes advertise is a load balancer's.
            if (list.Nodes.Count(node => node.Advertised == advertised) == 1)
            {
                Remember(cluster.ClusterId, advertised, peer);
            }
            else
            {
                _owners.TryRemove((cluster.ClusterId, advertised), out _);
            }
        }

        NodeList nodes = new([.. list.Nodes.Select(node => node.Peer)], []);
        return await FollowAsync(cluster, group, nodes, list.IsCurrent, token).ConfigureAwait(false);
    }

    /// <summary>Adds the nodes that respond as that cluster. If the list is current, drops those that have left.
    /// </summary>
    public async ValueTask<ClusterAddress> FollowAsync(
        ClusterAddress cluster, string group, NodeList nodes, bool isCurrent, CancellationToken token)
    {
        Array.ForEach([.. nodes.Former, .. nodes.Current], peer => Remember(cluster.ClusterId, peer, peer));
        Uri[] listed = [.. cluster.Endpoints.Select(OwnerOf).OfType<Uri>()];
        if (listed.Length == 0)
        {
            return cluster;
        }

        bool hasMember = listed.Intersect(nodes.Current).Any();
        Uri[] kept =
            [.. cluster.Endpoints.Where(at => !isCurrent || OwnerOf(at) is not { } by || nodes.Current.Contains(by))];
        Uri?[] added = await Task.WhenAll(nodes.Current.Except(listed).Take(LinkArguments.MaxEndpoints - kept.Length)
            .Where(peer => !hasMember || replica.Group.Now >= _retryAt.GetValueOrDefault(peer))
            .Select(peer => ReachAsync(cluster.ClusterId, group, peer, token))).ConfigureAwait(false);
        Uri[] next = [.. kept, .. added.OfType<Uri>()];
        return (hasMember || next.Length > kept.Length) && !next.SequenceEqual(cluster.Endpoints)
            ? cluster with { Endpoints = next }
            : cluster;

        Uri? OwnerOf(Uri address) => _owners.GetValueOrDefault((cluster.ClusterId, address));
    }

    // A private address may be unreachable from here, or belong to another cluster.
    private async Task<Uri?> ReachAsync(Guid cluster, string group, Uri peer, CancellationToken token)
    {
        foreach (Uri address in _owners.Where(known => known.Key.Cluster == cluster && known.Value == peer)
            .Select(known => known.Key.Address).OrderBy(address => address == peer))
        {
            try
            {
                await contacts.DescribeAsync(new([address], cluster), group, token).ConfigureAwait(false);
                return address;
            }
            catch (LinkException)
            {
                _retryAt[peer] = replica.Group.Now + RetryInterval;
            }
        }

        return null;
    }

    private void Remember(Guid cluster, Uri address, Uri owner)
    {
        if (_owners.Count >= MaxRemembered)
        {
            _owners.Clear();
            _retryAt.Clear();
        }

        _owners[(cluster, address)] = owner;
    }
}

/// <summary>A link transport that can list another cluster's nodes, whichever release they run.</summary>
internal interface ILinkDirectory
{
    /// <summary>Lists the nodes that serve a group; null if the cluster does not tell.</summary>
    Task<NodeListing?> ListAsync(ClusterAddress cluster, string group, CancellationToken cancellationToken);
}

/// <param name="Nodes">Where peers and clients reach each node.</param>
/// <param name="IsCurrent">Whether the responding node is in contact with its cluster.</param>
internal sealed record NodeListing(IReadOnlyList<(Uri Peer, Uri Advertised)> Nodes, bool IsCurrent);
