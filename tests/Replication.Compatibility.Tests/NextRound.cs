using Replication.Compatibility.Tests.Support;
using Replication.Hosting;

namespace Replication.Compatibility.Tests;

/// <summary>Checks that consumers and writers continue from a fixture's state.</summary>
internal static class NextRound
{
    public static async Task AssertContinuesAsync(ReplicaHost host, int lastRound)
    {
        await AssertConsumersResumeAsync(host, lastRound);
        await FixtureWrites.WriteAsync(host, lastRound + 1);
        await AssertConsumersResumeAsync(host, lastRound + 1);
        foreach (IKeyValueStore store in await FixtureContent.OpenStoresAsync(host))
        {
            string counter = await store.EnumerateAsync().Select(item => item.KeyAsString())
                .SingleAsync(key => key.EndsWith("/counter", StringComparison.Ordinal));
            Assert.Equal(Enumerable.Range(1, lastRound + 1).Sum() + 1, await store.IncrementAsync(counter));

            string leased = counter.Replace("counter", "leased/1", StringComparison.Ordinal);
            Assert.True(await store.RevokeLeaseAsync((await store.EnumerateAsync(leased).SingleAsync()).LeaseId));
            Assert.Null(await store.GetStringAsync(leased));
        }
    }

    private static async Task AssertConsumersResumeAsync(ReplicaHost host, int round)
    {
        using CancellationTokenSource limit = new(FixtureNodes.Patience);
        foreach (IReplicatedLog log in await FixtureContent.OpenLogsAsync(host))
        {
            List<string> handled = [];
            await log.CreateConsumer("mailer", new() { StopAtEnd = true }).RunAsync(HandleAsync, limit.Token);
            string[] keyed = FixtureWrites.Logs.Contains(log.Name) ? [] : [$"keyed {round}"];
            Assert.Equal(keyed.Prepend($"unread {round}"), handled);

            ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
            {
                handled.Add(record.ReadString());
                return ValueTask.CompletedTask;
            }
        }
    }
}
