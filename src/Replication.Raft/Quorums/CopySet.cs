using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Raft.Quorums;

/// <summary>The places in which the data can be, and in how many of them it must be: nodes, or regions with several
/// nodes each.</summary>
internal sealed class CopySet
{
    private readonly Place[] _places;
    private readonly int _needed;
    private readonly long[] _scratch;

    private CopySet(IEnumerable<IGrouping<string, RaftMember>> places, int needed, NodeId self, PeerTable peers)
    {
        _places = [.. places.Select(place => new Place(
            place.Any(member => member.Id == self),
            [.. place.Where(member => member.Id != self).Select(member => peers.Find(member.Id)!)]))];
        _needed = needed;
        _scratch = new long[_places.Length];
    }

    /// <summary>Gets what a rule asks of one configuration beyond its majority.</summary>
    /// <param name="rule">The rule.</param>
    /// <param name="members">The configuration.</param>
    /// <param name="self">This node.</param>
    /// <param name="peers">The progress of the others.</param>
    /// <returns>All must be reached; none for a rule that asks for nothing more.</returns>
    public static IEnumerable<CopySet> Of(
        CopyRule rule, IReadOnlyList<RaftMember> members, NodeId self, PeerTable peers)
    {
        if (rule.DataCopiesMin > 1)
        {
            yield return new CopySet(
                members.Where(member => member.Role == MemberRole.Voter).GroupBy(member => $"{member.Id}"),
                rule.DataCopiesMin, self, peers);
        }

        ILookup<string, RaftMember> regions =
            members.Where(member => member.HoldsData).ToLookup(member => member.Region);
        if (rule.RegionsMin > 1)
        {
            yield return new CopySet(regions, rule.RegionsMin, self, peers);
        }

        if (rule.Regions.Count > 0)
        {
            yield return new CopySet(
                regions.Where(region => rule.Regions.Contains(region.Key)), rule.Regions.Count, self,
                peers);
        }
    }

    /// <summary>Gets the last index that is durable in as many places as are needed.</summary>
    /// <param name="own">What is durable on this node.</param>
    /// <returns>Zero if there are fewer places.</returns>
    public long Reached(long own)
    {
        for (int at = 0; at < _places.Length; at++)
        {
            _scratch[at] = _places[at].HasSelf ? own : 0;
            foreach (PeerProgress peer in _places[at].Peers)
            {
                _scratch[at] = Math.Max(_scratch[at], peer.MatchIndex.Value);
            }
        }

        return _places.Length < _needed ? 0 : Majority.ReachedBy(_needed, _scratch);
    }

    private readonly record struct Place(bool HasSelf, PeerProgress[] Peers);
}
