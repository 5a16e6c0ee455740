using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Geo;

namespace Replication.AspNetCore.Tests.Standby;

/// <summary>Runs one web service in two regions of one node each, with the same settings for a standby.</summary>
public abstract class Regions : Applications
{
    protected const string East = "east";
    protected const string West = "west";

    private readonly ConcurrentQueue<WebApplication> _webs = [];

    /// <summary>Gets what the jobs and consumers of both regions have done.</summary>
    protected ConcurrentQueue<string> Seen { get; } = [];

    /// <summary>Gets or sets what the program registers besides the store "orders" and the log "events".</summary>
    protected Action<ReplicationNodeBuilder> Program { get; set; } = _ => { };

    protected Action<WebApplication> Routes { get; set; } = _ => { };

    protected Action<ReplicationNodeOptions> Options { get; set; } = _ => { };

    protected Func<string, ReplicationClientOptions> OperatorOptions { get; set; } = _ => new();

    protected string Scheme { get; set; } = "http";

    public override async ValueTask DisposeAsync()
    {
        await StopAsync([.. _webs]);
        await base.DisposeAsync();
    }

    protected static StandbyCluster StandbyOf(IHost app) => Node(app).Host.Standby;

    protected static T Get<T>(IHost app, string? key = null)
        where T : notnull => app.Services.GetRequiredKeyedService<T>(key);

    protected static Task CopiedAsync(IHost standby, params string[] groups) => ForAsync(
        async () => (await StandbyOf(standby).GetStatusAsync()) is { Role: GeoRole.Standby } status
            ? string.Join(' ', status.Groups.Select(group => $"{group.Name}={group.State}{group.Problem}")
                .Concat(groups.Except(status.Groups.Select(group => group.Name)).Select(name => $"{name}=Missing"))
                .Where(text => !text.EndsWith("=Copied") && !text.Contains("=Excluded")))
            : "It is no standby.",
        problems => problems == "");

    protected Task SeenAsync(string what) => UntilAsync(() => Seen.Contains(what), () => string.Join(", ", Seen), what);

    protected Uri AddressOf(string region) => Address(region == East ? 1 : 2, Scheme);

    protected async Task<(WebApplication East, WebApplication West)> StartBothAsync()
    {
        WebApplication[] both = await Task.WhenAll(StartRegionAsync(East), StartRegionAsync(West));
        await ReadyAsync(both);
        await CopiedAsync(both[1], "orders", "events");
        return (both[0], both[1]);
    }

    protected async Task<WebApplication> StartRegionAsync(string region)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = Root.Path });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddCommandLine(
        [
            $"Node:ClusterName={region}", "Node:NodeId=1", $"Node:DataDirectory={region}",
            $"Node:Members:1={AddressOf(region)}", "Node:Transport:StopGrace=00:00:00.1",
            $"Node:Host:Standby:Clusters:{East}={AddressOf(East)}",
            $"Node:Host:Standby:Clusters:{West}={AddressOf(West)}", $"Node:Host:Standby:Primary={East}",
        ]);
        builder.AddKeyValueConfiguration("config/", "orders");
        LoggedEvents log = new();
        builder.Logging.AddProvider(log);
        builder.Services.AddSingleton(log).AddSingleton(new Region(region, Seen)).AddRouting();
        Program(builder.Services.AddReplicationNode(builder.Configuration.GetSection("Node"), Options)
            .AddKeyValueStore("orders").AddReplicatedLog("events"));
        WebApplication app = builder.Build();
        _webs.Enqueue(app);
        Routes(app);
        await app.StartAsync();
        if (!Node(app).IsStarted)
        {
            ReplicationClientOptions options = OperatorOptions(region);
            options.Endpoints.Add(AddressOf(region));
            options.CallTimeout = Patience;
            using ReplicationClient client = new(options);
            await client.BootstrapAsync();
        }

        await Node(app).WaitForStartAsync().WaitAsync(Patience);
        return app;
    }

    protected sealed record Order(string Id);

    protected sealed record Region(string Name, ConcurrentQueue<string> Seen)
    {
        public void Note(string what) => Seen.Enqueue($"{Name} {what}");
    }

    protected sealed class Mailer(Region region) : ILogHandler
    {
        public ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
        {
            region.Note($"mailed {record.ReadJson<Order>()!.Id}");
            return default;
        }
    }

    protected sealed class Seeder(Region region) : ISingletonJob
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            region.Note("seeds");
            return Task.CompletedTask;
        }
    }

    protected sealed class Reporter(Region region, [FromKeyedServices("orders")] IKeyValueStore store) : ISingletonJob
    {
        public async Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            region.Note("reports");
            await Task.Delay(Timeout.Infinite, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // Only a job that stops before the drain can do this.
            KeyValueTransaction save = new KeyValueTransaction().If(held.Guard).Then(TxnOperation.Put("saved", "1"));
            region.Note($"saved {(await store.CommitAsync(save, default, CancellationToken.None)).Succeeded}");
        }
    }
}
