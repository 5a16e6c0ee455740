using Replication.Access;

namespace Replication.Federation.Adapters;

/// <summary>Presents a federation to a <see cref="JsonCollection{T}"/>.</summary>
internal sealed class FederatedStore(FederatedReader reader, Principal? principal) : ReadOnlyStore(reader.Store)
{
    public override async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) => ResultOf(
        await reader.GetAsync(key, new(consistency, Principal: principal), cancellationToken).ConfigureAwait(false));

    // A collection allows separate states, and sets no size.
    public override async ValueTask<IReadOnlyList<KeyValueReadResult>> ReadKeysAsync(
        KeysQuery query, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        StoreBytes[] keys = [.. query.Keys.Select(key => (StoreBytes)key)];
        IReadOnlyList<FederatedValue> values = await reader
            .MultiGetAsync(keys, new(consistency, Principal: principal), cancellationToken).ConfigureAwait(false);
        return [.. values.Select(ResultOf)];
    }

    public override async ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) => PlainReader.Flatten(
        await reader.ScanPageAsync(query, new(consistency, Principal: principal), null, cancellationToken)
            .ConfigureAwait(false),
        consistency);

    private static KeyValueReadResult ResultOf(FederatedValue value)
    {
        // A collection has no coverage, and its null means that the item does not exist.
        if (!value.Found && value.Coverage.FirstOrDefault(entry => entry.Status == CoverageStatus.Filtered) is { } part)
        {
            throw new FederatedReadException(part);
        }

        // Given a node, a collection would ask for further keys at this revision, even from another source.
        return value.Result with { Node = default };
    }
}
