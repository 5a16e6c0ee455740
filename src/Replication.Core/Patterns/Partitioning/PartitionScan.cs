using System.Runtime.CompilerServices;

namespace Replication.Patterns.Partitioning;

/// <summary>One scan that merges partitions in key order. It buffers at most two pages of each, besides what a remote
/// store reads ahead, and holds their revisions for as long as any of them advances.</summary>
/// <param name="store">The store.</param>
/// <param name="partitions">The partitions to read.</param>
/// <param name="query">The range, the order and the largest page.</param>
/// <param name="precedesWatch">Whether the revisions are needed until after the scan.</param>
internal sealed class PartitionScan(PartitionedStore store, int[] partitions, RangeQuery query, bool precedesWatch)
{
    // The partitions share these. The sizes in one page decide how many keys the next may have.
    private const int FirstPageKeys = 4096;
    private const int PageBytes = 32 << 20;

    // A shorter scan costs no write.
    private static readonly TimeSpan HoldDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RenewInterval = TimeSpan.FromMinutes(1);

    private volatile bool _hasAdvanced;
    private volatile bool _isComplete;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public IAsyncEnumerable<KeyValuePage> ReadPagesAsync(int partition, ReadConsistency consistency)
    {
        RangeQuery first = query with { Limit = Math.Min(query.Limit, FirstPageKeys / partitions.Length) };
        return new PagedScan(store.Partitions[partition], precedesWatch: false)
        {
            IsHeldByCaller = true,
            NextLimit = LimitAfter,
            ReadAheadBytes = Math.Min(ScanScope.DefaultMaxBytes, PageBytes / partitions.Length),
        }.ReadAsync(first, consistency, CancellationToken.None);
    }

    /// <summary>Yields, for each key, the cursor that is on it.</summary>
    public async IAsyncEnumerable<Cursor> MergeAsync(
        Func<int, IAsyncEnumerable<KeyValuePage>> pagesOf, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Cursor[] cursors =
            Array.ConvertAll(partitions, index => new Cursor(index, pagesOf(index).GetAsyncEnumerator(stop.Token)));
        PeriodicTimer timer = new(HoldDelay, Time);
        Task holding = HoldAsync(cursors, timer);
        try
        {
            KeyMerge<Cursor> merge = new(cursors, query.Reverse, cursor => cursor.FillAsync());
            while (await merge.PeekAsync().ConfigureAwait(false) is { } next)
            {
                cancellationToken.ThrowIfCancellationRequested();
                _hasAdvanced = true;
                yield return next;
                merge.Advance();
            }

            _isComplete = true;
        }
        finally
        {
            timer.Dispose();
            await stop.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(cursors.Select(cursor => cursor.CloseAsync()).Append(holding)).ConfigureAwait(false);
        }
    }

    private int LimitAfter(KeyValuePage page)
    {
        double size = page.Items.Average(item => item.Key.Length + item.Value.Length + KeyValuePage.ItemOverheadBytes);
        return (int)Math.Clamp(PageBytes / size / partitions.Length, 1, query.Limit);
    }

    // With tags, a partition can wait for hours between two pages while another one is read.
    private async Task HoldAsync(Cursor[] cursors, PeriodicTimer timer)
    {
        Dictionary<int, HistoryHold> holds = [];
        long renewedAt = Time.GetTimestamp();
        while (await timer.WaitForNextTickAsync().ConfigureAwait(false))
        {
            bool renews = _hasAdvanced && Time.GetElapsedTime(renewedAt) >= RenewInterval;
            if (renews)
            {
                (_hasAdvanced, renewedAt) = (false, Time.GetTimestamp());
            }

            foreach (Cursor cursor in cursors)
            {
                if (cursor.Page is { Revision: > 0 } page && (page.HasMore || precedesWatch)
                    && (renews || !holds.ContainsKey(cursor.Partition)))
                {
                    holds.TryAdd(cursor.Partition, new(store.Partitions[cursor.Partition], page.Revision));
                    holds[cursor.Partition].RenewIfDue(isLastPage: false);
                }
            }
        }

        await Task.WhenAll(holds.Values.Select(hold => hold.EndAsync(lingers: precedesWatch && _isComplete)))
            .ConfigureAwait(false);
    }

    internal sealed class Cursor(int partition, IAsyncEnumerator<KeyValuePage> pages) : IKeyCursor
    {
        private Task<bool>? _reading;

        public int Partition => partition;

        /// <summary>Gets the first page without its keys. Later pages are snapshots of the same state.</summary>
        public KeyValuePage? Source { get; private set; }

        public KeyValuePage? Page { get; private set; }

        /// <summary>Gets the place of the current key in its page.</summary>
        public int Offset { get; private set; }

        public bool HasCurrent => Offset < Page?.Items.Count;

        public KeyValueItem Current => Page!.Items[Offset];

        public bool NeedsFill => !HasCurrent && Page?.HasMore != false;

        // Without reading ahead, the whole merge would have one call in flight.
        public void Advance()
        {
            Offset++;
            if (Page!.HasMore && Offset * 2 >= Page.Items.Count)
            {
                _reading ??= pages.MoveNextAsync().AsTask();
            }
        }

        public async Task FillAsync()
        {
            while (NeedsFill)
            {
                bool hasPage = await (_reading ?? pages.MoveNextAsync().AsTask()).ConfigureAwait(false);
                (Page, Offset, _reading) = (hasPage ? pages.Current : new() { Items = [] }, 0, null);
                Source ??= Page with { Items = [] };
            }
        }

        public async Task CloseAsync()
        {
            await (_reading ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await pages.DisposeAsync().ConfigureAwait(false);
        }
    }
}
