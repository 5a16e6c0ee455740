using System.Diagnostics;
using System.Text;
using Replication.Groups.Shell;

namespace Replication.Patterns.Queues;

/// <summary>One instance's work on one partition of a queue. It follows the waiting messages, serves those that are
/// due, and frees the claims of owners that have gone. While none is due, it only holds a watch.</summary>
internal sealed class QueuePartition(QueueRun run, IKeyValueStore store)
{
    private const int ClaimsPerPage = 64;

    private static readonly TimeSpan ExactSleep = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxSleep = TimeSpan.FromDays(30);

    private readonly PublishSignal _ownerGone = new();
    private long _seenTime;

    public QueueRun Run => run;

    public IKeyValueStore Store => store;

    public StoreClock Clock { get; } = StoreClock.Of(store);

    public DueWindow Window { get; } = new(run.Keys);

    /// <summary>Gets the signal of a change of <see cref="Window"/>.</summary>
    public PublishSignal Changed { get; } = new();

    /// <summary>Gets a log time that the store has reached.</summary>
    public long Now => Math.Max(Clock.Earliest, Volatile.Read(ref _seenTime));

    public Task RunAsync()
    {
        // The first sweep follows the start of the watch, so that no owner can leave unseen between them.
        Task sweeping = SweepWheneverAsync(_ownerGone.Next());
        return Task.WhenAll(sweeping, run.RepeatAsync(store, FollowAsync), run.RepeatAsync(store, ServeAsync));
    }

    /// <summary>Waits until a message is due. Returns false if a time is up first.</summary>
    public async ValueTask<bool> WaitForDueAsync(TimeSpan? limit, CancellationToken token)
    {
        for (long began = Stopwatch.GetTimestamp(); ;)
        {
            token.ThrowIfCancellationRequested();
            Task changed = Changed.Next();
            long? first = Window.FirstDue;
            if (first > Volatile.Read(ref _seenTime))
            {
                await Clock.RefreshAsync(store, run.Keys, token).ConfigureAwait(false);
            }

            double due = first - Now ?? double.MaxValue;
            double left = (limit - Stopwatch.GetElapsedTime(began))?.TotalMilliseconds ?? double.MaxValue;
            if (due <= 0 || left <= 0)
            {
                return due <= 0;
            }

            // A long sleep ends a little early, so that the clocks' drift does not make the message late.
            double sleep = Math.Min(due > ExactSleep.TotalMilliseconds ? due * 0.99 : due, left);
            await changed.WaitAsync(TimeSpan.FromMilliseconds(Math.Clamp(sleep, 1, MaxSleep.TotalMilliseconds)), token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task FollowAsync()
    {
        try
        {
            ChangeQuery query = new(run.Keys.Watched) { RequireLeader = true };
            query = query.ContinueAfter((await RefillAsync().ConfigureAwait(false))!.Value);
            _ownerGone.Raise();
            await foreach (ChangeBatch batch in store.WatchAsync(query, run.Stop).ConfigureAwait(false))
            {
                bool hasOwnerGone = Window.Apply(batch.Changes);
                Publish(batch.Position);
                if (hasOwnerGone)
                {
                    _ownerGone.Raise();
                }

                await RefillAsync().ConfigureAwait(false);
            }

            throw new ReplicationException("The watch has ended.");
        }
        finally
        {
            // The next history may have another clock.
            Window.Clear();
            Volatile.Write(ref _seenTime, 0);
        }
    }

    // Returns the position of its first read, if it needed any.
    private async ValueTask<StorePosition?> RefillAsync()
    {
        StorePosition? first = null;
        while (Window.NextRead is { } query)
        {
            KeyValuePage page =
                await store.ReadRangeAsync(query, ReadConsistency.Linearizable, run.Stop).ConfigureAwait(false);
            Window.Extend(page);
            Publish(page.Position);
            first ??= page.Position;
        }

        return first;
    }

    private void Publish(StorePosition seen)
    {
        Volatile.Write(ref _seenTime, Math.Max(_seenTime, seen.Timestamp.UnixMilliseconds));
        Changed.Raise();
    }

    private async Task ServeAsync()
    {
        while (await WaitForDueAsync(limit: null, run.Stop).ConfigureAwait(false))
        {
            await ClaimOwner.ServeAsync(this).ConfigureAwait(false);
        }
    }

    private async Task SweepWheneverAsync(Task next)
    {
        while (true)
        {
            await next.WaitAsync(run.Stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            next = _ownerGone.Next();
            if (run.Stop.IsCancellationRequested || !await run.RepeatAsync(store, SweepAsync).ConfigureAwait(false))
            {
                return;
            }
        }
    }

    private async Task SweepAsync()
    {
        Backoff rivals = new();
        RangeQuery? query = new(run.Keys.RangeOf(QueueKeyKind.Claim)) { Limit = ClaimsPerPage };
        while (query is not null)
        {
            KeyValuePage page =
                await store.ReadRangeAsync(query, ReadConsistency.Linearizable, run.Stop).ConfigureAwait(false);
            Settlement[][] orphans = await Task.WhenAll(page.Items.GroupBy(OwnerOf).Select(FindOrphansAsync))
                .ConfigureAwait(false);
            if (await Settlement.TryCommitAsync(this, [.. orphans.SelectMany(some => some)], isContended: true)
                .ConfigureAwait(false))
            {
                query = page.HasMore ? query.ContinueAfter(page.Items[^1].Key) : null;
            }
            else
            {
                await rivals.DelayAsync(run.Stop).ConfigureAwait(false);
            }
        }

        static string OwnerOf(KeyValueItem claim) => Encoding.UTF8.GetString(claim.Value.Span).Split('/')[0];
    }

    // An owner's key precedes its claims, and never comes back.
    private async Task<Settlement[]> FindOrphansAsync(IGrouping<string, KeyValueItem> claims)
    {
        byte[] owner = run.Keys.Owner(QueueKeys.IdIn(store.Name, claims.Key));
        if ((await store.GetAsync(owner, ReadConsistency.Linearizable, run.Stop).ConfigureAwait(false)).Found)
        {
            return [];
        }

        await Clock.RefreshAsync(store, run.Keys, run.Stop).ConfigureAwait(false);
        return [.. (await Task.WhenAll(claims.Select(FreeAsync)).ConfigureAwait(false)).OfType<Settlement>()];

        async Task<Settlement?> FreeAsync(KeyValueItem marker)
        {
            if (QueueKeys.Parse(marker.Key.Span) is not { Id: var id })
            {
                return null;
            }

            KeyValueReadResult read = await store
                .GetAsync(run.Keys.Message(id), ReadConsistency.Linearizable, run.Stop).ConfigureAwait(false);
            MessageClaim claim = new(run.Keys, store.Name, id, marker.Value);

            // The message may be what kills its handlers' processes, so the attempt counts.
            Settlement settlement = !read.Found ? Settlement.Complete(this, claim)
                : StoredMessage.TryDecode(read.Value) is not { } message ? Settlement.Unreadable(this, claim)
                : ImportedMessages.IsOwner(claims.Key) ? Settlement.Release(this, claim, message.Due)
                : Settlement.Fail(this, claim, message, new ReplicationException(
                    "The instance that had the message stopped or lost contact before it finished."));

            // An import gives all its claims the same value.
            return settlement with
            {
                Guard = TxnCondition.ModRevision(marker.Key, TxnComparison.Equal, marker.ModRevision),
            };
        }
    }
}
