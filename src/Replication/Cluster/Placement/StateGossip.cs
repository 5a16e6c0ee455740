using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Fetches the state from peers when the catalog's log does not bring it: on a witness, on a node that was
/// removed, and after a restart while the catalog has no leader.</summary>
internal sealed class StateGossip(PlacementContext context)
{
    private StateCopy _known = new(PlacementState.Empty, Membership.None, default);
    private long _wanted;
    private TimeSpan _askAt;
    private long _coordinatorVersion = long.MaxValue;

    /// <summary>Gets the newest state that this node knows. Thread-safe.</summary>
    public PlacementState State => Newer(context.Node.State, Volatile.Read(ref _known).State);

    /// <summary>Gets the newest state and members that this node knows. Thread-safe.</summary>
    public StateCopy Read(GroupStatus? catalog)
    {
        StateCopy known = Volatile.Read(ref _known);
        return catalog is not null
            && (catalog.Raft.MembershipIndex >= known.MembersIndex || State.LastRecovery > known.State.LastRecovery)
            ? new StateCopy(State, catalog.Raft.Membership, catalog.Raft.MembershipIndex)
            : known with { State = State };
    }

    /// <summary>Makes sure that no later step sees an older state than this one.</summary>
    public void Keep(PlacementState state)
    {
        if (state.Version > _known.State.Version)
        {
            // A recovery may have shortened the catalog's log, so that its members have a lower index.
            bool isRecovered = state.LastRecovery > _known.State.LastRecovery;
            Volatile.Write(
                ref _known, isRecovered ? new(state, Membership.None, default) : _known with { State = state });
        }
    }

    /// <summary>Tells whether a state is as new as a coordinator's was at some time since this agent started.</summary>
    public bool IsRecent(PlacementState state) => state.Version >= _coordinatorVersion;

    public void CoordinatorHad(long version) => _coordinatorVersion = Math.Min(_coordinatorVersion, version);

    public void Received(NodeId from, NodeReport report)
    {
        if (report.IsCoordinator)
        {
            CoordinatorHad(report.Version);
        }

        long version = State.Version;
        if (report.Version <= version)
        {
            return;
        }

        if (version >= _wanted)
        {
            // A member's log usually brings the change in a moment.
            bool hasLog = context.Node.CatalogStatus?.Raft is { Leader.IsNone: false } raft
                && raft.Membership.Find(context.Self) is { HoldsData: true };
            (_wanted, _askAt) = (report.Version, context.Clock + (hasLog ? context.Settings.Interval : TimeSpan.Zero));
        }

        if (context.Clock >= _askAt)
        {
            _askAt = context.Clock + context.Settings.Interval;
            context.Send(from, new StateRequest());
        }
    }

    public void Received(StateCopy copy)
    {
        if (copy.State.Version > State.Version)
        {
            Volatile.Write(ref _known, copy);
        }
    }

    private static PlacementState Newer(PlacementState a, PlacementState b) => a.Version >= b.Version ? a : b;
}
