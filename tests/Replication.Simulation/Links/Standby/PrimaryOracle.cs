using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Links;

/// <summary>Follows which cluster was promoted last, and checks what concerns all its groups at once.</summary>
internal sealed class PrimaryOracle
{
    private const string SinglePrimary = "standby-single-primary";

    private readonly GeoWorld _world;
    private readonly HashSet<long> _armedTerms = [];
    private readonly Dictionary<Site, Term> _claimTerms = [];
    private Reign _reign;

    public PrimaryOracle(GeoWorld world)
    {
        (_world, _reign) = (world, new(world.East, 1, 0, IsGuarded: true, EndsLeases: false));
        foreach (Site site in world.Ends)
        {
            site.Standby!.Changed += before => Changed(site, before, site.Standby.Record);
        }
    }

    /// <summary>Gets whether every promotion so far came with the guarantee of one primary.</summary>
    public bool IsAlwaysGuarded { get; private set; } = true;

    public void Served(ServedCall call)
    {
        if (call.Node.Process.Node.Cluster == _reign.Site.Cluster)
        {
            if (call.Write is { } position)
            {
                _reign.Writes.Add(new(call.Group, position, _world.Timeline.Now));
            }
        }
        else if (_reign.IsGuarded && call.StartedAt > _reign.Since)
        {
            Violate(
                SinglePrimary,
                $"{_world.OtherEnd(_reign.Site).Name} serves a call to {_reign.Site.Groups[call.Group].Name} that "
                + $"began after the promotion of {_reign.Site.Name}");
        }
    }

    /// <summary>Checks that no node of a replaced primary could serve, whether or not a client asks it now.</summary>
    public void CheckLeases()
    {
        StandbySite former = _world.OtherEnd(_reign.Site).Standby!;
        foreach (SiteGroup store in former.Stores.Where(store => _reign.EndsLeases && former.Offers(store)))
        {
            if (store.Running.FirstOrDefault(node => MayServe(store, node)) is { Process.Node.Number: var number })
            {
                Violate(
                    SinglePrimary,
                    $"node {number} of {former.Site.Name} may serve {store.Name} after the promotion of "
                    + _reign.Site.Name);
            }
        }
    }

    /// <summary>Checks the recovery points that either cluster reports for the standby.</summary>
    public void CheckStatus(Site site, long startedAt, StandbyStatus status)
    {
        Site standby = _world.OtherEnd(_reign.Site);
        if (status.Epoch != _reign.Epoch || standby.Standby!.Role != GeoRole.Standby)
        {
            return;
        }

        foreach (GroupCopy copy in status.Groups.Where(
            copy => copy is { State: not CopyState.Excluded, Name: not SimulatedGroup.ScratchStore }))
        {
            SiteGroup store = standby.Groups.First(group => group.Name == copy.Name);
            RequireCopied(store, startedAt, copy.Rpo, "standby-rpo", $"the status of {site.Name}");
            RequireCopied(store, startedAt, status.Rpo, "standby-rpo", $"the worst RPO in {site.Name}");
        }
    }

    private static bool MayServe(SiteGroup store, SiteNode node) =>
        node.Head?.Geo.Version == store.State.Version
        && node.Links.Replica.Guard.IsActive(store.State, node.Links.Replica.Group.Now);

    private static bool IsStoppedBefore(Site site, long epoch) => site.Cluster.Nodes.All(node => node.IsHeldDown)
        && site.Standby!.Record.Claim is null && site.Standby.Record.Epoch < epoch;

    private void Changed(Site site, StandbyRecord before, StandbyRecord now)
    {
        if (now is { Role: GeoRole.Standby, IsArmed: true } && _armedTerms.Add(now.Terms.Id) && _armedTerms.Count > 1)
        {
            site.Cluster.Probes.Reached(Probe.ArbiterTermsReplaced);
        }

        Term term = site.Leader?.Links.Replica.Group.Status.Raft.CurrentTerm ?? default;
        if (before.Claim is null && now.Claim is not null)
        {
            _claimTerms[site] = term;
        }

        if (now.Role == GeoRole.Primary && now.Promotion is { } promotion && now.Epoch > before.Epoch)
        {
            if (before.Claim is not null && term > _claimTerms[site])
            {
                site.Cluster.Probes.Reached(Probe.ClaimInherited);
            }

            Promoted(site, now, promotion);
        }
        else if ((before.Role, now.Role) is (GeoRole.Draining, GeoRole.Primary))
        {
            site.Cluster.Probes.Reached(Probe.ClusterSwitchoverCalledOff);
        }
        else if (before.IsFailingBack && now is { IsFailingBack: false, Role: GeoRole.Standby })
        {
            site.Cluster.Probes.Reached(Probe.ClusterFailedBack);
        }

        // A new standby is a stranger if the reply to its request to join is lost or very late.
        if (now is { Role: GeoRole.Fenced, IsStranger: false } && _world.Mode == FailoverMode.None)
        {
            Violate("standby-switchover", $"{site.Name} is fenced, although there was no failover");
        }
    }

    private void Promoted(Site site, StandbyRecord record, PromotionRecord how)
    {
        // Without an arbiter, a drained primary can be failed over while its standby is completing the switchover.
        if (!_reign.IsGuarded && record.Epoch < _reign.Epoch)
        {
            return;
        }

        Site former = _world.OtherEnd(site);
        bool isSwitchover = how.Attempt > 0;
        bool isLive = former.Cluster.Nodes.Any(node => node.IsAlive);

        // A cluster that has dropped these terms, and then taken over without a grant, needs no lease under them.
        bool hasLeft = !_reign.IsGuarded && former.Standby!.Record is { IsSource: true } other
            && other.Terms.Number > record.Terms.Number;
        bool endsLeases = !isSwitchover && !hasLeft && _armedTerms.Contains(record.Terms.Id)
            && (!record.IsLeaseWaived || IsStoppedBefore(former, record.Epoch));
        Probe? probe = isSwitchover ? Probe.ClusterSwitchedOver
            : record.IsLeaseWaived ? Probe.StoppedPrimaryReplaced
            : !isLive ? null
            : endsLeases ? Probe.ClusterFailedOverWithLease
            : Probe.ClusterFailedOverUnguarded;
        if (probe is { } reached)
        {
            site.Cluster.Probes.Reached(reached);
        }

        foreach (SiteGroup store in site.Standby!.Stores.Where(_ => _reign.Site == former))
        {
            if (isSwitchover)
            {
                RequireCopied(store, long.MaxValue, TimeSpan.Zero, "standby-switchover", "a switchover");
            }
            else if (store.Head is { HasData: true, Geo.Role: GeoRole.Standby })
            {
                long decidedAt = site.Standby.DecidedAt[(record.Epoch, how.Rpo)];
                RequireCopied(store, decidedAt, how.Rpo, "standby-rpo", "a failover");
            }
            else if (former.Standby!.Lists(store))
            {
                site.Cluster.Probes.Reached(Probe.PromotedWithoutCopy);
            }
        }

        IsAlwaysGuarded &= isSwitchover || endsLeases;
        _reign = new(site, record.Epoch, _world.Timeline.Now, isSwitchover || endsLeases, endsLeases);
        CheckLeases();
    }

    private void RequireCopied(SiteGroup copy, long askedAt, TimeSpan? rpo, string rule, string reporter)
    {
        long? bound = askedAt - (rpo?.Ticks * 100);
        if (_reign.Writes.Find(write => write.Group == copy.Index && write.At < bound
            && copy.Head?.Check(write.Position) != StoreError.None) is { } missing)
        {
            Violate(
                rule,
                $"{reporter} has an RPO of {rpo}, but {copy.Site.Name} lacks revision {missing.Position.Revision} of "
                + $"{copy.Name}, acknowledged {(_world.Timeline.Now - missing.At) / GeoWorld.Millisecond} ms ago");
        }
    }

    private void Violate(string rule, string detail) => _world.East.Cluster.Violate(rule, detail);

    /// <summary>The time from one promotion to the next.</summary>
    private sealed record Reign(Site Site, long Epoch, long Since, bool IsGuarded, bool EndsLeases)
    {
        public List<Write> Writes { get; } = [];
    }

    private sealed record Write(int Group, StorePosition Position, long At);
}
