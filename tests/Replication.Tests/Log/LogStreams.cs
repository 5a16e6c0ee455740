namespace Replication.Tests.Log;

internal static class LogStreams
{
    public static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    /// <summary>Makes records of a size, with a header of 3 more bytes than its value if one is given.</summary>
    public static LogMessage[] Batch(int count, int bytes = 10, string? header = null) =>
    [
        .. Enumerable.Repeat(
            new LogMessage(new byte[bytes], header is null ? null : new Dictionary<string, string> { ["h"] = header }),
            count),
    ];

    public static async Task<LogConsumerClaim> ConsumeAllAsync(this IReplicatedLog log, string name = "c")
    {
        LogConsumerClaim claim = (await log.ClaimConsumerAsync(name, "first", Hour))!;
        Assert.True(await log.CommitConsumerAsync(claim, await log.SeekAsync(LogStart.End)));
        return claim;
    }

    /// <summary>Describes everything that a copy must preserve.</summary>
    public static async Task<string[]> DescribeAsync(this IReplicatedLog log)
    {
        LogInfo info = await log.GetInfoAsync(ReadConsistency.ConsistentPrefix);
        return
        [
            $"{info.FirstPosition} {info.LastPosition} {info.SizeBytes} {info.Retention}",
            .. info.Consumers.Select(consumer => $"{consumer.Name} {consumer.Cursor} {consumer.Lag}"),
            .. await log.ReadAsync(info.FirstPosition, ReadConsistency.ConsistentPrefix)
                .Select(record => $"{record.Cursor} {record.Value.Length} {string.Concat(record.Headers)}")
                .ToArrayAsync(),
        ];
    }

    /// <summary>Checks that a claim of an earlier history is void, and that its consumer continues.</summary>
    public static async Task AssertResumesAsync(this IReplicatedLog log, LogConsumerClaim old, long position)
    {
        LogAppendResult stale = await log.AppendBatchAsync(Batch(1), new() { ExpectedHistoryId = old.HistoryId });
        Assert.Equal(stale.Position, (await log.AppendBatchAsync(Batch(1))).Position);
        Assert.False(await log.CommitConsumerAsync(old, await log.SeekAsync(LogStart.End)));
        LogConsumerClaim claim = (await log.ClaimConsumerAsync(old.Name, "second", Hour))!;
        LogRecord next = await log.ReadAfterAsync(claim.Cursor).FirstAsync();
        Assert.Equal(position, next.Position);
        Assert.True(await log.CommitConsumerAsync(claim, next.Cursor));
    }

    /// <summary>Makes retention run by exceeding a size limit by a byte, and checks that it took one record.</summary>
    public static async Task AssertOnlySizeTrimsAsync(this ReplicatedLog log)
    {
        LogInfo before = await log.GetInfoAsync();
        Assert.True(before is { Count: > 1, Retention.MaxAge: not null });
        await log.SetRetentionAsync(before.Retention with { MaxBytes = before.SizeBytes - 1 });
        await Wait.UntilAsync(() => log.LocalInfo!.Count < before.Count);
        Assert.Equal(before.Count - 1, log.LocalInfo!.Count);
    }

    public static async Task RefusedAsync(StoreError expected, string text, Task call)
    {
        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(() => call);
        Assert.Equal(expected, error.Error);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }
}
