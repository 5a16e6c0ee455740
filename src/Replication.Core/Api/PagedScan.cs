using System.Runtime.CompilerServices;

namespace Replication;

/// <summary>Reads all pages of a range, at the revision of the first page if the store has revisions.</summary>
/// <param name="reader">The store.</param>
/// <param name="precedesWatch">Whether the caller learns the position, and so may go on to watch from it.</param>
internal sealed class PagedScan(IKeyValueReader reader, bool precedesWatch)
{
    /// <summary>Gets whether the caller keeps the scan's revision from compaction.</summary>
    public bool IsHeldByCaller { get; init; }

    /// <summary>Gets what chooses the size of the page after a given one; null to keep the query's.</summary>
    public Func<KeyValuePage, int>? NextLimit { get; init; }

    /// <summary>Gets how far a remote store may read ahead.</summary>
    public int ReadAheadBytes { get; init; } = ScanScope.DefaultMaxBytes;

    /// <summary>Returns null if the reader does not support range queries.</summary>
    public static async ValueTask<KeyValuePage?> TryReadRangeAsync(
        IKeyValueReader reader, RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        try
        {
            return reader is IKeyValueHistory history
                ? await history.ReadRangeAsync(query, consistency, cancellationToken).ConfigureAwait(false)
                : null;
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.RevisionsUnavailable)
        {
            return null;
        }
    }

    public async IAsyncEnumerable<KeyValuePage> ReadAsync(
        RangeQuery query, ReadConsistency consistency, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        HistoryHold? hold = null;
        ScanScope? scope = null;
        StorePosition pinned = default;
        bool isComplete = false;
        try
        {
            while (await ReadPageAsync(query, consistency, scope, cancellationToken).ConfigureAwait(false) is { } page)
            {
                if (pinned == default && page.Revision > 0 && (page.HasMore || precedesWatch)
                    && reader is IKeyValueHistory)
                {
                    pinned = page.Position;
                    consistency = ReadConsistency.Snapshot(pinned.Revision, pinned.HistoryId);
                    hold = !IsHeldByCaller && reader is IKeyValueStore store ? new(store, pinned.Revision) : null;
                }
                else if (pinned != default && page.Position.HistoryId != pinned.HistoryId)
                {
                    // A recovery can keep another write under the same revision. Only a token's timestamp shows that.
                    var session = ReadConsistency.Session(SessionToken.At(pinned));
                    await ReadPageAsync(query with { Limit = 1 }, session, scope: null, cancellationToken)
                        .ConfigureAwait(false);
                    pinned = page.Position;
                }

                hold?.RenewIfDue(isLastPage: !page.HasMore);
                yield return page;
                if (!page.HasMore)
                {
                    isComplete = true;
                    yield break;
                }

                query = page.Items is [.., var last]
                    ? query.ContinueAfter(last.Key)
                    : throw new InvalidOperationException(
                        $"{reader.GetType()} returned an empty page with HasMore set, so the scan cannot continue.");
                query = NextLimit is null ? query : query with { Limit = NextLimit(page) };
                scope ??= new(ReadAheadBytes);
            }

            await foreach (KeyValuePage page in
                EmulateReverseAsync(query, consistency, cancellationToken).ConfigureAwait(false))
            {
                yield return page;
            }
        }
        finally
        {
            if (scope is not null)
            {
                await scope.DisposeAsync().ConfigureAwait(false);
            }

            await (hold?.EndAsync(lingers: precedesWatch && isComplete) ?? Task.CompletedTask).ConfigureAwait(false);
        }
    }

    /// <summary>Returns null if the query is a reverse scan and the reader has none.</summary>
    private async ValueTask<KeyValuePage?> ReadPageAsync(
        RangeQuery query, ReadConsistency consistency, ScanScope? scope, CancellationToken cancellationToken)
    {
        consistency = consistency.Within(scope);
        KeyValuePage? page = query.Reverse || query.KeysOnly
            ? await TryReadRangeAsync(reader, query, consistency, cancellationToken).ConfigureAwait(false)
            : null;
        if (page is not null || query.Reverse)
        {
            return page;
        }

        page = await reader.ScanPageAsync(query.Range.From, query.Range.To, query.Limit, consistency, cancellationToken)
            .ConfigureAwait(false);
        return query.KeysOnly
            ? page with { Items = [.. page.Items.Select(item => item with { Value = default })] }
            : page;
    }

    /// <summary>Finds the page boundaries in a forward pass, then reads the pages again from the last.</summary>
    private async IAsyncEnumerable<KeyValuePage> EmulateReverseAsync(
        RangeQuery query, ReadConsistency consistency, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        query = query with { Reverse = false };
        List<ReadOnlyMemory<byte>> inner = await ReadAsync(query, consistency, cancellationToken)
            .Where(page => page.HasMore).Select(page => page.NextFrom)
            .ToListAsync(cancellationToken).ConfigureAwait(false);
        ReadOnlyMemory<byte>[] bounds = [query.Range.From, .. inner, query.Range.To];
        for (int i = inner.Count; i >= 0; i--)
        {
            RangeQuery part = query with { Range = new(bounds[i], bounds[i + 1]) };
            List<KeyValuePage> pages = await ReadAsync(part, consistency, cancellationToken)
                .ToListAsync(cancellationToken).ConfigureAwait(false);
            KeyValueItem[] items = [.. pages.SelectMany(page => page.Items).Reverse()];
            yield return pages[0] with { Items = items, HasMore = i > 0 };
        }
    }
}
