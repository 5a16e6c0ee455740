using Replication.Kv;

namespace Replication.Grpc.Tests.Linking;

public sealed class SlowLineTests : TwoSiteTest
{
    // One fragment takes longer than the silence limit, and the value longer than the server's keep-alive timeout.
    [Fact]
    public async Task A_value_that_takes_twenty_seconds_arrives()
    {
        byte[] value = new byte[280_000];
        new Random(1).NextBytes(value);
        East.Relays[0].ReceiveBufferBytes = 32 << 10;
        await West.FollowAsync(East);
        East.Relays[0].BytesPerSecond = 14_000;
        await West.ReachAsync((await East.Store.PutAsync(Key, new byte[1])).Revision);

        await West.ReachAsync((await East.Store.PutAsync(Key, value)).Revision);

        Assert.Equal(value, (await West.Store.GetAsync(Key, ReadConsistency.Eventual)).Value.ToArray());
    }
}
