using System.Collections.Immutable;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>The part of the catalog's state that says where groups are and where they move. Immutable.</summary>
internal sealed record PlacementState
{
    // A recovered catalog may have lost generations that the node's replicas have recorded.
    private const long RecoveryGap = 1L << 32;

    public static PlacementState Empty { get; } = new();

    /// <summary>Gets a number that rises with every change. Of two states, the higher is the newer.</summary>
    public long Version { get; init; }

    /// <summary>Gets the level that the catalog has recorded.</summary>
    public ClusterLevel Level { get; init; }

    public bool HasRecord => Level != ClusterLevel.None;

    /// <summary>Gets the nodes and the unplaced groups; empty unless <see cref="HasRecord"/>.</summary>
    public Roster Roster { get; init; } = Roster.Empty;

    /// <summary>Gets the number of requests and starts of moves. A decision is void if it has missed one.</summary>
    public long Decisions { get; init; }

    /// <summary>Gets how many moves have completed in the life of the cluster.</summary>
    public long CompletedMoves { get; init; }

    /// <summary>Gets <see cref="CompletedMoves"/> as of the start of the latest rebalance.</summary>
    public long CompletedBeforeRebalance { get; init; }

    /// <summary>Gets the number of the last recovery from lost nodes; 0 for none.</summary>
    public long LastRecovery { get; init; }

    /// <summary>Gets the nodes that recoveries have shut out.</summary>
    public IEnumerable<NodeId> LostNodes => Roster.Nodes.Values.Where(node => node.IsLost).Select(node => node.Id);

    /// <summary>Gets the standby record; null if the cluster never had one.</summary>
    public SetStandby? Standby { get; init; }

    public bool IsRebalancing { get; init; }

    /// <summary>Gets whether the latest rebalance was cancelled before it ended.</summary>
    public bool WasRebalanceCancelled { get; init; }

    public ImmutableSortedSet<NodeId> Draining { get; init; } = [];

    /// <summary>Gets the stores whose leaders are yet to be spread, each with the version that asked for it.</summary>
    public ImmutableSortedDictionary<string, long> Unspread { get; init; } =
        ImmutableSortedDictionary.Create<string, long>(StringComparer.Ordinal);

    /// <summary>Gets the placed groups, in order of id.</summary>
    public IEnumerable<PlacedGroup> Groups => ById.Values;

    public int Count => ById.Count;

    /// <summary>Gets the groups that have a move, in order of id.</summary>
    public IEnumerable<PlacedGroup> Moving => MovingIds.Select(id => ById[id]);

    private ImmutableSortedDictionary<long, PlacedGroup> ById { get; init; } =
        ImmutableSortedDictionary<long, PlacedGroup>.Empty;

    private ImmutableSortedSet<long> MovingIds { get; init; } = [];

    public PlacedGroup? Find(GroupId group) => ById.GetValueOrDefault(group.Value);

    /// <summary>Counts the replicas that a node has or is receiving.</summary>
    public int ReplicasOn(NodeId node) => Groups.Count(group => group.IsOn(node));

    /// <summary>Adds a group that the catalog has created.</summary>
    public PlacementState Add(PlacedGroup group) => With(group).WithUnspread(group) with { Version = Version + 1 };

    /// <summary>Removes a deleted group and its move. Returns this instance if the group is not placed.</summary>
    public PlacementState Remove(GroupId group) => Find(group) is not { } removed ? this : this with
    {
        Version = Version + 1,
        ById = ById.Remove(group.Value),
        MovingIds = MovingIds.Remove(group.Value),
        Unspread = Unspread.Remove(removed.Store),
    };

    /// <summary>Renames a placed or unplaced group. Returns this instance if it has that name or is unknown.</summary>
    public PlacementState Rename(GroupId id, string name) =>
        Find(id) is { } placed && placed.Name != name
            ? With(placed with { Name = name }) with { Version = Version + 1, Unspread = Unspread.Remove(placed.Store) }
        : Roster.Find(id) is { } unplaced && unplaced.Name != name
            ? this with { Version = Version + 1, Roster = Roster.With(unplaced with { Name = name }) }
        : this;

    /// <summary>Changes how many replicas a placed group should have, and cancels a move that may not suit that.
    /// </summary>
    public PlacementState Resize(GroupId id, int replicas)
    {
        PlacedGroup group = ById[id.Value] with { Replicas = replicas };
        bool isUnwanted = group.Move is { IsActive: true } move
            && (move.To.IsNone || (move.From.IsNone && group.Nodes.Count >= replicas));
        return (isUnwanted ? Cancel(group) : With(group)) with { Version = Version + 1, Decisions = Decisions + 1 };
    }

    /// <summary>Places a group of the roster. A repair then finds out its real members.</summary>
    public PlacementState Place(PlacedGroup group) =>
        Add(group with { Move = new ReplicaMove(NodeId.None, NodeId.None, MoveCause.Placing) }) with
        {
            Roster = Roster.Remove(group.Id),
        };

    /// <summary>Applies a command. Returns this instance if the command is obsolete.</summary>
    public PlacementState Apply(PlacementCommand command)
    {
        PlacementState next = command switch
        {
            RosterCommand change when HasRecord => Change(change),
            SetDraining { IsDraining: false } drain when Roster.Find(drain.Node)?.State == NodeState.Leaving => this,
            SetDraining drain when Draining.Contains(drain.Node) != drain.IsDraining =>
                Drain(drain) with { Roster = HasRecord ? Roster with { Generation = Roster.Generation + 1 } : Roster },
            RequestRebalance => Groups.Aggregate(this, (state, group) => state.WithUnspread(group)) with
            {
                Roster = Roster with { Leaders = Roster.Empty.Leaders },
                IsRebalancing = true,
                WasRebalanceCancelled = false,
                Decisions = Decisions + 1,
                CompletedBeforeRebalance = IsRebalancing ? CompletedBeforeRebalance : CompletedMoves,
            },
            CancelRebalance => CancelWhere(m => m.Cause != MoveCause.DeadNode && !Draining.Contains(m.From)) with
            {
                IsRebalancing = false,
                WasRebalanceCancelled = WasRebalanceCancelled || IsRebalancing,
            },
            EndRebalance end when IsRebalancing && end.Decisions == Decisions => this with { IsRebalancing = false },
            StartMoves start when start.Decisions == Decisions =>
                start.Moves.Aggregate(this with { Decisions = Decisions + 1 }, (state, move) => state.Start(move)),
            SetStandby set when Level.Allows(Feature.StandbyClusters) && set.Version == (Standby?.Version ?? 0) + 1 =>
                this with { Standby = set },
            NodeReservation reservation => reservation.ApplyTo(this),
            EndSpread end when Unspread.Contains(new(end.Store, end.Since)) =>
                this with { Unspread = Unspread.Remove(end.Store) },
            RecordRecovery recovery when HasRecord => recovery.ApplyTo(this),
            RecoverPlacement recovery => Recover(recovery.Node, recovery.Kept.ToLookup(k => k.Id, k => k.AloneAt)),
            MoveCommand step when Find(step.Group) is { } group && group.Generation == step.Generation =>
                Advance(group, step),
            _ => this,
        };
        return ReferenceEquals(next, this) ? this : next with { Version = Version + 1 };
    }

    private PlacementState Advance(PlacedGroup group, MoveCommand command) => (command, group.Move) switch
    {
        (StartRepair repair, null) when group.MayBeClaimedIn(repair.Term) =>
            Begin(group, new ReplicaMove(NodeId.None, NodeId.None, MoveCause.Balance) { Term = repair.Term }),
        (ConfirmJoin, { HasJoined: false } move) => With(group with { Move = move with { HasJoined = true } }),
        (ClaimMove claim, { } move) when group.MayBeClaimedIn(claim.Term) =>
            With(group with { Move = move with { Term = claim.Term } }),
        (CancelMove, { IsActive: true }) => Cancel(group),
        (FinishMove finish, { } move) when finish.SettledAt.Term == move.Term => Finish(group, finish),
        _ => this,
    };

    private PlacementState Change(RosterCommand command) => command switch
    {
        ChangeNodes change => With(Pinning.UnpinIfAllAgree(Roster, Roster.Apply(change))),
        ReportMembers report => With(Pinning.Apply(Roster, report)),
        RecoverRoster recovery => With(Roster.Apply(recovery)),
        Unpin unpin when Roster.Find(unpin.Group) is { IsPinned: true } group =>
            With(Roster.With(group with { IsPinned = false }) with { Generation = Roster.Generation + 1 }),
        SpreadLeaders spread => Groups.Where(group => group.IsOn(spread.Node) && group.Name != group.Store)
            .Aggregate(this, (state, group) => state.WithUnspread(group)),
        ChooseLeader choice when Find(choice.Group) is not null => With(Roster with
        {
            Leaders = Roster.Leaders.RemoveRange(Roster.Leaders.Keys.Where(id => !ById.ContainsKey(id)))
                .SetItem(choice.Group.Value, choice.Node),
        }),
        _ => this,
    };

    // A node drains from when it starts to leave, and stops if it is added again.
    private PlacementState With(Roster roster) => ReferenceEquals(roster, Roster) ? this : roster.Nodes.Values
        .Where(node => node.State == NodeState.Leaving
            ? !Draining.Contains(node.Id)
            : node.State != NodeState.Removed && Roster.Find(node.Id)?.State is NodeState.Leaving or NodeState.Removed)
        .Aggregate(
            this with { Roster = roster },
            (state, node) => state.Drain(new SetDraining(node.Id, node.State == NodeState.Leaving)));

    private PlacementState Drain(SetDraining drain) => drain.IsDraining
        ? CancelWhere(move => move.To == drain.Node) with { Draining = Draining.Add(drain.Node) }
        : CancelWhere(move => move.From == drain.Node && move.Cause == MoveCause.Drain) with
        {
            Draining = Draining.Remove(drain.Node),
        };

    private PlacementState Recover(NodeId node, ILookup<GroupId, LogIndex> kept) => Groups.Aggregate(
        Empty with
        {
            Decisions = Decisions + 1,
            CompletedMoves = CompletedMoves,
            Level = Level,
            Roster = Roster,
            LastRecovery = LastRecovery,
            Standby = Standby,
        },
        (state, group) => state.With(
            new PlacedGroup(group.Id, group.Name, group.Replicas, kept.Contains(group.Id) ? [node] : [])
            {
                Generation = group.Generation + RecoveryGap,

                // A new node with a lost node's id must not take earlier memberships for its own.
                SettledAt = new LogId(Term.Zero, kept[group.Id].FirstOrDefault()),
            }));

    private PlacementState Start(MoveStart start)
    {
        (GroupId id, NodeId from, NodeId to, MoveCause cause) = start.Move;
        return Find(id) is { Move: null, Nodes.Count: > 0 } group && group.Generation == start.Generation
            && (from.IsNone ? group.Nodes.Count < group.Replicas : group.Nodes.Contains(from))
            && (to.IsNone ? MayShrink(group, from) : !group.Nodes.Contains(to) && !Draining.Contains(to))
                ? Begin(group, new ReplicaMove(from, to, cause))
                : this;
    }

    private bool MayShrink(PlacedGroup group, NodeId from) =>
        HasRecord && (group.Nodes.Count > group.Replicas || (group.HasSpareVoter && Draining.Contains(from)));

    private PlacementState Begin(PlacedGroup group, ReplicaMove move) =>
        With(group with { Generation = group.Generation + 1, Move = move });

    private PlacementState CancelWhere(Func<ReplicaMove, bool> isUnwanted) =>
        Moving.Where(group => group.Move!.IsActive && isUnwanted(group.Move))
            .Aggregate(this with { Decisions = Decisions + 1 }, (state, group) => state.Cancel(group));

    // After a claim, only the group's leader can tell whether the target has become a voter.
    private PlacementState Cancel(PlacedGroup group) => With(group.Move!.Term == Term.Zero
        ? group with { Generation = group.Generation + 1, Move = null }
        : group with { Move = group.Move with { IsCancelled = true } });

    private PlacementState Finish(PlacedGroup group, FinishMove finish)
    {
        PlacementState next = With(group with
        {
            Generation = group.Generation + 1,
            Nodes = finish.Nodes,
            SettledAt = finish.SettledAt,
            Move = null,
        });
        return group.Move!.IsMadeIn(finish.Nodes)
            ? next.WithUnspread(group) with { CompletedMoves = CompletedMoves + 1 }
            : next;
    }

    private PlacementState WithUnspread(PlacedGroup group) =>
        this with { Unspread = Unspread.SetItem(group.Store, Version + 1) };

    private PlacementState With(PlacedGroup group) => this with
    {
        ById = ById.SetItem(group.Id.Value, group),
        MovingIds = group.Move is null ? MovingIds.Remove(group.Id.Value) : MovingIds.Add(group.Id.Value),
    };
}
