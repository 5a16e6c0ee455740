using System.Threading.Channels;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Tests.Transport;

public sealed class InMemoryNetworkTests
{
    [Fact]
    public async Task Messages_that_are_sent_together_arrive_together()
    {
        using CancellationTokenSource patience = new(TimeSpan.FromSeconds(30));
        InMemoryNetwork network = new();
        await using ITransport sender = network.CreateTransport(new NodeId(1));
        await using ITransport receiver = network.CreateTransport(new NodeId(2));
        Handler handler = new();
        await receiver.StartAsync(handler, patience.Token);
        PeerMessage[] messages = [.. PeerMessageSamples.All().Select(sample => sample.Message)];
        PeerMessage[] lent = [.. messages];

        sender.Send(new NodeId(2), lent);
        Array.Clear(lent);
        sender.Send(new NodeId(2), messages[0]);

        Assert.Equal(messages, await handler.Arrivals.Reader.ReadAsync(patience.Token));
        Assert.Equal([messages[0]], await handler.Arrivals.Reader.ReadAsync(patience.Token));
    }

    private sealed class Handler : ITransportHandler
    {
        public Channel<PeerMessage[]> Arrivals { get; } = Channel.CreateUnbounded<PeerMessage[]>();

        public void Received(NodeId from, PeerMessage message) => Received(from, [message]);

        public void Received(NodeId from, ReadOnlySpan<PeerMessage> messages) =>
            Arrivals.Writer.TryWrite(messages.ToArray());

        public void Disconnected(NodeId peer) => Arrivals.Writer.TryComplete();
    }
}
