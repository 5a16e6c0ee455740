using Replication.Groups;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class ClusterMembersTests
{
    [Fact]
    public void The_transport_hears_of_members_that_come_and_go_and_not_of_every_group()
    {
        Listener transport = new();
        ClusterMembers members = new(transport);
        members.Set(new GroupId(1), Membership.None);
        Assert.Empty(transport.Told);

        for (int group = 1; group <= 1000; group++)
        {
            members.Set(new GroupId(group), Of(1, 2));
        }

        members.Set(new GroupId(7), Of(2, 3));
        members.Remove(new GroupId(8));
        members.Remove(new GroupId(7));

        Assert.Equal(["1 2", "1 2 3", "1 2"], transport.Told);
    }

    private static Membership Of(params int[] ids) =>
        new(ids.Select(id => new RaftMember(new NodeId(id), Address: $"http://node{id}")));

    private sealed class Listener : ITransport
    {
        public List<string> Told { get; } = [];

        public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

        public void SetMembers(IReadOnlyList<ClusterMember> members) =>
            Told.Add(string.Join(' ', members.Select(member => member.NodeId)));

        public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) => default;

        public void Send(NodeId receiver, PeerMessage message) => Assert.Fail("Nothing is sent.");

        public ValueTask DisposeAsync() => default;
    }
}
