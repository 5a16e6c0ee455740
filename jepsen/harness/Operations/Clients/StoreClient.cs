using System.Collections.Immutable;
using Harness.Streams;
using Replication;

namespace Harness.Operations.Clients;

/// <summary>A writer of one store or partition, and a watcher that keeps a copy of it.</summary>
/// <param name="group">The name of the store or partition.</param>
/// <param name="store">Reaches it.</param>
/// <param name="owns">Tells whether a key belongs to it.</param>
/// <param name="recorder">Records the writes.</param>
/// <param name="incidents">Receives failures.</param>
internal sealed class StoreClient(
    string group, IKeyValueStore store, Func<string, bool> owns, CallRecorder recorder, Incidents incidents)
{
    private const int Slots = 20;
    private readonly Writer _writer = new(group, recorder, incidents);
    private volatile Copy? _copy;
    private int _writes;

    public string Group => group;

    public IKeyValueStore Store => store;

    public Ledger Ledger => _writer.Ledger;

    /// <summary>Gets the number of changes that the watcher has received.</summary>
    public long Watched { get; private set; }

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(
        _writer.RunAsync(KeysOf("key"), name => WriteAsync(name, stop), stop),
        incidents.RepeatAsync($"the watcher of '{group}'", () => WatchAsync(stop), stop));

    public Task AwaitProgressAsync() => _writer.AwaitProgressAsync();

    public async Task CheckAsync(Losses losses)
    {
        await AwaitProgressAsync();
        DateTimeOffset now = DateTimeOffset.UtcNow;
        Dictionary<string, string> items = await Contents.OfAsync(store, ReadConsistency.Linearizable);
        HashSet<string> present =
            [.. items.Keys.Where(key => items[key].StartsWith($"{ValueOf(key)} ", StringComparison.Ordinal))];
        if (Ledger.Check(present, now, losses) is { } problem)
        {
            throw new ViolationException("writes", problem);
        }

        await CheckWatcherAsync();
    }

    private static string ValueOf(string key) => $"value-of-{key}";

    private IEnumerable<string> KeysOf(string prefix) =>
        Enumerable.InfiniteSequence(0, 1).Select(n => $"{prefix}/{n:d6}").Where(owns);

    // Every write adds a key. Some also overwrite or delete one, which copies and backups must follow too.
    private async ValueTask<(WriteOutcome, string)> WriteAsync(string key, CancellationToken stop)
    {
        string slot = KeysOf("slot").ElementAt(++_writes / 4 % Slots);
        TxnOperation change = _writes % 3 == 0 ? TxnOperation.Delete(slot) : TxnOperation.Put(slot, key);
        TransactionResult result = _writes % 4 == 0
            ? await store.TryCommitAsync(
                new KeyValueTransaction().Then(TxnOperation.Put(key, ValueOf(key)), change), cancellationToken: stop)
            : await store.PutAsync(key, ValueOf(key), cancellationToken: stop);
        return (result.Outcome, $"{result.Reason}. {result.Detail}");
    }

    private async Task WatchAsync(CancellationToken stop)
    {
        Copy copy = _copy ??= await ListAsync(stop);
        try
        {
            ChangeQuery query = new ChangeQuery(KeyRange.All).ContinueAfter(copy.Position);
            await foreach (ChangeBatch batch in store.WatchAsync(query, stop))
            {
                _copy = copy = new(batch.Changes.Aggregate(copy.Items, Apply), batch.Position);
            }
        }
        catch (KeyValueStoreException error) when (error.Error is StoreError.SessionLost or StoreError.Compacted)
        {
            _copy = null;
            throw;
        }

        ImmutableDictionary<string, string> Apply(ImmutableDictionary<string, string> items, KeyValueChange change)
        {
            Watched++;
            if (change.Revision <= copy.Position.Revision)
            {
                incidents.AddViolation(
                    "watches", $"the watcher of '{group}' got revision {change.Revision} after {copy.Position}.");
            }

            string key = change.Item.KeyAsString();
            return change.IsDelete ? items.Remove(key) : items.SetItem(key, Contents.Of(change.Item));
        }
    }

    private async Task<Copy> ListAsync(CancellationToken stop)
    {
        Copy copy = new([], default);
        await foreach (KeyValuePage page in store.EnumeratePagesAsync(new(KeyRange.All), cancellationToken: stop))
        {
            copy = new(
                copy.Items.AddRange(page.Items.Select(i => KeyValuePair.Create(i.KeyAsString(), Contents.Of(i)))),
                page.Position);
        }

        return copy;
    }

    private async Task CheckWatcherAsync()
    {
        StorePosition now = (await store.ReadRangeAsync(new RangeQuery(KeyRange.Prefix("slot/")))).Position;
        Copy? copy = null;
        await Eventually.HoldsAsync("watches", () =>
        {
            copy = _copy;
            return copy?.Position.HistoryId == now.HistoryId && copy.Position.Revision >= now.Revision
                ? null
                : $"The watcher of '{group}' is at {copy?.Position}, but the store was at {now}. "
                    + incidents.Latest($"the watcher of '{group}'");
        });
        var atThatTime = ReadConsistency.Snapshot(copy!.Position.Revision, copy.Position.HistoryId);
        if (Contents.Difference(copy.Items, await Contents.OfAsync(store, atThatTime)) is { } difference)
        {
            throw new ViolationException("watches", $"In the watcher's copy of '{group}', {difference}.");
        }
    }

    private sealed record Copy(ImmutableDictionary<string, string> Items, StorePosition Position);
}
