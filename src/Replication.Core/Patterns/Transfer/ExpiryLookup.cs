using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace Replication.Patterns.Transfer;

/// <summary>Finds the expiry of exported keys.</summary>
/// <remarks>Leases cannot be read at a past revision, and overwriting a key ends its lease. So an export copies all
/// leases before it writes its first line, which may take any time.</remarks>
internal sealed class ExpiryLookup(IKeyValueStore store) : IDisposable
{
    private const int MaxConcurrentReads = 16;
    private const int MaxAttempts = 1000;

    private readonly Spool _spool = new();
    private readonly List<long> _lastIds = [];

    // An import attaches keys to one lease only if they have the same time left.
    private readonly ConcurrentDictionary<long, Expiry> _unlisted = [];

    // Each block has the ids of a page of leases in order, and then their expiries.
    private readonly List<Spool.Block> _blocks = [];
    private byte[] _buffer = [];

    public async Task CopyLeasesAsync(CancellationToken stop)
    {
        try
        {
            while (await store.ListLeasesAsync(_lastIds.LastOrDefault(), stop).ConfigureAwait(false) is [_, ..] page)
            {
                long[] numbers =
                    [.. page.Select(row => row.Lease.Id), .. page.Select(row => Expiry.Of(row.Lease).Milliseconds)];
                _blocks.Add(_spool.Write(MemoryMarshal.AsBytes(numbers.AsSpan())));
                _lastIds.Add(page[^1].Lease.Id);
            }
        }
        catch (Exception error) when (error is ReplicationException or NotSupportedException)
        {
            // Listing needs the right to read every key. The other leases are read one by one.
        }
    }

    public async Task<Expiry[]> FindAsync(KeyValuePage page, CancellationToken cancellationToken)
    {
        IReadOnlyList<KeyValueItem> items = page.Items;
        Expiry[] found = [.. items.Select(item => item.LeaseId == 0 ? default : FindCopy(item.LeaseId))];
        await Parallel.ForEachAsync(
            Enumerable.Range(0, items.Count).Where(index => items[index].LeaseId != 0 && found[index].IsNever),
            new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentReads, CancellationToken = cancellationToken },
            async (index, stop) => found[index] = await ReadAsync(items[index], page.Position, stop)
                .ConfigureAwait(false))
            .ConfigureAwait(false);
        return found;
    }

    public void Dispose() => _spool.Dispose();

    private Expiry FindCopy(long id)
    {
        int block = _lastIds.BinarySearch(id);
        block = block < 0 ? ~block : block;
        ReadOnlySpan<long> numbers =
            block < _blocks.Count ? MemoryMarshal.Cast<byte, long>(_spool.Read(_blocks[block], ref _buffer).Span) : [];
        int count = numbers.Length / 2;
        int index = numbers[..count].BinarySearch(id);
        return index < 0 ? default : new(numbers[count + index]);
    }

    private async Task<Expiry> ReadAsync(KeyValueItem item, StorePosition at, CancellationToken stop)
    {
        if (_unlisted.TryGetValue(item.LeaseId, out Expiry known))
        {
            return known;
        }

        if (await store.GetLeaseAsync(item.LeaseId, stop).ConfigureAwait(false) is { } lease)
        {
            return lease.ExpiresAt is null ? _unlisted.GetOrAdd(item.LeaseId, Expiry.Of(lease)) : Expiry.Of(lease);
        }

        // The history keeps the deadline of a version that was replaced or deleted since.
        RangeQuery query = new(KeyRange.Key(item.Key)) { KeysOnly = true, WithDeadlines = true };
        KeyValuePage past = await store
            .ReadRangeAsync(query, ReadConsistency.Snapshot(at.Revision, at.HistoryId), stop).ConfigureAwait(false);
        return past.Items is [{ ExpiresAt: { } deadline }]
            ? new(deadline.ToUnixTimeMilliseconds())
            : await ReadPresentAsync(item, stop).ConfigureAwait(false);
    }

    // If the lease has ended since the revision, the key's present expiry is the closest that can be known.
    private async Task<Expiry> ReadPresentAsync(KeyValueItem item, CancellationToken stop)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            var now = await store.GetAsync(item.Key, ReadConsistency.Linearizable, stop).ConfigureAwait(false);
            if (!now.Found)
            {
                return Expiry.Shortest;
            }

            if (now.LeaseId == 0)
            {
                throw new ReplicationException(
                    $"The key {ImportFormatException.Quote(item.Key.Span)} had a time to live at the exported "
                    + "revision, which is unknown now that the key is permanent. Export a later revision, or use "
                    + "ExportOptions.IgnoreExpiry.");
            }

            if (await store.GetLeaseAsync(now.LeaseId, stop).ConfigureAwait(false) is { } lease)
            {
                return Expiry.Of(lease);
            }
        }

        throw new ReplicationException($"The key {ImportFormatException.Quote(item.Key.Span)} is overwritten faster "
            + "than its expiry can be read. Pause its writer, or use ExportOptions.IgnoreExpiry.");
    }
}
