using System.Runtime.CompilerServices;
using Replication.Kv;

namespace Replication.Partitioning;

/// <summary>Merges the scans of partitions in key order. It holds one page of each.</summary>
internal static class PartitionScan
{
    private const int MaxBufferedKeys = 4096;

    /// <summary>Shrinks a query's pages, so that the number of buffered keys does not grow with the partitions.
    /// </summary>
    public static RangeQuery ShareOf(RangeQuery query, int partitions) =>
        query with { Limit = Math.Min(query.Limit, MaxBufferedKeys / partitions) };

    /// <summary>Yields, for each key, the cursor that is on it.</summary>
    public static async IAsyncEnumerable<Cursor> MergeAsync(
        int[] partitions, Func<int, IAsyncEnumerable<KeyValuePage>> pagesOf, bool reverse,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Cursor[] cursors = Array.ConvertAll(
            partitions, index => new Cursor(index, pagesOf(index).GetAsyncEnumerator(cancellationToken)));
        try
        {
            KeyMerge<Cursor> merge = new(cursors, reverse, cursor => cursor.FillAsync());
            while (await merge.PeekAsync().ConfigureAwait(false) is { } next)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return next;
                merge.Advance();
            }
        }
        finally
        {
            await Task.WhenAll(cursors.Select(cursor => cursor.CloseAsync())).ConfigureAwait(false);
        }
    }

    internal sealed class Cursor(int partition, IAsyncEnumerator<KeyValuePage> pages) : IKeyCursor
    {
        private IReadOnlyList<KeyValueItem> _items = [];
        private bool _hasEnded;

        public int Partition => partition;

        /// <summary>Gets the first page without its keys. Later pages are snapshots of the same state.</summary>
        public KeyValuePage? Source { get; private set; }

        /// <summary>Gets the place of the current key in its page.</summary>
        public int Offset { get; private set; }

        public bool HasCurrent => Offset < _items.Count;

        public KeyValueItem Current => _items[Offset];

        public bool NeedsFill => !HasCurrent && !_hasEnded;

        public void Advance() => Offset++;

        public async Task FillAsync()
        {
            while (NeedsFill)
            {
                _hasEnded = !await pages.MoveNextAsync().ConfigureAwait(false);
                (_items, Offset) = (_hasEnded ? [] : pages.Current.Items, 0);
                Source ??= pages.Current with { Items = [] };
            }
        }

        public Task CloseAsync() => pages.DisposeAsync().AsTask();
    }
}
