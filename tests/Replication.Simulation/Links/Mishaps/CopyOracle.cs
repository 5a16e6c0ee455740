using System.Text;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>Follows which writes each end of a link holds. Revisions and history ids repeat after a rollback, so it
/// goes by the keys alone: each write creates its own.</summary>
internal sealed class CopyOracle
{
    private readonly GeoWorld _world;
    private readonly Dictionary<Site, Copy> _copies = [];
    private readonly HashSet<(string? Previous, string Key)> _written = [];
    private readonly List<Write> _acknowledged = [];

    public CopyOracle(GeoWorld world)
    {
        _world = world;
        foreach (Site site in world.Ends)
        {
            site.Groups[0].Published += (replica, node, head) => Published(site, replica, node, head);
        }
    }

    public int Acknowledged => _acknowledged.Count;

    public int Reported { get; private set; }

    public int RpoSamples { get; private set; }

    /// <summary>Gets or sets whether an arbiter has guarded the link all the time.</summary>
    public bool IsGuarded { get; set; }

    public IReadOnlySet<string> KeysOf(Site site) =>
        _copies.TryGetValue(site, out Copy? copy) && copy.Cluster == site.Cluster ? copy.Keys : [];

    public void Acknowledge(Site site, string key, long startedAt, long epoch, bool isGeoAcked)
    {
        Site other = _world.OtherEnd(site);
        if (isGeoAcked && other.ReplacedAt < startedAt && !KeysOf(other).Contains(key))
        {
            site.Cluster.Violate("geo-acked", $"{site.Name} confirms {key}, which {other.Name} lacks");
        }

        if (IsGuarded && _acknowledged.Find(write => write.Site == other && write.Epoch > epoch && write.At < startedAt)
            is { } newer)
        {
            site.Cluster.Violate(
                "geo-single-primary", $"{site.Name} acknowledges {key}, which began after {other.Name}'s {newer.Key}");
        }

        _acknowledged.Add(new(site, site.Cluster, key, _world.Timeline.Now, epoch));
    }

    /// <summary>Checks the RPO that a node of either end reports now.</summary>
    public void CheckRpo(Site site, SiteNode node)
    {
        GeoStatus status = node.Links.Status;
        Site other = _world.OtherEnd(site);
        (Site source, Site copy) = status.Role == GeoRole.Primary ? (site, other) : (other, site);

        // A primary cannot know of its standby's new disks before it has asked again.
        if (status.Links is not [{ Rpo: { } rpo }] || !_copies.TryGetValue(copy, out Copy? held)
            || held.Cluster != copy.Cluster || (copy != site && !IsSettled(copy, node)))
        {
            return;
        }

        RpoSamples++;
        long bound = _world.Timeline.Now - (rpo.Ticks * 100);
        if (_acknowledged.Find(write => write.At < bound && write.Cluster == source.Cluster
            && !held.Keys.Contains(write.Key) && KeysOf(source).Contains(write.Key)) is { } missing)
        {
            site.Cluster.Violate(
                "geo-rpo", $"{site.Name} reports an RPO of {rpo}, but {copy.Name} lacks the older {missing.Key}");
        }
    }

    private static HashSet<string> ReportedIn(EngineSnapshot state, GeoState links) =>
    [
        .. state.Rows(SystemTable.Divergence, 0, LinkMachine.ReportRowOf(links.LastReportId + 1, 0))
            .SelectMany(row => ShippedChange.Decode(state.RecordOf(row).Value)!)
            .Where(change => !change.IsDelete).Select(change => Encoding.UTF8.GetString(change.Key.Span)),
    ];

    private bool IsSettled(Site copy, SiteNode asker) =>
        _world.AnsweredProbes.GetValueOrDefault(asker.Process) > copy.ReplacedAt;

    private void Published(Site site, GroupReplica replica, SiteNode node, GroupHead head)
    {
        // The operator has stated that the primary is stopped, which gives up the guarantee.
        IsGuarded &= !head.Geo.IsLeaseWaived;
        using var state = (EngineSnapshot)node.Machine.RevisionEngine!.CaptureSnapshot();
        Copy? last = _copies.TryGetValue(site, out Copy? known) && known.Cluster == site.Cluster ? known : null;
        if (state.Id.Index.Value <= last?.Index)
        {
            return;
        }

        long reads = replica.TableReads;
        bool isSame = last is not null && head.Revision == last.Head.Revision && head.Geo == last.Head.Geo
            && head.Progress.Seed is null && last.Head.Progress.Seed is null;
        HashSet<string> keys = isSame ? last!.Keys : ReadKeys(site, state, head.Geo.Role == GeoRole.Standby);
        if (!isSame && last?.Keys.Except(keys).ToList() is [var first, ..] lost)
        {
            HashSet<string> reported = ReportedIn(state, head.Geo);
            if (lost.Find(key => !reported.Contains(key)) is { } key)
            {
                site.Cluster.Violate("geo-only-copy", $"{site.Name} discards {key} without a report");
            }
            else if (!last.Head.Geo.IsFailingBack && head.Geo.Version <= last.Head.Geo.Version + 1)
            {
                site.Cluster.Violate("geo-only-copy", $"{site.Name} discards {first}, which no operator asked for");
            }

            Reported += lost.Count;
        }

        replica.Process.OracleReads += replica.TableReads - reads;
        _copies[site] = new(site.Cluster, state.Id.Index.Value, head, keys);
    }

    // Histories branch but never merge, so a copied write follows the same one as where it was written. One that was
    // sent again after a disk image was taken can be written in two branches.
    private HashSet<string> ReadKeys(Site site, EngineSnapshot state, bool isCopy)
    {
        HashSet<string> keys = new(StringComparer.Ordinal);
        string? previous = null;
        foreach (Row row in state.Rows(KeySpace.User, default, default, withValues: false)
            .OrderBy(row => row.Revisions.Mod))
        {
            string key = Encoding.UTF8.GetString(row.Key.Span);
            if (_written.Add((previous, key)) && isCopy)
            {
                site.Cluster.Violate("geo-prefix", $"{site.Name} has {key} after {previous}, as no primary had");
            }

            keys.Add(previous = key);
        }

        return keys;
    }

    private sealed record Copy(SimulatedCluster Cluster, long Index, GroupHead Head, HashSet<string> Keys);

    private sealed record Write(Site Site, SimulatedCluster Cluster, string Key, long At, long Epoch);
}
