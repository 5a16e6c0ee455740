using System.Diagnostics;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Grpc.Following;

namespace Replication.Standby;

/// <summary>Follows a node's role, and has its client for the other cluster. Thread-safe.</summary>
/// <remarks>The role may be out of date. That costs only a retry, because a cluster refuses what it may not serve.
/// </remarks>
internal sealed class PrimaryRoute(ReplicationNode node, TimeSpan callTimeout) : IDisposable
{
    private const int OwnIndex = 0;
    private const int PeerIndex = 1;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(200);

    // Canceling a write makes it indeterminate, so a former primary that still responds gets time to finish.
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private volatile Choice? _choice;
    private volatile Connection? _connection;
    private Timer? _timer;
    private volatile bool _isDisposed;

    public ReplicationNode Node => node;

    public TimeSpan CallTimeout => callTimeout;

    public bool IsDisposed => _isDisposed;

    /// <summary>Gets whether the other cluster, while it is the primary, has missed its heartbeats for as long as a
    /// call may wait.</summary>
    public bool IsPeerSilent =>
        (node.Host.StandbyAgent.SincePeerContact ?? Stopwatch.GetElapsedTime(_connection!.CreatedAt)) > callTimeout;

    /// <summary>Gets this cluster as the primary of the excluded groups, which it always is.</summary>
    public Primary Excluded { get; } = new(OwnIndex, Guid.Empty, epoch: 0, TimeProvider.System);

    /// <summary>Gets the client of a primary; null if that is this cluster.</summary>
    public ReplicationClient? ClientOf(Primary primary) => IsPeer(primary) ? _connection!.Client : null;

    public static bool IsPeer(Primary primary) => primary.Index == PeerIndex;

    /// <summary>Gets the primary by the role of the node, which must have started.</summary>
    public Primary Choose() =>
        _choice is { } known && ReferenceEquals(known.Role, node.Role) ? known.Primary : Update();

    /// <summary>Explains why a call was not served by the other cluster.</summary>
    public NotPrimaryException Refusal(string group, string problem)
    {
        ClusterAddress peer = _connection!.Peer;
        return new($"'{group}' is a standby in this cluster, and its primary at {peer} {problem}", peer.Endpoints);
    }

    public NotPrimaryException Silence(string group) =>
        Refusal(group, "does not respond. Run 'replication standby status', or read here at a weaker level.");

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _timer?.Dispose();
            _connection?.Client.Dispose();
        }
    }

    private Primary Update()
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, node);
            ClusterRole? role = node.Role;
            ClusterAddress? peer = role is { Role: GeoRole.Standby or GeoRole.Fenced } ? role.Peer : null;
            if (peer is not null)
            {
                Connect(peer);
            }

            // A cluster's first role has epoch 1, and must not end its sessions.
            (Guid cluster, long epoch) = (peer?.ClusterId ?? Guid.Empty, Math.Max(role?.Epoch ?? 1, 1));
            Choice? old = _choice;
            if (old is not null && old.Cluster == cluster && old.Primary.Epoch == epoch)
            {
                return (_choice = old with { Role = role }).Primary;
            }

            _choice = new(role, cluster, new(peer is null ? OwnIndex : PeerIndex, cluster, epoch, TimeProvider.System));
            old?.Primary.Retire(IsPeer(old.Primary) ? Grace : Timeout.InfiniteTimeSpan);
            return _choice.Primary;
        }
    }

    private void Connect(ClusterAddress peer)
    {
        Connection? old = _connection;
        if (old?.Peer.ClusterId != peer.ClusterId || !old.Peer.Endpoints.SequenceEqual(peer.Endpoints))
        {
            _connection = new(peer, node.Connect(peer, callTimeout), Stopwatch.GetTimestamp());
            old?.Client.Dispose();
        }

        // Calls that wait for a lost primary must learn of a failover, even if no other call is made.
        _timer ??= new(_ => Check(), null, CheckInterval, CheckInterval);
    }

    private void Check()
    {
        try
        {
            Choose();
        }
        catch (Exception error) when (error is LinkException or ArgumentException or ObjectDisposedException)
        {
            // The next call reports that the primary's new address cannot be dialed, or that the node has stopped.
        }
    }

    private sealed record Choice(ClusterRole? Role, Guid Cluster, Primary Primary);

    private sealed record Connection(ClusterAddress Peer, ReplicationClient Client, long CreatedAt);
}
