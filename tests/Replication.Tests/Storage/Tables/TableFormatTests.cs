using System.Buffers;
using System.Buffers.Binary;
using System.Collections;
using Replication.Storage.Caching;
using Replication.Storage.Tables;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Tables;

public sealed class TableFormatTests
{
    // A round trip would not notice a change, but the keys of existing tables would become absent.
    [Fact]
    public void A_hash_sets_the_same_filter_bits_as_in_released_tables()
    {
        const ulong Hash = 0xE000_0000_1234_5678;
        BloomFilter filter = new(Offset: 1000, Pages: 2, PageBytes: 128);

        BitArray bits = new(filter.Build([Hash]));

        Assert.Equal([1572, 1708, 1808, 1863, 1946, 2023], Enumerable.Range(0, bits.Length).Where(bits.Get));
        Assert.Equal(new BlockHandle(1137, 137), filter.PageOf(Hash));
        Assert.False(filter.MayContain(new byte[128], Hash));
    }

    [Fact]
    public void A_block_has_the_same_checksum_as_in_released_tables() =>
        Assert.Equal(0x2D06_8004_38D3_94D2UL, TableFormat.ChecksumOf([], number: 1, offset: 16));

    [Theory]
    [InlineData(1, 200, true)]
    [InlineData(2, 200, false)]
    [InlineData(1, 199, false)]
    [InlineData(1, 201, false)]
    [InlineData(1, -1, false)]
    public void A_compressed_block_needs_a_known_method_and_its_exact_size(int method, int size, bool isValid)
    {
        byte[] frame = new byte[256];
        int length = TableFormat.Encode(new byte[200], frame, number: 1, offset: 16, compress: true);
        Span<byte> covered = frame.AsSpan(0, length - sizeof(ulong));
        covered[^1] = (byte)method;
        BinaryPrimitives.WriteInt32LittleEndian(covered, size);

        Assert.Equal(isValid, DecodesWithChecksum(covered));
    }

    [Fact]
    public void A_compressed_block_that_ends_within_its_size_is_damage()
    {
        // The checksum at this file and offset is 0, so the block's first four bytes read as the size 1.
        ulong hash = TableFormat.ChecksumOf([1], 0, 0);
        int offset = (int)hash;
        byte[] frame = [1, .. new byte[sizeof(ulong)]];

        Assert.True(TableFormat.Decode(frame, ((long)hash - offset) >> 32, new(offset, frame.Length)).IsMissing);
    }

    [Fact]
    public void Entries_of_every_size_round_trip() => Assert.All(Enumerable.Range(1, 600), size =>
    {
        BlockBuilder builder = new();
        builder.Add("k"u8, new byte[size]);
        Assert.Equal(Block.NewEntry("k"u8, new byte[size]), new Block(builder.Finish())[0].ToArray());
    });

    [Fact]
    public void A_payload_without_its_value_keeps_an_address()
    {
        byte[] address = [Payload.WithAddress, .. FieldsOf(5)[1..], .. new byte[ValueAddress.Bytes]];

        Assert.Equal(address, Payload.WithoutValue(address).ToArray());
        Assert.Equal(FieldsOf(5), Payload.WithoutValue(PayloadOf("value")).ToArray());
    }

    private static bool DecodesWithChecksum(ReadOnlySpan<byte> covered)
    {
        byte[] frame = ArrayPool<byte>.Shared.Rent(covered.Length + sizeof(ulong));
        covered.CopyTo(frame);
        BinaryPrimitives.WriteUInt64LittleEndian(frame.AsSpan(covered.Length), TableFormat.ChecksumOf(covered, 1, 16));
        using BlockLease block = TableFormat.Decode(frame, 1, new(16, covered.Length + sizeof(ulong)));
        return !block.IsMissing;
    }
}
