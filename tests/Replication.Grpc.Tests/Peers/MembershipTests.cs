using System.Net.Sockets;
using Replication.Grpc.Peers;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Tests.Peers;

/// <summary>Nodes whose members change while they run, and nodes that have not heard of it yet.</summary>
public class MembershipTests
{
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(3);

    [Fact]
    public async Task A_member_that_lags_hears_a_new_one_and_answers_at_the_address_that_it_names()
    {
        await using TestNode two = await new TestNode(2, _members[..2]).StartAsync();
        await using TestNode three = await new TestNode(3, _members).StartAsync();
        await three.ConnectedTo(2);
        three.Send(2, TestNode.Small(3, 2, 1));
        Assert.Equal(new NodeId(3), (await two.NextAsync()).From);
        Assert.Contains("not in any membership", await two.Log.LineAsync(2036), StringComparison.Ordinal);

        await two.ConnectedTo(3);
        two.Send(3, TestNode.Small(2, 3, 2));
        Assert.Equal(new NodeId(2), (await three.NextAsync()).From);
    }

    [Fact]
    public async Task The_way_to_a_node_that_is_no_member_ends_when_it_leaves()
    {
        await using TestNode two = await new TestNode(2, _members[..2]).StartAsync();
        TestNode three = await new TestNode(3, _members).StartAsync();
        await three.ConnectedTo(2);
        await two.ConnectedTo(3);
        await three.DisposeAsync();
        await two.Log.LineAsync(2037, "Node 3");

        Assert.Null(two.Transport.LinkTo(new NodeId(3)));
        long before = two.Transport.DroppedMessages;
        two.Send(3, TestNode.Small(2, 3, 1));
        Assert.Equal(before + 1, two.Transport.DroppedMessages);
    }

    [Fact]
    public async Task A_member_that_moved_is_dialled_at_its_new_address_and_gets_what_was_sent_to_the_old_one()
    {
        ClusterMember[] moved = [_members[0], _members[1] with { Address = _members[2].Address }];
        MemoryJudge judge = new(2);
        using RawListener former = new(_members[1], judge);
        using RawListener present = new(moved[1], judge);
        await using TestNode one = await new TestNode(1, _members[..2]).StartAsync();
        (TcpClient control, TcpClient bulk) = await former.AcceptBothAsync();
        await one.ConnectedTo(2);
        one.Send(2, TestNode.Small(1, 2, 7));
        one.Transport.SetMembers(moved);

        (TcpClient newControl, TcpClient newBulk) = await present.AcceptBothAsync();
        await one.ConnectedTo(2);
        Assert.NotEmpty(await RawPeer.ReadFrameAsync(control.GetStream()));

        // It waits until the other side has read all, and hangs up after it.
        Assert.Equal(0, await control.GetStream().ReadAsync(new byte[1]));
        Assert.Equal(0, await bulk.GetStream().ReadAsync(new byte[1]));
        foreach (TcpClient each in (TcpClient[])[control, bulk, newControl, newBulk])
        {
            each.Dispose();
        }

        await one.Log.LineAsync(2037, "Node 2");
    }

    [Fact]
    public async Task A_member_that_moved_tells_the_others_who_have_not_heard_of_it()
    {
        // Node 2 knows node 1 at an address where nobody is; only node 1 knows better.
        ClusterMember[] outdated = [_members[0] with { Address = _members[2].Address }, _members[1]];
        await using TestNode two = await new TestNode(2, outdated).StartAsync();
        await two.Log.LineAsync(2032, "Node 1");
        await using TestNode one = await new TestNode(1, _members[..2]).StartAsync();
        await one.ConnectedTo(2);
        await two.ConnectedTo(1);
        two.Send(1, TestNode.Small(2, 1, 1));
        Assert.Equal(new NodeId(2), (await one.NextAsync()).From);
    }

    [Fact]
    public async Task A_member_whose_address_can_not_be_dialled_is_told_and_the_others_are_reached()
    {
        await using TestNode two = await new TestNode(2, _members[..2]).StartAsync();
        await using TestNode one = await new TestNode(1, _members[..1]).StartAsync();
        one.Transport.SetMembers(
            [_members[0], _members[1], new(new NodeId(3), new Uri(string.Empty, UriKind.RelativeOrAbsolute))]);
        await one.ConnectedTo(2);
        Assert.Contains("must be http://host:port", await one.Log.LineAsync(2038, "Node 3"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Nodes_that_are_no_members_are_taken_up_to_a_bound_and_members_beyond_it()
    {
        await using TestNode one = await new TestNode(1, _members[..2]).StartAsync();
        List<TcpClient> strangers = [];
        for (int node = 100; node < 100 + PeerLinks.StrangersMax; node++)
        {
            strangers.Add(await DialAsync(node));
        }

        // A second connection of one that is there, and a member's.
        strangers.Add(await DialAsync(100));
        strangers.Add(await DialAsync(2));
        PeerRefusedException refusal = await Assert.ThrowsAsync<PeerRefusedException>(() => DialAsync(99));
        Assert.Contains("node 99 is not a member, and 64 other non-members", refusal.Message, StringComparison.Ordinal);

        strangers[5].Dispose();
        await one.Log.LineAsync(2037, "Node 105");
        strangers.Add(await DialAsync(99));
        strangers.ForEach(each => each.Dispose());
    }

    [Fact]
    public async Task A_node_that_is_no_member_must_name_an_address_that_may_be_dialled()
    {
        await using TestNode one = await new TestNode(1, _members[..2]).StartAsync();
        PeerRefusedException refusal = await Assert.ThrowsAsync<PeerRefusedException>(
            () => DialAsync(9, new Uri("http://0.0.0.0:1")));
        Assert.Contains("isn't a loopback address", refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>Opens a connection as a node does, and reads the answer.</summary>
    private async Task<TcpClient> DialAsync(int node, Uri? address = null)
    {
        MemoryJudge judge = new(node)
        {
            Address = address ?? new Uri("http://127.0.0.1:1"),
            Directory = new Guid(node, 0, 0, new byte[8]),
        };
        TcpClient client = await RawPeer.ConnectAsync(_members[0].Address);
        byte[] hello = PeerProtocol.Frame(PeerProtocol.Write(judge.Hello, PeerStream.Control));
        await client.GetStream().WriteAsync((byte[])[.. PeerProtocol.Preface, .. hello]);
        PeerProtocol.Read(new(await RawPeer.ReadFrameAsync(client.GetStream())));
        return client;
    }
}
