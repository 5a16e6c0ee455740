namespace Replication.Cluster.Placement;

/// <summary>Founds, joins and frees this node's replicas to match the state.</summary>
internal sealed class LocalReplicas(PlacementContext context)
{
    private readonly HashSet<(GroupId, long)> _requested = [];
    private List<PlacedGroup> _unsettled = [];
    private long _version;
    private int _hosted;

    /// <summary>Gets the groups that the state places on this node.</summary>
    public IReadOnlyList<PlacedGroup> Groups { get; private set; } = [];

    public bool IsBusy => _unsettled.Count > 0;

    /// <param name="state">The state.</param>
    /// <param name="mayCreate">False while the node replays old states. They may speak of an earlier node with the same
    /// id, whose votes this one does not have.</param>
    public void Step(PlacementState state, bool mayCreate)
    {
        if (context.IsNewInterval)
        {
            _requested.Clear();
        }

        // A slow creation may end after its move was cancelled, so a replica too many also calls for a full check.
        // So does any new group, which may have been created as unplaced from an older state.
        IEnumerable<PlacedGroup> groups = _unsettled;
        IPlacementNode node = context.Node;
        if (state.Version != _version
            || (context.IsNewInterval && (node.ReplicaCount != Groups.Count || node.GroupCount != _hosted)))
        {
            (_version, _hosted, groups) = (state.Version, node.GroupCount, state.Groups);
            Groups = [.. state.Groups.Where(group => group.IsOn(context.Self))];
        }

        _unsettled = [.. groups.Where(group => !Settle(group, context.Node.RecordOf(group.Id), mayCreate))];
    }

    // Returns whether nothing is left to do.
    private bool Settle(PlacedGroup group, ReplicaRecord record, bool mayCreate)
    {
        // The disk knows a later placement, so this state is old.
        if (record.Generation > group.Generation)
        {
            return true;
        }

        if (record == default && context.Node.StatusOf(group.Id) is { IsPlaced: false })
        {
            if (IsDue(group))
            {
                context.Node.Adopt(group);
            }

            return false;
        }

        if (!group.IsOn(context.Self))
        {
            // What is left of a lost group may be its last copy.
            bool mustFree = record.IsHeld && group.Nodes.Count > 0 && !group.IsBeingPlaced;
            if (mustFree && IsDue(group))
            {
                context.Node.Free(group);
            }

            return !mustFree;
        }

        if (group.Move?.To != context.Self)
        {
            if (record == default && mayCreate && IsDue(group))
            {
                context.Node.Found(group);
            }

            return record != default;
        }

        if (group.Move is not { HasJoined: false, IsCancelled: false })
        {
            return true;
        }

        if (record == new ReplicaRecord(group.Generation, IsHeld: true))
        {
            context.Submit(new ConfirmJoin(group.Id, group.Generation));
        }
        else if (mayCreate && IsDue(group))
        {
            context.Node.Join(group);
        }

        return false;
    }

    private bool IsDue(PlacedGroup group) => _requested.Add((group.Id, group.Generation));
}
