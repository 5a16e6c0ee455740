namespace Replication.Testing.Conformance.Stores;

/// <summary>The cases of <see cref="ReplicatedLogSuite"/> for batches, seeking, retention and consumers.</summary>
internal static class EventStreamCases
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    public static void AddTo(Action<string, Func<IReplicatedLog, Task>> add)
    {
        add("Concurrent batches keep their records together, with their headers", BatchAsync);
        add("Of the batches that expect one position, one is appended", ConditionAsync);
        add("A retried batch is appended once, and another history outranks an unknown session", RetryAsync);
        add("The largest batches are accepted, and larger ones have no effect", LimitsAsync);
        add("Information and seeking follow appends and trims", SeekAsync);
        add("Retention trims an idle log, and waits for a consumer", RetentionAsync);
        add("Only the current claim commits", ClaimAsync);
        add("A consumer neither skips trimmed records nor commits unknown ones", CursorAsync);
    }

    private static LogMessage[] Batch(int count, int bytes = 10, Dictionary<string, string>? headers = null) =>
        [.. Enumerable.Repeat(new LogMessage(new byte[bytes], headers), count)];

    private static async Task BatchAsync(IReplicatedLog log)
    {
        LogAppendResult[] results = await Task.WhenAll(Enumerable.Range(1, 20).Select(i => log.TryAppendBatchAsync(
            [.. Batch(2, i, new() { ["id"] = $"{i}", ["Id"] = "", ["größe"] = "a\r\n\0😀" }), new(new byte[i])])
            .AsTask()));
        LogRecord[] records = await log.ReadAsync(1).ToArrayAsync();
        Expect.Equal(60, records.Length);
        foreach (LogRecord[] batch in records.Chunk(3))
        {
            int i = batch[0].Value.Length;
            Expect.Equal((batch[0].Position, batch[0].HistoryId), (results[i - 1].Position, results[i - 1].HistoryId));
            Expect.That(batch.All(record => record.Value.Length == i));
            Expect.Equal((3, 3, 0), (batch[0].Headers.Count, batch[1].Headers.Count, batch[2].Headers.Count));
            IReadOnlyDictionary<string, string> headers = batch[1].Headers;
            Expect.Equal(($"{i}", "", "a\r\n\0😀"), (headers["id"], headers["Id"], headers["größe"]));
        }
    }

    private static async Task ConditionAsync(IReplicatedLog log)
    {
        LogAppendResult[] results = await Task.WhenAll(Enumerable.Range(0, 8)
            .Select(_ => log.TryAppendBatchAsync(Batch(2), new() { ExpectedPosition = 1 }).AsTask()));
        Expect.Equal(1, results.Count(result => result is { Outcome: WriteOutcome.Committed, Position: 1 }));
        Expect.Equal(7, results.Count(result => result is { Outcome: WriteOutcome.ConditionFailed, Position: 3 }));
        Expect.Equal(2, await log.ReadAsync(1).CountAsync());
    }

    private static async Task RetryAsync(IReplicatedLog log)
    {
        long history = (await log.AppendBatchAsync(Batch(1))).HistoryId;
        LogAppendCondition condition = new() { ExpectedPosition = 2, ExpectedHistoryId = history };
        ClientSession session = await log.OpenSessionAsync(Hour);
        RequestId request = session.Next();
        Dictionary<string, string>[] orders = [new() { ["a"] = "1", ["b"] = "2" }, new() { ["b"] = "2", ["a"] = "1" }];
        foreach (Dictionary<string, string> headers in orders)
        {
            LogAppendResult result = await log.TryAppendBatchAsync(Batch(2, 1, headers), condition, request);
            Expect.Equal((WriteOutcome.Committed, 2), (result.Outcome, result.Position));
        }

        await log.CloseSessionAsync(session);
        Expect.Equal(RejectReason.SessionExpired, (await log.TryAppendBatchAsync(Batch(1), condition, request)).Reason);
        foreach (RequestId id in (RequestId[])[default, session.Next()])
        {
            LogAppendResult other =
                await log.TryAppendBatchAsync(Batch(1), new() { ExpectedHistoryId = history + 1 }, id);
            Expect.Equal((WriteOutcome.ConditionFailed, 4, history), (other.Outcome, other.Position, other.HistoryId));
        }
    }

    private static async Task LimitsAsync(IReplicatedLog log)
    {
        Dictionary<string, string> largest = new() { ["n"] = new('v', LogLimits.MaxHeaderBytes - 1) };
        (await log.AppendBatchAsync(Batch(1, 1 << 20, largest))).EnsureCommitted();
        (await log.AppendBatchAsync(Batch(LogLimits.MaxBatchRecords, 104))).EnsureCommitted();
        Dictionary<string, string> most =
            Enumerable.Range('0', LogLimits.MaxHeaders).ToDictionary(i => $"{(char)i}", _ => "");
        (await log.AppendBatchAsync(Batch(1, 1, most))).EnsureCommitted();
        LogMessage[][] invalid =
        [
            [], [.. Batch(1), default], Batch(LogLimits.MaxBatchRecords + 1), Batch(1, (1 << 20) + 1),
            Batch(2, LogLimits.MaxBatchBytes / 2, new() { ["n"] = "" }), Batch(1, 1, new(largest) { ["x"] = "" }),
            Batch(1, 1, new(most) { ["more"] = "" }),
            Batch(1, 1, new() { [""] = "v" }), Batch(1, 1, new() { ["n"] = "\ud800" }),
        ];
        foreach (LogMessage[] batch in invalid)
        {
            await Expect.ThrowsAsync<ArgumentException>(() => log.TryAppendBatchAsync(batch).AsTask());
        }

        Expect.Equal(2 + LogLimits.MaxBatchRecords, await log.ReadAsync(1).CountAsync());
    }

    private static async Task SeekAsync(IReplicatedLog log)
    {
        Expect.That(await log.GetInfoAsync() is { FirstPosition: 1, LastPosition: 0, SizeBytes: 0, Consumers: [] });
        foreach (string text in (string[])["a", "bb", "ccc"])
        {
            await log.AppendStringAsync(text);
        }

        await log.TrimAsync(2);
        Expect.That(await log.GetInfoAsync() is { FirstPosition: 2, LastPosition: 3, SizeBytes: 5 });
        (LogStart, int)[] starts =
        [
            (LogStart.Beginning, 2), (LogStart.At(3), 1), (LogStart.At(4), 0), (LogStart.End, 0),
            (LogStart.At(DateTimeOffset.MinValue), 2), (LogStart.At(DateTimeOffset.MaxValue), 0),
        ];
        foreach ((LogStart start, int left) in starts)
        {
            Expect.Equal(left, await log.ReadAfterAsync(await log.SeekAsync(start)).CountAsync());
        }

        await Expect.ThrowsAsync<LogTrimmedException>(() => log.SeekAsync(LogStart.At(1)).AsTask());
        await Expect.ThrowsAsync<ArgumentException>(() => log.SeekAsync(LogStart.At(5)).AsTask());
    }

    private static async Task RetentionAsync(IReplicatedLog log)
    {
        await log.AppendBatchAsync(Batch(10));
        await log.ClaimConsumerAsync("c", "a", Hour, LogStart.At(4));
        await Expect.ThrowsAsync<ArgumentException>(() => log.SetRetentionAsync(new() { MaxBytes = 0 }).AsTask());
        LogRetention policy = new() { MaxAge = Hour, MaxBytes = 20, WaitUpToBytes = 1000 };
        await log.SetRetentionAsync(policy);
        LogInfo info = await log.GetInfoAsync();
        for (int i = 0; i < 5000 && info.FirstPosition == 1; i++)
        {
            await Task.Delay(20);
            info = await log.GetInfoAsync();
        }

        Expect.Equal((4, 70, policy), (info.FirstPosition, info.SizeBytes, info.Retention));
    }

    private static async Task ClaimAsync(IReplicatedLog log)
    {
        await log.AppendBatchAsync(Batch(3));
        LogCursor[] cursors = await log.ReadAsync(1).Select(record => record.Cursor).ToArrayAsync();
        LogConsumerClaim first = (await log.ClaimConsumerAsync("c", "a", Hour))!;
        Expect.Equal(first, await log.ClaimConsumerAsync("c", "a", Hour));
        Expect.That(await log.ClaimConsumerAsync("c", "b", Hour) is null);
        Expect.That(await log.CommitConsumerAsync(first, cursors[1]));
        Expect.That((await log.GetInfoAsync()).Consumers is [{ Name: "c", Lag: 1, ActiveInstance: "a" }]);
        Expect.That(await log.CommitConsumerAsync(first, cursors[0], release: true));
        Expect.That(!await log.CommitConsumerAsync(first, cursors[2]));

        LogConsumerClaim second = (await log.ClaimConsumerAsync("c", "b", Hour, LogStart.End))!;
        Expect.Equal(cursors[1], second.Cursor);
        Expect.That(!await log.CommitConsumerAsync(first, cursors[2]));
        Expect.That(await log.ResetConsumerAsync("c", LogStart.Beginning));
        Expect.That(!await log.CommitConsumerAsync(second, cursors[2]));
        Expect.That((await log.GetInfoAsync()).Consumers is [{ Lag: 3, ActiveInstance: null }]);

        Expect.That(await log.DeleteConsumerAsync("c"));
        Expect.That(!await log.DeleteConsumerAsync("c") && !await log.ResetConsumerAsync("c", LogStart.End));
        Expect.That(await log.ClaimConsumerAsync("c", "a", Hour) is not null);
        Expect.That(!await log.CommitConsumerAsync(first, cursors[2]));
        await Expect.ThrowsAsync<ArgumentException>(() => log.ClaimConsumerAsync("a b", "a", Hour).AsTask());
        await Expect.ThrowsAsync<ArgumentException>(() => log.ClaimConsumerAsync("c", "", Hour).AsTask());
        await Expect.ThrowsAsync<ArgumentException>(() => log.ClaimConsumerAsync("c", "a", 25 * Hour).AsTask());
    }

    private static async Task CursorAsync(IReplicatedLog log)
    {
        await log.ClaimConsumerAsync("c", "a", Hour);
        await log.AppendBatchAsync(Batch(3));
        await log.TrimAsync(3);
        LogConsumerClaim claim = (await log.ClaimConsumerAsync("c", "a", Hour))!;
        await Expect.ThrowsAsync<LogTrimmedException>(() => log.ReadAfterAsync(claim.Cursor).CountAsync().AsTask());
        await Expect.ThrowsAsync<LogTrimmedException>(() => log.ResetConsumerAsync("c", LogStart.At(2)).AsTask());

        LogCursor last = await log.SeekAsync(LogStart.End);
        LogCursor[] unknown =
            [last with { Position = 4 }, last with { HistoryId = last.HistoryId + 1 }, new(0, 3, new(1))];
        foreach (LogCursor cursor in unknown)
        {
            KeyValueStoreException error =
                await Expect.ThrowsAsync<KeyValueStoreException>(() => log.CommitConsumerAsync(claim, cursor).AsTask());
            Expect.Equal(StoreError.SessionLost, error.Error);
        }

        Expect.That((await log.GetInfoAsync()).Consumers is [{ Lag: 3 }]);
    }
}
