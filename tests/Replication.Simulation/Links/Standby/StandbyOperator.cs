using Replication.Cluster.Standby.Shell;
using Replication.Geo;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>Sends the commands of a standby cluster's operator. It does not wait for them, so they overlap and
/// repeat.</summary>
internal sealed class StandbyOperator(GeoWorld world, PrimaryOracle oracle)
{
    private readonly List<(NodeProcess Process, Task Call)> _calls = [];
    private int _waits;

    /// <summary>Gets whether a command is still under way.</summary>
    public bool IsBusy => _calls.Exists(call => !call.Process.IsGone && !call.Call.IsCompleted);

    /// <summary>Gets the result of the last switchover that has returned.</summary>
    public ClusterPromotion? LastSwitchover { get; private set; }

    /// <summary>Does what the clusters cannot do by themselves to get back to a primary and a standby.</summary>
    public void Repair()
    {
        _waits = world.Ends.All(site => site.Standby!.Record is { IsSource: false, Claim: null }) ? _waits + 1 : 0;
        if (world.West.Standby!.Role is null)
        {
            Create();
        }
        else if (world.Ends.FirstOrDefault(site => site.Standby!.Role == GeoRole.Primary) is { } primary
            && world.OtherEnd(primary).Standby is { Record: { IsSource: false, IsFailingBack: false } } other
            && (other.Role == GeoRole.Fenced || other.Stores.Any(NeedsFailback)))
        {
            Failback(other.Site);
        }
        else if (world.Ends.All(site => site.Standby!.Record is { IsSource: false, Claim: null, Terms.Id: var terms }
            && terms == world.East.Standby!.Record.Terms.Id && terms != site.Standby.LedTerms))
        {
            // The terms were replaced while neither cluster was the primary, so no arbiter knows one.
            Failover(world.East, new() { IsPrimaryStopped = true });
        }
        else if (_waits > GeoOperator.Patience
            && world.Ends.FirstOrDefault(site => site.Standby!.Record.IsArmed) is { } waiting)
        {
            // A standby that has restarted does not know its lag.
            Failover(waiting, new());
        }
        else if (world.Ends.All(site => site.Standby!.Record is { Role: GeoRole.Primary, Epoch: var epoch }
            && epoch == world.West.Standby.Record.Epoch))
        {
            // Only failovers without an arbiter's grant can take the same epoch.
            Failover(world.West, new() { Force = true });
        }
        else if (world.Ends.All(site => site.Standby!.Stores[^1].Head is { HasData: false }))
        {
            // The former primary had declared it, but never written it.
            Site site = world.Ends[world.Random.Below(2)];
            Call(site, "empty", standby => standby.EmptyAsync(site.Standby!.Stores[^1].Name));
        }
        else if (world.Mode == FailoverMode.Arbiter && world.Ends.FirstOrDefault(
            site => site.Standby!.Record is { Role: GeoRole.Standby, Terms.Arbiter: null }) is { } unguarded)
        {
            ReplaceTerms(unguarded);
        }
    }

    public void Create(Func<StandbyDefinition, StandbyDefinition>? change = null)
    {
        StandbyDefinition usual =
            new(world.East.Address) { Target = world.West.Address, Arbiter = world.Definition.Arbiter };
        Call(world.West, "create", standby => standby.CreateAsync(change?.Invoke(usual) ?? usual));
    }

    /// <summary>Declares the last store in one cluster, whatever its role.</summary>
    public void Deploy(Site site)
    {
        SiteGroup store = site.Standby!.Stores[^1];
        if (!site.Standby.Lists(store) && site.Pick(leaderChance: 0.5) is { Head: not null } node)
        {
            site.Cluster.Write($"operator: declare {store.Name}");
            _ = world.RunAsync(node.Process, () => site.Standby.NodeOf(node)
                .CreateAsync(StandbySite.ListingOf(store.Name), CancellationToken.None));
        }
    }

    public void Switchover(Site site) => Call(
        site, "switchover", async standby => LastSwitchover = await standby.SwitchoverAsync().ConfigureAwait(false));

    public void Failover(Site site, FailoverOptions options) =>
        Call(site, $"failover, {options}", standby => standby.FailoverAsync(options));

    public void Failback(Site site) => Call(site, "failback", standby => standby.FailbackAsync());

    public void ReplaceTerms(Site site)
    {
        TimeSpan lease = TimeSpan.FromMilliseconds(world.Random.Between(1_500, 4_000));

        // Without a limit, a standby also takes over right after a restart.
        TimeSpan? maxLag = lease.Milliseconds % 2 == 0 ? Timeout.InfiniteTimeSpan : null;
        Update(site, site.Standby!.Record.Terms.Arbiter is not null && world.Random.Chance(0.2)
            ? new() { RemovesArbiter = true }
            : new() { Arbiter = world.Definition.Arbiter! with { LeaseDuration = lease, MaxLag = maxLag } });
    }

    public void Update(Site site, StandbyUpdate update) =>
        Call(site, $"update the lease to {update.Arbiter?.LeaseDuration}", standby => standby.UpdateAsync(update));

    public void SampleStatus(Site site)
    {
        if (site.Pick(leaderChance: 0.5) is { } node)
        {
            long start = world.Timeline.Now;
            _ = world.RunAsync(node.Process, async () =>
                oracle.CheckStatus(site, start, await ClientOf(site, node).GetStatusAsync().ConfigureAwait(false)));
        }
    }

    private static StandbyCluster ClientOf(Site site, SiteNode node)
    {
        StandbyAgent agent = site.Standby!.NodeOf(node).Agent;
        return new(
            (request, token) => agent.CallAsync(request, new(IsOperator: true), token),
            name => site.Groups.First(group => group.Name == name).Running.First(each => each.Process == node.Process)
                .Links.Operator);
    }

    private static bool NeedsFailback(SiteGroup store) =>
        store.Head is { Geo.Role: GeoRole.Fenced or GeoRole.Draining } or { IsPrimary: true, Revision: > 0 };

    private void Call(Site site, string name, Func<StandbyCluster, Task> command)
    {
        if (site.Pick(leaderChance: 0.5) is { Head: not null } node)
        {
            site.Cluster.Write($"operator: {name}");
            _calls.Add((node.Process, world.RunAsync(node.Process, () => command(ClientOf(site, node)))));
        }
    }
}
