using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Chooses among the replicas of one placed group. Thread-safe: a race costs at most a detour.</summary>
/// <remarks>A node's readiness covers all its groups, so this group's leader only has to be responsive.</remarks>
internal sealed class ReplicaRoute(EndpointSet endpoints, TimeProvider time)
{
    private static readonly TimeSpan FreshFor = TimeSpan.FromSeconds(1);

    private readonly LastEvent _updated = new(time);
    private readonly LastEvent _measured = new(time);
    private volatile Endpoint[] _replicas = [];
    private volatile Endpoint? _nearest;
    private volatile Endpoint? _leader;
    private volatile Endpoint? _failed;

    public GroupRoute Hint { get; private set; } = new();

    public bool IsFresh => _updated.IsWithin(FreshFor);

    /// <summary>Gets the replicas that the client may dial, the most promising first.</summary>
    public IEnumerable<Endpoint> Replicas =>
        _replicas.OrderBy(node => (node != _leader, node == _failed, node.Health.IsSuspect));

    public void Update(GroupRoute hint)
    {
        if (IsFresh && hint.Equals(Hint))
        {
            return;
        }

        // Only replicas know the leader, and a responding leader does not repeat it.
        int leader = hint.LeaderId != 0 || _leader is null ? hint.LeaderId : Hint.LeaderId;
        Hint = leader == hint.LeaderId ? hint : new(hint) { LeaderId = leader };
        _replicas = [.. hint.Replicas.Select(endpoints.Resolve).OfType<Endpoint>().Distinct()];
        _leader = hint.Replicas.Where(node => node.NodeId == leader).Select(endpoints.Resolve).FirstOrDefault();
        _updated.Record();

        // No replica is dialed until a call uses the route.
        _measured.Clear();
    }

    /// <summary>Gets a replica that is known to respond, and starts to check better ones.</summary>
    public Endpoint? TryChoose(bool isLocal)
    {
        if (!_measured.IsWithin(FreshFor))
        {
            Measure();
        }

        return (isLocal ? _nearest : _leader) is { } usual && IsUsable(usual)
            ? usual
            : Replicas.FirstOrDefault(IsUsable);
    }

    /// <summary>Finds a responsive replica, and waits for the checks of those that have not failed one.</summary>
    public async ValueTask<Endpoint?> ChooseAsync(Endpoint[] tried, TimeSpan limit, CancellationToken token)
    {
        long start = time.GetTimestamp();
        (Endpoint Node, Task Check)[] candidates =
        [
            .. Replicas.Except(tried)
                .Select(node => (node, node.Health.IsResponsive ? Task.CompletedTask : node.Health.CheckAsync())),
        ];
        foreach ((Endpoint node, Task check) in candidates)
        {
            if (!node.Health.IsSuspect && limit - time.GetElapsedTime(start) is { Ticks: > 0 } left)
            {
                await check.WaitAsync(left, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            if (node.Health.IsResponsive)
            {
                return node;
            }
        }

        return null;
    }

    /// <summary>Tells whether a node only forwards the group's calls, although a replica can be reached.</summary>
    public bool IsDetour(Endpoint node) => !_replicas.Contains(node) && TryChoose(isLocal: true) is not null;

    /// <summary>Learns from a failed call. One group's refusal must not disturb the node's other groups.</summary>
    public void Failed(Endpoint node, ReplicationError? error)
    {
        if (error is null or { Reason: RejectReason.Stopping or RejectReason.NodeFailed })
        {
            node.Avoid();
        }

        _failed = node;
        Interlocked.CompareExchange(ref _leader, null, node);
        Interlocked.CompareExchange(ref _nearest, null, node);
        _updated.Clear();
        if (error?.Route is { } hint)
        {
            Update(hint);
        }
    }

    private static bool IsUsable(Endpoint node) => node.Health.IsResponsive && !node.IsAvoided;

    // Keeps all replicas checked, so that a new leader can be used at once.
    private void Measure()
    {
        _measured.Record();
        foreach (Endpoint node in _replicas)
        {
            _ = node.IsInUse ? null : node.Health.CheckAsync();
            node.Used.Record();
        }

        _nearest = NearestEndpoint.Choose(
            endpoints.All.Intersect(_replicas).Where(node => !node.Health.IsSuspect && (node != _failed || !IsFresh)));
    }
}
