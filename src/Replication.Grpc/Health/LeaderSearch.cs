using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Grpc.Health;

/// <summary>Tells a group that has no leader anywhere from one whose leader this node does not hear.</summary>
internal sealed class LeaderSearch(NodeId self)
{
    public Func<NodeId, bool> IsConnected { get; init; } = _ => true;

    public Func<string, GroupId> IdOf { get; init; } = GroupId.FromName;

    /// <summary>Gets what returns the catalog's status; null without a catalog.</summary>
    public Func<GroupStatus?> Catalog { get; init; } = () => null;

    public Func<NodeId[], GroupId[], CancellationToken, Task<LeaderReply[]>> Poll { get; init; } =
        (_, _, _) => Task.FromResult<LeaderReply[]>([]);

    /// <summary>Returns why the groups that this node does not follow make it unready; null if they do not.</summary>
    public async Task<string?> FindProblemAsync(GroupStatus[] hosted, CancellationToken limit)
    {
        GroupStatus[] all = Catalog() is { } catalog ? [.. hosted, catalog] : hosted;
        GroupStatus[] missing = Array.FindAll(hosted, group => !Follows(group));
        bool mayBeCutOff = all.Any(group => IsMember(group) && !Follows(group) && OtherVoters(group).Any())
            && !all.Any(group => Follows(group) && OtherVoters(group).Any());
        if (missing.Length == 0 && !mayBeCutOff)
        {
            return null;
        }

        NodeId[] peers =
        [
            .. all.SelectMany(group => group.Raft.Membership.Members).Select(member => member.Id).Distinct()
                .Where(node => node != self && IsConnected(node)),
        ];
        LeaderReply[] replies =
            await Poll(peers, Array.ConvertAll(missing, group => IdOf(group.Name)), limit).ConfigureAwait(false);
        return mayBeCutOff && replies.Length == 0 ? "it is cut off from the other nodes"
            : Array.Find(missing, group => IsLedElsewhere(group, replies)) is { } behind
                ? $"group '{behind.Name}' has a leader, but this node does not follow it yet"
            : Array.Find(missing, group => MayBeLedElsewhere(group, replies)) is { } unknown
                ? $"it knows no leader of group '{unknown.Name}'"
            : null;
    }

    private bool IsMember(GroupStatus group) => group.Raft.Membership.Find(self) is not null;

    private bool Follows(GroupStatus group) => IsMember(group) && !group.Raft.Leader.IsNone;

    private IEnumerable<RaftMember> OtherVoters(GroupStatus group) =>
        group.Raft.Membership.Members.Where(member => member.Votes && member.Id != self);

    // A learner that does not know yet that it was added is receiving its first copy, as in a move.
    private bool IsLedElsewhere(GroupStatus group, LeaderReply[] replies) => replies.Any(reply =>
        reply.AsVoter.Contains(IdOf(group.Name)) || (IsMember(group) && reply.AsLearner.Contains(IdOf(group.Name))));

    // A peer that is slow does not reply. It must not hold up a new or a damaged group's node.
    private bool MayBeLedElsewhere(GroupStatus group, LeaderReply[] replies)
    {
        NodeId[] silent = [.. OtherVoters(group).Select(voter => voter.Id).Except(replies.Select(reply => reply.Peer))];
        return IsMember(group) && group.Damage is null && group.Raft.CurrentTerm != Term.Zero && silent.Any(IsConnected)
            && 2 * silent.Length > group.Raft.Membership.Members.Count(member => member.Votes);
    }
}
