using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>Checks that every node of every site publishes the same state for a position. It covers the keys that
/// are overwritten, deleted and expired, which the history checker does not see.</summary>
internal sealed class PrefixOracle(RevisionOracle oracle)
{
    /// <summary>The prefix of those keys. It sorts before all others of the workload.</summary>
    public const char Prefix = 'c';

    private readonly Dictionary<(int Group, long History, long Revision), ulong> _digests = [];

    public void Published(Site site, GroupReplica replica, SiteNode node, GroupHead head)
    {
        long reads = replica.TableReads;
        StateHash hash = default;
        Span<byte> revisions = stackalloc byte[KeyRevisions.Bytes];
        using var state = (EngineSnapshot)node.Machine.RevisionEngine!.CaptureSnapshot();
        foreach (Row row in state.Rows(KeySpace.User, default, default)
            .TakeWhile(row => row.Key.Span[0] == Prefix))
        {
            row.Revisions.Write(revisions);
            hash.Add(StateHash.Of(revisions));
            (ulong key, ulong value) = (StateHash.Of(row.Key.Span), StateHash.Of(state.RecordOf(row).Value.Span));
            hash.Add(key);
            hash.Add(value);
            oracle.Saw(site, replica.Of.Index, (StoreHead)head, row, key, value);
        }

        replica.Process.OracleReads += replica.TableReads - reads;
        (int, long, long) position = (replica.Of.Index, head.HistoryId, head.Revision);
        if (!_digests.TryAdd(position, hash.Value) && _digests[position] != hash.Value)
        {
            site.Cluster.Violate(
                "geo-prefix",
                $"node {node.Process.Node.Number} of {site.Name} has a different state at revision {head.Revision}");
        }
    }
}
