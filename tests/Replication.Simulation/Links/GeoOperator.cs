using Replication.Geo;
using Replication.Testing.Checkers;

namespace Replication.Simulation.Links;

/// <summary>Sends the commands of an operator. It does not wait for them, so they overlap and repeat.</summary>
internal sealed class GeoOperator(GeoWorld world, GeoClients clients)
{
    /// <summary>After how many repairs without a primary the operator stops waiting for an automatic failover.
    /// </summary>
    public const int Patience = 20;

    private int _waits;

    /// <summary>Does what the link cannot do by itself to get back to a primary and a standby.</summary>
    public void Repair()
    {
        _waits = world.Find(GeoRole.Primary) is null ? _waits + 1 : 0;
        if (world.West.State.Version == 0)
        {
            Call(world, world.West, "create", links => links.CreateAsync(world.Definition));
        }
        else if (world.Find(GeoRole.Standby) is { State.Source.IsPaused: true } paused)
        {
            Call(world, paused, "resume", links => links.ResumeAsync(GeoWorld.Link));
        }
        else if (world.Find(GeoRole.Primary) is not null)
        {
            Call(world, world.Find(GeoRole.Fenced), "failback", links => links.FailbackAsync(GeoWorld.Link));
        }
        else if (world.Find(GeoRole.Standby) is null)
        {
            Promote(world.Ends[world.Random.Below(2)], isForced: true);
        }
        else if (_waits > Patience && world.Mode == FailoverMode.Arbiter)
        {
            // A standby that has restarted does not know its lag.
            Promote(world.Find(GeoRole.Standby), isForced: true);
        }
    }

    /// <summary>Points either end at the other, in any role. That must be refused, or lose nothing unreported.
    /// </summary>
    public void Update()
    {
        int end = world.Random.Below(2);
        LinkUpdate update = new(GeoWorld.Link)
        {
            Source = world.Ends[1 - end].Address,
            DiscardDivergentWrites = world.Random.Chance(0.5),
        };
        Call(world, world.Ends[end], "update", links => links.UpdateAsync(update));
    }

    public void Pause() =>
        Call(world, world.Find(GeoRole.Standby), "pause", links => links.PauseAsync(GeoWorld.Link));

    /// <summary>Fails or switches over to a site. What a standby reports is checked like any other RPO.</summary>
    public void Promote(Site? site, bool isForced)
    {
        if (site?.Pick(leaderChance: 0.5) is not { } node)
        {
            return;
        }

        site.Cluster.Write(isForced ? "operator: failover" : "operator: switchover");
        long epoch = site.State.Role == GeoRole.Standby ? site.State.Epoch + 1 : 0;
        clients.Record(node, "rpo", async () =>
        {
            Promotion promotion = await (isForced
                ? node.Links.Operator.FailoverAsync(GeoWorld.Link)
                : node.Links.Operator.SwitchoverAsync(GeoWorld.Link)).ConfigureAwait(false);
            return promotion.Epoch == epoch && node.Head!.Epochs is [.., var before, _]
                ? GeoValues.Rpo(new StorePosition(0, before.HistoryId, promotion.Cut, default), promotion.Rpo)
                : GeoValues.Rpo(default, null);
        });
    }

    public static void Call(GeoWorld world, Site? site, string name, Func<GroupLinks, Task> command)
    {
        if (site?.Pick(leaderChance: 0.5) is { } node)
        {
            site.Cluster.Write($"operator: {name}");
            _ = world.RunAsync(node.Process, () => command(node.Links.Operator));
        }
    }
}
