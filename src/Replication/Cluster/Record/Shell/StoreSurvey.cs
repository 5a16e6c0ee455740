using System.Collections.Concurrent;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Cluster.Record.Shell;

/// <summary>Asks all nodes about a store, which this node may not host, and answers their queries. Thread-safe.
/// </summary>
internal sealed class StoreSurvey(CatalogContext host, HostRuntime runtime)
{
    /// <summary>How long to wait for a silent node. A remote caller's attempt lasts 5 s by default.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan MaxPause = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<long, ConcurrentDictionary<NodeId, StoreReport>> _rounds = [];

    /// <summary>Repeats a query until a condition holds, given the reports so far and the time spent.</summary>
    /// <returns>The latest report of each node that replied. All were made during the call.</returns>
    public Task<Dictionary<NodeId, StoreReport>> RunAsync(
        string store, Func<Dictionary<NodeId, StoreReport>, TimeSpan, bool> isDone, CancellationToken token) =>
        RunAsync(new StoreQuery(Random.Shared.NextInt64(), store), isDone, token);

    /// <summary>Asks every node whether it declares a store.</summary>
    /// <returns>The nodes that do, and those that did not reply in time.</returns>
    public async Task<(NodeId[] Declaring, NodeId[] Silent)> FindDeclaringAsync(string store, CancellationToken token)
    {
        Dictionary<NodeId, StoreReport> reports = await RunAsync(
            new StoreQuery(Random.Shared.NextInt64(), store) { AsksDeclared = true },
            (replies, waited) => waited > Patience || host.Nodes().All(replies.ContainsKey), token)
            .ConfigureAwait(false);
        NodeId[] declaring = [.. reports.Where(each => each.Value.IsDeclared).Select(each => each.Key).Order()];
        return (declaring, [.. host.Nodes().Except(reports.Keys)]);
    }

    public void Receive(NodeId from, StoreReport report)
    {
        if (_rounds.TryGetValue(report.Round, out ConcurrentDictionary<NodeId, StoreReport>? received))
        {
            received[from] = report;
        }
    }

    public StoreReport Answer(StoreQuery query)
    {
        IEnumerable<HostedGroup> groups = host.Groups.OfStore(query.Store);
        ReplicaReport[] dormant = runtime.Dormant.Find(query.Store) is { Record: not null, Log.IsEmpty: false } kept
            ? [ReplicaReport.OfDormant(kept.Id)]
            : [];
        return new StoreReport(query.Round, runtime.IsDiskFull, [.. groups.Select(ReportOf), .. dormant])
        {
            IsDeclared = query.AsksDeclared && host.Declares(query.Store),
        };
    }

    private static ReplicaReport ReportOf(HostedGroup group)
    {
        GroupStatus status = group.Client.Status;
        bool isUpgrading = group.Gate is { AwaitsFormat: true };
        return new ReplicaReport(
            group.Id, status.Raft.CurrentTerm.Value, CatalogRecovery.HasReplayed(status) && !isUpgrading,
            group.Duties?.Machine.PublishedHead?.HighestEpoch ?? 0);
    }

    private async Task<Dictionary<NodeId, StoreReport>> RunAsync(
        StoreQuery query, Func<Dictionary<NodeId, StoreReport>, TimeSpan, bool> isDone, CancellationToken token)
    {
        ConcurrentDictionary<NodeId, StoreReport> received = _rounds[query.Round] = [];
        try
        {
            // A pause of this process does not count against the other nodes.
            TimeSpan waited = TimeSpan.Zero;
            for (TimeSpan pause = FirstPause; ; pause = pause < MaxPause / 2 ? 2 * pause : MaxPause)
            {
                foreach (NodeId peer in host.Nodes().Where(node => node != host.Self))
                {
                    host.Send(peer, query);
                }

                await Task.Delay(pause, host.Time, token).ConfigureAwait(false);
                Dictionary<NodeId, StoreReport> reports = new(received.ToArray()) { [host.Self] = Answer(query) };
                waited += pause;
                if (isDone(reports, waited))
                {
                    return reports;
                }
            }
        }
        finally
        {
            _rounds.TryRemove(query.Round, out _);
        }
    }
}
