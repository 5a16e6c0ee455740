using System.Runtime.CompilerServices;

namespace Replication.Testing.Conformance.Stores;

/// <summary>Short forms of the calls and checks that tests of a store share.</summary>
internal static class StoreSteps
{
    public static readonly RangeQuery AllKeys = new(KeyRange.All);
    public static readonly ChangeQuery AllChanges = new(KeyRange.All);
    public static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    public static KeyValueTransaction Txn(params TxnOperation[] operations) =>
        new KeyValueTransaction().Then(operations);

    public static async Task<TransactionResult> RunAsync(this IKeyValueStore store, params TxnOperation[] operations) =>
        (await store.CommitAsync(Txn(operations))).EnsureCommitted();

    public static async Task<KeyValueWriteResult> SetAsync(
        this IKeyValueStore store, StoreBytes key, StoreBytes value) =>
        (await store.PutAsync(key.Memory, value.Memory)).EnsureCommitted();

    public static Task<KeyValueReadResult> ReadAsync(
        this IKeyValueStore store, StoreBytes key, ReadConsistency level = default) =>
        store.GetAsync(key.Memory, level).AsTask();

    /// <summary>Lists the keys as "a=1 b=2".</summary>
    public static async Task<string> DumpAsync(this IKeyValueStore store, ReadConsistency level = default) =>
        Show((await store.ReadRangeAsync(AllKeys, level)).Items);

    public static string Show(params IEnumerable<KeyValueItem> items) =>
        string.Join(' ', items.Select(item => $"{ValueFormats.Decode(item.Key)}={ValueFormats.Decode(item.Value)}"));

    /// <summary>Lists changes as "2:a=1 3:-a(a=1)", with previous values in parentheses.</summary>
    public static string Show(IEnumerable<KeyValueChange> changes) => string.Join(' ', changes.Select(change =>
        $"{change.Revision}:{(change.IsDelete ? $"-{ValueFormats.Decode(change.Item.Key)}" : Show(change.Item))}"
        + (change.Previous is { } previous ? $"({Show(previous)})" : "")));

    /// <summary>Opens a watch that is canceled after a minute, so that a missing event fails a test.</summary>
    public static async IAsyncEnumerator<ChangeBatch> Watch(this IKeyValueStore store, ChangeQuery query)
    {
        using CancellationTokenSource limit = new(Timeout);
        await foreach (ChangeBatch batch in store.WatchAsync(query, limit.Token))
        {
            yield return batch;
        }
    }

    public static async Task<ChangeBatch> NextAsync(this IAsyncEnumerator<ChangeBatch> watch)
    {
        Expect.That(await watch.MoveNextAsync());
        return watch.Current;
    }

    /// <summary>Collects changes until the watch has reached a revision.</summary>
    public static async Task<List<KeyValueChange>> ThroughAsync(this IAsyncEnumerator<ChangeBatch> watch, long revision)
    {
        List<KeyValueChange> changes = [];
        do
        {
            changes.AddRange((await watch.NextAsync()).Changes);
        }
        while (watch.Current.Revision < revision);
        return changes;
    }

    /// <summary>Waits until a tentative write is no longer pending.</summary>
    public static async Task<TentativeOutcome> SettledAsync(this IKeyValueStore store, TentativeWrite write)
    {
        using CancellationTokenSource limit = new(Timeout);
        TentativeOutcome outcome;
        while ((outcome = await store.GetOutcomeAsync(write, limit.Token)).State == TentativeState.Pending)
        {
            await Task.Delay(5, limit.Token);
        }

        return outcome;
    }

    public static async Task<KeyValueStoreException> RefusedAsync(
        StoreError error, Func<Task> call, [CallerArgumentExpression(nameof(call))] string what = "")
    {
        KeyValueStoreException refusal = await Expect.ThrowsAsync<KeyValueStoreException>(call, what);
        Expect.Equal(error, refusal.Error, $"The error of {what}");
        return refusal;
    }

    public static Task InvalidAsync(Func<Task> call, [CallerArgumentExpression(nameof(call))] string what = "") =>
        Expect.ThrowsAsync<ArgumentException>(call, what);

    public static async Task ExpectStateAsync(this IKeyValueStore store, long revision, string keys)
    {
        KeyValuePage page = await store.ReadRangeAsync(AllKeys, ReadConsistency.Linearizable);
        Expect.Equal((revision, keys), (page.Revision, Show(page.Items)), "The store");
    }
}
