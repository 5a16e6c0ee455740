using System.Buffers;
using MessagePack;
using Replication.Codecs;

namespace Replication.Tests.Serialization;

public sealed class StrictReaderTests
{
    [Theory]
    [InlineData("dd7fffffff")]
    [InlineData("ddffffffff")]
    [InlineData("c6ffffffff")]
    [InlineData("c67fffffff00")]
    [InlineData("dbffffffff")]
    [InlineData("db7fffffff00")]
    [InlineData("9f00")]
    [InlineData("dcffff00")]
    public void A_length_beyond_the_data_is_refused_before_anything_is_allocated(string hex)
    {
        byte[] hostile = Convert.FromHexString(hex);
        ReadAnything(hostile);

        long before = GC.GetAllocatedBytesForCurrentThread();
        ReadAnything(hostile);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.True(allocated < 16_384, $"{allocated} bytes were allocated for {hex}.");

        static void ReadAnything(byte[] bytes) => Assert.Throws<MessagePackSerializationException>(() =>
        {
            StrictReader reader = new(bytes);
            return reader.NextMessagePackType switch
            {
                MessagePackType.Array => reader.ReadArrayHeader(),
                MessagePackType.Binary => reader.ReadBytesArray(),
                _ => (object?)reader.ReadString(),
            };
        });
    }

    [Theory]
    [InlineData("cd0100", "byte")]
    [InlineData("ff", "byte")]
    [InlineData("ce80000000", "int")]
    [InlineData("d3ffffffff7fffffff", "int")]
    [InlineData("cf8000000000000000", "long")]
    [InlineData("ff", "ulong")]
    public void A_number_that_does_not_fit_is_refused_not_cut(string hex, string type)
    {
        byte[] encoded = Convert.FromHexString(hex);

        MessagePackSerializationException e =
            Assert.Throws<MessagePackSerializationException>(() => ReadAs(encoded, type));

        Assert.Contains("does not fit", e.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("cf0000000000000005")]
    [InlineData("d30000000000000005")]
    [InlineData("ce00000005")]
    [InlineData("d200000005")]
    [InlineData("cd0005")]
    [InlineData("d10005")]
    [InlineData("cc05")]
    [InlineData("d005")]
    [InlineData("05")]
    public void A_number_is_read_from_every_form_that_holds_it(string hex)
    {
        byte[] encoded = Convert.FromHexString(hex);

        Assert.All(["byte", "int", "long", "ulong"], type => Assert.Equal(5m, ReadAs(encoded, type)));
    }

    [Fact]
    public void Another_type_than_the_one_asked_for_is_refused_with_offset_and_both_types()
    {
        MessagePackSerializationException e = Assert.Throws<MessagePackSerializationException>(() =>
        {
            StrictReader reader = new(Convert.FromHexString("c0a161"));
            reader.ReadNil();
            reader.ReadInt32();
        });

        Assert.Equal("Expected a whole number but found 0xa1 (String) before offset 2.", e.Message);
    }

    [Fact]
    public void Invalid_text_is_neither_read_nor_written()
    {
        ArrayBufferWriter<byte> output = new();

        Assert.Throws<MessagePackSerializationException>(
            () => new StrictReader(Convert.FromHexString("a2c328")).ReadString());
        Assert.ThrowsAny<ArgumentException>(() =>
        {
            StrictWriter writer = new(output);
            writer.WriteText("\ud83d");
        });
    }

    [Fact]
    public void An_absent_value_is_read_once_and_nothing_else_is_taken_for_it()
    {
        StrictReader reader = new(Convert.FromHexString("c001"));

        Assert.True(reader.TryReadNil());
        Assert.False(reader.TryReadNil());
        Assert.Equal(1, reader.ReadInt32());
        Assert.False(reader.TryReadNil());
    }

    [Fact]
    public void Random_bytes_are_read_or_refused_in_the_same_way_whole_and_in_pieces()
    {
        const int Rounds = 10_000;
        Random random = new(2026);
        int refused = 0;
        for (int round = 0; round < Rounds; round++)
        {
            byte[] bytes = new byte[random.Next(0, 48)];
            random.NextBytes(bytes);
            if (bytes.Length > 0 && round % 2 == 0)
            {
                // Every first byte equally often, with a length that is mostly small enough to fit.
                bytes[0] = (byte)(round / 2);
                bytes.AsSpan(1, Math.Min(round % 4, bytes.Length - 1)).Clear();
            }

            string? whole = Attempt(new(bytes), round);
            string? parts = Attempt(new(Segments.Split(bytes, every: 1 + (round % 5))), round);
            Assert.True(whole == parts, $"Round {round}, {Convert.ToHexString(bytes)}: {whole} against {parts}.");
            refused += whole is null ? 1 : 0;
        }

        Assert.InRange(refused, Rounds / 10, Rounds - (Rounds / 10));
    }

    // Returns null if the input is refused.
    private static string? Attempt(StrictReader reader, int kind)
    {
        try
        {
            switch (kind % 7)
            {
                case 0:
                    return $"{reader.SkipBytes()} {reader.Consumed}";
                case 1:
                    return $"{reader.ReadInt32()}";
                case 2:
                    return $"{reader.ReadUInt64()}";
                case 3:
                    return $"{reader.ReadString()}";
                case 4:
                    return Convert.ToHexString(reader.ReadBytesSpan());
                case 5:
                    return $"{reader.ReadArrayHeader()}";
                default:
                    return $"{reader.ReadBoolean()}";
            }
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    private static decimal ReadAs(byte[] encoded, string type)
    {
        StrictReader reader = new(encoded);
        return type switch
        {
            "byte" => reader.ReadByte(),
            "int" => reader.ReadInt32(),
            "long" => reader.ReadInt64(),
            _ => (decimal)reader.ReadUInt64(),
        };
    }
}
