using System.Collections.Concurrent;
using System.Diagnostics;
using Replication.Groups.Shell;

namespace Replication.Patterns.Collections;

/// <summary>Lets a collection's calls wait briefly for an index, and tells its declarer about them. Thread-safe.
/// </summary>
/// <remarks>The time counts from the first call that found the index unusable. So calls do not pile up during a long
/// build or a held upgrade.</remarks>
internal sealed class IndexWaits
{
    private readonly ConcurrentDictionary<object, long> _since = new();

    public TimeSpan Limit { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Gets the signal that a call has found an index unusable.</summary>
    public PublishSignal Wanted { get; } = new();

    /// <summary>Gets why the declarer does not create an index, by its name.</summary>
    public ConcurrentDictionary<string, string> Obstacles { get; } = new();

    /// <summary>Tells whether a store lacks an index, or is too old to have any.</summary>
    public static bool IsMissing(KeyValueStoreException error) =>
        error.Error is StoreError.IndexNotFound or StoreError.UpgradePending or StoreError.RevisionsUnavailable;

    /// <summary>Lists the indexes of a store; none if it is too old to have any.</summary>
    public static async ValueTask<IndexListing> ListAsync(
        IKeyValueStore store, ReadConsistency level, CancellationToken token)
    {
        try
        {
            return await store.ListIndexesAsync(level, token).ConfigureAwait(false);
        }
        catch (KeyValueStoreException error) when (IsMissing(error))
        {
            return new([]);
        }
    }

    /// <summary>Makes calls wait again, because an index has just been created.</summary>
    public void Restart() => _since.Clear();

    /// <summary>Repeats a call while it fails with <see cref="StoreError.IndexNotReady"/>.</summary>
    /// <param name="subject">Identifies the calls that wait for the same thing.</param>
    /// <param name="call">The call.</param>
    /// <param name="token">Ends the wait.</param>
    public async ValueTask<T> RunAsync<T>(object subject, Func<ValueTask<T>> call, CancellationToken token)
    {
        Backoff? backoff = null;
        long since = long.MaxValue;
        while (true)
        {
            try
            {
                T result = await call().ConfigureAwait(false);
                _since.TryRemove(subject, out _);
                return result;
            }
            catch (KeyValueStoreException error) when (error.Error == StoreError.IndexNotReady)
            {
                Wanted.Raise();
                since = Math.Min(since, _since.GetOrAdd(subject, Stopwatch.GetTimestamp()));
                if (Stopwatch.GetElapsedTime(since) >= Limit)
                {
                    throw;
                }
            }

            await (backoff ??= new(10, 250)).DelayAsync(token).ConfigureAwait(false);
        }
    }

    /// <summary>Describes a declared index that a store lacks.</summary>
    public KeyValueStoreException Missing(string store, IndexDefinition index) => new(
        StoreError.IndexNotReady,
        $"Store '{store}' does not have index {index}. " + Obstacles.GetValueOrDefault(
            index.Name,
            "Retry. A service creates it when it runs in the primary cluster. Without dependency injection, call "
            + "CreateIndexesAsync."))
    { IndexName = index.Name };
}
