using Replication.Storage.Memtables;
using Replication.Storage.Tables;

namespace Replication.Tests.Storage.Engine;

public sealed class KeyListTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Keys_with_long_common_prefixes_and_zero_bytes_are_linked_in_order(int seed)
    {
        Random random = new(seed);
        KeyList keys = new();
        SortedSet<string> expected = new(StringComparer.Ordinal);
        for (int round = 0; round < 40; round++)
        {
            for (int left = 1 << random.Next(10); left > 0; left--)
            {
                byte[] key = [.. new byte[random.Next(1, 24)], .. random.GetItems<byte>([0, 8, 255], random.Next(6))];
                if (expected.Add(Convert.ToHexString(key)))
                {
                    keys.Add(key, BloomFilter.HashOf(key), flag: false);
                }
            }

            keys.LinkNewKeys();
            uint previous = 0;
            foreach (byte[] key in expected.Select(Convert.FromHexString))
            {
                uint node = keys.Find(key, BloomFilter.HashOf(key));
                Assert.Equal(node, previous == 0 ? keys.AtOrAfter(default) : keys.Next(previous));
                Assert.Equal(previous, keys.Before(key));
                previous = node;
            }
        }
    }
}
