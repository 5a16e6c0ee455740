using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Kv.Machine;

namespace Replication.Tests.Kv;

public sealed class OperationReadingTests
{
    private static readonly int[] Sizes = [0, 1, 2, 255, 256, 65_535, 65_536];

    [Fact]
    public void The_shortcut_for_puts_accepts_and_rejects_what_the_general_reader_does()
    {
        Random random = new(1);
        int accepted = 0;
        for (int run = 0; run < 3000; run++)
        {
            ReadOnlyMemory<byte> input = MutatedPut(random);
            (KeyValueOperation, long)? expected = OrNull(() =>
            {
                StrictReader reader = new(input);
                return (KeyValueCommandCodec.ReadOperation(ref reader, out _), reader.Remaining);
            });

            Assert.Equal(expected, OrNull(() => (KeyValueCommandCodec.ReadOperation(ref input, out _), input.Length)));
            accepted += expected is null ? 0 : 1;
        }

        Assert.InRange(accepted, 300, 2700);
    }

    private static byte[] MutatedPut(Random random)
    {
        int keyBytes = Sizes[random.Next(5)];
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.WriteArrayHeader(3);
        writer.Write((byte)KeyValueOperationKind.Put);
        writer.Write(new byte[keyBytes]);
        writer.Write(new byte[Sizes[random.Next(Sizes.Length)]]);
        writer.WriteNil();
        writer.Flush();

        byte[] bytes = buffer.WrittenSpan.ToArray();
        int header = random.Next(2) == 0 ? random.Next(4) : 4 + keyBytes + random.Next(3);
        bytes[header] += (byte)random.Next(-1, 2);
        return random.Next(4) == 0 ? bytes[..header] : bytes[..^random.Next(3)];
    }

    private static (KeyValueOperation, long)? OrNull(Func<(KeyValueOperation, long)> read)
    {
        try
        {
            return read();
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }
}
