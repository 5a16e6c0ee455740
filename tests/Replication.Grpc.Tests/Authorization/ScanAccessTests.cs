namespace Replication.Grpc.Tests.Authorization;

public sealed class ScanAccessTests : GuardedNodeTest
{
    [Fact]
    public async Task A_streamed_scan_hides_masks_and_ends_with_the_right_to_read()
    {
        for (int i = 0; i < 9; i++)
        {
            await Local.PutAsync($"app/{i}", Card);
        }

        Assert.Equal(Enumerable.Repeat(Card, 9), await ValuesOf("app", "").ToArrayAsync());
        Assert.Equal(Enumerable.Repeat(Masked, 9), await ValuesOf("support", "app/").ToArrayAsync());

        int read = 0;
        await DeniedAsync(async () =>
        {
            await foreach (string value in ValuesOf("app", "app/"))
            {
                Assert.Equal(Card, value);
                if (++read == 2)
                {
                    Assert.True(await ReloadAsync(Policy.Replace("[app/]", "[other/]", StringComparison.Ordinal)));
                }
            }
        });
        Assert.InRange(read, 2, 5);
    }

    private IAsyncEnumerable<string> ValuesOf(string subject, string prefix) => As(subject).KeyValueStore("kv")
        .EnumerateAsync(new RangeQuery(KeyRange.Prefix(prefix)) { Limit = 1 }).Select(item => Text(item.Value));
}
