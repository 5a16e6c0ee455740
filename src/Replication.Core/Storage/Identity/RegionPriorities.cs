using Replication.Raft;

namespace Replication.Hosting;

/// <summary>Places leaders in preferred regions, by combining a region's priority with each member's own.
/// Immutable.</summary>
/// <remarks>Groups store only the result: 1,000 times the region's priority, plus the member's. So use the same
/// priorities for the founders and in every later change of members.</remarks>
public sealed class RegionPriorities
{
    /// <summary>The highest priority of a region, or of a member within one.</summary>
    public const int PriorityMax = 999;

    private readonly SortedDictionary<string, int> _priorities = new(StringComparer.Ordinal);

    /// <summary>Creates the priorities.</summary>
    /// <param name="priorities">That of each region, from 0 to <see cref="PriorityMax"/>; higher is preferred.</param>
    /// <exception cref="ArgumentException">There is none, a name is empty, too long or given twice, or a priority is
    /// out of bounds.</exception>
    public RegionPriorities(IEnumerable<KeyValuePair<string, int>> priorities)
    {
        ArgumentNullException.ThrowIfNull(priorities);
        foreach ((string region, int priority) in priorities)
        {
            string? wrong = region is not { Length: > 0 and <= Membership.RegionCharsMax }
                    ? $"must have a name of 1 to {Membership.RegionCharsMax} characters"
                : priority is < 0 or > PriorityMax ? $"has priority {priority}; it must be from 0 to {PriorityMax}"
                : !_priorities.TryAdd(region, priority) ? "must be named once"
                : null;
            if (wrong is not null)
            {
                throw new ArgumentException($"Region '{region}' {wrong}.", nameof(priorities));
            }
        }

        if (_priorities.Count == 0)
        {
            throw new ArgumentException("At least one region must be named.", nameof(priorities));
        }
    }

    /// <summary>Ranks members by their regions first, and then by their own priorities.</summary>
    /// <param name="members">The members, each with its own priority, from 0 to <see cref="PriorityMax"/>.</param>
    /// <returns>The members with the combined priorities. Witnesses and members with priority 0 are
    /// unchanged.</returns>
    /// <exception cref="ArgumentException">A member with data is in an unknown region, or its priority is out of range,
    /// as after ranking it twice.</exception>
    public IReadOnlyList<ClusterMember> Rank(IEnumerable<ClusterMember> members)
    {
        ArgumentNullException.ThrowIfNull(members);
        return [.. members.Select(member => member.IsWitness ? member : Ranked(member, nameof(members)))];
    }

    private ClusterMember Ranked(ClusterMember member, string paramName)
    {
        if (!_priorities.TryGetValue(member.Region, out int ofRegion))
        {
            throw new ArgumentException(
                $"Node {member.NodeId} is in region '{member.Region}', which has no priority: give it one, or put the "
                    + $"node into one of '{string.Join("', '", _priorities.Keys)}'.",
                paramName);
        }

        return member.Priority switch
        {
            0 => member,
            > 0 and <= PriorityMax => member with { Priority = (ofRegion * (PriorityMax + 1)) + member.Priority },
            _ => throw new ArgumentException(
                $"Node {member.NodeId} has priority {member.Priority}; within a region it must be from 0 to "
                    + $"{PriorityMax}.",
                paramName),
        };
    }
}
