using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Membership = Replication.Raft.Membership;

namespace Replication.Grpc.Tests.Api;

public sealed class MembershipApiTests
{
    private static readonly Membership Three = new([Raft(1), Raft(2), Raft(3)]);
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(3);

    [Fact]
    public async Task Members_are_told_with_roles_and_the_change_under_way()
    {
        await using ServedNode node = await new ServedNode(2, _members).StartAsync();
        node.Host.Membership = new Membership([Raft(1), Raft(2), Raft(4, MemberRole.Learner)], Three.Members);

        GetMembersResponse all = await CallAsync(node, MembershipMethods.GetMembers, new GetMembersRequest());

        Assert.Equal(2, all.NodeId);
        GroupMembers group = Assert.Single(all.Groups);
        Assert.Equal((MemoryHost.Group, true, 1), (group.Group, group.Changing, group.Leader.NodeId));
        Assert.Equal(_members[0].Address.GetLeftPart(UriPartial.Authority), group.Leader.Address);
        Assert.Equal([1, 2, 3], group.Outgoing.Select(member => member.NodeId));
        Member learner = group.Members[^1];
        Assert.Equal((4, "http://127.0.0.1:4", 2), (learner.NodeId, learner.Address, learner.Priority));
        Assert.Equal(Member.Types.Role.Learner, learner.Role);

        node.Host.Membership = Three;
        GetMembersRequest one = new() { Group = MemoryHost.Group };
        Assert.False((await CallAsync(node, MembershipMethods.GetMembers, one)).Groups[0].Changing);
    }

    [Fact]
    public void Roles_have_the_same_numbers_on_both_sides()
    {
        foreach (MemberRole role in new[] { MemberRole.Voter, MemberRole.Learner })
        {
            Assert.Equal($"{role}", $"{(Member.Types.Role)role}");
        }
    }

    [Fact]
    public async Task A_change_reaches_the_host_as_it_was_asked_for_and_is_answered_with_the_members_after_it()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        MembershipChange? seen = null;
        node.Host.OnChange = (change, _) =>
        {
            seen = change;
            node.Host.Membership = Three;
            return Task.CompletedTask;
        };
        using ReplicationClient client = ClientOf(0);

        GroupMembership members = await client.ChangeMembershipAsync(MemoryHost.Group, new MembershipChange
        {
            Voters = [new ClusterMember(new NodeId(4), new Uri("http://127.0.0.1:4"), 0)],
            Learners = [new ClusterMember(new NodeId(5), new Uri("http://127.0.0.1:5"))],
            Removed = [new NodeId(3)],
        });

        Assert.Equal(Three, members.Members);
        Assert.Equal((4, 0), (seen!.Voters[0].NodeId.Value, seen.Voters[0].Priority));
        Assert.Equal((5, 1), (seen.Learners[0].NodeId.Value, seen.Learners[0].Priority));
        Assert.Equal("http://127.0.0.1:5/", seen.Learners[0].Address.AbsoluteUri);
        Assert.Equal([new NodeId(3)], seen.Removed);
    }

    [Fact]
    public async Task The_leader_is_asked_who_belongs_to_the_group()
    {
        await using ServedNode leader = await new ServedNode(1, _members).StartAsync();
        await using ServedNode follower = await new ServedNode(2, _members).StartAsync();
        leader.Host.Membership = Three;
        using ReplicationClient client = ClientOf(1);

        Assert.Equal([MemoryHost.Group], await client.GetGroupsAsync());
        GroupMembership members = await client.GetMembersAsync(MemoryHost.Group);

        Assert.Equal(Three, members.Members);
        Assert.Equal(new NodeId(1), members.Leader);
    }

    [Fact]
    public async Task What_can_not_be_is_refused_before_anything_changes()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        node.Host.OnChange = (_, _) => throw new InvalidOperationException("This is not to be reached.");

        await IsRefusedAsync(node, StatusCode.NotFound, "no group 'nowhere'", new() { Group = "nowhere" });
        await IsRefusedAsync(node, StatusCode.InvalidArgument, "must not be repeated",
            new() { Voters = { At(4, "http://127.0.0.1:4") }, Removed = { 4 } });
        await IsRefusedAsync(node, StatusCode.InvalidArgument, "Node 0", new() { Removed = { 0 } });
        await IsRefusedAsync(node, StatusCode.InvalidArgument, "'nonsense'", new() { Voters = { At(4, "nonsense") } });
        await IsRefusedAsync(node, StatusCode.InvalidArgument, "must be http://",
            new() { Learners = { At(4, "https://127.0.0.1:4") } });
    }

    [Fact]
    public async Task A_change_that_takes_too_long_ends_at_the_deadline_and_may_be_asked_for_again()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        int asked = 0;
        node.Host.OnChange = async (_, token) =>
        {
            node.Host.Membership = Three;
            if (Interlocked.Increment(ref asked) == 1)
            {
                await Task.Delay(Timeout.Infinite, token);
            }
        };
        using ReplicationClient client = ClientOf(0);

        Assert.Equal(Three, (await client.ChangeMembershipAsync(MemoryHost.Group, new MembershipChange())).Members);
        Assert.Equal(2, asked);
    }

    [Fact]
    public async Task A_change_that_would_bring_the_group_to_a_halt_is_refused_at_once()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        int asked = 0;
        node.Host.OnChange = (_, _) =>
        {
            asked++;
            throw new QuorumUnavailableException("Nobody answers.", RejectReason.MajorityNotActive, new NodeId(1));
        };
        using ReplicationClient client = ClientOf(0);

        QuorumUnavailableException error = await Assert.ThrowsAsync<QuorumUnavailableException>(
            () => client.ChangeMembershipAsync(MemoryHost.Group, new MembershipChange()));

        Assert.Equal(RejectReason.MajorityNotActive, error.Reason);
        Assert.Contains(
            $"refused: FailedPrecondition: Nobody answers (at {_members[0].Address.Authority}).", error.Message,
            StringComparison.Ordinal);
        Assert.Equal(1, asked);
    }

    private static RaftMember Raft(int node, MemberRole role = MemberRole.Voter) =>
        new(new NodeId(node), 2, role, $"http://127.0.0.1:{node}");

    private static Member At(int node, string address) => new() { NodeId = node, Address = address };

    private static async Task IsRefusedAsync(
        ServedNode node, StatusCode code, string words, ChangeMembersRequest request)
    {
        request.Group = request.Group.Length == 0 ? MemoryHost.Group : request.Group;
        CallException error = await Assert.ThrowsAsync<CallException>(
            () => CallAsync(node, MembershipMethods.ChangeMembers, request));
        Assert.Equal(code, error.StatusCode);
        Assert.Contains(words, error.Status.Detail, StringComparison.Ordinal);
    }

    private static Task<TResponse> CallAsync<TRequest, TResponse>(
        ServedNode node, RemoteMethod<TRequest, TResponse> method, TRequest request)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        node.Channel.UnaryAsync(method, request, new CallLimits(TimeSpan.FromSeconds(30)));

    private ReplicationClient ClientOf(int member) => new(new ReplicationClientOptions
    {
        AttemptTimeout = TimeSpan.FromSeconds(1),
        CallTimeout = TimeSpan.FromSeconds(30),
        Endpoints = { _members[member].Address },
    });
}
