using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests;

public sealed class StreamLifetimeTests : Applications
{
    private const int Records = 100;

    [Theory]
    [InlineData("injected")]
    [InlineData("replica")]
    [InlineData("partition")]
    public async Task A_node_stops_after_its_producers_have_sent_their_records(string handle)
    {
        IHost app = await StartNodeAsync();
        ReplicaHost host = Node(app).Host;
        if (handle == "partition")
        {
            await host.CreateStoreAsync("p", GroupKind.ReplicatedLog, new StoreLayout { Partitions = 2 });
        }

        IReplicatedLog log = handle switch
        {
            "injected" => LogOf(app),
            "replica" => host.ReplicatedLog("events"),
            _ => (await host.OpenPartitionedLogAsync("p")).Partitions[1],
        };
        await using LogProducer producer = log.WithDurability(default).CreateProducer();
        Task<LogAppendResult> last = await FillAsync(producer);

        await app.StopAsync();

        Assert.Equal(Records + 1, (await last).Position);
        var late = await Assert.ThrowsAsync<WriteFailedException>(async () => await producer.EnqueueAsync(new byte[1]));
        Assert.Equal(RejectReason.Stopping, late.Reason);
    }

    [Fact]
    public async Task A_client_application_stops_after_its_producers_have_sent_their_records()
    {
        IHost server = await StartNodeAsync();
        IHost app = Build($"Endpoints:0={Address(1)}", (services, section) => services
            .AddSingleton<TimeProvider>(new DateOnlyClock()).AddReplicationClient(section).AddReplicatedLog("events"));
        await app.StartAsync();
        await using LogProducer producer = LogOf(app).CreateProducer();
        _ = await FillAsync(producer);

        await app.StopAsync();

        Assert.Equal(Records + 1, (await LogOf(server).GetInfoAsync()).Count);
    }

    [Fact]
    public async Task A_consumer_commits_while_a_fake_clock_stands_still_and_after_it_jumps()
    {
        FakeTimeProvider time = new();
        IHost app = Build("", (services, section) => services.UseInMemoryReplicationNode(time)
            .AddLogConsumer<Handler>(null, "Handler", options => options.CommitInterval = TimeSpan.FromMilliseconds(10))
            .AddReplicationNode(section).AddReplicatedLog("events"));
        await app.StartAsync();

        for (int round = 0; round < 3; round++)
        {
            await LogOf(app).AppendStringAsync("a");
            await Wait.UntilAsync(async () => (await LogOf(app).GetInfoAsync()).Consumers is [{ Lag: 0 }]);
            time.Advance(TimeSpan.FromMinutes(5));
        }

        await app.StopAsync();
    }

    private static IReplicatedLog LogOf(IHost app) => app.Services.GetRequiredService<IReplicatedLog>();

    // Enqueued and appended records do not share a batch, so each takes a round trip.
    private static async Task<Task<LogAppendResult>> FillAsync(LogProducer producer)
    {
        Task<LogAppendResult> last = producer.TryAppendAsync(new byte[1]).AsTask();
        await last;
        for (int i = 0; i < Records / 2; i++)
        {
            await producer.EnqueueAsync(new byte[1]);
            last = producer.TryAppendAsync(new byte[1]).AsTask();
        }

        return last;
    }

    private async Task<IHost> StartNodeAsync()
    {
        IHost app = Build(
            $"Transport:Listen={Address(1).Authority} Transport:StopGrace=00:00:00.1",
            (services, section) => services.AddSingleton<TimeProvider>(new DateOnlyClock())
                .AddReplicationNode(section).AddReplicatedLog("events"),
            Environments.Development);
        await app.StartAsync();
        await ReadyAsync(app);
        return app;
    }

    /// <summary>An application's clock, which the library must not use for its own timing.</summary>
    private sealed class DateOnlyClock : TimeProvider
    {
        public override long GetTimestamp() => throw new NotSupportedException();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            throw new NotSupportedException();
    }

    private sealed class Handler : ILogHandler
    {
        public ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken) => default;
    }
}
