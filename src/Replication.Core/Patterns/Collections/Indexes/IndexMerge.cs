using Replication.Patterns.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Merges the partitions' pages of one lookup, each of which comes from a single read.</summary>
/// <remarks>A partition that runs out is read again from the start. Continuing it would mix two of its revisions, so
/// an item that moved in the index could appear twice or not at all.</remarks>
internal static class IndexMerge
{
    public static async ValueTask<(IReadOnlyList<KeyValueItem> Items, bool HasMore, KeyValuePage[] Sources)> ReadAsync(
        int[] partitions, IndexQuery query, Func<int, IndexQuery, CancellationToken, ValueTask<KeyValuePage>> read,
        CancellationToken token)
    {
        if (partitions is [int only])
        {
            KeyValuePage page = await read(only, query, token).ConfigureAwait(false);
            return (page.Items, page.HasMore, [page]);
        }

        // Twice its share usually spares a partition the second read.
        IndexQuery share = query with { Limit = Math.Min(query.Limit, (2 * query.Limit / partitions.Length) + 2) };
        KeyValuePage[] pages = await PartitionCalls
            .EachAsync(partitions, (partition, stop) => read(partition, share, stop), token).ConfigureAwait(false);
        bool[] isWhole = Array.ConvertAll(pages, _ => share.Limit == query.Limit);
        while (true)
        {
            (List<KeyValueItem> items, int exhausted) = Merge(pages, query);
            if (exhausted < 0 || isWhole[exhausted])
            {
                bool hasMore = pages.Any(page => page.HasMore) || items.Count < pages.Sum(page => page.Items.Count);
                return (items, hasMore, pages);
            }

            pages[exhausted] = await read(partitions[exhausted], query, token).ConfigureAwait(false);
            isWhole[exhausted] = true;
        }
    }

    // Also returns the page whose end kept the result from filling; -1 if none did.
    private static (List<KeyValueItem> Items, int Exhausted) Merge(KeyValuePage[] pages, IndexQuery query)
    {
        int direction = query.Reverse ? -1 : 1;
        PriorityQueue<(int Page, int Offset), byte[]> heads = new(
            Comparer<byte[]>.Create((left, right) => direction * Math.Sign(left.AsSpan().SequenceCompareTo(right))));
        for (int page = 0; page < pages.Length; page++)
        {
            Enqueue(page, 0);
        }

        List<KeyValueItem> items = [];
        long bytes = 0;
        while (heads.TryDequeue(out (int Page, int Offset) head, out _))
        {
            KeyValueItem item = pages[head.Page].Items[head.Offset];
            items.Add(item);
            bytes += item.Key.Length + item.Value.Length;
            if (items.Count == query.Limit || bytes >= KeyValuePage.MaxBytes)
            {
                break;
            }

            if (!Enqueue(head.Page, head.Offset + 1) && pages[head.Page].HasMore)
            {
                return (items, head.Page);
            }
        }

        return (items, -1);

        bool Enqueue(int page, int offset)
        {
            if (offset < pages[page].Items.Count)
            {
                heads.Enqueue((page, offset), query.PositionOf(pages[page].Items[offset]));
            }

            return offset < pages[page].Items.Count;
        }
    }
}
