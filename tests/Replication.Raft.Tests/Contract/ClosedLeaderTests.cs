using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>A leader whose process ended is followed by another at once, not after an election timeout.</summary>
public class ClosedLeaderTests
{
    private static readonly PeerDisconnected Closed = new(new NodeId(2)) { HasClosed = true };

    [Fact]
    public void Who_hears_that_the_leader_closed_votes_for_others_and_stands_soon()
    {
        SingleCore core = Following();
        Assert.False(IsGranted(core));
        core.Step(Closed);
        core.Step(Closed);
        core.Wait(1.25 * core.Config.HeartbeatInterval.TotalMilliseconds);
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);

        core = Following();
        core.Step(Closed);
        Assert.True(IsGranted(core));
    }

    [Fact]
    public void Who_would_vote_for_another_lets_it_go_first_but_once()
    {
        SingleCore core = Following();
        core.Step(Closed);
        Assert.True(IsGranted(core));
        core.Wait(1.5 * core.Config.HeartbeatInterval.TotalMilliseconds);
        Assert.True(IsGranted(core));
        Assert.Equal(RaftRole.Follower, core.Status.Role);
        core.Wait(0.5 * core.Config.HeartbeatInterval.TotalMilliseconds);
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);
    }

    [Fact]
    public void A_leader_that_is_heard_again_is_followed_on()
    {
        SingleCore core = Following();
        core.Step(Closed);
        core.Receive(Beat(2, term: 1));
        core.Wait(core.Config.ElectionTimeoutMin.TotalMilliseconds - 1);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
        Assert.False(IsGranted(core));
    }

    [Fact]
    public void A_connection_that_was_lost_otherwise_or_to_another_node_changes_nothing()
    {
        SingleCore core = Following();
        core.Step(new PeerDisconnected(new NodeId(2)));
        core.Step(new PeerDisconnected(new NodeId(3)) { HasClosed = true });
        Assert.False(IsGranted(core));
        core.Wait(core.Config.ElectionTimeoutMin.TotalMilliseconds - 1);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
    }

    private static SingleCore Following()
    {
        SingleCore core = Follower(log: [1]);
        core.Receive(Beat(2, term: 1));
        return core;
    }

    private static bool IsGranted(SingleCore core) => core.Receive(VoteRequest(3, 2, Id(1, 1), isPreVote: true))
        .Sent.OfType<RequestVoteReply>().Single().Granted;
}
