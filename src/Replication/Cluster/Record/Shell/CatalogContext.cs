using Microsoft.Extensions.Logging;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Transport;

namespace Replication.Cluster.Record.Shell;

/// <summary>The host as the parts of the replicated catalog see it. Thread-safe.</summary>
internal sealed record CatalogContext(
    ReplicaHostDefinition Definition, HostCatalog Records, HostedGroups Groups, GroupChanges Changes, ILogger Logger)
{
    public NodeId Self => Definition.Options.NodeId;

    public TimeProvider Time => Definition.TimeProvider;

    public int Incarnation => Definition.Directory.Incarnation;

    /// <summary>Gets whether the catalog has recorded placement.</summary>
    public bool UsesPlacement => Placement.Version > 0;

    /// <summary>Gets the newer of the applied and the saved placement.</summary>
    public PlacementState Placement => Groups.CatalogMachine.Placement is var applied
        && applied.Version >= Records.Saved.Placement.Version ? applied : Records.Saved.Placement;

    /// <summary>Gets whether this node leaves the founding of declared groups to the catalog.</summary>
    public bool HasPromised => Groups.Level.Promised != ClusterLevel.None;

    /// <summary>Gets the cluster's founders; nobody on a node that joined.</summary>
    public Membership Founders => field ??= new(Definition.Directory.Founders.Select(founder => founder.InGroup()));

    /// <summary>Draws a group id. One that depended on the name or a counter could repeat after a recovery.</summary>
    public static GroupId NewId() => new(Random.Shared.NextInt64(1, long.MaxValue));

    public static bool HasLog(HostedGroup group) => group.Client.Status.Raft.LastLogId != LogId.Zero;

    public static Membership MembersOf(HostedGroup group) => group.Client.Status.Raft.Membership;

    /// <summary>Gets the groups whose members the catalog follows: those that are meant for the whole cluster, or all
    /// if there are none and placement is not in use. Placed groups never count.
    /// Only a member's view of a group is current.</summary>
    public HostedGroup[] ReferenceGroups()
    {
        HostedGroup[] joined =
            [.. Groups.All.Where(group => !group.Record.IsPlaced && MembersOf(group).Find(Self) is not null)];
        HostedGroup[] wide = [.. joined.Where(group => group.Record is { Founders: null } or { IsFromCatalog: true })];
        return wide.Length > 0 || UsesPlacement ? wide : joined;
    }

    /// <summary>Gets the members that the catalog would start with; nobody if this node cannot tell yet.</summary>
    /// <remarks>Groups that an earlier release founded on too few nodes do not count, however many they are.</remarks>
    public Membership FirstMembers() => MemberLists.MostCommon(
        LiveMembers(ReferenceGroups()).GroupBy(members => members.Members.Count(member => member.Votes))
            .MaxBy(same => same.Key)?.ToArray() ?? [],
        MembersWithoutGroups());

    /// <summary>Gets the members of all groups that this node belongs to, in order.</summary>
    public NodeId[] Nodes() =>
    [
        .. LiveMembers(Groups.All).Append(Groups.Catalog is { } catalog ? MembersOf(catalog) : MembersWithoutGroups())
            .Where(members => members.Find(Self) is not null)
            .SelectMany(members => members.Members.Concat(members.Outgoing)).Select(member => member.Id)
            .Distinct().Order(),
    ];

    /// <summary>Tells whether this node's startup definition has a name.</summary>
    public bool Declares(string name) => DeclaredGroups.List(Definition).Any(group => group.Name == name);

    /// <summary>Tells whether the residency rules allow a store on a node. A kept copy has those of its store.
    /// </summary>
    public bool Allows(string store, NodeId node) => Definition.Transport is not IPlacementPolicy policy
        || policy.AllowsPlacement(KeptName.IsKept(store) ? Groups.KnownCatalog().OriginalOf(store) : store, node);

    public CopyRule CommitRuleOf(string store) =>
        Definition.Options.GroupCommitRules.TryGetValue(KeptName.Trim(store), out CopyRule? own)
            ? own
            : Definition.Options.CommitRule;

    public void Send(NodeId peer, CatalogPacket packet)
    {
        if (Definition.Transport.IsConnectedTo(peer))
        {
            Definition.Transport.Send(peer, new CatalogMessage(CatalogCodec.WritePacket(packet)));
        }
    }

    // A group that was founded on replaced nodes never gets a log, and names nodes that are long gone.
    private static IEnumerable<Membership> LiveMembers(IEnumerable<HostedGroup> groups)
    {
        ILookup<bool, Membership> hasLog = groups.Select(group => group.Client.Status.Raft)
            .ToLookup(raft => raft.LastLogId != LogId.Zero, raft => raft.Membership);
        return hasLog[hasLog.Contains(true)];
    }

    /// <summary>Gets the cluster's founders if this node has no group at all; otherwise nobody.</summary>
    private Membership MembersWithoutGroups() =>
        Groups.Catalog is null && Groups.All.All(group => group.Record.IsSeeded) ? Founders : Membership.None;
}
