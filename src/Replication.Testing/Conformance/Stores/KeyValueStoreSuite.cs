using Replication.Testing.Conformance.Stores;

namespace Replication.Testing.Conformance;

/// <summary>Checks the contract of <see cref="IKeyValueStore"/>, with the default limits and without faults.</summary>
public sealed class KeyValueStoreSuite : ConformanceSuite
{
    private static readonly byte[] Key = [1], Other = [2], Value = [7];

    /// <summary>Creates the suite.</summary>
    /// <param name="create">Returns a new store with revisions for each case. The caller keeps ownership.</param>
    public KeyValueStoreSuite(Func<Task<IKeyValueStore>> create)
    {
        ArgumentNullException.ThrowIfNull(create);
        Case("Reads see puts, appends and deletes with their versions", ReadsAsync);
        Case("Null means absent and an empty array means empty", AbsentAsync);
        Case("A batch is atomic and sees its own writes", BatchAsync);
        Case("Several keys are read in their order, up to a size", ReadKeysAsync);
        Case("A scan respects byte order, bounds and its limit", ScanAsync);
        Case("An enumeration continues across pages", EnumerateAsync);
        Case("A request id is executed once, until its session closes", SessionAsync);
        Case("Invalid and cancelled calls have no effect", InvalidAsync);
        RevisionCases.AddTo(Case);
        TransactionCases.AddTo(Case);
        WatchCases.AddTo(Case);
        LeaseCases.AddTo(Case);
        ConsistencyCases.AddTo(Case);
        IndexCases.AddTo((name, run) => Case(name, store => RunIfIndexedAsync(run, store)));
        Case(BufferCases.Name, BufferCases.StoreAsync);

        void Case(string name, Func<IKeyValueStore, Task> run) =>
            Add(name, async () => await run(await create()));
    }

    /// <summary>Gets whether the store must support indexes. By default their cases end without a failure when the
    /// store says that it does not support a call.</summary>
    public bool RequiresIndexes { get; init; }

    private async Task RunIfIndexedAsync(Func<IKeyValueStore, Task> run, IKeyValueStore store)
    {
        try
        {
            await run(store);
        }
        catch (Exception error) when (!RequiresIndexes
            && error is NotSupportedException or KeyValueStoreException { Error: StoreError.UpgradePending })
        {
            // The store predates indexes.
        }
    }

    private static async Task ReadsAsync(IKeyValueStore store)
    {
        byte[] buffer = [5];
        ValueTask<KeyValueWriteResult> put = store.TryPutAsync(Key, buffer);
        buffer[0] = 0;
        (await put).EnsureCommitted();
        KeyValueWriteResult append = await store.AppendAsync(Key, Value);
        KeyValueReadResult read = await store.GetAsync(Key);
        Expect.Bytes([5, 7], read.Value.Span);
        Expect.Equal((true, append.Id.Index, ReadLevel.Linearizable), (read.Found, read.Version, read.Level));
        (await store.DeleteAsync(Key)).EnsureCommitted();
        (await store.DeleteAsync(Key)).EnsureCommitted();
        Expect.That(await store.GetAsync(Key) is { Found: false, Version.Value: 0 });
    }

    private static async Task AbsentAsync(IKeyValueStore store)
    {
        byte[]? absent = null;
        byte[] empty = [];
        Expect.Equal(WriteOutcome.ConditionFailed, (await store.TryCompareAndSetAsync(Key, empty, Value)).Outcome);
        Expect.Equal(WriteOutcome.Committed, (await store.TryCompareAndSetAsync(Key, absent, empty)).Outcome);
        Expect.Equal(WriteOutcome.ConditionFailed, (await store.TryCompareAndSetAsync(Key, absent, Value)).Outcome);
        Expect.Equal(WriteOutcome.ConditionFailed, (await store.TryCompareAndSetAsync(Key, null, Value)).Outcome);
        Expect.Equal(WriteOutcome.Committed, (await store.TryCompareAndSetAsync(Key, empty, Value)).Outcome);

        // The value of a read that found nothing does not match an empty one.
        ReadOnlyMemory<byte> notFound = (await store.GetAsync(Other)).Value;
        await store.PutAsync(Key, empty);
        Expect.Equal(WriteOutcome.ConditionFailed, (await store.CompareAndSetAsync(Key, notFound, Value)).Outcome);

        // This null becomes default memory. The key is first absent, and then has an empty value.
        for (int round = 0; round < 2; round++)
        {
            KeyValueReadResult read = await store.GetAsync(Other);
            KeyValueWriteResult write = await store.CompareAndSetAsync(Other, read.Found ? read.Value : null, default);
            Expect.Equal(WriteOutcome.Committed, write.Outcome);
        }

        KeyValueItem item = (await store.ReadRangeAsync(new(KeyRange.Key(Other)))).Items[0];
        KeyValueWriteResult batch =
            await store.WriteAsync(new KeyValueBatch().RequireValue(Other, item.Value).Get(Other));
        Expect.Equal(WriteOutcome.Committed, batch.Outcome);
        batch = await store.CompareAndSetAsync(Other, batch.Operations[1].Value, Value);
        Expect.Equal(WriteOutcome.Committed, batch.Outcome);
    }

    private static async Task BatchAsync(IKeyValueStore store)
    {
        KeyValueWriteResult result =
            await store.TryWriteAsync(new KeyValueBatch().Put(Key, Value).RequireValue(Other, Value));
        Expect.Equal((WriteOutcome.ConditionFailed, 1), (result.Outcome, result.FailedAt));
        Expect.That(!(await store.GetAsync(Key)).Found);
        result = await store.TryWriteAsync(new KeyValueBatch().Put(Key, Value).Get(Key).Delete(Other));
        Expect.Sequence([false, true, false], result.Operations.Select(operation => operation.Found));
        Expect.Bytes(Value, result.Operations[1].Value.Span);
    }

    private static async Task ReadKeysAsync(IKeyValueStore store)
    {
        await store.PutAsync(Key, Value);
        ReadOnlyMemory<byte>[] keys = [.. Enumerable.Range(0, 100).Select(i => i % 2 == 0 ? Other : Key)];
        IReadOnlyList<KeyValueReadResult> reads = await store.MultiGetAsync(keys);
        Expect.Sequence(Enumerable.Range(0, 100).Select(i => i % 2 == 1), reads.Select(read => read.Found));
        Expect.Bytes(Value, reads[^1].Value.Span);
        Expect.That(reads.All(read => read.Revision == reads[0].Revision && read.Level == ReadLevel.Linearizable));
        Expect.Equal(2, (await store.ReadKeysAsync(new(keys) { MaxBytes = 1 })).Count);
        Expect.Equal(0, (await store.MultiGetAsync([])).Count);
        await Expect.ThrowsAsync<ArgumentException>(() => store.MultiGetAsync([Key, default]).AsTask());
    }

    private static async Task ScanAsync(IKeyValueStore store)
    {
        foreach (byte[] key in (byte[][])[[0xff], [0x80], [2, 0], [2], [1]])
        {
            await store.PutAsync(key, Value);
        }

        byte[] end = [0xff];
        KeyValuePage first = await store.ScanPageAsync(Other, end, 1);
        KeyValuePage rest = await store.ScanPageAsync(first.NextFrom, end, 3);
        Expect.Equal((1, true, false), (first.Items.Count, first.HasMore, rest.HasMore));
        Expect.Sequence(
            ["02", "0200", "80"], first.Items.Concat(rest.Items).Select(item => Convert.ToHexString(item.Key.Span)));
    }

    private static async Task EnumerateAsync(IKeyValueStore store)
    {
        // The first page ends at its size limit, and the second at its key limit.
        string[] keys = [.. Enumerable.Range(0, 1010).Select(i => $"é/{i:D4}")];
        await Task.WhenAll(
            keys.Concat(["é", "é0"]).Select((key, i) => store.PutBytesAsync(key, new byte[i < 4 ? 1 << 20 : 1])));
        Expect.Sequence(keys, await store.EnumerateAsync("é/").Select(i => ValueFormats.Decode(i.Key)).ToListAsync());
    }

    private static async Task SessionAsync(IKeyValueStore store)
    {
        ClientSession session = await store.OpenSessionAsync();
        RequestId request = session.Next();
        KeyValueWriteResult first = await store.AppendAsync(Key, Value, request);
        Expect.Equal(first.Id, (await store.AppendAsync(Key, Value, request)).Id);
        Expect.That(await store.CloseSessionAsync(session));
        KeyValueWriteResult late = await store.TryAppendAsync(Key, Value, session.Next());
        Expect.Equal((WriteOutcome.Rejected, RejectReason.SessionExpired), (late.Outcome, late.Reason));
        Expect.Sequence(Value, (await store.GetAsync(Key)).Value.ToArray());
    }

    private static async Task InvalidAsync(IKeyValueStore store)
    {
        await Expect.ThrowsAsync<ArgumentException>(() => store.GetBytesAsync(""));
        await Expect.ThrowsAsync<ArgumentException>(() => store.PutBytesAsync("", Value));
        await Expect.ThrowsAsync<ArgumentException>(() => store.PutBytesAsync("a", new byte[(1 << 20) + 1]));
        await Expect.ThrowsAsync<ArgumentException>(() => store.ScanPageAsync(Key, Other, 0).AsTask());
        await Expect.ThrowsAsync<OperationCanceledException>(() => store.PutBytesAsync("a", Value, new(true)));
        Expect.Equal(0, await store.EnumerateAsync().CountAsync());
    }
}
