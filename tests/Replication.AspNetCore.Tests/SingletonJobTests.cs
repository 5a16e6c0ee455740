using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class SingletonJobTests : Applications
{
    private readonly Channel<Run> _runs = Channel.CreateUnbounded<Run>();

    [Fact]
    public async Task One_instance_runs_the_job_and_it_restarts_after_every_kind_of_end()
    {
        IHost node = await StartNodeAsync(_ => { });
        IHost[] workers = [await StartWorkerAsync(AddJob), await StartWorkerAsync(AddJob)];
        Run run = await NextAsync();
        Func<Task>[] ends =
        [
            () => Task.FromResult(run.End.TrySetException(new InvalidOperationException("bug"))),
            () => Task.FromResult(run.End.TrySetCanceled()),
            () => Task.FromResult(run.End.TrySetException(new LockLostException(run.Held.Key))),
            () => Store(node).DeleteAsync(run.Held.Key),
            () => workers.Single(worker => Store(worker) == run.Store).StopAsync(),
        ];

        foreach (Func<Task> end in ends)
        {
            await Wait.UntilAsync(async () => await Store(node).CountAsync("_locks/") == 2);
            Assert.Equal(0, _runs.Reader.Count);
            await end();
            Run next = await NextAsync();
            await CancelledAsync(run.Held.Lost);
            Assert.True(next.Held.FencingToken > run.Held.FencingToken);
            run = next;
        }
    }

    [Fact]
    public async Task An_outage_stops_neither_the_host_nor_the_job()
    {
        IHost node = await StartNodeAsync(_ => { });
        IHost worker = await StartWorkerAsync(AddJob);
        Run first = await NextAsync();

        await StopAsync(node);
        await CancelledAsync(first.Canceled);
        await StartNodeAsync(_ => { });

        Assert.True((await NextAsync()).Held.FencingToken > first.Held.FencingToken);
        Assert.False(
            worker.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
    }

    [Fact]
    public async Task A_seed_waits_for_the_bootstrap_and_runs_until_it_has_succeeded_once()
    {
        IHost node = await StartNodeAsync(AddSeed);
        IHost worker = await StartWorkerAsync(AddSeed);

        (await NextAsync()).End.SetException(new InvalidOperationException("bug"));
        Run second = await NextAsync();
        Assert.False(await IsAsync(node, "ready"));
        second.End.SetResult();
        await ReadyAsync(node);
        await worker.Services.GetServices<IHostedService>().OfType<BackgroundService>().Single()
            .ExecuteTask!.WaitAsync(Patience);
        await StopAsync(node);
        await ReadyAsync(await StartNodeAsync(AddSeed));

        Assert.Equal(0, _runs.Reader.Count);
    }

    [Theory]
    [InlineData(null, "store: \"orders\"")]
    [InlineData("ordres", "AddKeyValueStore(\"ordres\")")]
    public async Task A_job_without_a_clear_store_fails_the_start(string? store, string advice)
    {
        IHost app = Build($"Endpoints={Address(1)}", (services, section) => services.AddSingletonJob<Job>(store, "Job")
            .AddReplicationClient(section).AddKeyValueStore("orders").AddKeyValueStore("users"));

        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => app.StartAsync());

        Assert.Contains(advice, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Two_jobs_cannot_share_a_name() => Assert.Throws<ArgumentException>(
        "name", () => new ServiceCollection().AddSingletonJob<Job>(null, "Job").AddSeedJob<Job>(null, "Job"));

    [Fact]
    public void A_job_does_not_take_the_name_of_its_class() => Assert.Throws<ArgumentNullException>(
        "name", () => new ServiceCollection().AddSingletonJob<Job>(null, null!));

    private static void AddJob(IServiceCollection services) => services.AddSingletonJob<Job>(null, "Job");

    private static void AddSeed(IServiceCollection services) => services.AddSeedJob<Job>(null, "Job");

    private Task<Run> NextAsync() => _runs.Reader.ReadAsync().AsTask().WaitAsync(Patience);

    private async Task<IHost> StartNodeAsync(Action<IServiceCollection> add)
    {
        IHost node = Build(
            $"ClusterName=shop NodeId=1 Members:1={Address(1)} Transport:StopGrace=00:00:00.1",
            (services, section) =>
                add(services.AddSingleton(_runs).AddReplicationNode(section).AddKeyValueStore("orders").Services));
        await node.StartAsync();
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        return node;
    }

    private async Task<IHost> StartWorkerAsync(Action<IServiceCollection> add)
    {
        IHost worker = Build($"Endpoints={Address(1)}", (services, section) =>
            add(services.AddSingleton(_runs).AddReplicationClient(section).AddKeyValueStore("orders").Services));
        await worker.StartAsync();
        return worker;
    }

    private sealed record Run(IKeyValueStore Store, LockHandle Held, CancellationToken Canceled)
    {
        public TaskCompletionSource End { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Job(Channel<Run> runs, IKeyValueStore store) : ISingletonJob
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            Run run = new(store, held, cancellationToken);
            runs.Writer.TryWrite(run);
            return run.End.Task.WaitAsync(cancellationToken);
        }
    }
}
