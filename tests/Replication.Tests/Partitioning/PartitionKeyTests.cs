using Replication.Kv;

namespace Replication.Tests.Partitioning;

public sealed class PartitionKeyTests
{
    // The hashes are from `printf %s TEXT | sha256sum`.
    [Theory]
    [InlineData("123456789", 0x15e2b0d3u)]
    [InlineData("users/ada", 0x7a334795u)]
    [InlineData("ü", 0x607474cau)]
    [InlineData("order-7", 0xdf8cf802u)]
    [InlineData("{order-7}/total", 0xdf8cf802u)]
    [InlineData("x{a}{b}", 0xca978112u)]
    [InlineData("}x{a}", 0xca978112u)]
    [InlineData("x{{a}}", 0xda8e2f20u)]
    [InlineData("{}a", 0x676f8453u)]
    [InlineData("a{}{b}", 0x78739851u)]
    [InlineData("a{b", 0xacef9951u)]
    public void The_hash_is_as_documented(string key, uint hash) => Assert.All(
        [1, 12, 1024, int.MaxValue], count => Assert.Equal(hash % count, PartitionKey.PartitionOf(key, count)));

    [Theory]
    [InlineData(12)]
    [InlineData(16)]
    public void Similar_keys_spread_evenly(int count) => Assert.All(
        Enumerable.Range(0, 2000 * count).CountBy(i => PartitionKey.PartitionOf($"orders/{i * 16:d8}", count)),
        partition => Assert.InRange(partition.Value, 1800, 2200));

    [Fact]
    public void A_range_is_sent_to_one_partition_only_if_all_its_keys_are_there()
    {
        Random random = new(1);
        StoreBytes[] keys = [.. Enumerable.Range(0, 400).Select(_ => random.GetString("{}a~", random.Next(1, 7)))
            .Order(StringComparer.Ordinal).Select(key => (StoreBytes)key)];
        var narrowed = keys.Select(KeyRange.Prefix).Concat(keys.Zip(keys[3..], (from, to) => new KeyRange(from, to)))
            .Select(range => (Range: range, Partition: KeyOwnership.PartitionOf(range, 1024)))
            .Where(each => each.Partition is not null).ToList();

        Assert.True(narrowed.Count > 40);
        Assert.All(narrowed, each => Assert.All(
            keys.Where(key => each.Range.Contains(key.Memory.Span)),
            key => Assert.Equal(each.Partition, PartitionKey.PartitionOf(key.Memory.Span, 1024))));
    }

    [Theory]
    [InlineData("\0")]
    [InlineData("{a")]
    [InlineData("{a}/")]
    public void Every_partition_has_a_key_to_probe_with(string start) => Assert.All(Enumerable.Range(0, 12), index =>
    {
        byte[] key = KeyOwnership.AnyKey(ValueFormats.Encode(start), new("s", index, 12));
        Assert.Equal(index, PartitionKey.PartitionOf(key, 12));
    });
}
