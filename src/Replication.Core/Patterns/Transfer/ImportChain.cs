using System.Diagnostics;
using System.Runtime.CompilerServices;
using Replication.Log.Producing;
using Replication.Log.Producing.Shell;

namespace Replication.Patterns.Transfer;

/// <summary>Sends the batches of a log import several at a time, each on the assumption that the one before lands at
/// its expected position. They are chained, because a condition could also hold without the previous batch.</summary>
internal static class ImportChain
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Lists the batches as they commit. It retries nothing, and ends at the first that does not.</summary>
    public static async IAsyncEnumerable<(long Position, int Count)> SendAsync(
        IReplicatedLog log, IEnumerable<(LogMessage[] Records, LogAppendCondition Condition)> batches,
        [EnumeratorCancellation] CancellationToken stop)
    {
        if (await TryAsync(log.OpenSessionAsync(SessionTimeout, stop)).ConfigureAwait(false) is not { } session)
        {
            yield break;
        }

        Queue<Sent> inFlight = [];
        SendWindow window = new();
        Stopwatch clock = Stopwatch.StartNew();
        using var next = batches.GetEnumerator();
        try
        {
            // The first result tells whether the log enforces chains.
            for ((long oldest, int limit) = (1, 1); ; oldest++)
            {
                while (inFlight.Count < limit && window.RoomBeside(BytesInFlight()) > 0 && next.MoveNext())
                {
                    (LogMessage[] records, LogAppendCondition condition) = next.Current;
                    RequestId request = new(session.Id, oldest + inFlight.Count, AcknowledgedBelow: oldest);
                    EarlyAttempt attempt = new(log, records, condition with { IsChained = true }, request);
                    inFlight.Enqueue(new(attempt, records.Length, records.Sum(PendingBatch.SizeOf), clock.Elapsed));
                }

                if (!inFlight.TryPeek(out Sent? first) || await first.Attempt.Result.WaitAsync(stop)
                    .ConfigureAwait(false) is not { Outcome: WriteOutcome.Committed } result)
                {
                    break;
                }

                limit = result.IsChained ? SendWindow.MaxBatches : 1;
                window.OnCommitted(first.Bytes, BytesInFlight(), first.At, clock.Elapsed);
                await inFlight.Dequeue().Attempt.DisposeAsync().ConfigureAwait(false);
                yield return (result.Position, first.Count);
            }
        }
        finally
        {
            foreach (Sent sent in inFlight)
            {
                await sent.Attempt.DisposeAsync().ConfigureAwait(false);
            }
        }

        await TryAsync(log.CloseSessionAsync(session, stop)).ConfigureAwait(false);

        long BytesInFlight() => inFlight.Sum(sent => sent.Bytes);
    }

    // The import goes on without a session, and then reports an error that lasts.
    private static async ValueTask<T?> TryAsync<T>(ValueTask<T> call)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (ReplicationException)
        {
            return default;
        }
    }

    private sealed record Sent(EarlyAttempt Attempt, int Count, long Bytes, TimeSpan At);
}
