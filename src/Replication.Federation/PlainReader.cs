using Replication.Access;

namespace Replication.Federation;

/// <summary>Presents a federation to callers that know nothing of coverage maps.</summary>
internal sealed class PlainReader(FederatedReader reader, Principal? principal) : IKeyValueReader
{
    public static KeyValuePage Flatten(FederatedPage page, ReadConsistency requested)
    {
        // Without a resume token, the next page would come from a newer snapshot.
        if (page.HasMore && requested is { Revision: 0, Timestamp.Value: 0 }
            && page.Coverage.Any(entry => entry.Level == ReadLevel.Snapshot))
        {
            throw new NotSupportedException("The range needs several pages, which cannot share the newest snapshot. "
                + "Read at a timestamp or revision, or choose another level.");
        }

        string? omission = page.Coverage.FirstOrDefault(entry => entry.Status == CoverageStatus.Filtered)?.Reason;
        return new()
        {
            Items = page.Items,
            Count = page.Count,
            HasMore = page.HasMore,
            Level = page.Coverage.WeakestLevel ?? requested.Level,
            Staleness = page.Coverage.Staleness,
            Omission = omission,
            IsFiltered = page.Coverage.Any(entry => entry.IsFiltered),

            // Given a revision, a client would ask for the next page at that revision, even from another mount.
            Position = page is { HasMore: false, Coverage: [var only] } ? only.Position : default,
        };
    }

    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
        (await reader.GetAsync(key, new(consistency, Principal: principal), cancellationToken).ConfigureAwait(false))
            .Result;

    public async ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken)
    {
        RangeQuery query = new(new KeyRange(from, to)) { Limit = limit };
        FederatedPage page = await reader
            .ScanPageAsync(query, new(consistency, Principal: principal), null, cancellationToken)
            .ConfigureAwait(false);
        return Flatten(page, consistency);
    }
}
