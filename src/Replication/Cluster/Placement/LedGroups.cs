using Replication.Cluster.Nodes;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>The work of this node as the leader of placed groups: moves and repairs.</summary>
/// <remarks>It reads published statuses, and never wakes a group to observe it.</remarks>
internal sealed class LedGroups(PlacementContext context)
{
    private const int ChecksPerInterval = 64;
    private const int MaxRepairs = 32;
    private Dictionary<GroupId, MoveDriver> _drivers = [];
    private Membership _catalog = Membership.None;
    private int _cursor;
    private int _unchecked;

    public IReadOnlyList<MoveNote> Notes { get; private set; } = [];

    /// <summary>Gets whether it waits for something that only a group's status shows.</summary>
    public bool IsBusy { get; private set; }

    public void Received(NodeId from, ReplicaProbe reply) =>
        _drivers.GetValueOrDefault(reply.Group)?.Check.Received(from, reply);

    public void Step(PlacementView view, IReadOnlyList<PlacedGroup> local)
    {
        IsBusy = false;
        Drive(view);
        if (context.IsNewInterval)
        {
            FindRepairs(view.Members, local);
        }
    }

    private void Drive(PlacementView view)
    {
        Dictionary<GroupId, MoveDriver> drivers = [];
        List<MoveNote> notes = [];
        foreach (PlacedGroup group in view.State.Moving)
        {
            // A driver remembers what it has proposed and reported, so a term must never get a second one.
            if (_drivers.TryGetValue(group.Id, out MoveDriver? old) && old.Generation == group.Generation)
            {
                drivers[group.Id] = old;
            }

            GroupStatus? status = context.Node.StatusOf(group.Id);
            IsBusy |= status is not null;
            if (status is { Raft.Role: RaftRole.Leader })
            {
                if (drivers.GetValueOrDefault(group.Id)?.Term != status.Raft.CurrentTerm)
                {
                    drivers[group.Id] = new MoveDriver(context, group.Id, group.Generation, status.Raft.CurrentTerm);
                }

                notes.Add(drivers[group.Id].Step(group, status, view.Members));
            }
        }

        (_drivers, Notes) = (drivers, notes);
    }

    // Checks a few groups in turn, and all of them after the catalog's members have changed.
    private void FindRepairs(Membership catalog, IReadOnlyList<PlacedGroup> local)
    {
        int wanted = catalog.Equals(_catalog) ? Math.Max(_unchecked, ChecksPerInterval) : local.Count;
        (_catalog, _unchecked) = (catalog, Math.Min(wanted, local.Count));
        for (int repairs = Notes.Count; _unchecked > 0 && repairs < MaxRepairs; _unchecked--)
        {
            _cursor = (_cursor + 1) % local.Count;
            PlacedGroup group = local[_cursor];
            if (group.Move is null && context.Node.StatusOf(group.Id) is { } status
                && MembershipDriver.IsSettled(status) && !Agrees(group, status))
            {
                repairs++;
                context.Submit(new StartRepair(group.Id, group.Generation, status.Raft.CurrentTerm));
            }
        }
    }

    private bool Agrees(PlacedGroup group, GroupStatus status)
    {
        IReadOnlyList<RaftMember> members = status.Raft.Membership.Members;
        return members.Select(member => member.Id).SequenceEqual(group.Nodes.Order())
            && members.SequenceEqual(MoveDriver.Refreshed(status, _catalog));
    }
}
