using System.Collections.Immutable;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Replication.Aspire.Hosting;

/// <summary>Founds a cluster, and derives its state and health from those of its nodes.</summary>
internal sealed partial class ClusterMonitor(ReplicationResource cluster) : IHealthCheck, IAsyncDisposable
{
    /// <summary>The text of the link that the cluster takes over from its first running node.</summary>
    public const string DashboardText = "Dashboard";

    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    // Aspire calls a process running long before it listens.
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);

    private readonly CancellationTokenSource _stop = new();
    private readonly TemporaryData _temporary = new();
    private volatile ImmutableDictionary<IResource, CustomResourceSnapshot> _nodes =
        ImmutableDictionary<IResource, CustomResourceSnapshot>.Empty;

    private volatile string? _refusal;
    private Task _running = Task.CompletedTask;

    public string DataDirectory => cluster.DataDirectory ?? _temporary.Path;

    public void Start(InitializeResourceEvent start) => _running = Task.WhenAll(WatchAsync(start), FoundAsync(start));

    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default) => Task.FromResult(Health());

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _temporary.DeleteAsync(_nodes.Values).ConfigureAwait(false);
    }

    [LoggerMessage(1, LogLevel.Information, "Founded the cluster in '{Directory}'.")]
    private static partial void LogFounded(ILogger logger, string directory);

    [LoggerMessage(2, LogLevel.Warning, "The cluster was not founded. {Reason}")]
    private static partial void LogRefused(ILogger logger, string reason);

    [LoggerMessage(3, LogLevel.Error, "A handler of the cluster's connection string failed.")]
    private static partial void LogSubscriberFailed(ILogger logger, Exception error);

    private static bool IsRunning(CustomResourceSnapshot? node) => node?.State?.Text == KnownResourceStates.Running;

    private static bool IsHealthy(CustomResourceSnapshot? node) => node?.HealthStatus == HealthStatus.Healthy;

    private CustomResourceSnapshot?[] Nodes() => [.. cluster.Nodes.Select(_nodes.GetValueOrDefault)];

    private HealthCheckResult Health()
    {
        int healthy = Nodes().Count(IsHealthy);
        string text = $"{healthy} of {cluster.Nodes.Count} nodes are healthy.";
        return healthy > cluster.Nodes.Count / 2
            ? HealthCheckResult.Healthy(text)
            : HealthCheckResult.Unhealthy(
                $"{text} {_refusal ?? "A new cluster needs all of its nodes, and an existing one a majority."}");
    }

    private async Task WatchAsync(InitializeResourceEvent start)
    {
        bool isAnnounced = false;
        await foreach (ResourceEvent change in start.Notifications.WatchAsync(_stop.Token).ConfigureAwait(false))
        {
            if (!cluster.Nodes.Contains(change.Resource))
            {
                continue;
            }

            _nodes = _nodes.SetItem(change.Resource, change.Snapshot);
            CustomResourceSnapshot?[] nodes = Nodes();
            CustomResourceSnapshot? first = Array.Find(nodes, IsRunning);
            if (first is not null && !isAnnounced)
            {
                isAnnounced = true;
                await AnnounceAsync(start).ConfigureAwait(false);
            }

            // A terminal state fails a wait for the cluster. Every update also makes Aspire check the health again.
            bool hasEnded = nodes.All(node => KnownResourceStates.TerminalStates.Contains(node?.State?.Text));
            await start.Notifications.PublishUpdateAsync(cluster, snapshot => snapshot with
            {
                State = first is not null ? KnownResourceStates.Running
                    : hasEnded ? KnownResourceStates.Exited
                    : KnownResourceStates.Starting,
                StartTimeStamp = snapshot.StartTimeStamp ?? first?.StartTimeStamp,
                Urls = [.. first?.Urls.Where(url => url.DisplayProperties.DisplayName == DashboardText) ?? []],
            }).ConfigureAwait(false);
        }
    }

    // Aspire raises this event only for the resources that it starts. A subscriber's error must not end the watch.
    private async Task AnnounceAsync(InitializeResourceEvent start)
    {
        try
        {
            await start.Eventing.PublishAsync(new ConnectionStringAvailableEvent(cluster, start.Services), _stop.Token)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (!_stop.IsCancellationRequested)
        {
            LogSubscriberFailed(start.Logger, e);
        }
    }

    // The bootstrap changes nothing once any node has run, so it cannot overwrite kept data.
    private async Task FoundAsync(InitializeResourceEvent start)
    {
        while (Health().Status != HealthStatus.Healthy)
        {
            if (Nodes().All(IsRunning) && await TryBootstrapAsync(start.Logger).ConfigureAwait(false))
            {
                break;
            }

            await Task.Delay(RetryPause, _stop.Token).ConfigureAwait(false);
        }

        _refusal = null;
    }

    private async Task<bool> TryBootstrapAsync(ILogger logger)
    {
        // The members' stored addresses may be those of an earlier run.
        ReplicationClientOptions options = new() { DiscoverMembers = false, CallTimeout = StartTimeout };
        foreach (IResourceWithEndpoints node in cluster.Nodes)
        {
            options.Endpoints.Add(NodeSettings.AllocatedAddressOf(node));
        }

        using ReplicationClient client = new(options);
        try
        {
            if (await client.BootstrapAsync(_stop.Token).ConfigureAwait(false))
            {
                string directory = DataDirectory;
                LogFounded(logger, directory);
            }

            return true;
        }
        catch (ReplicationException e)
        {
            if (e.Message != _refusal)
            {
                LogRefused(logger, e.Message);
            }

            _refusal = e.Message;
            return false;
        }
    }
}
