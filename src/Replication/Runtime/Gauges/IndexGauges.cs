using System.Diagnostics.Metrics;
using Replication.Diagnostics;
using Replication.Raft.Primitives;

namespace Replication.Runtime;

/// <summary>Counts the indexes of a host's stores, and their problems. No series names an index.</summary>
/// <remarks>Only a leader reports them, because a follower that is cut off would repeat an old state.</remarks>
internal sealed class IndexGauges(Func<IEnumerable<HostedGroup>> groups)
{
    private static readonly (IndexState State, string Tag)[] States =
        [(IndexState.Building, "building"), (IndexState.Ready, "ready"), (IndexState.Invalid, "invalid")];

    public void Register(ReplicationMetrics metrics)
    {
        metrics.Observe(MetricNames.IndexCount, "{index}", "Leader: the indexes of a store, by state.", () =>
            from store in Stores()
            from each in States
            select new Measurement<long>(
                store.Indexes.Count(index => index.State == each.State), Instruments.Group(store.Name),
                new(MetricNames.IndexState, each.Tag)));
        metrics.Observe(
            MetricNames.IndexDuplicates, "{value}", "Leader: values of unique indexes that several items have.",
            () => Sum(index => index.DuplicateValues));
        metrics.Observe(
            MetricNames.IndexOversized, "{item}", "Leader: items that are too large to index.",
            () => Sum(index => index.OversizedItems));
    }

    private IEnumerable<(string Name, IndexInfo[] Indexes)> Stores() =>
        from hosted in groups()
        where hosted.Store is not null && hosted.Client.Status.Raft.Role == RaftRole.Leader
        let indexes = hosted.Store!.LocalIndexes
        where indexes.Length > 0
        select (hosted.Name, indexes);

    private IEnumerable<Measurement<long>> Sum(Func<IndexInfo, long> read) =>
        Stores().Select(store => new Measurement<long>(store.Indexes.Sum(read), Instruments.Group(store.Name)));
}
