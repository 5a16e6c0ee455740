using Replication.Raft.Primitives;
using Replication.Raft.Progress;
using Replication.Raft.Quorums;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Quorums;

/// <summary>Majorities while a change of the voters is under way (thesis §4.3), against a count of all cases.</summary>
public class JointQuorumTests
{
    private static readonly Membership Joint = new(Group([3, 4, 5], 6).Members, Group([1, 2, 3], 4).Members);

    [Fact]
    public void An_election_is_won_by_a_majority_of_both_configurations_and_lost_without_one_of_either()
    {
        // Each of six nodes grants, refuses, or hasn't answered.
        for (int answers = 0; answers < 729; answers++)
        {
            VoteTally votes = new() { Membership = Joint };
            int[] answer = [.. Enumerable.Range(0, 6).Select(at => answers / (int)Math.Pow(3, at) % 3)];
            for (int at = 0; at < 6; at++)
            {
                if (answer[at] > 0)
                {
                    votes.Note(new NodeId(at + 1), granted: answer[at] == 1);
                }
            }

            Assert.Equal(Count([1, 2, 3], 1) >= 2 && Count([3, 4, 5], 1) >= 2, votes.IsWon);
            Assert.Equal(Count([1, 2, 3], 2) >= 2 || Count([3, 4, 5], 2) >= 2, votes.IsLost);

            int Count(int[] voters, int what) => voters.Count(voter => answer[voter - 1] == what);
        }
    }

    [Fact]
    public void The_first_answer_of_a_node_counts_and_a_new_election_forgets_it()
    {
        VoteTally votes = new() { Membership = Group([1, 2, 3]) };
        votes.Note(new NodeId(1), granted: true);
        votes.Note(new NodeId(2), granted: false);
        votes.Note(new NodeId(2), granted: true);
        Assert.False(votes.IsWon);

        votes.Reset();
        votes.Note(new NodeId(2), granted: true);
        Assert.False(votes.HasGrant(new NodeId(1)));
        votes.Note(new NodeId(3), granted: true);
        Assert.True(votes.IsWon);
    }

    [Fact]
    public void Nobody_wins_in_a_group_without_members()
    {
        VoteTally votes = new();
        votes.Note(new NodeId(1), granted: true);

        Assert.False(votes.IsWon);
    }

    [Fact]
    public void A_set_of_voters_counts_their_values_and_the_own_one_only_if_it_is_among_them()
    {
        PeerProgress[] peers = [.. Enumerable.Range(2, 4).Select(id => new PeerProgress(new NodeId(id), NewConfig(3)))];
        VoterSet with = new(Group([1, 2, 3], 4).Members, new NodeId(1), peers);
        VoterSet without = new(Group([2, 3, 4], 1, 5).Members, new NodeId(1), peers);

        Assert.Equal(3, with.Reached(own: 9, peer => peer.Id.Value));
        Assert.Equal(2, with.Reached(own: 0, peer => peer.Id.Value));
        Assert.Equal(3, without.Reached(own: 9, peer => peer.Id.Value));
        Assert.Equal(3, without.Reached(own: 0, peer => peer.Id.Value));
    }

    [Fact]
    public void What_is_durable_on_a_majority_is_the_lower_of_both_while_a_change_is_under_way()
    {
        PeerTable table = new(NewConfig(3));
        table.Update(Joint, new LogIndex(1), new Instant(0), LogIndex.Zero);
        Match(4, 5);
        Match(5, 8);

        Assert.Equal(LogIndex.Zero, table.MatchedByQuorum(new LogIndex(9)));
        Match(2, 9);
        Assert.Equal(new LogIndex(5), table.MatchedByQuorum(new LogIndex(9)));
        Match(3, 7);
        Assert.Equal(new LogIndex(7), table.MatchedByQuorum(new LogIndex(9)));
        Match(4, 9);
        Assert.Equal(new LogIndex(8), table.MatchedByQuorum(new LogIndex(9)));

        table.Update(Joint.Leave(), new LogIndex(10), new Instant(0), new LogIndex(9));
        Assert.Equal(new LogIndex(8), table.MatchedByQuorum(new LogIndex(9)));
        Assert.True(table.Find(new NodeId(2))!.IsLeaving);
        Assert.False(table.Find(new NodeId(3))!.IsLeaving);

        void Match(int node, long index) => table.Find(new NodeId(node))!.Matched(new LogIndex(index), new Instant(0));
    }
}
