using Replication.Testing.Conformance.Stores;

namespace Replication.Testing.Conformance;

/// <summary>Checks the contract of <see cref="IReplicatedLog"/>, with the default limits and without faults.</summary>
public sealed class ReplicatedLogSuite : ConformanceSuite
{
    private static readonly byte[] Value = [7];

    /// <summary>Creates the suite.</summary>
    /// <param name="create">Returns a new, empty log for each case. The caller keeps ownership.</param>
    public ReplicatedLogSuite(Func<Task<IReplicatedLog>> create)
    {
        ArgumentNullException.ThrowIfNull(create);
        Case("A read returns each record at its position and stops at the initial end", ReadAsync);
        Case("A read returns more data than fits into one message", LargeAsync);
        Case("A subscription waits for its position and ends when cancelled", SubscribeAsync);
        Case("A trim keeps positions, and readers learn the first one kept", TrimAsync);
        Case("A request id is executed once, until its session closes", SessionAsync);
        Case("Invalid and cancelled calls have no effect", InvalidAsync);
        EventStreamCases.AddTo((name, run) => Case(name, log => RunIfSupportedAsync(run, log)));
        Case(BufferCases.Name, log => RunIfSupportedAsync(BufferCases.LogAsync, log));

        void Case(string name, Func<IReplicatedLog, Task> run) =>
            Add(name, async () => await run(await create()).WaitAsync(TimeSpan.FromMinutes(2)));
    }

    /// <summary>Gets whether the log must support batches, seeking, retention and consumers. By default their cases end
    /// without a failure when the log says that it does not support a call.</summary>
    public bool RequiresEventStreams { get; init; }

    private async Task RunIfSupportedAsync(Func<IReplicatedLog, Task> run, IReplicatedLog log)
    {
        try
        {
            await run(log);
        }
        catch (Exception error) when (!RequiresEventStreams
            && error is NotSupportedException or KeyValueStoreException { Error: StoreError.UpgradePending })
        {
            // The log predates these members, or has a custom engine.
        }
    }

    private static async Task ReadAsync(IReplicatedLog log)
    {
        long[] positions = await Task.WhenAll(Enumerable.Range(0, 300).Select(i => log.AppendStringAsync($"{i}")));
        LogRecord last = default;
        await foreach (LogRecord record in log.ReadAsync(1))
        {
            Expect.Equal(last.Position + 1, record.Position);
            Expect.Equal($"{Array.IndexOf(positions, record.Position)}", record.ReadString());
            Expect.That(record.Timestamp > last.Timestamp);
            last = record;
            if (record.Position == 1)
            {
                await log.AppendStringAsync("after the start");
            }
        }

        Expect.Equal(300, last.Position);
        Expect.Equal(0, await log.ReadAsync(long.MaxValue).CountAsync());
    }

    private static async Task LargeAsync(IReplicatedLog log)
    {
        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => log.AppendBytesAsync(new byte[1 << 20])));
        Expect.Equal(5, await log.ReadAsync(1).CountAsync(record => record.Value.Length == 1 << 20));
    }

    private static async Task SubscribeAsync(IReplicatedLog log)
    {
        using CancellationTokenSource stop = new();
        await using IAsyncEnumerator<LogRecord> records = log.SubscribeAsync(2).GetAsyncEnumerator(stop.Token);
        Task<bool> next = records.MoveNextAsync().AsTask();
        await log.AppendStringAsync("skipped");
        foreach (string text in (string[])["a", "b"])
        {
            long position = await log.AppendStringAsync(text);
            Expect.That(await next);
            Expect.Equal((position, text), (records.Current.Position, records.Current.ReadString()));
            next = records.MoveNextAsync().AsTask();
        }

        await stop.CancelAsync();
        await Expect.ThrowsAsync<OperationCanceledException>(() => next);
    }

    private static async Task TrimAsync(IReplicatedLog log)
    {
        await log.AppendStringAsync("a");
        await log.AppendStringAsync("b");
        Expect.Equal(2, (await log.TrimAsync(2)).Position);
        Expect.Equal("b", (await log.ReadAsync(2).SingleAsync()).ReadString());
        LogTrimmedException error =
            await Expect.ThrowsAsync<LogTrimmedException>(() => log.ReadAsync(1).FirstAsync().AsTask());
        Expect.Equal((1, 2), (error.Position, error.FirstPosition));
        Expect.Equal(3, (await log.TrimAsync(99)).Position);
        Expect.Equal(3, await log.AppendStringAsync("c"));
    }

    private static async Task SessionAsync(IReplicatedLog log)
    {
        ClientSession session = await log.OpenSessionAsync(TimeSpan.FromHours(1));
        Expect.Equal(TimeSpan.FromHours(1), session.Timeout);
        RequestId request = session.Next();
        Expect.Equal(1, (await log.AppendAsync(Value, request)).Position);
        Expect.Equal(1, (await log.AppendAsync(Value, request)).Position);
        Expect.That(await log.CloseSessionAsync(session));
        LogAppendResult late = await log.TryTrimAsync(2, session.Next());
        Expect.Equal((WriteOutcome.Rejected, RejectReason.SessionExpired), (late.Outcome, late.Reason));
        Expect.Equal(1, await log.ReadAsync(1).CountAsync());
    }

    private static async Task InvalidAsync(IReplicatedLog log)
    {
        foreach (int size in (int[])[0, (1 << 20) + 1, 5 << 20])
        {
            await Expect.ThrowsAsync<ArgumentException>(() => log.AppendBytesAsync(new byte[size]));
        }

        await Expect.ThrowsAsync<ArgumentException>(() => log.TryTrimAsync(0).AsTask());
        await Expect.ThrowsAsync<ArgumentException>(() => log.ReadAsync(0).CountAsync().AsTask());
        await Expect.ThrowsAsync<OperationCanceledException>(() => log.AppendBytesAsync(Value, new(true)));
        Expect.Equal(0, await log.ReadAsync(1).CountAsync());
    }
}
