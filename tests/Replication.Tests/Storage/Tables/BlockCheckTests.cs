using System.Buffers.Binary;
using Replication.Storage.Tables;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Tables;

/// <summary>A peer can send any block with a valid checksum. Each invalid block here breaks one rule.</summary>
public sealed class BlockCheckTests
{
    private static readonly TableInfo Info = new()
    {
        Number = 9,
        Length = 1000,
        Hash = 0,
        FirstKey = Bytes("b"),
        LastKey = Bytes("y"),
        Filter = new(0, 1, 64),
        ValueUses = [(3, 100), (5, 100)],
    };

    [Theory]
    [InlineData("by", true)]
    [InlineData("", false)]
    [InlineData("ay", false)]
    [InlineData("bz", false)]
    [InlineData("cc", false)]
    [InlineData("dc", false)]
    public void Keys_must_rise_within_the_range_of_the_table(string keys, bool isValid) =>
        Assert.Equal(isValid, IsValid(BlockOf(keys, [0])));

    [Theory]
    [InlineData("cl", 0, true)]
    [InlineData("bl", 0, false)]
    [InlineData("cm", 0, false)]
    [InlineData("mz", 1, true)]
    [InlineData("lz", 1, false)]
    public void Keys_must_lie_between_their_index_entry_and_the_next(string keys, int entry, bool isValid) =>
        Assert.Equal(isValid, BlockCheck.IsWithin(new(BlockOf(keys, [0])), new(BlockOf("cm", [0])), entry));

    [Theory]
    [InlineData(-1)]
    [InlineData(0)]
    [InlineData(1)]
    public void Lengths_must_be_exact(int extra)
    {
        Assert.Equal(extra == 0, IsValid(new byte[64 + extra], BlockKind.Filter));
        Assert.Equal(extra == 0, IsValid(BlockOf("a", new byte[BlockHandle.Bytes + extra]), BlockKind.Index));
        Assert.Equal(extra == 0, IsRow(new byte[1 + extra]));
        Assert.Equal(extra == 0, IsRow([.. FieldsOf(128), .. new byte[128 + extra]]));
        Assert.Equal(extra == 0, IsRow(AddressOf(3, padding: extra)));
    }

    [Fact]
    public void Entries_must_fill_the_block_exactly()
    {
        byte[] block = BlockOf("c", [0]);
        Assert.False(IsValid([.. block[..^12], 0, .. block[^12..]]));
        foreach (int fromEnd in (int[])[4, 8, 12])
        {
            foreach (int number in (int[])[-1, 2, 4, 6, 100, int.MaxValue])
            {
                byte[] changed = [.. block];
                BinaryPrimitives.WriteInt32LittleEndian(changed.AsSpan(^fromEnd), number);
                Assert.False(IsValid(changed));
            }
        }
    }

    [Fact]
    public void The_kind_of_a_row_must_suit_the_table()
    {
        Assert.False(IsRow([3]));
        Assert.False(IsRow([0], TableContent.Records));
        Assert.False(IsRow([0], TableContent.Attachment));
        Assert.False(IsRow(PayloadOf("v"), TableContent.Attachment));
        Assert.True(IsRow([Payload.WithValue, 0, 7], TableContent.Attachment));
    }

    [Fact]
    public void Fields_must_be_complete_and_numbers_at_most_ten_bytes()
    {
        byte[] fields = FieldsOf(0);
        Assert.All(Enumerable.Range(1, fields.Length), n => Assert.Equal(n == fields.Length, IsRow(fields[..n])));
        Assert.True(IsRow([.. fields[..^1], .. Enumerable.Repeat<byte>(0x80, 9), 1]));
        Assert.False(IsRow([.. fields[..^1], .. Enumerable.Repeat<byte>(0x80, 10), 1]));
    }

    [Fact]
    public void An_address_must_name_a_listed_file_and_possible_sizes()
    {
        for (int file = 1; file <= 10; file++)
        {
            Assert.Equal(file is 3 or 5, IsRow(AddressOf(file)));
            Assert.Equal(file is 3 or 5 || file == Info.Number, IsRow(AddressOf(file), TableContent.Records));
        }

        Assert.False(IsRow(AddressOf(3, valueBytes: -1)));
        Assert.False(IsRow(AddressOf(3, valueBytes: TableFormat.MaxBlockBytes + 1)));
        Assert.False(IsRow(AddressOf(3, blockBytes: TableFormat.TrailerBytes - 1)));
        Assert.False(IsRow(AddressOf(3, blockBytes: TableFormat.MaxBlockBytes + 1)));
    }

    private static byte[] AddressOf(long file, int valueBytes = 50, int blockBytes = 59, int padding = 0)
    {
        byte[] payload = [.. FieldsOf(valueBytes), .. new byte[ValueAddress.Bytes + padding]];
        payload[0] = Payload.WithAddress;
        new ValueAddress(file, new(16, blockBytes)).Write(payload.AsSpan(^ValueAddress.Bytes));
        return payload;
    }

    // Each letter is a key.
    private static byte[] BlockOf(string keys, byte[] payload)
    {
        BlockBuilder builder = new();
        foreach (char key in keys)
        {
            builder.Add([(byte)key], payload);
        }

        return builder.Finish().ToArray();
    }

    private static bool IsValid(byte[] block, BlockKind kind = BlockKind.Data) =>
        BlockCheck.IsValid(block, kind, TableContent.Rows, Info);

    private static bool IsRow(byte[] payload, TableContent content = TableContent.Rows) =>
        BlockCheck.IsValid(BlockOf("c", payload), BlockKind.Data, content, Info);
}
