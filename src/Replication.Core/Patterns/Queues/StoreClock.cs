using System.Runtime.CompilerServices;

namespace Replication.Patterns.Queues;

/// <summary>Bounds the log time of one partition, in Unix milliseconds. Thread-safe.</summary>
/// <remarks>A commit gets its log time between the request and the response. From there the bounds advance with the
/// monotonic clock, so the wall clocks of senders and handlers decide nothing.</remarks>
internal sealed class StoreClock(TimeProvider time)
{
    // Twice what NTP may slew a clock.
    private const double Drift = 0.001;

    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxWallStep = TimeSpan.FromMilliseconds(100);
    private static readonly ConditionalWeakTable<IKeyValueStore, StoreClock> Clocks = [];

    private volatile Sample? _sample;

    /// <summary>Gets whether the bounds are recent. A suspended machine's monotonic clock may have stood still, which
    /// only its wall clock shows.</summary>
    public bool IsFresh => _sample is { } sample && time.GetElapsedTime(sample.ReceivedAt) is var age
        && age < Lifetime && (time.GetUtcNow() - sample.Wall - age).Duration() < MaxWallStep;

    /// <summary>Gets a time that the store has reached; 0 before the first commit.</summary>
    public long Earliest => _sample is { } sample ? EarliestOf(sample) : 0;

    /// <summary>Gets a time that the store has not reached yet. Valid while <see cref="IsFresh"/>.</summary>
    public long Latest => LatestOf(_sample!);

    public static StoreClock Of(IKeyValueStore partition) =>
        Clocks.GetValue(partition.Traits.Root ?? partition, _ => new(TimeProvider.System));

    /// <summary>Gets the time of a message. One without a delay must not wait for the uncertainty.</summary>
    public long DueAfter(TimeSpan delay) =>
        delay == TimeSpan.Zero ? Earliest : Latest + (long)Math.Ceiling(delay.TotalMilliseconds);

    /// <summary>Gets the moment to pass to <see cref="Observe"/>. Call it before the commit is sent.</summary>
    public long Start() => time.GetTimestamp();

    /// <summary>Takes the time of a commit, unless an earlier one gives closer bounds that agree with it.</summary>
    public void Observe(StorePosition committed, long sentAt)
    {
        Sample next = new(committed.Timestamp.UnixMilliseconds, sentAt, time.GetTimestamp(), time.GetUtcNow());
        if (_sample is not { } last || !IsFresh || EarliestOf(next) > LatestOf(last)
            || LatestOf(next) - EarliestOf(next) <= LatestOf(last) - EarliestOf(last)
            || LatestOf(next) < EarliestOf(last))
        {
            _sample = next;
        }
    }

    /// <summary>Commits a transaction, and takes its time.</summary>
    /// <exception cref="WriteFailedException">It was rejected, or its outcome is unknown.</exception>
    public async ValueTask<TransactionResult> CommitAsync(
        IKeyValueStore partition, KeyValueTransaction transaction, CancellationToken token)
    {
        long sentAt = Start();
        TransactionResult result =
            (await partition.TryCommitAsync(transaction, default, token).ConfigureAwait(false)).EnsureCommitted();
        Observe(result.Position, sentAt);
        return result;
    }

    /// <summary>Makes the bounds fresh, if need be with a commit that changes nothing and needs no right to read.
    /// </summary>
    public async ValueTask RefreshAsync(IKeyValueStore partition, QueueKeys keys, CancellationToken token)
    {
        if (IsFresh)
        {
            return;
        }

        var nothing = TxnOperation.Delete(keys.Owner(QueueKeys.IdIn(partition.Name, "clock")));
        try
        {
            await CommitAsync(partition.Traits.Root ?? partition, new KeyValueTransaction().Then(nothing), token)
                .ConfigureAwait(false);
        }
        catch (WriteFailedException error) when (error.Outcome == WriteOutcome.Indeterminate)
        {
            // The caller's own write was not even sent.
            throw new WriteFailedException(WriteOutcome.Rejected, RejectReason.NoQuorum);
        }
    }

    private long EarliestOf(Sample sample) =>
        sample.LogTime + (long)(time.GetElapsedTime(sample.ReceivedAt).TotalMilliseconds * (1 - Drift));

    // The log time was rounded down.
    private long LatestOf(Sample sample) =>
        sample.LogTime + 1 + (long)Math.Ceiling(time.GetElapsedTime(sample.SentAt).TotalMilliseconds * (1 + Drift));

    private sealed record Sample(long LogTime, long SentAt, long ReceivedAt, DateTimeOffset Wall);
}
