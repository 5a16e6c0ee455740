using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Replication.AspNetCore.Tests.Starting;

[Trait("Size", "Large")]
public sealed class LastInstanceTests : Applications
{
    [Fact]
    public async Task A_service_without_a_quorum_stops_within_ten_seconds()
    {
        IHost[] others = [await StartAsync(1), await StartAsync(2)];
        IHost embedded = Build(SettingsOf(3), (services, section) => AddWork(
            services.AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events").Services, "a"));
        IHost remote = Build($"Endpoints={Address(1)}", (services, section) => AddWork(
            services.AddReplicationClient(section).AddKeyValueStore("orders").AddReplicatedLog("events").Services,
            "b"));
        await embedded.StartAsync();
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync([.. others, embedded]);
        await remote.StartAsync();
        await UntilAsync(async () => await Store(embedded).CountAsync("_locks/") == 10
            && (await client.ReplicatedLog("events").GetInfoAsync()).Consumers.Count == 2);
        await StopAsync(others);

        long start = Stopwatch.GetTimestamp();
        await Task.WhenAll(embedded.StopAsync(), remote.StopAsync());

        Assert.InRange(Stopwatch.GetElapsedTime(start).TotalSeconds, 0, 10);
    }

    private static void AddWork(IServiceCollection services, string name) => services
        .AddJsonCollection<int>("orders", "n/", outbox: "events").AddLogConsumer<Idle>("events", name)
        .AddSingletonJob<Idle>("orders", name)
        .AddSingleton<IHostedService>(provider => new Holder(provider.GetRequiredService<IKeyValueStore>(), name));

    private sealed class Idle : ISingletonJob, ILogHandler
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken) =>
            Task.Delay(Timeout.Infinite, cancellationToken);

        public ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken) => default;
    }

    private sealed class Holder(IKeyValueStore store, string name) : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await using LockHandle first = await store.AcquireLockAsync($"{name}1", cancellationToken: stoppingToken);
            await using LockHandle second = await store.AcquireLockAsync($"{name}2", cancellationToken: stoppingToken);
            await using LockHandle third = await store.AcquireLockAsync($"{name}3", cancellationToken: stoppingToken);
            await Task.Delay(Timeout.Infinite, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
