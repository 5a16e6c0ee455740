using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class TurnMessagesTests
{
    [Fact]
    public void What_many_groups_send_to_a_node_leaves_at_once_and_in_order()
    {
        Network network = new();
        TurnMessages messages = new(network);
        for (int group = 1; group <= 3; group++)
        {
            messages.Send(new NodeId(2), Message(group));
            messages.Send(new NodeId(3), Message(group));
        }

        Assert.Empty(network.Sent);
        messages.Leave();
        Assert.Equal(["2: 1 2 3", "3: 1 2 3"], network.Sent);
        messages.Leave();
        messages.Send(new NodeId(3), Message(4));
        messages.Leave();
        Assert.Equal(["2: 1 2 3", "3: 1 2 3", "3: 4"], network.Sent);
    }

    private static ForwardedProposal Message(int group) => new(new GroupId(group), 1, new Term(1), default);

    private sealed class Network : ITransport
    {
        public List<string> Sent { get; } = [];

        public void Send(NodeId receiver, PeerMessage message) => Send(receiver, [message]);

        public void Send(NodeId receiver, ReadOnlySpan<PeerMessage> messages) =>
            Sent.Add($"{receiver.Value}: "
                + string.Join(' ', messages.ToArray().Select(message => message.Group.Value)));

        public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

        public void SetMembers(IReadOnlyList<ClusterMember> members)
        {
        }

        public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
            ValueTask.CompletedTask;

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
