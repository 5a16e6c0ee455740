using System.Collections.Concurrent;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Backup.Scheduling;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Shell;
using Replication.Encryption;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Backup.Shell;

/// <summary>Shows a host to its backup schedule. Thread-safe.</summary>
internal sealed class ScheduledNode(
    ReplicaHostDefinition definition, HostedGroups groups, HostPlacement placement, IBackupSource source,
    string[] named) : IScheduledNode
{
    private const int MaxParallelSurveys = 8;

    private readonly string[] _named = [.. named.Order(StringComparer.Ordinal)];
    private readonly ConcurrentDictionary<GroupId, GroupState> _surveyed = [];
    private readonly ConcurrentDictionary<string, Exception> _unavailable = [];

    public IBackupSource Source => source;

    public NodeKeys? Keys { get; init; }

    public required ClusterGuard Guard { get; init; }

    // An empty cluster that has no role yet may be a lost region that returns. Its backup would hide the real ones.
    public bool IsLeftToPrimary => Guard.Role switch
    {
        null or { Role: GeoRole.Primary } => false,
        { Role: null } => !Guard.HasRole("", GeoState.None),
        _ => true,
    };

    public bool IsLeader => !IsLeftToPrimary && FindDecidingGroup()?.Client.Status.Raft.Role == RaftRole.Leader;

    public ClusterHistory History
    {
        get
        {
            Dictionary<string, GroupState> states = [];
            Guid[] directories = HostBackupSource.DirectoriesOf(definition.Directory);
            IEnumerable<GroupState> placed = PlacedIn(placement.View).SelectMany(StatesOf);
            foreach (GroupState state in Unplaced.Select(Describe).Concat(placed))
            {
                states[state.Name] = state with { Directories = directories };
            }

            // Backups leave out an unfinished restore, and it does not make this cluster a standby.
            string[] restoring = [.. states.Values.Where(state => state.IsRestoring).Select(state => state.Store)];
            states = states.Values.Where(state => !restoring.Contains(state.Store)).ToDictionary(state => state.Name);
            bool follows = states.Values.Any(state => state.Origin is { Role: not GeoRole.Primary });
            bool leads = states.Values.Any(state => state is { Origin.Role: GeoRole.Primary, IsLinked: true });
            ClusterRole? role = Guard.Role;
            return new(definition.Options.ClusterId, states, IsStandby: follows && !leads)
            {
                Unavailable = _unavailable.ToArray().ToDictionary(),
                IsPaired = role?.Peer is not null,
                Excluded = role?.Excluded ?? [],
            };
        }
    }

    private IEnumerable<HostedGroup> Unplaced => FindUnplaced(_named.Length > 0 ? _named : groups.Names);

    public async Task<bool> SurveyAsync(bool isLeader, CancellationToken cancellationToken)
    {
        GroupView[] placed = isLeader ? [.. PlacedIn(placement.View).SelectMany(store => store.Groups)] : [];
        foreach (GroupId stale in _surveyed.Keys.Except(placed.Select(group => group.Id)))
        {
            _surveyed.TryRemove(stale, out _);
        }

        _unavailable.Clear();
        await AskEachAsync(placed, group => PartitionName.StoreOf(group.Name), ReadAsync, cancellationToken)
            .ConfigureAwait(false);
        return placed.Length > 0;

        async Task ReadAsync(GroupView group, CancellationToken token) =>
            _surveyed[group.Id] = await source.ExportWithRetriesAsync(
                new(group.Name, 0, default, 0, 0) { IsStateOnly = true }, _ => Task.CompletedTask,
                () => Task.CompletedTask, definition.TimeProvider, token).ConfigureAwait(false);
    }

    public Task CatchUpAsync(CancellationToken cancellationToken) => AskEachAsync(
        Unplaced, group => group.Name,
        async (group, token) =>
            await group.Client.ReadIndexForManyAsync(mayUseLease: false, token).ConfigureAwait(false),
        cancellationToken);

    // A store that fails is noted, and its other partitions are not waited for.
    private Task AskEachAsync<T>(
        IEnumerable<T> asked, Func<T, string> storeOf, Func<T, CancellationToken, Task> ask, CancellationToken token)
    {
        ParallelOptions limits = new() { MaxDegreeOfParallelism = MaxParallelSurveys, CancellationToken = token };
        IEnumerable<T> open = asked.Where(group => !_unavailable.ContainsKey(storeOf(group)));
        return Parallel.ForEachAsync(open, limits, async (group, end) =>
        {
            try
            {
                await ask(group, end).ConfigureAwait(false);
            }
            catch (ReplicationException error)
            {
                _unavailable[storeOf(group)] = error;
            }
        });
    }

    // A pinned group without a majority has no leader, so another group must run the schedule for the rest.
    private bool IsStranded(HostedGroup group)
    {
        if (placement.View.Placement.Roster.Find(group.Id) is not { IsPinned: true, IsKnown: true } pinned)
        {
            return false;
        }

        PlacementView health = placement.Status;
        NodeId[] voters = [.. pinned.Members.Members.VoterIds()];
        return 2 * health.Nodes.Count(node => node.IsReachable) > health.Nodes.Count
            && 2 * voters.Count(node => health.HealthOf(node).IsReachable) <= voters.Length;
    }

    // All nodes choose the same group, and its leader runs the schedule. Null if it is not on this node.
    private HostedGroup? FindDecidingGroup()
    {
        ClusterView view = placement.View;
        StoreView[] stores = [.. PlacedIn(view)];

        // That node reads every store, so the residency rules must allow all of them there.
        HashSet<NodeId> barred =
        [
            .. view.Nodes.Members.Select(node => node.Id).Where(node => Array.Exists(stores, s => IsBarred(s, node))),
        ];

        // Only its members can read a pinned group.
        if (Unplaced.Where(group => !IsStranded(group))
            .Select(group => view.Placement.Roster.Find(group.Id)).OfType<UnplacedGroup>()
            .Where(group => group is { IsPinned: true, IsKnown: true } && !group.Members.Ids().Any(barred.Contains))
            .MinBy(group => group.Members.Members.Count) is { } pinned)
        {
            return groups.Find(pinned.Name);
        }

        if (stores.Length == 0)
        {
            // If no named group exists, some node must still try, and report that.
            return FindUnplaced(_named.Concat(groups.Names)).FirstOrDefault(group => !IsStranded(group))
                ?? (_named.Length > 0 ? groups.Catalog : null);
        }

        NodeId leader = groups.Catalog?.Client.Status.Raft.Leader ?? NodeId.None;
        return barred.Contains(leader) && stores.SelectMany(store => store.Groups)
            .FirstOrDefault(group => !group.IsLost && !group.Members.Any(node => barred.Contains(node.Id))) is { } safe
                ? groups.Find(safe.Name)
                : groups.Catalog;
    }

    // The region of a node that is down may be unknown here, but one that holds a replica was allowed to.
    private bool IsBarred(StoreView store, NodeId node) => !placement.Allows(store.Info.Name, node)
        && !store.Groups.Any(group => group.Members.Any(member => member.Id == node));

    private IEnumerable<StoreView> PlacedIn(ClusterView view) => view.Stores.Where(store =>
        store.Info.Replicas is not null && (_named.Length == 0 || _named.Contains(store.Info.Name)));

    private IEnumerable<GroupState> StatesOf(StoreView store) => store.Groups.Select(group =>
        StateOf(group) with { IsInCatalog = true, Layout = new(store.Info.Replicas!.Value, store.Info.Id.Value) });

    private GroupState StateOf(GroupView group) => _surveyed.GetValueOrDefault(group.Id)
        ?? (groups.Find(group.Name) is { Client.IsServing: true } hosted && hosted.Id == group.Id
            ? Describe(hosted)
            : new(group.Name, group.Kind, "", definition.Directory.Incarnation, 0, 0, 0));

    private GroupState Describe(HostedGroup group) =>
        HostBackupSource.Describe(group, definition.Directory.Incarnation);

    private IEnumerable<HostedGroup> FindUnplaced(IEnumerable<string> names) =>
        names.Select(groups.Find).OfType<HostedGroup>().Where(group => !group.Record.IsPlaced);
}
