using Replication.Geo;
using Replication.Geo.State;
using Replication.Testing.Simulation;

namespace Replication.Simulation.Links;

/// <summary>Causes what goes wrong around a link, and cures it with the commands that the manual names.</summary>
internal sealed class MishapOperator(GeoWorld world, CopyOracle oracle)
{
    private const string Link = GeoWorld.Link;

    private readonly Dictionary<Site, List<SimulatedDisk[]>> _images = [];
    private readonly List<SiteBackup> _backups = [];
    private int _replacements;

    /// <summary>Draws the events of about 100 ms. Half of the runs keep their link and their arbiter's promise.
    /// </summary>
    public void Step(bool mayUnlink)
    {
        Site site = world.Ends[world.Random.Below(2)];
        switch (world.Random.Below(1_000))
        {
            case < 25:
                site.Cluster.Write("operator: snapshot the volumes");
                _images[site] = [.. _images.GetValueOrDefault(site) ?? [], site.TakeImages()];
                break;
            case < 40 when site.Leader is { Head.HasData: true } leader:
                _backups.Add(new(leader));
                break;
            case >= 40 and < 50 when _images.GetValueOrDefault(site) is { } images:
                Replace(site, "roll back", Recent(images));
                break;
            case >= 50 and < 55 when mayUnlink && _backups is [_, ..]:
                Replace(site, "restore", Recent(_backups).Restore(site.Cluster, world.Random.Below(long.MaxValue)));
                break;
            case 55 when mayUnlink:
                Replace(site, "start empty", null);
                break;
            case >= 56 and < 61 when mayUnlink:
                GeoOperator.Call(world, site, "delete", links => links.DeleteAsync(Link));
                break;
            case >= 61 and < 67:
                GeoOperator.Call(world, site, "failover", links => links.FailoverAsync(Link));
                break;
            case >= 67 and < 72:
                Force(site, isPrimaryStopped: mayUnlink && world.Random.Chance(0.5));
                break;
            case >= 72 and < 100:
                GeoOperator.Call(world, world.Find(GeoRole.Standby), "switchover", at => at.SwitchoverAsync(Link));
                GeoFaults.MaybeStallStreams(world);
                break;
            case >= 100 and < 103:
                int epoch = (site.Leader?.Head?.HighestEpoch ?? 0) + 2;
                GeoOperator.Call(world, site, "raise-epoch", links => links.RaiseEpochAsync(epoch));
                break;
            case >= 103 and < 106:
                GeoOperator.Call(world, site, "pause", links => links.PauseAsync(Link));
                break;
            case >= 106 and < 121:
                GeoFaults.Cut(world);
                break;
            case >= 121 and < 131:
                GeoFaults.Crash(world, site.Pick(leaderChance: 0.7)?.Process.Node);
                break;
            case >= 131 and < 146 when site.Leader is { Head: { IsPrimary: true } head } primary:
                _ = world.RunAsync(primary.Process, () => primary.Store.CompactAsync(head.Revision).AsTask());
                break;
            case >= 146 and < 220:
                Repair();
                break;
            default:
                break;
        }
    }

    /// <summary>Sends one command towards a primary with a standby.</summary>
    public void Repair()
    {
        (Site one, Site other) = world.Random.Chance(0.5) ? (world.East, world.West) : (world.West, world.East);
        (GeoState own, GeoState theirs) = (one.State, other.State);
        string problem = one.Leader?.Links.Status.Links is [{ Error: { } error }, ..] ? error : "";
        bool isLinked = own.Links is [var link] && theirs.Find(link.Name)?.Id == link.Id;
        if (own.Links is [])
        {
            LinkDefinition definition = world.Definition with
            {
                Source = other.Address,
                Target = one.Address,
                DiscardDivergentWrites = true,
            };
            Site? standby = theirs.Role == GeoRole.Primary ? one : null;
            GeoOperator.Call(world, standby, "create", links => links.CreateAsync(definition));
        }
        else if (own.Source is { IsPaused: true } && own.Role == GeoRole.Standby)
        {
            GeoOperator.Call(world, one, "resume", links => links.ResumeAsync(Link));
        }
        else if (own.Role == GeoRole.Primary && (!isLinked || Says("Delete the link")) && theirs.Links is not [])
        {
            // The other end can follow this one instead, unless it is a primary too.
            bool isStuck = theirs.Role == GeoRole.Primary || isLinked;
            GeoOperator.Call(world, isStuck ? one : null, "delete", links => links.DeleteAsync(Link));
        }
        else if (own.Role == GeoRole.Primary)
        {
            Force(Says("--force") ? one : null, isPrimaryStopped: false);
        }
        else if (theirs.Role != GeoRole.Primary)
        {
            // A switchover ends by itself. Without its standby's link, it cannot.
            bool isSwitching = isLinked && (own.Role == GeoRole.Draining || theirs.Role == GeoRole.Draining);
            Force(isSwitching && world.Random.Chance(0.95) ? null : one, isPrimaryStopped: !oracle.IsGuarded);
        }
        else if (!isLinked && world.Random.Chance(0.1))
        {
            // A primary that has gone back to a history which this cluster has left cannot be followed.
            Force(one, isPrimaryStopped: true);
        }
        else if (own.Role == GeoRole.Fenced)
        {
            GeoOperator.Call(world, one, "failback", links => links.FailbackAsync(Link));
        }
        else if (own.Role == GeoRole.Draining)
        {
            Force(isLinked && theirs.Epoch != own.Epoch ? null : one, isPrimaryStopped: true);
        }
        else if (!isLinked)
        {
            LinkUpdate update = new(Link) { Source = other.Address, DiscardDivergentWrites = true };
            GeoOperator.Call(world, one, "update", links => links.UpdateAsync(update));
        }

        bool Says(string text) => problem.Contains(text, StringComparison.Ordinal);
    }

    private T Recent<T>(List<T> items) => items[^(1 + world.Random.Below(Math.Min(items.Count, 3)))];

    private void Force(Site? site, bool isPrimaryStopped) =>
        GeoOperator.Call(world, site, "forced failover", links => links.ForceFailoverAsync(Link, isPrimaryStopped));

    private void Replace(Site site, string how, SimulatedDisk[]? disks)
    {
        if (_replacements++ < GeoWorld.MaxReplacements)
        {
            site.Cluster.Write($"operator: {how}");
            site.Replace(disks);
        }
    }
}
