using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Testing.Conformance.Stores;

/// <summary>Secondary and unique indexes.</summary>
internal static class IndexCases
{
    private static readonly IndexDefinition ByUser =
        new("o/", "by-user", [new("user", IndexMemberType.String), new("n", IndexMemberType.Number)]);

    private static readonly IndexDefinition Email =
        new("u/", "email", [new("mail", IndexMemberType.String) { IgnoreCase = true }], isUnique: true);

    public static void AddTo(Action<string, Func<IKeyValueStore, Task>> add)
    {
        add("An index serves matches, ranges and pages in both directions, until it is dropped", LookupAsync);
        add("A unique index lists existing duplicates, and then refuses every kind of write", UniqueAsync);
    }

    private static async Task LookupAsync(IKeyValueStore store)
    {
        await store.RunAsync(Order("a", "ann", 10), Order("b", "bob", 1), Order("c", "ann", 9));
        Expect.Equal(ByUser, (await store.CreateIndexAsync(ByUser)).Definition);
        Expect.Equal(IndexState.Ready, (await store.CreateIndexAsync(ByUser)).State);
        long revision = (await store.RunAsync(Order("d", "ann", 2), Put("o/e", "{}"), Put("p", "{}"))).Revision;

        IndexQuery ann = new(ByUser) { Match = ["\"ann\""] };
        Expect.Equal("o/d o/c o/a", await KeysAsync(store, ann));
        Expect.Equal("o/e", await KeysAsync(store, ann with { Match = ["null"] }));
        Expect.Equal("o/d o/c", await KeysAsync(store, ann with { From = "2", To = "10" }));
        IndexQuery upper = ann with { From = "2", ExcludesFrom = true, To = "10", IncludesTo = true };
        Expect.Equal("o/a o/c", await KeysAsync(store, upper with { Reverse = true }));

        KeyValuePage page = await store.ReadIndexAsync(ann with { Limit = 2 });
        Expect.Equal((true, revision, ReadLevel.Linearizable), (page.HasMore, page.Revision, page.Level));
        Expect.Equal("o/a", await KeysAsync(store, ann.ContinueAfter(page.Items[^1])));
        ReadConsistency session = ReadConsistency.Session(SessionToken.At(page.Position));
        Expect.Equal(ReadLevel.Session, (await store.ReadIndexAsync(ann, session)).Level);
        IndexListing listing = await store.ListIndexesAsync(session);
        Expect.Equal((ReadLevel.Session, revision), (listing.Level, listing.Position.Revision));
        Expect.Sequence([ByUser], listing.Indexes.Select(info => info.Definition));
        await InvalidAsync(() => store.ReadIndexAsync(ann with { Match = ["1"] }).AsTask());

        Expect.That(await store.DropIndexAsync(ByUser) && !await store.DropIndexAsync(ByUser));
        Expect.That(await store.ListIndexesAsync() is { Indexes: [] });
        await RefusedByAsync(ByUser, StoreError.IndexNotFound, () => store.ReadIndexAsync(ann).AsTask());
        Expect.Equal(6, await store.EnumerateAsync().CountAsync());
    }

    private static async Task UniqueAsync(IKeyValueStore store)
    {
        const string Taken = """{"mail":"Ann"}""";
        await store.RunAsync(Put("u/1", """{"mail":"ann"}"""), Put("u/2", Taken), Put("u/3", """{"mail":"bob"}"""));
        Expect.That(await store.CreateIndexAsync(Email)
            is { State: IndexState.Invalid, IsEnforced: false, DuplicateValues: 1, ScannedKeys: 3 });
        await RefusedByAsync(Email, StoreError.IndexInvalid, () => store.ReadIndexAsync(new(Email)).AsTask());
        Expect.Equal("u/1 u/2", await KeysAsync(store, new(Email) { ProblemsOnly = true }));

        long revision = (await store.RunAsync(Delete("u/2"))).Revision;
        Expect.That(await store.ListIndexesAsync() is { Indexes: [{ State: IndexState.Ready, IsEnforced: true }] });

        (byte[] key, byte[] value) = (ValueFormats.Encode("u/4"), ValueFormats.Encode(Taken));
        KeyValueBatch batch = new KeyValueBatch().Put(ValueFormats.Encode("other"), value).Put(key, value);
        foreach (Func<Task> write in (Func<Task>[])[
            () => store.TryPutAsync(key, value).AsTask(), () => store.TryAppendAsync(key, value).AsTask(),
            () => store.TryCompareAndSetAsync(key, null, value).AsTask(), () => store.TryWriteAsync(batch).AsTask(),
            () => store.TryCommitBatchAsync(batch, new() { Durability = WriteDurability.All }).AsTask(),
            () => store.RunAsync(Put(key, value, Hour))])
        {
            await RefusedByAsync(Email, StoreError.UniqueViolation, write);
        }

        await RefusedByAsync(
            Email, StoreError.IndexValueTooLarge,
            () => store.SetAsync(key, $$"""{"mail":"{{new string('a', 2000)}}"}"""));
        await store.ExpectStateAsync(revision, """u/1={"mail":"ann"} u/3={"mail":"bob"}""");

        // Concurrent puts may share a message and a log entry.
        Task[] puts = [.. Enumerable.Range(0, 40).Select(i => store.SetAsync($"u/n{i}", $$"""{"mail":"{{i / 2}}"}"""))];
        await Task.WhenAll(puts).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (Task[] pair in puts.Chunk(2))
        {
            await RefusedByAsync(Email, StoreError.UniqueViolation, () => Task.WhenAll(pair));
            Expect.Equal(1, pair.Count(put => put.IsCompletedSuccessfully));
        }
    }

    private static TxnOperation Order(string id, string user, int number) =>
        Put($"o/{id}", $$"""{"user":"{{user}}","n":{{number}}}""");

    private static async Task<string> KeysAsync(IKeyValueStore store, IndexQuery query) =>
        string.Join(' ', (await store.ReadIndexAsync(query)).Items.Select(item => ValueFormats.Decode(item.Key)));

    private static async Task RefusedByAsync(IndexDefinition index, StoreError error, Func<Task> call)
    {
        KeyValueStoreException refusal = await RefusedAsync(error, call);
        Expect.Equal((index.Name, false), (refusal.IndexName, refusal.IsSafeToRetry));
    }
}
