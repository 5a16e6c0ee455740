using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Links;

/// <summary>The standby agents of a site, the network between them, and the site's newest record.</summary>
internal sealed class StandbySite
{
    private readonly GeoWorld _world;
    private readonly SimulatedStandbyNode?[] _nodes;

    // A host saves its copy of the catalog a moment after each change, and starts from that.
    private readonly CatalogCopy[] _saved;
    private CatalogCopy _newest;

    private StandbySite(GeoWorld world, Site site, bool startsEmpty)
    {
        (_world, Site, Stores) = (world, site, [.. site.Groups.Skip(1).Where(group => !group.IsScratch)]);
        Scratch = [.. site.Groups.Where(group => group.IsScratch)];
        _newest = new(0, null, startsEmpty ? [] : [.. Stores.SkipLast(1).Select(group => ListingOf(group.Name))]);
        _nodes = new SimulatedStandbyNode?[site.Cluster.Nodes.Count];
        _saved = [.. _nodes.Select(_ => _newest)];
    }

    /// <summary>Occurs when a node is the first to apply a new record. The argument is the one before.</summary>
    public event Action<StandbyRecord>? Changed;

    public Site Site { get; }

    /// <summary>Gets the groups with data. The last is listed only by a later deploy.</summary>
    public IReadOnlyList<SiteGroup> Stores { get; }

    /// <summary>Gets the groups that take turns under one name.</summary>
    public IReadOnlyList<SiteGroup> Scratch { get; }

    public ScratchState ScratchState => _newest.Scratch;

    public SiteGroup? ListedScratch => ScratchState.Current is int index ? Scratch[index] : null;

    public StandbyRecord Record => _newest.Record ?? StandbyRecord.None;

    public GeoRole? Role => Record is { IsPaired: true, IsStranger: false } ? Record.Role : null;

    /// <summary>Gets the id of the terms under which it was last the primary; 0 if never.</summary>
    public long LedTerms { get; private set; }

    /// <summary>Gets when each promotion was proposed. Its RPO cannot include the time of the commit.</summary>
    public Dictionary<(long Epoch, TimeSpan? Rpo), long> DecidedAt { get; } = [];

    public bool IsChanging => Record is { Role: GeoRole.Draining } or { Claim: not null };

    public IEnumerable<SimulatedStandbyNode> Running =>
        _nodes.OfType<SimulatedStandbyNode>().Where(node => node.Process == node.Process.Node.Process);

    /// <summary>Gives both ends their agents. Call it before any node starts.</summary>
    public static void AddTo(GeoWorld world)
    {
        world.East.Standby = new(world, world.East, startsEmpty: false);
        world.West.Standby = new(world, world.West, startsEmpty: world.Random.Chance(0.3));
    }

    public static ListedStore ListingOf(string name) => new(name, GroupKind.KeyValueStore);

    public SimulatedStandbyNode NodeOf(SiteNode node) => _nodes[node.Process.Node.Number - 1]!;

    public bool Lists(SiteGroup store) => _newest.Stores.Contains(ListingOf(store.Name));

    /// <summary>Tells whether clients may use a store. A real node would not run it before it had listed it, and
    /// a future standby must stay empty.</summary>
    public bool Offers(SiteGroup store) => Array.TrueForAll(
        _saved,
        copy => copy.Stores.Contains(ListingOf(store.Name)) && (Site == _world.East || copy.Record is not null));

    /// <summary>Gets the environment of a replica that is opening. The catalog is the first of its process.</summary>
    public LinkEnvironment Join(GroupReplica replica, LinkEnvironment environment)
    {
        int at = replica.Process.Node.Number - 1;
        if (replica.Of.Index > 0)
        {
            SimulatedStandbyNode node = _nodes[at]!;
            return environment with
            {
                Cluster = node.Environment.Cluster,
                Transport = replica.Of.IsScratch
                    ? new ScratchTransport(environment.Transport!, () => node.ListsScratch(replica.Of.Index))
                    : environment.Transport,
            };
        }

        _nodes[at] = new(this, replica, environment, _saved[at]);
        return environment;
    }

    public void Opened(GroupReplica replica, SiteNode node) => NodeOf(node).Add(replica, node);

    /// <summary>Runs code in another process, unless the way there is cut.</summary>
    public void Send(SimulatedStandbyNode from, SimulatedStandbyNode to, Action arrive)
    {
        if (!from.Process.IsGone && !Site.Cluster.Network.IsCut(from.Id, to.Id))
        {
            long delay = (Site.Cluster.Config.LatencyMicroseconds * 1000) + (_world.Network.DrawLateness() / 4 ?? 0);
            SimulatedCallback.After(to.Process, delay, arrive);
        }
    }

    public void Applied(SimulatedStandbyNode node)
    {
        (CatalogCopy copy, StandbyRecord before) = (node.Copy, Record);
        SimulatedCallback.After(node.Process, 50 * GeoWorld.Millisecond, () => _saved[node.Id.Value - 1] = copy);
        _newest = copy.Revision > _newest.Revision ? copy : _newest;
        if (Record.Version == before.Version)
        {
            return;
        }

        LedTerms = Record.IsSource ? Record.Terms.Id : LedTerms;
        Site.Cluster.Write($"record {Describe(Record)}");
        if (before.Awaits(Stores[^1].Name) && !Record.Awaits(Stores[^1].Name))
        {
            Site.Cluster.Probes.Reached(Probe.LateStoreCopied);
        }

        Changed?.Invoke(before);
    }

    /// <summary>Checks a scratch group that was set aside. Each write must be in a store that the other cluster has
    /// deleted, or in a report that stays.</summary>
    public void CheckKept(int group, bool expires)
    {
        StandbySite other = _world.OtherEnd(Site).Standby!;
        Site.Cluster.Write($"scratch store {group} is set aside");
        if (Scratch[group].Head is { HasData: true, IsWritten: true } copy
            && (copy.Geo is not { Role: GeoRole.Fenced, FailbackReportId: > 0 }
                || (expires && copy.Geo.Reports[^1].Changes > 0))
            && !other.ScratchState.Deletions.Any(deletion => other.Scratch[deletion.Group].Head!
                .Check(new(0, copy.HistoryId, copy.Revision, default)) == StoreError.None))
        {
            Site.Cluster.Violate(
                "standby-deletion",
                $"{Site.Name} gives up revision {copy.Revision} of a store, which {other.Site.Name} has not deleted");
        }
    }

    /// <summary>Tells whether this standby and its primary agree, and have nothing left to do.</summary>
    public bool IsSettledWith(StandbySite primary) =>
        Record is { IsFailingBack: false, Claim: null, Awaited: [] }
        && (Record.Epoch, Record.Terms.Id) == (primary.Record.Epoch, primary.Record.Terms.Id)
        && (_world.Mode != FailoverMode.Arbiter || (Record.IsArmed && primary.Record.IsArmed))
        && Stores.All(store => Offers(store) && primary.Offers(store));

    public override string ToString() => $"{Site.Name}: record {Describe(Record)}. "
        + string.Concat(Running.Select(node => node.Agent.LastStatus).SelectMany(status => status?.Problems ?? []))
        + string.Concat(Stores.Select(store => $" [{store.Name}: {store}]"))
        + (ListedScratch is { } scratch ? $" [scratch: {scratch}]" : "");

    private static string Describe(StandbyRecord record) =>
        $"{record.Version}: {record.Role} in epoch {record.Epoch}, terms {record.Terms.Number}, "
        + $"attempt {record.Attempt} after {record.Abandoned}"
        + (record.IsArmed ? ", armed" : "") + (record.IsFailingBack ? ", failing back" : "")
        + (record.IsLeaseWaived ? ", lease waived" : "") + (record.Claim is { } claim ? $", {claim}" : "")
        + string.Concat(record.Awaited.Select(store => $", awaits {store.Name}"));
}
