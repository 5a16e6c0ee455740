using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Health;
using Replication.Grpc.Tests.Api;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Grpc.Tests.Health;

public class ReadinessProbeTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<GroupStatus> _groups = [];
    private readonly List<string> _tested = [];
    private readonly ReadinessProbe _probe;
    private Func<string, Task> _barrier = _ => Task.CompletedTask;

    public ReadinessProbeTests() =>
        _probe = new ReadinessProbe(new NodeId(1), () => _groups, BarrierAsync, _time, NullLogger.Instance);

    [Theory]
    [InlineData(MemberRole.Voter, 2, true)]
    [InlineData(MemberRole.Learner, 2, true)]
    [InlineData(MemberRole.Voter, 0, false)]
    [InlineData(MemberRole.Witness, 2, false)]
    [InlineData(null, 2, false)]
    public async Task Only_a_data_member_with_a_leader_is_ready(MemberRole? role, int leader, bool isReady)
    {
        _groups.Add(Group("a", role, leader));
        Assert.Equal(isReady, await NextRoundAsync());
    }

    [Fact]
    public async Task Groups_of_other_nodes_do_not_count()
    {
        Assert.True(await NextRoundAsync());
        _groups.AddRange([Group("a"), Group("b", role: null, leader: 0)]);
        Assert.True(await NextRoundAsync());
    }

    [Fact]
    public async Task A_new_node_is_not_ready_before_it_has_a_copy_of_every_group()
    {
        _groups.AddRange([Group("small"), Group("large", role: null, leader: 0)]);
        Assert.False(await NextRoundAsync());

        _groups[1] = Group("large", role: null);
        _time.Advance(ReadinessProbe.JoinPatience);
        Assert.False(await NextRoundAsync());

        _groups[1] = Group("large", MemberRole.Learner);
        Assert.True(await NextRoundAsync());

        _groups.Add(Group("later", role: null));
        Assert.True(await NextRoundAsync());
    }

    [Fact]
    public async Task A_follower_that_is_behind_is_not_ready_until_it_catches_up()
    {
        TaskCompletionSource caughtUp = new();
        _groups.Add(Group("a"));
        _barrier = _ =>
        {
            _time.Advance(ReadinessProbe.BarrierTimeout);
            return caughtUp.Task;
        };
        Assert.False(await NextRoundAsync());
        Assert.False(await NextRoundAsync());
        Assert.Single(_tested);

        caughtUp.SetResult();
        await Wait.UntilAsync(NextRoundAsync);
    }

    [Fact]
    public async Task Thousands_of_idle_groups_stay_idle_and_a_changed_one_is_tested_first()
    {
        _groups.AddRange(Enumerable.Range(0, 2048).Select(i => Group($"g{i}")));
        for (int i = 0; i < _groups.Count / ReadinessProbe.MaxChangedGroups; i++)
        {
            Assert.True(await NextRoundAsync());
        }

        Assert.Equal(_groups.Count, _tested.Distinct().Count());
        _tested.Clear();
        Assert.True(await NextRoundAsync());
        Assert.True(await _probe.IsReadyAsync());
        Assert.Equal(ReadinessProbe.MaxIdleGroups, _tested.Count);

        _groups[2000] = _groups[2000] with { Raft = _groups[2000].Raft with { CurrentTerm = new Term(9) } };
        _barrier = group => group == "g2000"
            ? throw new QuorumUnavailableException("No quorum.", RejectReason.NoQuorum, NodeId.None)
            : Task.CompletedTask;
        Assert.False(await NextRoundAsync());
        Assert.False(await NextRoundAsync());
        _groups.RemoveAt(2000);
        Assert.True(await NextRoundAsync());
    }

    [Fact]
    public async Task A_moving_replica_counts_only_once_it_votes()
    {
        _barrier = group => throw GroupRemovedException.Moved(group);
        _groups.Add(Group("a", MemberRole.Learner, leader: 0) with { IsInTransit = true });
        Assert.True(await NextRoundAsync());
        _groups[0] = Group("a");
        Assert.False(await NextRoundAsync());
    }

    [Theory]
    [InlineData("down", MemberRole.Voter, true)]
    [InlineData("no leader", MemberRole.Voter, true)]
    [InlineData("silent", MemberRole.Voter, false)]
    [InlineData("voter", MemberRole.Voter, false)]
    [InlineData("learner", MemberRole.Learner, false)]
    [InlineData("voter", null, false)]
    [InlineData("learner", null, true)]
    public async Task A_group_counts_only_if_it_may_have_a_leader_elsewhere(string peer, MemberRole? role, bool isReady)
    {
        _groups.AddRange([Group("a", role, leader: 0), Group("b")]);
        _groups[0] = _groups[0] with { Raft = _groups[0].Raft with { CurrentTerm = new Term(1) } };
        HashSet<GroupId> led = [GroupId.FromName("a")];
        LeaderReply[] replies =
            peer is "down" or "silent" ? [] : [new(new(2), peer == "voter" ? led : [], peer == "learner" ? led : [])];
        LeaderSearch search =
            new(new(1)) { IsConnected = _ => peer != "down", Poll = (_, _, _) => Task.FromResult(replies) };

        ReadinessProbe probe = ProbeWith(search);
        await probe.IsReadyAsync();
        _time.Advance(ReadinessProbe.JoinPatience);

        Assert.Equal(isReady, await probe.IsReadyAsync());
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, false)]
    [InlineData(0, true)]
    [InlineData(1, true)]
    public async Task Without_a_catalog_leader_a_node_needs_a_peer_to_be_ready(int oneCopyGroups, bool hasPeer)
    {
        GroupStatus alone = new MemoryHost(1, 1) { Membership = new([new(new NodeId(1))]) }.StatusOf("a");
        _groups.AddRange(Enumerable.Repeat(alone, oneCopyGroups));
        LeaderReply[] replies = hasPeer ? [new(new(2), [], [])] : [];
        LeaderSearch search =
            new(new(1)) { Catalog = () => Group("catalog", leader: 0), Poll = (_, _, _) => Task.FromResult(replies) };

        Assert.Equal(hasPeer, await ProbeWith(search).IsReadyAsync());
    }

    private static GroupStatus Group(string name, MemberRole? role = MemberRole.Voter, int leader = 2)
    {
        RaftMember[] self = role is { } own ? [new(new NodeId(1), Role: own)] : [];
        Membership members = new([.. self, new(new NodeId(2)), new(new NodeId(3))]);
        return new MemoryHost(1, leader) { Membership = members }.StatusOf(name);
    }

    private ReadinessProbe ProbeWith(LeaderSearch search) =>
        new(new(1), () => _groups, BarrierAsync, _time, NullLogger.Instance) { Search = search };

    private Task BarrierAsync(string group)
    {
        _tested.Add(group);
        return _barrier(group);
    }

    private Task<bool> NextRoundAsync()
    {
        _time.Advance(ReadinessProbe.Interval);
        return _probe.IsReadyAsync();
    }
}
