using System.Runtime.CompilerServices;
using Replication.Storage.Memtables;

namespace Replication.Tests.Storage.Memtables;

public sealed class SkipListHeightTests
{
    [Fact]
    public void A_key_is_linked_after_a_node_of_the_greatest_height()
    {
        // One key in four million is that tall. This state makes the generator's next number 0, which gives one.
        KeyList keys = new();
        RandomOf(keys) = 634_785_765;
        uint tall = keys.Add("a"u8, hash: 1, flag: false);
        Assert.Equal(0u, RandomOf(keys));
        keys.LinkNewKeys();

        uint next = keys.Add("b"u8, hash: 2, flag: false);
        keys.LinkNewKeys();

        Assert.Equal((next, tall), (keys.Next(tall), keys.Before("b"u8)));
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_random")]
    private static extern ref uint RandomOf(KeyList keys);
}
