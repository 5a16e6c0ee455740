using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests;

public sealed class HostedConsumerTests : Applications
{
    private readonly ConcurrentQueue<string> _handled = new();

    [Theory]
    [InlineData("dead", "a bad bad c")]
    [InlineData(null, "a bad bad bad c")]
    public async Task Each_attempt_has_a_scope_and_a_failure_does_not_stop_the_host(string? deadLetters, string seen)
    {
        int created = 0;
        IHost app = BuildWith(services => services
            .AddScoped(_ => ++created > 3 ? new Handler(_handled) : throw new InvalidOperationException("Not ready."))
            .AddLogConsumer<Handler>("events", "Handler", deadLetterLog: deadLetters, configure: options =>
            {
                (options.MaxRetries, options.RetryDelay, options.MaxRetryDelay) = (1, TimeSpan.Zero, TimeSpan.Zero);
                (options.ClaimTimeout, options.CommitInterval) = (Waiting.Hour, TimeSpan.FromMilliseconds(10));
            }));
        await app.StartAsync();
        IReplicatedLog log = app.Services.GetRequiredKeyedService<IReplicatedLog>("events");
        await using LogProducer producer = log.CreateProducer();

        await producer.EnqueueAsync("a"u8.ToArray());
        await producer.EnqueueAsync("bad"u8.ToArray());
        await producer.EnqueueAsync("c"u8.ToArray());
        await producer.FlushAsync();

        await Wait.UntilAsync(async () => (await log.GetInfoAsync()).Consumers is [{ Name: "Handler", Lag: 0 }]);
        Assert.Equal(seen, string.Join(' ', _handled));
        LogInfo dead = await app.Services.GetRequiredKeyedService<IReplicatedLog>("dead").GetInfoAsync();
        Assert.Equal(deadLetters is null ? 0 : 1, dead.Count);
        await app.StopAsync();
    }

    [Theory]
    [InlineData("other", "AddReplicatedLog(\"other\")")]
    [InlineData("events", "added twice")]
    public async Task A_wrong_registration_fails_the_start(string log, string message)
    {
        IHost app = BuildWith(services =>
            services.AddLogConsumer<Handler>("events", "Handler").AddLogConsumer<Handler>(log, "Handler"));

        Assert.Contains(message, (await Assert.ThrowsAsync<InvalidOperationException>(() => app.StartAsync())).Message);
    }

    [Fact]
    public async Task A_partitioned_log_is_consumed_once_it_exists()
    {
        IHost app = BuildWith(services => services.AddScoped(_ => new Handler(_handled))
            .AddPartitionedLogConsumer<Handler>("p", "c", options => options.MaxRetryDelay = options.RetryDelay));
        await app.StartAsync();
        ReplicaHost host = await app.Services.GetRequiredService<ReplicationNode>().WaitForStartAsync();
        await host.CreateStoreAsync("p", GroupKind.ReplicatedLog, new StoreLayout { Partitions = 2 });
        await using var producer = (await host.OpenPartitionedLogAsync("p")).CreateProducer();

        await producer.EnqueueAsync("a", "0"u8.ToArray());
        await producer.EnqueueAsync("users/ada", "1"u8.ToArray());
        await producer.FlushAsync();

        await Wait.UntilAsync(() => _handled.Distinct().Count() == 2);
        await app.StopAsync();
    }

    [Fact]
    public void A_consumer_does_not_take_the_name_of_its_class() => Assert.Throws<ArgumentNullException>(
        "name", () => new ServiceCollection().AddLogConsumer<Handler>(null, null!));

    private IHost BuildWith(Action<IServiceCollection> register) => Build("", (services, section) => register(services
        .UseInMemoryReplicationNode().AddReplicationNode(section).AddReplicatedLog("events").AddReplicatedLog("dead")
        .Services));

    /// <summary>Fails twice on "bad", and reports its record when its scope ends.</summary>
    private sealed class Handler(ConcurrentQueue<string> handled) : ILogHandler, IDisposable
    {
        private string? _text;

        public ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
        {
            _text = record.ReadString();
            return _text == "bad" && handled.Count < 3 ? throw new FormatException() : default;
        }

        public void Dispose()
        {
            if (_text is not null)
            {
                handled.Enqueue(_text);
            }
        }
    }
}
