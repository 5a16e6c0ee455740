namespace Replication.Grpc.Tests.Stores;

[Trait("Size", "Large")]
public sealed class WatchFailoverTests : ThreeNodeTest
{
    [Theory]
    [InlineData("reset")]
    [InlineData("freeze")]
    [InlineData("partition")]
    [InlineData("stop")]
    public async Task A_watch_resumes_on_another_node_from_its_progress_position(string fault)
    {
        ChangeQuery query = new(KeyRange.Key("k")) { ProgressInterval = TimeSpan.FromMilliseconds(20) };
        await using var watch = await Watches.StartAsync(await ConnectAsync(3, 1, 2), query);
        await Writer.FillAsync("other");
        long skipped = (await Writer.FillAsync("other")).Revision;
        Assert.Empty(await ReadThroughAsync(watch, skipped));
        await Writer.CompactAsync(skipped);
        await Writer.FillAsync("k");

        switch (fault)
        {
            case "reset":
                await ClientRelay.DisposeAsync();
                break;
            case "freeze":
                ClientRelay.IsFrozen = true;
                break;
            case "partition":
                PartitionNode3();
                break;
            default:
                await Cluster[3].DisposeAsync();
                break;
        }

        await Writer.FillAsync("k");
        long last = (await Writer.FillAsync("k")).Revision;
        Assert.Equal(Enumerable.Sequence(skipped + 1, last, 1), await ReadThroughAsync(watch, last));
        Assert.NotEqual(3, watch.Current.Node.Value);
    }

    private static async Task<List<long>> ReadThroughAsync(IAsyncEnumerator<ChangeBatch> watch, long revision)
    {
        List<long> seen = [];
        await Wait.UntilAsync(async () =>
        {
            seen.AddRange((await watch.NextAsync()).Changes.Select(change => change.Revision));
            return watch.Current.Revision >= revision;
        });
        return seen;
    }
}
