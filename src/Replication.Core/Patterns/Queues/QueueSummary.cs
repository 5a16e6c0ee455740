using System.Text;

namespace Replication.Patterns.Queues;

/// <summary>How many messages a queue has in each state. It needs no handler and no knowledge of their type.</summary>
/// <param name="Name">The queue.</param>
internal sealed record QueueSummary(string Name)
{
    /// <summary>The most queues of one partition that are listed.</summary>
    public const int MaxQueues = 256;

    /// <summary>Gets the messages whose time has come, and that no handler has.</summary>
    public long Backlog { get; init; }

    public long Running { get; init; }

    /// <summary>Gets the messages that wait for their time or for a retry.</summary>
    public long Delayed { get; init; }

    public long Dead { get; init; }

    /// <summary>Gets the time of the first waiting message, in Unix milliseconds; null if none waits.</summary>
    public long? FirstDue { get; init; }

    /// <summary>Gets the time of the first delayed message; null if there is none.</summary>
    public long? NextDue { get; init; }

    /// <summary>Lists the queues of a store that have messages, by name, with exact counts.</summary>
    /// <param name="store">The store.</param>
    /// <param name="now">The time that tells the backlog from delayed messages.</param>
    /// <param name="token">Cancels it.</param>
    public static async Task<QueueSummary[]> ListAsync(
        PartitionedStore store, DateTimeOffset now, CancellationToken token)
    {
        List<QueueSummary> all = [];
        foreach (IKeyValueStore partition in store.Partitions)
        {
            all.AddRange(await ListAsync(
                query => partition.ReadRangeAsync(query, default, token), now.ToUnixTimeMilliseconds(),
                countsDelayed: true).ConfigureAwait(false));
        }

        return [.. all.GroupBy(queue => queue.Name).Select(Sum).OrderBy(queue => queue.Name, StringComparer.Ordinal)];
    }

    /// <summary>Lists the queues of one partition that have messages.</summary>
    /// <param name="read">Reads the first key of a range, or counts it.</param>
    /// <param name="now">The time, in Unix milliseconds.</param>
    /// <param name="countsDelayed">Whether to count the delayed messages, which can be millions.</param>
    public static async Task<List<QueueSummary>> ListAsync(
        Func<RangeQuery, ValueTask<KeyValuePage>> read, long now, bool countsDelayed)
    {
        List<QueueSummary> found = [];
        KeyRange rest = QueueKeys.All;
        for (int seeks = 0; seeks < MaxQueues && await FirstAsync(rest).ConfigureAwait(false) is { } first; seeks++)
        {
            int root = QueueKeys.All.From.Length;
            int length = first.AsSpan(root).IndexOf((byte)'/');
            KeyRange passed = length < 0 ? KeyRange.Key(first) : KeyRange.Prefix(first[..(root + length + 1)]);
            rest = rest with { From = passed.To };
            if (length > 0 && Encoding.UTF8.GetString(first, root, length) is var name && LogArguments.IsName(name)
                && await ReadAsync(new(name)).ConfigureAwait(false) is var queue && queue != new QueueSummary(name))
            {
                found.Add(queue);
            }
        }

        return found;

        async ValueTask<QueueSummary> ReadAsync(QueueKeys keys)
        {
            KeyRange due = keys.DueAt(now);
            KeyRange later = keys.RangeOf(QueueKeyKind.Waiting) with { From = due.To };
            long? next = QueueKeys.Parse(await FirstAsync(later).ConfigureAwait(false))?.Due;
            long? oldest = QueueKeys.Parse(await FirstAsync(due).ConfigureAwait(false))?.Due;
            return new(keys.Name)
            {
                Backlog = oldest is null ? 0 : await CountAsync(due).ConfigureAwait(false),
                Running = await CountAsync(keys.RangeOf(QueueKeyKind.Claim)).ConfigureAwait(false),
                Delayed = countsDelayed ? await CountAsync(later).ConfigureAwait(false) : 0,
                Dead = await CountAsync(keys.RangeOf(QueueKeyKind.Dead)).ConfigureAwait(false),
                FirstDue = oldest ?? next,
                NextDue = next,
            };
        }

        async ValueTask<byte[]?> FirstAsync(KeyRange range) =>
            (await read(new(range) { Limit = 1, KeysOnly = true }).ConfigureAwait(false)).Items is [var item]
                ? item.Key.ToArray()
                : null;

        async ValueTask<long> CountAsync(KeyRange range) =>
            (await read(new(range) { CountOnly = true }).ConfigureAwait(false)).Count;
    }

    /// <summary>Gets how long the oldest message of the backlog has been due at a time; zero if there is none.
    /// </summary>
    public TimeSpan OldestAgeAt(long now) => TimeSpan.FromMilliseconds(Math.Max(0, now - (FirstDue ?? now)));

    private static QueueSummary Sum(IGrouping<string, QueueSummary> parts) => new(parts.Key)
    {
        Backlog = parts.Sum(part => part.Backlog),
        Running = parts.Sum(part => part.Running),
        Delayed = parts.Sum(part => part.Delayed),
        Dead = parts.Sum(part => part.Dead),
        FirstDue = parts.Min(part => part.FirstDue),
        NextDue = parts.Min(part => part.NextDue),
    };
}
