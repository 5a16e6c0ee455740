namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class SlowLineTests : TwoSiteTest
{
    // One fragment takes longer than the silence limit.
    [Fact]
    public async Task A_value_arrives_over_a_line_of_112_kilobits()
    {
        byte[] value = new byte[80_000];
        new Random(1).NextBytes(value);
        await West.FollowAsync(East);
        East.Relays[0].BytesPerSecond = 14_000;
        await West.ReachAsync((await East.Store.PutAsync(Key, new byte[1])).Revision);

        await West.ReachAsync((await East.Store.PutAsync(Key, value)).Revision);

        Assert.Equal(value, (await West.Store.GetAsync(Key, ReadConsistency.Eventual)).Value.ToArray());
    }
}
