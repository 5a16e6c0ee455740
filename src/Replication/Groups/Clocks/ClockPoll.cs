using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Clocks;

/// <summary>Finds a time that the members' wall clocks agree on. Not thread-safe.</summary>
internal sealed class ClockPoll
{
    // A peer's clock may have been corrected since its last report.
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(5);

    private readonly SortedDictionary<NodeId, (long Wall, Instant At)> _readings = [];
    private NodeId[] _voters = [];

    /// <summary>Gets the members of all groups of this node.</summary>
    public IReadOnlyList<NodeId> Members { get; private set; } = [];

    public void SetMembers(IReadOnlyList<Membership> groups)
    {
        Members = [.. groups.SelectMany(group => group.Members.Concat(group.Outgoing)).Select(m => m.Id).Distinct()];
        _voters = [.. Members.Where(node => groups.Any(group => group.IsVoter(node)))];
        foreach (NodeId removed in _readings.Keys.Except(Members).ToArray())
        {
            _readings.Remove(removed);
        }
    }

    /// <summary>Records a member's wall clock, in milliseconds since 1970-01-01 UTC.</summary>
    public void Record(NodeId node, long wall, Instant now)
    {
        if (Members.Contains(node))
        {
            _readings[node] = (wall, now);
        }
    }

    /// <summary>Gets the latest time that a majority of the voters and at least two members agree on, if any.
    /// </summary>
    public long? AgreedAt(Instant now)
    {
        (NodeId Node, long Wall)[] clocks =
        [
            .. _readings.Where(pair => now - pair.Value.At <= MaxAge).Select(pair => (pair.Key, pair.Value.Wall)),
        ];
        return clocks.Where(clock => IsAgreed(clock.Wall)).Max(clock => (long?)clock.Wall);

        bool IsAgreed(long time)
        {
            (NodeId Node, long Wall)[] near =
                Array.FindAll(clocks, clock => clock.Wall - time is >= 0 and <= ClockGuard.Tolerance);
            return near.Length >= 2 && near.Count(clock => _voters.Contains(clock.Node)) > _voters.Length / 2;
        }
    }
}
