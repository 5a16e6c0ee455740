using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Replication.Primitives;

namespace Replication.Patterns.Partitioning;

/// <summary>Runs a call or a stream on many partitions. If one fails, the whole fails.</summary>
internal static class PartitionCalls
{
    private const int MaxConcurrentCalls = 32;
    private const int MaxQueuedItems = 16;
    private static readonly TimeSpan ElectionTime = TimeSpan.FromSeconds(3);

    public static int[] All(int count) => [.. Enumerable.Range(0, count)];

    public static async Task<T[]> OpenAsync<T>(string name, Task<int?> count, Func<string, T> open) =>
        await count.ConfigureAwait(false) is int known
            ? [.. PartitionName.GroupsOf(name, known).Select(open)]
            : throw new GroupNotFoundException(
                name,
                $"There is no partitioned store or log '{name}'. Create it with partitions, or open it as an ordinary "
                + "store or log.");

    /// <summary>Returns the results in the order of the partitions.</summary>
    public static async Task<TResult[]> EachAsync<T, TResult>(
        IReadOnlyList<T> partitions, Func<T, CancellationToken, ValueTask<TResult>> call,
        CancellationToken cancellationToken)
    {
        // A single call needs no other thread, and the simulator has none.
        if (partitions is [var only])
        {
            cancellationToken.ThrowIfCancellationRequested();
            return [await call(only, cancellationToken).ConfigureAwait(false)];
        }

        var results = new TResult[partitions.Count];
        await Parallel.ForAsync(
            0, results.Length,
            new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentCalls, CancellationToken = cancellationToken },
            async (i, stop) => results[i] = await call(partitions[i], stop).ConfigureAwait(false))
            .ConfigureAwait(false);
        return results;
    }

    /// <summary>Repeats a read that needs a leader for long enough to tell an election from an outage.</summary>
    public static async Task ProbeAsync<T>(Func<Task<T>> read, CancellationToken cancellationToken)
    {
        using CancellationTokenSource giveUp = new(ElectionTime);
        await Backoff.RetryAsync(read, giveUp.Token, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Runs a writer per partition, and yields what they write. A slow reader slows them down.</summary>
    public static async IAsyncEnumerable<T> InterleaveAsync<T>(
        int[] partitions, Func<int, ChannelWriter<T>, CancellationToken, Task> write,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Channel<T> items = Channel.CreateBounded<T>(MaxQueuedItems);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        int running = partitions.Length;
        Task writers = Task.WhenAll(partitions.Select(RunAsync));
        try
        {
            await foreach (T item in items.Reader.ReadAllAsync(cancellationToken).ConfigureAwait(false))
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return item;
            }
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await writers.ConfigureAwait(false);
        }

        async Task RunAsync(int partition)
        {
            try
            {
                await write(partition, items.Writer, stop.Token).ConfigureAwait(false);
                if (Interlocked.Decrement(ref running) == 0)
                {
                    items.Writer.TryComplete();
                }
            }
            catch (Exception error)
            {
                items.Writer.TryComplete(error);
            }
        }
    }
}
