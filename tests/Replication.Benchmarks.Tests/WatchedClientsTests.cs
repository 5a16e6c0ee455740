using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Benchmarks.Tests;

public class WatchedClientsTests
{
    [Theory]
    [InlineData(250, true)]
    [InlineData(249, false)]
    public async Task A_put_counts_only_if_every_watcher_received_it(int deliveries, bool counts)
    {
        Writer writer = new();
        TaskCompletionSource streamsEnd = new();
        using WatchedClients clients = new(writer, clients: 4, watchers: 250);
        await clients.StartAsync((watchers, receiver, stop) =>
        {
            Parallel.For(0, watchers, _ => receiver.OnStarted());
            return streamsEnd.Task.WaitAsync(stop);
        });

        Task put = clients.PutAsync(3, new byte[1], new byte[8]);
        Parallel.For(0, deliveries, _ => clients.OnDelivered(writer.Value.Span));
        if (!counts)
        {
            streamsEnd.SetResult();
        }

        Assert.Equal(counts, await Record.ExceptionAsync(() => put) is null);
    }

    private sealed class Writer : IClients
    {
        public ReadOnlyMemory<byte> Value { get; private set; }

        public Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
        {
            Value = value;
            return Task.FromResult(true);
        }

        public Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
