using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Replication.Access.Filtering;

/// <summary>Removes hidden keys and masked fields from changes.</summary>
internal static class ChangeFilter
{
    public static ChangeBatch Apply(StoreRights rights, KeyRange range, ChangeBatch batch) => rights.ShowsAll(range)
        ? batch
        : batch with { Changes = [.. Visible(rights, batch.Changes)] };

    /// <summary>Filters each batch by the rights at its delivery. Hidden changes alone cause no batch.</summary>
    public static async IAsyncEnumerable<ChangeBatch> WatchAsync(
        IKeyValueHistory store, ChangeQuery query, Func<StoreRights> rights,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long sentAt = Stopwatch.GetTimestamp();
        await foreach (ChangeBatch batch in store.WatchAsync(query, cancellationToken).ConfigureAwait(false))
        {
            // The store sends no progress notifications while hidden keys keep changing.
            ChangeBatch visible = Apply(rights(), query.Range, batch);
            if (visible.Changes.Count > 0 || batch.Changes.Count == 0
                || Stopwatch.GetElapsedTime(sentAt) >= query.ProgressInterval)
            {
                yield return visible;
                sentAt = Stopwatch.GetTimestamp();
            }
        }
    }

    private static IEnumerable<KeyValueChange> Visible(StoreRights rights, IEnumerable<KeyValueChange> changes) =>
        changes.Where(change => rights.Allows(AccessRights.Read, change.Item.Key.Span)).Select(change => change with
        {
            Item = rights.MaskItem(change.Item),
            Previous = change.Previous is { } previous
                ? previous with { Value = rights.Mask(change.Item.Key.Span, previous.Value) }
                : null,
        });
}
