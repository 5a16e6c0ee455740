using Replication.Geo;

namespace Replication.Grpc.Following;

/// <summary>Polls both clusters for their roles in one group, from the first call on. Thread-safe.</summary>
/// <remarks>An isolated old primary keeps accepting writes, so waiting for a refusal would not be enough.</remarks>
internal sealed class PrimaryTracker : IPrimaryTracker, IDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly string _group;
    private readonly ReplicationClientOptions _options;
    private readonly Cluster[] _clusters;
    private readonly ITimer _timer;
    private long? _startedAt;
    private volatile Primary? _primary;
    private volatile bool _isDisposed;

    public PrimaryTracker(
        string group, IEnumerable<ReplicationClient> clients, ReplicationClientOptions options, TimeProvider time)
    {
        (_group, _options, Time) = (group, options, time);
        _clusters = [.. clients.Select(client => new Cluster(client.Links(group), new(time)))];
        _timer = time.CreateTimer(_ => Poll(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public TimeProvider Time { get; }

    public TimeSpan CallTimeout => _options.CallTimeout;

    public Primary? Current => _primary;

    public bool IsDisposed => _isDisposed;

    public bool HasTime(long start) => !_isDisposed && Time.GetElapsedTime(start) < CallTimeout;

    public async ValueTask<Primary> FindAsync(long start, CancellationToken token)
    {
        Primary? primary;
        while ((primary = _primary) is null)
        {
            if (!HasTime(start))
            {
                throw NoPrimary();
            }

            await RefreshAsync(token).ConfigureAwait(false);
            if (_clusters is [{ Failure: { } refusal }, var other] && IsRefusal(refusal) && IsRefusal(other.Failure))
            {
                throw refusal is GroupNotFoundException missing
                    ? new GroupNotFoundException(missing.Group, missing.Message)
                    : new ArgumentException(refusal.Message);
            }

            if (_clusters is [{ Failure: AccessDeniedException denial }, { Failure: AccessDeniedException }])
            {
                throw new AccessDeniedException(denial.Message) { IsUnauthenticated = denial.IsUnauthenticated };
            }
        }

        return primary;
    }

    /// <summary>Polls ahead of schedule, and pauses before the caller's next attempt.</summary>
    public Task RefreshAsync(CancellationToken token)
    {
        Poll();
        return Task.Delay(RetryDelay, Time, token);
    }

    /// <summary>Stops polling. Polls under way end with their clients.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        _timer.Dispose();
    }

    private static bool IsRefusal(Exception? failure) => failure is GroupNotFoundException or ArgumentException;

    private void Poll()
    {
        lock (_lock)
        {
            if (_startedAt is null)
            {
                _startedAt = Time.GetTimestamp();
                _timer.Change(PollInterval, PollInterval);
            }

            foreach (Cluster cluster in _clusters)
            {
                if (cluster.Poll.IsCompleted && !cluster.Responded.IsWithin(RetryDelay / 2))
                {
                    cluster.Poll = Task.Run(() => PollAsync(cluster));
                }
            }
        }
    }

    private async Task PollAsync(Cluster cluster)
    {
        try
        {
            GeoStatus status = await cluster.Links.GetStatusAsync().ConfigureAwait(false);
            lock (_lock)
            {
                // A node that lags must not take the client back to an earlier primary.
                cluster.Status = status.Epoch < cluster.Status?.Epoch ? cluster.Status : status;
                cluster.Failure = null;
                cluster.Responded.Record();
                Update();
            }
        }
        catch (Exception e) when (e is ReplicationException or ArgumentException or ObjectDisposedException)
        {
            cluster.Failure = e;
        }
    }

    private void Update()
    {
        // The slower cluster may have the higher epoch.
        TimeSpan waited = Time.GetElapsedTime(_startedAt!.Value);
        if (_clusters.Any(cluster => cluster is { Status: null, Failure: null })
            && waited < _options.ConnectTimeout * 2 && waited < _options.CallTimeout / 2)
        {
            return;
        }

        Primary? old = _primary;
        int? index = Primary.Choose(_clusters[0].Status, _clusters[1].Status, old?.Index);

        // The cluster that does not respond, or that is a standby of the name, may have the real data.
        if (index is int chosen && index != old?.Index && Primary.IsUnused(_clusters[chosen].Status!)
            && _clusters[1 - chosen] is { Status: not { Links.Count: 0 } } other && !IsRefusal(other.Failure))
        {
            index = null;
        }

        if (index != old?.Index || (old is not null && old.Epoch != _clusters[old.Index].Status!.Epoch))
        {
            _primary = index is int i && _clusters[i].Status is { } status
                ? new(i, status.ClusterId, status.Epoch, Time)
                : null;

            // Canceling a write makes it indeterminate, so a cluster that still responds gets time to finish.
            TimeSpan grace = _options.AttemptTimeout + PollInterval;
            old?.Retire(_clusters[old.Index].Responded.IsWithin(grace) ? grace : TimeSpan.Zero);
        }
    }

    private ReplicationException NoPrimary()
    {
        string message = $"No single primary of '{_group}' is known. First cluster: {_clusters[0].Describe()}. "
            + $"Second cluster: {_clusters[1].Describe()}. Check that they are linked, or fail over to one.";
        return _isDisposed ? new QuorumUnavailableException("The client is closed.", RejectReason.NoQuorum, default)
            : _clusters.Any(cluster => cluster.Status is not null) ? new NotPrimaryException(message, [])
            : new QuorumUnavailableException(message, RejectReason.NoQuorum, default);
    }

    private sealed record Cluster(GroupLinks Links, LastEvent Responded)
    {
        public Task Poll { get; set; } = Task.CompletedTask;

        public GeoStatus? Status { get; set; }

        public Exception? Failure { get; set; }

        public string Describe() => Failure?.Message.TrimEnd('.')
            ?? (Status is { } status ? $"{status.Role} in epoch {status.Epoch}" : "no response");
    }
}
