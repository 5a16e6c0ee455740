using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

[Trait("Size", "Large")]
public sealed class LogStreamFailoverTests : ThreeNodeTest
{
    [Theory]
    [InlineData("reset")]
    [InlineData("freeze")]
    [InlineData("partition")]
    [InlineData("stop")]
    public async Task An_open_stream_resumes_on_another_node_without_gaps_or_repeats(string fault)
    {
        await AppendAsync(1);
        await ConnectAsync(3, 1, 2);
        using CancellationTokenSource patience = new(Patience * 2);
        await using var records = LastClient.ReplicatedLog("log").SubscribeAsync(1).GetAsyncEnumerator(patience.Token);
        await ExpectAsync(1, 300);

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

        await Task.WhenAll(AppendAsync(501), ExpectAsync(301, 1000));

        async Task ExpectAsync(int first, int last)
        {
            for (int position = first; position <= last; position++)
            {
                Assert.True(await records.MoveNextAsync());
                Assert.Equal(position, records.Current.Position);
            }
        }
    }

    protected override void Define(ReplicaHostDefinition node) => node.ReplicatedLogs.Add("log");

    private Task AppendAsync(long position) => UntilAsync(async () =>
    {
        LogAppendResult result = await Cluster[1].ReplicatedLog("log").TryAppendBatchAsync(
            [.. Enumerable.Repeat(new LogMessage(new byte[1]), 500)], new() { ExpectedPosition = position });
        return result.Outcome is WriteOutcome.Committed or WriteOutcome.ConditionFailed;
    });
}
