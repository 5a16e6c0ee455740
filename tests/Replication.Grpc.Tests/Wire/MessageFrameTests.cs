using System.Buffers;
using Replication.Grpc.Peers;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Wire;

public class MessageFrameTests
{
    [Fact]
    public void A_peer_message_of_the_largest_size_is_read_only_when_it_is_complete()
    {
        Random random = new(1);
        for (int size = 0; size < 300; size++)
        {
            byte[] sent = new byte[size];
            random.NextBytes(sent);
            ReadOnlySequence<byte> whole = new(PeerProtocol.Frame(sent));
            ReadOnlySequence<byte> part = whole.Slice(0, random.NextInt64(whole.Length));

            Assert.False(MessageFrame.TryRead(ref part, size, out _));
            Assert.True(MessageFrame.TryRead(ref whole, size, out ReadOnlySequence<byte> received));
            Assert.Equal(sent, received.ToArray());
            Assert.True(whole.IsEmpty);
        }
    }

    [Theory]
    [InlineData(new byte[] { 1 })]
    [InlineData(new byte[] { 0, 0, 0, 0, 101 })]
    [InlineData(new byte[] { 0, 255, 255, 255, 255 })]
    public void A_malformed_or_oversized_frame_is_refused(byte[] wire)
    {
        ReadOnlySequence<byte> buffer = new(wire);
        Assert.Throws<ReplicationException>(() => MessageFrame.TryRead(ref buffer, 100, out _));
    }
}
