using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>Finds the unplaced groups that differ from the record or the node list, and drives those that this node
/// leads.</summary>
internal sealed class UnplacedGroups(PlacementContext context)
{
    private const int ChecksPerInterval = 64;
    private const int MaxChanges = 32;

    // Until when each group is polled often. After that it stays only while it differs.
    private readonly SortedDictionary<long, TimeSpan> _watched = [];
    private readonly Dictionary<GroupId, UnplacedDriver> _drivers = [];
    private Roster _roster = Roster.Empty;
    private Membership _nodes = Membership.None;
    private long[] _ids = [];
    private int _cursor;

    public IReadOnlyList<MoveNote> Notes { get; private set; } = [];

    /// <summary>Gets whether it waits for something that only a group's status shows.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>Gets or sets the change that self-healing wants in a pinned group.</summary>
    public (GroupId Group, IReadOnlyList<RaftMember> From, RaftMember[] To)? Healing { get; set; }

    public void Received(NodeId from, ReplicaProbe reply) =>
        _drivers.GetValueOrDefault(reply.Group)?.Check.Received(from, reply);

    /// <summary>Watches a group whose status is about to show other members.</summary>
    public void Watch(GroupId group) => _watched[group.Value] = context.Clock + (context.Settings.Interval / 2);

    public void Step(Roster roster)
    {
        Find(roster);
        List<MoveNote> notes = [];
        int changes = 0;
        IsBusy = false;
        foreach ((long key, TimeSpan until) in _watched.ToArray())
        {
            GroupId id = new(key);
            if (roster.Find(id) is not { } group || context.Node.StatusOf(id) is not { IsPlaced: false } status)
            {
                _watched.Remove(key);
                _drivers.Remove(id);
                continue;
            }

            bool differs = !IsAtRest(group) || !status.Raft.Membership.Members.SequenceEqual(group.Members.Members)
                || Healing?.Group == id;
            IsBusy |= context.Clock < until;
            if (status.Raft.Role != RaftRole.Leader)
            {
                _drivers.Remove(id);
            }
            else if ((differs || _drivers.ContainsKey(id)) && changes < MaxChanges && Drive(group, status) is { } note)
            {
                // A group with an obstacle takes no turn from the others.
                changes += note.Obstacle is null ? 1 : 0;
                notes.Add(note);
            }

            if (!differs && context.Clock >= until && !_drivers.ContainsKey(id))
            {
                _watched.Remove(key);
            }
        }

        Notes = [.. notes.OrderBy(note => note.Obstacle is not null).Take(2 * MaxChanges)];
    }

    private bool IsAtRest(UnplacedGroup group) =>
        group.Next is null && (group.IsPinned ? !group.Evicted.Any(group.Lists) : group.Members.Equals(_nodes));

    private void Find(Roster roster)
    {
        if (!ReferenceEquals(roster, _roster))
        {
            (_nodes, _ids) = (roster.ActiveMembers(), [.. roster.Groups.Keys]);
            foreach (UnplacedGroup group in roster.Groups.Values)
            {
                if (!IsAtRest(group))
                {
                    Watch(group.Id);
                }
                else if (_roster.Find(group.Id)?.Generation != group.Generation)
                {
                    _watched.TryAdd(group.Id.Value, TimeSpan.Zero);
                }
            }

            _roster = roster;
        }

        for (int left = context.IsNewInterval ? Math.Min(ChecksPerInterval, _ids.Length) : 0; left > 0; left--)
        {
            _cursor = (_cursor + 1) % _ids.Length;
            _watched.TryAdd(_ids[_cursor], TimeSpan.Zero);
        }

        if (Healing is { } healing)
        {
            Watch(healing.Group);
        }
    }

    // A driver remembers what it has proposed and reported, so only an idle one may be dropped within its term.
    private MoveNote? Drive(UnplacedGroup group, GroupStatus status)
    {
        Term term = status.Raft.CurrentTerm;
        if (!_drivers.TryGetValue(group.Id, out UnplacedDriver? driver) || driver.Members.Term != term)
        {
            _drivers[group.Id] = driver = new UnplacedDriver(context, group.Id, term);
        }

        bool heals = Healing is { } healing && healing.Group == group.Id && group.IsPinned
            && healing.From.SequenceEqual(status.Raft.Membership.Members);
        MoveNote note = driver.Step(group, status, heals ? Healing?.To : null);
        IsBusy |= !driver.IsIdle;
        if (driver.IsIdle)
        {
            _drivers.Remove(group.Id);
        }

        return driver.IsIdle && note.Obstacle is null ? null : note;
    }
}
