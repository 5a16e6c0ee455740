using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement.Stepped;

/// <summary>Node 1 leads, and needs nodes 2 and 3 for a swap.</summary>
public sealed class SwapCheckTests
{
    private static readonly NodeId Second = new(2);
    private static readonly NodeId Third = new(3);
    private readonly ModelCluster _cluster = new(4);
    private readonly PlacementContext _context;
    private readonly SwapCheck _check;
    private readonly PlacedGroup _group;
    private LogIndex _commit = new(10);
    private PeerStatus _third = CaughtUp(Third);

    public SwapCheckTests()
    {
        GroupId id = _cluster.Add("orders", 3, 1, 2, 3).Id;
        _group = _cluster.State.Find(id)!;
        _context = new(_cluster[1], _cluster.Settings, _cluster);
        _check = new(_context, _group.Id);
    }

    // The reply to the newest probe.
    private ReplicaProbe Reply =>
        (ReplicaProbe)PlacementPacketCodec.Read(_cluster.InFlight.Last().Message.Packet) with { IsReply = true };

    [Fact]
    public void Each_peer_is_probed_once_and_must_reply_itself()
    {
        Assert.False(Step());
        Assert.False(StepAfter(Reply, Second, Second, new(4)));
        Assert.True(StepAfter(Reply, Third));
        Assert.Equal([Second, Third], _cluster.InFlight.Select(sent => sent.To));
    }

    [Fact]
    public void A_late_reply_to_an_earlier_probe_does_not_count()
    {
        Assert.False(Step());
        ReplicaProbe late = Reply;
        Assert.False(Step(intervals: 1));

        Assert.False(StepAfter(late, Second, Third));
        Assert.True(StepAfter(Reply, Second, Third));
    }

    // Each move and each leader counts its rounds from one.
    [Fact]
    public void A_reply_for_another_group_move_or_term_does_not_count()
    {
        Assert.False(Step());
        Assert.Equal((_group.Id, _group.Generation, new Term(1)), (Reply.Group, Reply.Generation, Reply.Term));

        Assert.False(StepAfter(Reply with { Group = new(9) }, Second, Third));
        Assert.False(StepAfter(Reply with { Generation = 0 }, Second, Third));
        Assert.False(StepAfter(Reply with { Term = Term.Zero }, Second, Third));
        Assert.True(StepAfter(Reply, Second, Third));
    }

    [Fact]
    public void Replies_expire_with_their_round_and_the_silent_peer_is_named()
    {
        Assert.False(Step());
        Assert.False(StepAfter(Reply, Second));
        Assert.False(Step(intervals: 1));
        Assert.Equal((Third, true), (_check.Laggard, _check.IsLaggardSilent));

        Assert.False(StepAfter(Reply, Third));
        Assert.True(StepAfter(Reply, Second));
        Assert.Equal(NodeId.None, _check.Laggard);
    }

    [Fact]
    public void A_success_counts_for_one_step()
    {
        Assert.False(Step());
        ReplicaProbe used = Reply;
        Assert.True(StepAfter(used, Second, Third));

        Assert.False(Step());
        Assert.False(StepAfter(used, Second, Third));
    }

    [Theory]
    [InlineData(9, ProgressMode.Replicate, true)]
    [InlineData(10, ProgressMode.Probe, true)]
    [InlineData(10, ProgressMode.Snapshot, true)]
    [InlineData(10, ProgressMode.Replicate, false)]
    public void A_peer_must_be_caught_up_before_the_probe_and_after_its_reply(int match, ProgressMode mode, bool active)
    {
        PeerStatus lagging = _third with { MatchIndex = new(match), Mode = mode, IsActive = active };
        _third = lagging;
        Assert.False(Step());
        Assert.Equal(NodeId.None, _check.Laggard);
        Assert.False(Step(intervals: 1));
        Assert.Equal((Third, false), (_check.Laggard, _check.IsLaggardSilent));
        Assert.Empty(_cluster.InFlight);

        _third = CaughtUp(Third);
        Assert.False(Step());
        _third = lagging;
        Assert.False(StepAfter(Reply, Second, Third));
    }

    [Fact]
    public void New_commits_raise_the_required_index_only_for_the_next_round()
    {
        Assert.False(Step());
        _commit = new(20);
        Assert.True(StepAfter(Reply, Second, Third));

        Assert.False(Step());
        Assert.Equal(2, _cluster.Sent);
    }

    [Fact]
    public void A_peer_that_catches_up_late_has_a_whole_interval_to_reply()
    {
        _third = _third with { MatchIndex = new(9) };
        Assert.False(Step());
        _third = CaughtUp(Third);
        Assert.False(Step(intervals: 0.9));
        ReplicaProbe reply = Reply;

        Assert.False(Step(intervals: 0.9));
        Assert.True(StepAfter(reply, Second, Third));
    }

    private static PeerStatus CaughtUp(NodeId node) => new(node, new(10), new(11), ProgressMode.Replicate, true);

    private bool StepAfter(ReplicaProbe reply, params NodeId[] senders)
    {
        Array.ForEach(senders, sender => _check.Received(sender, reply));
        return Step();
    }

    private bool Step(double intervals = 0)
    {
        _context.Clock += intervals * ModelCluster.Interval;
        GroupStatus status = _cluster[_group.Id].StatusOn(_context.Self);
        status = status with { Raft = status.Raft with { CommitIndex = _commit }, Peers = [CaughtUp(Second), _third] };
        return _check.Passes(_group.Generation, status, [Second, Third]);
    }
}
