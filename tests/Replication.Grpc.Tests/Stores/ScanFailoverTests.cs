namespace Replication.Grpc.Tests.Stores;

public sealed class ScanFailoverTests : ThreeNodeTest
{
    [Fact]
    public async Task A_scan_continues_at_its_revision_when_its_node_stops()
    {
        string[] keys = [.. Enumerable.Range(10, 40).Select(i => $"s{i}")];
        await Task.WhenAll(keys.Select(key => Writer.FillAsync(key)));
        IKeyValueStore store = await ConnectAsync(3, 1, 2);
        List<string> read = [];

        await foreach (KeyValuePage page in store.EnumeratePagesAsync(new(KeyRange.Prefix("s")) { Limit = 1 }))
        {
            read.Add(page.Items.Single().KeyAsString());
            if (read.Count == 6)
            {
                await Writer.FillAsync("s48a");
                await Cluster[page.Node.Value].DisposeAsync();
            }
        }

        Assert.Equal(keys, read);
    }
}
