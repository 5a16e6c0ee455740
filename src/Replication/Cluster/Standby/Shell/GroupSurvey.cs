using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Collects the facts of all groups of this cluster, with one request to each node. Thread-safe.</summary>
internal sealed class GroupSurvey(StandbyContext context, JobTurns jobs)
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    private readonly GroupReporter _reporter = new(context);
    private volatile ClusterFacts _last = ClusterFacts.None;

    /// <summary>Gets the result of this node's last survey.</summary>
    public ClusterFacts Last => _last;

    /// <summary>Returns as soon as every group has been reported.</summary>
    public Task<ClusterFacts> RunAsync(CancellationToken cancellationToken, bool confirms = false) =>
        RunAsync(new(StandbyCall.Survey) { Confirms = confirms }, needsAllNodes: false, cancellationToken);

    /// <summary>Also waits for what the nodes say about themselves.</summary>
    public Task<ClusterFacts> AskAllAsync(CancellationToken cancellationToken, bool stopsJobs = false) =>
        RunAsync(new(StandbyCall.Survey) { StopsJobs = stopsJobs }, needsAllNodes: true, cancellationToken);

    /// <summary>Also gets the <see cref="ClusterFacts.ReplicaLags"/> of some groups.</summary>
    public Task<ClusterFacts> AskReplicasAsync(string[] groups, CancellationToken cancellationToken) =>
        RunAsync(new(StandbyCall.Survey) { Unproven = groups }, needsAllNodes: true, cancellationToken);

    public async Task<StandbyMessage> ServeAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        int running = request.StopsJobs ? jobs.Stop() : 0;
        HashSet<long> known = [.. request.Known ?? []];
        List<GroupFacts> led = await _reporter.DescribeAsync(request.Confirms, cancellationToken).ConfigureAwait(false);
        return StandbyMessage.Reply with
        {
            Entries = [.. led.Select(group => GroupEntry.Of(group, known))],
            Jobs = running,
            IsFull = context.Node.IsFull,
            Problems = context.IsLeader ? [.. context.Problems] : null,
            FailoverProblem = context.IsLeader ? context.ProblemOf(StandbyJob.Failover) : null,
            Lags = request.Unproven is { } names ? _reporter.LagsOf([.. names]) : null,
        };
    }

    /// <inheritdoc cref="LinkEnvironment.FindCopyAsync"/>
    public async Task<GeoStatus?> FindCopyAsync(string name, CancellationToken cancellationToken)
    {
        if (FindCopy(name, needsLeader: false) is { } own)
        {
            return own;
        }

        StandbyMessage request = new(StandbyCall.FindCopy) { Name = name };
        List<Task<StandbyMessage?>> asked =
            [.. context.Node.Peers.Select(at => AskAsync(at, request, cancellationToken))];
        while (asked.Count > 0)
        {
            Task<StandbyMessage?> done = await Task.WhenAny(asked).ConfigureAwait(false);
            asked.Remove(done);
            if (await done.ConfigureAwait(false) is { Copy: { } status })
            {
                return status;
            }
        }

        return null;
    }

    /// <summary>Gets the status of this node's replica, if that follows a leader or is one.</summary>
    public GeoStatus? FindCopy(string? name, bool needsLeader) =>
        context.Node.Groups.FirstOrDefault(group => group.Replica.Group.Name == name) is { Replica: var replica } found
        && replica is { Head: not null, Group.IsServing: true }
        && (needsLeader ? replica.IsLeader : !replica.Group.Status.Raft.Leader.IsNone)
            ? found.Status
            : null;

    private async Task<ClusterFacts> RunAsync(
        StandbyMessage request, bool needsAllNodes, CancellationToken cancellationToken)
    {
        (ClusterFacts known, ListedStore[] stores) = (_last, context.Node.Stores);
        request = request with { Known = known.Stamps };
        List<Task<StandbyMessage?>> asked =
            [.. context.Node.Peers.Select(node => AskAsync(node, request, cancellationToken))];
        List<StandbyMessage> replies = [await ServeAsync(request, cancellationToken).ConfigureAwait(false)];
        List<GroupFacts> groups = [.. known.Resolve(replies[0].Entries!)];
        int expected = stores.Where(store => store.Kind != GroupKind.StateMachine).Sum(store => store.Partitions ?? 1);
        while (asked.Count > 0 && (needsAllNodes || groups.DistinctBy(group => group.Name).Count() < expected))
        {
            Task<StandbyMessage?> done = await Task.WhenAny(asked).ConfigureAwait(false);
            asked.Remove(done);
            if (await done.ConfigureAwait(false) is { Entries: { } entries } reply)
            {
                replies.Add(reply);
                groups.AddRange(known.Resolve(entries));
            }
        }

        return _last = new(stores, groups)
        {
            Problems = [.. replies.SelectMany(reply => reply.Problems ?? [])],
            FailoverProblem = replies.Find(reply => reply.FailoverProblem is not null)?.FailoverProblem,
            ReplicaLags = [.. replies.SelectMany(reply => reply.Lags ?? [])],
            IsFull = replies.Exists(reply => reply.IsFull),
            Jobs = replies.Sum(reply => reply.Jobs),
        };
    }

    private async Task<StandbyMessage?> AskAsync(NodeId node, StandbyMessage request, CancellationToken token)
    {
        try
        {
            TimeSpan timeout = request.Call == StandbyCall.Survey ? Patience + context.ScanTime : Patience;
            return StandbyMessage.DecodeReply(
                await context.Node.AskAsync(node, request.Encode(), timeout, token).ConfigureAwait(false));
        }
        catch (Exception error) when (
            error is ReplicationException or OperationCanceledException or ObjectDisposedException)
        {
            // Its groups will have other leaders soon.
            return null;
        }
    }
}
