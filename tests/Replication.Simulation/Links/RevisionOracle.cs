using Replication.Cluster.Levels;
using Replication.Kv.History;
using Replication.Storage.Engine;

namespace Replication.Simulation.Links;

/// <summary>Checks that a key's revision stands for one write in every cluster and epoch, so that a condition on it
/// never matches another. It also checks that switchovers skip no revision.</summary>
internal sealed class RevisionOracle(GeoWorld world)
{
    private readonly Dictionary<(int Group, long Lineage, ulong Key, long Revision), (int Epoch, ulong Value)> _writes =
        [];

    private readonly HashSet<int> _ungated = [];

    public void Saw(Site site, int group, StoreHead head, in Row row, ulong key, ulong value)
    {
        if (head.Epochs.Length > 1 && !head.Has(Feature.RevisionSkips))
        {
            _ungated.Add(group);
        }

        // Disks that go back in time start no epoch.
        if (site.Cluster.Config.HasLinkMishaps || _ungated.Contains(group))
        {
            return;
        }

        // Two promotions that do not know of each other can take one epoch, which is the documented limit.
        long revision = row.Revisions.Mod;
        (int Epoch, ulong Value) write = (HistoryIds.EpochOf(head.OriginOf(revision)), value);
        (int, long, ulong, long) name = (group, HistoryIds.LineageOf(head.HistoryId), key, revision);
        if (!_writes.TryAdd(name, write) && _writes[name] is var first && first.Value != value
            && first.Epoch != write.Epoch)
        {
            site.Cluster.Violate(
                "geo-revision-reused", $"epochs {first.Epoch} and {write.Epoch} wrote one key at revision {revision}");
        }

        if (world.Mode == FailoverMode.None && revision > RevisionGaps.Step)
        {
            site.Cluster.Violate("geo-switchover", $"the revision went to {revision} without a failover");
        }
    }
}
