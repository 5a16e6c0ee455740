using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Replication.Cluster.Nodes;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Runtime;

/// <summary>Starts, measures and stops the links of a host's groups.</summary>
internal sealed class HostLinks(HostParts parts, ILogger logger, Func<IEnumerable<HostedGroup>> groups)
    : IAsyncDisposable
{
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(10);
    private static readonly KeyValuePair<string, object?> Managed = new(MetricNames.LinkManaged, "true");

    private readonly CancellationTokenSource _stop = new();
    private readonly ProbeTurns _probes = new();

    public CancellationToken Stopping => _stop.Token;

    public Func<Roster> Roster { get; set; } = () => Cluster.Nodes.Roster.Empty;

    /// <summary>Gets the role and the lease that all groups share.</summary>
    public ClusterGuard Guard { get; } =
        new() { FindData = () => groups().Any(group => group.Links?.Replica.Head is { IsWritten: true }) };

    /// <inheritdoc cref="LinkEnvironment.FindCopyAsync"/>
    public Func<string, CancellationToken, Task<GeoStatus?>> FindCopyAsync { get; set; } =
        (_, _) => Task.FromResult<GeoStatus?>(null);

    /// <inheritdoc cref="LinkEnvironment.MayCopyStore"/>
    public Func<string, bool> MayCopyStore { get; set; } = _ => false;

    public LinkEnvironment NewEnvironment() =>
        new(parts.Options.ClusterId, parts.LinkTransport, Random.Shared.NextInt64(), logger)
        {
            ClusterNodes = () => groups().FirstOrDefault(each => each.Record.IsCatalog)?.Client.Status.Raft.Membership,
            EarlierNodes = () => parts.Directory.Members.Select(member => member.Address).Union(RemovedNodes()),
            Cluster = Guard,
            FindCopyAsync = (group, token) => FindCopyAsync(group, token),
            MayCopyStore = group => MayCopyStore(group),
            Limits = parts.Options.KeyValue,
            Sending = parts.Memory.LinkSending,
            Receiving = parts.Memory.LinkReceiving,
            Arriving = parts.Memory.LinkArriving,
            Probes = _probes,
            ClockDrift = parts.Options.ClockDriftMax,
            WriteTimeout = parts.Options.WriteTimeout,
            ReadTimeout = parts.Options.ReadTimeout,
        };

    public void Start()
    {
        parts.Metrics.Observe(
            MetricNames.LinkLag, "{revision}", "How far a standby was behind at the last contact.",
            () => Measure(link => link.Lag));
        parts.Metrics.Observe(
            MetricNames.LinkRpo, "s", "The standby has every write acknowledged this long ago.",
            () => Measure(link => link.Rpo?.TotalSeconds));
        parts.Metrics.Observe(MetricNames.LinkUp, null, "Leader: 1 while the other cluster is copying.", MeasureHealth);
        foreach (HostedGroup group in groups())
        {
            group.Links?.Published();
        }
    }

    /// <summary>Waits for the loops. Their groups have stopped, so none is waiting for a commit.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(groups().Select(group => group.Links?.Running ?? Task.CompletedTask))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // Alerts leave out a standby cluster's links by their tag, because they all fail together.
    private static KeyValuePair<string, object?>[] TagsOf(HostedGroup group, LinkStatus link) => link.IsManaged
        ? [new(MetricNames.GroupName, group.Name), new(MetricNames.LinkName, link.Name), Managed]
        : [new(MetricNames.GroupName, group.Name), new(MetricNames.LinkName, link.Name)];

    private IEnumerable<Uri> RemovedNodes() => Roster().NodesIn(NodeState.Removed)
        .Select(node => Uri.TryCreate(node.Member.Address, UriKind.Absolute, out Uri? address) ? address : null)
        .OfType<Uri>();

    // Only a leader runs a link, so only it knows of errors.
    private IEnumerable<Measurement<long>> MeasureHealth() =>
        from hosted in groups()
        where hosted.Client.Status.Raft.Role == RaftRole.Leader
        from link in (hosted.Links?.Status.Links ?? []).Where(link => !link.IsPaused).GroupBy(link => link.Name)
        select new Measurement<long>(
            link.All(peer => peer.Error is null && peer.SinceContact < MaxSilence) ? 1 : 0,
            TagsOf(hosted, link.First()));

    // An unknown value is left out, because any number could understate it. A link with two peers reports the worse.
    private IEnumerable<Measurement<T>> Measure<T>(Func<LinkStatus, T?> read)
        where T : struct =>
        from hosted in groups()
        from link in (hosted.Links?.Status.Links ?? []).GroupBy(link => link.Name)
        where link.All(peer => read(peer) is not null)
        select new Measurement<T>(link.Max(read)!.Value, TagsOf(hosted, link.First()));
}
