using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Grpc;
using Replication.Grpc.Dashboard;
using Replication.Hosting;
using Replication.Lifetime;
using Replication.Log.Producing.Shell;
using Replication.Primitives;
using Replication.Standby;

namespace Replication;

/// <summary>The node that <c>AddReplicationNode</c> runs. It can be injected before it starts. Thread-safe.</summary>
public sealed class ReplicationNode
{
    internal const string NotStarted = "The replication node has not started. It starts with the application; an "
        + "empty node then waits for 'replication bootstrap', 'node add' or 'node replace', and an upgraded one "
        + "converts its data directory.";

    private readonly TaskCompletionSource<ReplicaHost> _host = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly LeadershipWatch _leadership = new(TimeProvider.System);
    private GrpcTransport? _transport;

    internal ReplicationNode(ReplicaHostOptions options, ILoggerFactory? loggers)
    {
        (Options, Producers) = (options, new(loggers?.CreateLogger("Replication") ?? NullLogger.Instance));
        Route = options.Standby.ForwardToPrimary ? new(this, options.WriteTimeout) : null;
    }

    /// <summary>Gets whether the node has started. An empty node starts when it is bootstrapped or added.</summary>
    public bool IsStarted => _host.Task.IsCompletedSuccessfully;

    /// <summary>Gets the host, for status, membership changes and state machines.</summary>
    /// <exception cref="InvalidOperationException">The node has not started.</exception>
    public ReplicaHost Host => IsStarted ? _host.Task.Result : throw new InvalidOperationException(NotStarted, Fault);

    /// <summary>Gets the error that stopped the node, or null.</summary>
    public Exception? Fault => IsStarted ? Host.Fault : _host.Task.Exception?.InnerException;

    internal ReplicaHostOptions Options { get; }

    /// <summary>Gets where the injected handles send writes; null if they never leave this cluster.</summary>
    internal PrimaryRoute? Route { get; }

    /// <summary>Gets the producers of the injected logs, which may accept records before there is a host.</summary>
    internal ProducerSet Producers { get; }

    /// <summary>Gets, for each declared store or log with partitions, a task that ends when it exists.</summary>
    internal ConcurrentDictionary<string, Task> Creations { get; } = new(StringComparer.Ordinal);

    /// <summary>Gets or sets how long a conversion of the data directory delays the application's start.</summary>
    internal TimeSpan ConversionWait { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Gets whether the cluster's role and lease allow writes. It says nothing about quorums.</summary>
    internal bool AcceptsWrites => IsStarted && Host.StandbyAgent.AcceptsWrites;

    /// <summary>Gets the cluster's role; null while it has neither a standby nor a primary.</summary>
    internal ClusterRole? Role => IsStarted ? Host.StandbyAgent.Role : null;

    /// <summary>Waits until the node has started. Its groups may not have leaders yet.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The host.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled, or the application stopped.</exception>
    public Task<ReplicaHost> WaitForStartAsync(CancellationToken cancellationToken = default) =>
        _host.Task.WaitAsync(cancellationToken);

    /// <summary>Gets a token that is cancelled when this node stops leading a group, fails or stops.</summary>
    /// <param name="group">The name of a store, log or state machine.</param>
    /// <returns>The token. It is already cancelled if this node is not the leader.</returns>
    /// <exception cref="GroupNotFoundException">The started node has no such group.</exception>
    /// <remarks>This is not a lock: a paused or partitioned node learns late that another one leads.</remarks>
    public CancellationToken GetLeadershipToken(string group)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        return IsStarted ? _leadership.GetToken(Host, group) : new CancellationToken(canceled: true);
    }

    /// <summary>Waits until this node leads a group.</summary>
    /// <param name="group">The name of a store, log or state machine.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The token of <see cref="GetLeadershipToken"/>.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled, or the application stopped.</exception>
    public async Task<CancellationToken> WaitForLeadershipAsync(
        string group, CancellationToken cancellationToken = default)
    {
        while (!_leadership.IsStopped)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (GetLeadershipToken(group) is { IsCancellationRequested: false } token)
            {
                return token;
            }

            await Task.Delay(LeadershipWatch.Interval, cancellationToken).ConfigureAwait(false);
        }

        throw new OperationCanceledException("The application is stopping.");
    }

    /// <summary>Gets the host for a call on a store or log, with a bounded wait for its start.</summary>
    internal async ValueTask<ReplicaHost> GetHostAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await _host.Task.WaitAsync(Options.ReadTimeout, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw new QuorumUnavailableException(NotStarted, RejectReason.NoQuorum, leader: default);
        }
    }

    /// <summary>Tells whether both clusters write a group: it is excluded, or has an active-active link.</summary>
    internal bool IsExcluded(string group) => Role is { } role
        && (role.Excluded.Contains(PartitionName.StoreOf(group))
            || Host.FindGroup(group)?.Store is { MergesKeys: true });

    /// <inheritdoc cref="GrpcTransport.Connect"/>
    internal ReplicationClient Connect(ClusterAddress cluster, TimeSpan callTimeout) =>
        _transport!.Connect(cluster, callTimeout);

    internal Task<bool> IsReadyAsync() =>
        _leadership.IsStopped ? Task.FromResult(false) : _transport!.Services.IsReadyAsync();

    /// <summary>Records events for the dashboard from the start of the node, not from the first visit.</summary>
    internal void EnableDashboard() => _ = _host.Task.ContinueWith(
        _ => OpenDashboard(), CancellationToken.None, TaskContinuationOptions.OnlyOnRanToCompletion,
        TaskScheduler.Default);

    internal DashboardFeed? OpenDashboard() => _transport?.Services.OpenDashboard([]);

    internal void SetStarted(ReplicaHost host, GrpcTransport transport)
    {
        _transport = transport;
        _host.TrySetResult(host);
    }

    internal void SetFailed(Exception error) => _host.TrySetException(error);

    internal void BeginStop()
    {
        _leadership.Stop();
        _host.TrySetCanceled();
    }
}
