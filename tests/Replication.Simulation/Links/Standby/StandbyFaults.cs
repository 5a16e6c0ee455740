using Replication.Geo;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>Draws the faults between sites and the operator's commands. Each site also has its own plan of node
/// faults.</summary>
internal sealed class StandbyFaults(GeoWorld world, StandbyOperator commands)
{
    // Runs differ in how busy they are: a calm one stays armed, and a hectic one overlaps its changes.
    private readonly double _pace = world.Random.LogBetween(40, 200) / 100.0;
    private readonly long _deployAt = world.Random.Between(4_000, 25_000) * GeoWorld.Millisecond;
    private SiteOutage? _outage;
    private SiteOutage? _stopped;
    private bool _isOver;

    private bool IsChanging => world.Ends.Any(site => site.Standby!.IsChanging);

    /// <summary>Keeps some drained primaries from hearing of their successors for longer than they would wait.
    /// </summary>
    public void HideSwitchovers(Site site) => site.Standby!.Changed += before =>
    {
        if (!_isOver && !before.IsSource && site.Standby.Record.Promotion is { Attempt: > 0 } && Chance(0.15))
        {
            RegionCut cut = new(site, world.OtherEnd(site));
            site.Cluster.Write($"messages to {cut.To.Name} are lost for long");
            world.Network.Cuts.Add(cut);
            world.After(world.Random.Between(8_000, 11_000), () => world.Network.Cuts.Remove(cut));
        }
    };

    /// <summary>Crashes the leaders of some claims, so that their successors must finish the promotion.</summary>
    public void InterruptClaims(Site site) => site.Standby!.Changed += before =>
    {
        if (!_isOver && before.Claim is null && site.Standby.Record.Claim is not null && Chance(0.25))
        {
            world.After(world.Random.LogBetween(1, 100), () => GeoFaults.Crash(world, site.Leader?.Process.Node));
        }
    };

    public void Step()
    {
        if (world.Random.Chance(world.West.Standby!.Role is null ? 0.3 : 0.06))
        {
            commands.Repair();
        }

        if (world.Timeline.Now > _deployAt && world.Random.Chance(0.05))
        {
            commands.Deploy(world.Ends[world.Random.Below(2)]);
        }

        Command();
        Partition();
        foreach (Site site in world.Ends)
        {
            Disturb(site);
        }
    }

    public void End()
    {
        _isOver = true;
        _outage?.End();
        world.RunFor(60_000, () => _stopped is not { IsOver: false } || MayRestart(_stopped.Site));
        _stopped?.End();
    }

    // The operator's word that the primary is stopped holds until the arbiter has learned of the promotion.
    private bool MayRestart(Site stopped) => !commands.IsBusy && !world.OtherEnd(stopped).Standby!.Record.IsLeaseWaived;

    private bool Chance(double probability) => world.Random.Chance(probability * _pace);

    private void Command()
    {
        Site site = world.Ends[world.Random.Below(2)];
        if (Chance(0.003))
        {
            commands.Create(usual => usual with { DiscardDivergentWrites = world.Random.Chance(0.3) });
        }

        if (Chance(site.Standby!.Role == GeoRole.Standby ? 0.025 : 0.004))
        {
            commands.Switchover(site);
            MaybeStallStreams();
        }

        if (world.Mode != FailoverMode.None && Chance(world.Network.Cuts.Count > 0 ? 0.025 : 0.008))
        {
            commands.Failover(site, new() { Force = world.Random.Chance(0.6) });
        }

        if (Chance(0.004))
        {
            commands.Failback(site);
        }

        if (world.Mode == FailoverMode.Arbiter && Chance(IsChanging ? 0.03 : 0.008))
        {
            commands.ReplaceTerms(site);
        }

        if (Chance(0.1))
        {
            commands.SampleStatus(site);
        }
    }

    // Calls still get through, so a switchover passes its checks and then finds groups behind.
    private void MaybeStallStreams()
    {
        if (world.Random.Chance(0.3))
        {
            world.Network.Stalls++;
            world.After(world.Random.LogBetween(300, 8_000), () => world.Network.Stalls--);
        }
    }

    private void Partition()
    {
        if (Chance(IsChanging ? 0.04 : 0.008))
        {
            GeoFaults.Cut(world);
        }

        // The primary then depends on one source of its lease.
        if (world.Sites is [_, _, var arbiter] && Chance(0.005))
        {
            RegionCut cut = new(world.Ends[world.Random.Below(2)], arbiter);
            cut.From.Cluster.Write("messages to arbiter are lost for long");
            world.Network.Cuts.Add(cut);
            world.After(world.Random.Between(5_000, 15_000), () => world.Network.Cuts.Remove(cut));
            if (cut.From.Standby!.Role == GeoRole.Primary && world.Random.Chance(0.6))
            {
                world.After(world.Random.Between(1_000, 5_000), () => ForceFailover(world.OtherEnd(cut.From)));
            }
        }

        if (_outage is not { IsOver: false } && _stopped is not { IsOver: false } && Chance(0.004))
        {
            LoseSite(world.Sites[world.Random.Below(world.Sites.Count)]);
        }

        if (_stopped is { IsOver: false } && MayRestart(_stopped.Site))
        {
            _stopped.End();
        }
    }

    // Only the standby's promise delays it, and the leader that gave that promise may not be the one to finish it.
    private void ForceFailover(Site site)
    {
        if (_isOver)
        {
            return;
        }

        commands.Failover(site, new() { Force = true });
        if (world.Random.Chance(0.5))
        {
            world.After(world.Random.Between(100, 600), () => GeoFaults.Crash(world, site.Leader?.Process.Node));
        }
    }

    private void LoseSite(Site site)
    {
        SiteOutage outage = new(world, site, isDown: world.Random.Chance(0.5));
        if (outage.IsDown && world.Mode == FailoverMode.Arbiter && site.Standby?.Role == GeoRole.Primary
            && world.Random.Chance(0.5))
        {
            _stopped = outage;
            outage = new(world, world.Sites[2], isDown: false);
            commands.Failover(world.OtherEnd(site), new() { IsPrimaryStopped = true });
        }

        world.After(world.Random.Between(4_000, 12_000), (_outage = outage).End);
    }

    // Faults are likelier while the primary changes, and mostly hit the catalog's leader, which drives that.
    private void Disturb(Site site)
    {
        if (Chance(IsChanging ? 0.025 : 0.002))
        {
            GeoFaults.Crash(world, site.Pick(leaderChance: 0.8)?.Process.Node);
        }

        if (Chance(IsChanging ? 0.012 : 0.004) && site.Pick(leaderChance: 0.6) is { Process.Node: var picked })
        {
            long milliseconds = world.Random.LogBetween(200, 6_000);
            foreach (SimulatedNode node in world.Random.Chance(0.3) ? site.Cluster.Nodes : [picked])
            {
                site.Cluster.Write($"{node.Number} is paused for {milliseconds} ms");
                node.PauseUntil(world.Timeline.Now + (milliseconds * GeoWorld.Millisecond));
            }
        }

        SiteGroup store = site.Standby!.Stores[world.Random.Below(site.Standby.Stores.Count)];
        if (world.Random.Chance(0.01) && store.Leader is { Head: { IsPrimary: true, Revision: > 0 } head } leader)
        {
            site.Cluster.Write($"operator: compact {store.Name} to revision {head.Revision}");
            _ = world.RunAsync(leader.Process, () => leader.Store.CompactAsync(head.Revision).AsTask());
        }
    }
}
