using Replication.Hosting;
using Replication.Raft;

namespace Replication.Groups;

/// <summary>Tells the transport which nodes belong to any group of this host.</summary>
internal sealed class ClusterMembers(ITransport transport)
{
    private readonly Dictionary<GroupId, Membership> _groups = [];

    // By how many groups each is had. Mostly all have the same: thousands of them are created at the price of one.
    private readonly Dictionary<Membership, int> _counts = [];

    /// <summary>Gets the distinct memberships of the groups, in any order.</summary>
    public IEnumerable<Membership> Memberships => _counts.Keys;

    /// <summary>Notes the members of a group; one call at a time.</summary>
    /// <param name="group">The group.</param>
    /// <param name="membership">Its members.</param>
    public void Set(GroupId group, Membership membership)
    {
        bool isNews = Count(membership, 1);
        if (_groups.TryGetValue(group, out Membership? before))
        {
            isNews |= Count(before, -1);
        }

        _groups[group] = membership;
        Tell(isNews);
    }

    /// <summary>Forgets a removed group; one call at a time.</summary>
    /// <param name="group">The group.</param>
    public void Remove(GroupId group)
    {
        if (_groups.Remove(group, out Membership? before))
        {
            Tell(Count(before, -1));
        }
    }

    // Returns whether the first group came to have it, or the last one ceased to.
    private bool Count(Membership membership, int change)
    {
        int count = _counts.GetValueOrDefault(membership) + change;
        if (count == 0)
        {
            return _counts.Remove(membership);
        }

        _counts[membership] = count;
        return count == change;
    }

    private void Tell(bool isNews)
    {
        if (isNews && ClusterMember.Of(_counts.Keys) is { Count: > 0 } members)
        {
            // A node that no leader has taken in yet goes on with the addresses that it was given.
            transport.SetMembers(members);
        }
    }
}
