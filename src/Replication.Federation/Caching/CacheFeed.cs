namespace Replication.Federation.Caching;

/// <summary>One copy of a range: lists it, then watches and samples each partition until the copy is unusable.
/// </summary>
/// <param name="partitions">The partitions that can have keys of the range.</param>
/// <param name="range">The keys.</param>
/// <param name="time">The clock.</param>
/// <param name="check">Throws if a state must not be kept.</param>
/// <param name="report">Receives each failure that the copy survives, and null after each sample.</param>
internal sealed class CacheFeed(
    IReadOnlyList<IKeyValueHistory> partitions, KeyRange range, TimeProvider time, Action<CacheState> check,
    Action<Exception?> report)
{
    // How often the store is sampled, and how often the watch of a quiet range reports its position.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(10);
    private static readonly RetrySchedule Retries = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(4));

    // Unlike a linearizable read, this also works on a standby.
    private static readonly ReadConsistency SampleLevel = ReadConsistency.BoundedStaleness(Interval / 2);

    private readonly Lock _lock = new();
    private readonly long _origin = time.GetTimestamp();
    private readonly Freshness[] _freshness = new Freshness[partitions.Count];
    private volatile CacheState _state = CacheState.Empty;

    public CacheState State => _state;

    private TimeSpan Now => time.GetElapsedTime(_origin);

    /// <summary>Gets the staleness bound of a state; null if there is no proof.</summary>
    public TimeSpan? StalenessOf(CacheState state) => Now - state.CurrentAt;

    public async Task ListAsync(CancellationToken stop)
    {
        foreach ((int index, IKeyValueHistory partition) in partitions.Index())
        {
            await foreach (KeyValuePage page in
                partition.EnumeratePagesAsync(new(range), ReadConsistency.ConsistentPrefix, stop).ConfigureAwait(false))
            {
                _freshness[index] = page.Position.HistoryId != 0
                    ? new(page.Position)
                    : throw new ReplicationException("The store has no revisions to watch yet.");
                CacheState next = _state.Apply(page.Items.Select(item => (item, false)));
                check(next);
                _state = next with { IsFiltered = next.IsFiltered || page.IsFiltered };
            }
        }

        Publish(_state);
    }

    /// <summary>Ends only by throwing.</summary>
    public async Task FollowAsync(CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] loops = [.. Enumerable.Range(0, partitions.Count)
            .SelectMany(index => new[] { WatchAsync(index, stop.Token), SampleAsync(index, stop.Token) })];
        Task first = await Task.WhenAny(loops).ConfigureAwait(false);
        await stop.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
    }

    private static bool EndsCopy(Exception error) => error
        is AccessDeniedException or ArgumentException or GroupNotFoundException
            or KeyValueStoreException { IsSafeToRetry: false };

    private async Task WatchAsync(int index, CancellationToken stop)
    {
        ChangeQuery query = new(range) { ProgressInterval = Interval, RequireLeader = true };
        for (long retry = 0; ; retry++)
        {
            // A connection that drops silently, or a node that is cut off, must not keep the watch.
            using (CancellationTokenSource silence = new(MaxSilence, time))
            using (stop.Register(silence.Cancel))
            {
                try
                {
                    check(_state);
                    await foreach (ChangeBatch batch in partitions[index]
                        .WatchAsync(query.ContinueAfter(_freshness[index].Position), silence.Token)
                        .ConfigureAwait(false))
                    {
                        Apply(index, batch);
                        silence.CancelAfter(MaxSilence);
                        retry = 0;
                    }
                }
                catch (Exception error) when (!EndsCopy(error))
                {
                    Report(error, stop);
                }
            }

            await Task.Delay(Retries.DelayOf(retry), time, stop).ConfigureAwait(false);
        }
    }

    private async Task SampleAsync(int index, CancellationToken stop)
    {
        // Reading the range itself needs no further right, and every partition accepts it.
        RangeQuery query = new(range) { Limit = 1, KeysOnly = true };
        while (true)
        {
            using (CancellationTokenSource silence = new(MaxSilence, time))
            using (stop.Register(silence.Cancel))
            {
                try
                {
                    TimeSpan sentAt = Now;
                    KeyValuePage page = await partitions[index].ReadRangeAsync(query, SampleLevel, silence.Token)
                        .ConfigureAwait(false);
                    lock (_lock)
                    {
                        _freshness[index].Sampled(page.Position, sentAt - (page.Staleness ?? SampleLevel.MaxStaleness));
                        Publish(_state);
                    }

                    report(null);
                }
                catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
                {
                    // Merged keys have no primary, so their staleness stays unknown.
                    await Task.Delay(MaxSilence, time, stop).ConfigureAwait(false);
                }
                catch (Exception error)
                {
                    Report(error, stop);
                }
            }

            await Task.Delay(Interval, time, stop).ConfigureAwait(false);
        }
    }

    private void Report(Exception error, CancellationToken stop)
    {
        stop.ThrowIfCancellationRequested();
        report(error is OperationCanceledException
            ? new ReplicationException($"The store did not respond for {MaxSilence.TotalSeconds} s.")
            : error);
    }

    private void Apply(int index, ChangeBatch batch)
    {
        lock (_lock)
        {
            CacheState next = _state.Apply(batch.Changes.Select(change => (change.Item, change.IsDelete)));
            check(next);
            _freshness[index].Applied(batch.Position);
            Publish(next);
        }
    }

    private void Publish(CacheState state) => _state = state with
    {
        Position = _freshness is [var only] ? only.Position : default,
        CurrentAt = _freshness.All(each => each.CurrentAt is not null) ? _freshness.Min(each => each.CurrentAt) : null,
    };
}
