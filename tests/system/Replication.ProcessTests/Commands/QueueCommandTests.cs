using System.Text.Json.Nodes;
using Replication.Hosting;

namespace Replication.ProcessTests.Commands;

public sealed class QueueCommandTests : ToolTestBase
{
    [Fact]
    public Task Dead_messages_are_listed_retried_and_deleted() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        await client.CreateStoreAsync("s", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 });
        JsonQueue<int> queue = new(await client.OpenPartitionedStoreAsync("s"), "work");
        await Task.WhenAll(Enumerable.Range(1, 4).Select(number => queue.EnqueueAsync(number, $"m\t{number}")));
        await queue.EnqueueAsync(0, "later", TimeSpan.FromHours(1));
        using CancellationTokenSource stop = new();
        Task run = queue.ConsumeAsync(
            (_, _) => throw new IOException("No\nway."), new() { MaxRetries = 0 }, stop.Token);
        await Wait.UntilAsync(async () => await queue.ListDeadAsync().CountAsync() == 4);
        await stop.CancelAsync();
        await run;

        Assert.Contains(
            "m\\t1\t1\tIOException: No\\nway.\t1", Lines(await SucceedAsync("queue", "dead", "work", "--store=s")));
        await FailAsync(0, "'wrok' has no dead messages", "queue", "dead", "wrok", "--store=s");
        await SucceedAsync("queue", "retry", "work", "m\t1", "--store=s");
        await FailAsync(11, "no dead message 'later'", "queue", "retry", "work", "later", "--store=s");
        Assert.Matches(@"^work +1 +\d+s +0 +1 +3 *$", Lines(await SucceedAsync("queue", "list", "--store=s"))[1]);

        await FailAsync(2, "either the ID", "queue", "delete", "work", "--store=s");
        await FailAsync(2, "every dead message", "queue", "delete", "work", "--all-dead", "--store=s");
        JsonNode deleted = await JsonAsync("queue", "delete", "work", "--all-dead", "--yes", "--store=s");
        Assert.Equal(3, (int)deleted["count"]!);
        JsonNode left = await JsonAsync("queue", "list", "--store=s");
        Assert.Equal("1 1 0", $"{left["backlog"]} {left["delayed"]} {left["dead"]}");
    });
}
