using Replication.Access;
using Replication.Federation.Databases;
using Replication.Values;

namespace Replication.Federation.Adapters;

/// <summary>Presents a federation to a <see cref="JsonCollection{T}"/>.</summary>
internal sealed class FederatedStore(FederatedReader reader, Principal? principal, Func<JsonShape> itemShape)
    : ReadOnlyStore(reader.Store)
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
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        FederatedPage page = await reader
            .ScanPageAsync(query, new(consistency, Principal: principal), null, cancellationToken)
            .ConfigureAwait(false);
        foreach (CoverageEntry part in page.Coverage)
        {
            // The rows of one query have the same columns. In a union, a store's items have revisions.
            if (TableOf(part) is { } table)
            {
                CheckRow(page.Items.FirstOrDefault(item =>
                    item.ModRevision == 0 && part.Range.Contains(item.Key.Span) && !IsMasked(KeyRange.Key(item.Key)))
                    .Value, table);
            }
        }

        return PlainReader.Flatten(page, consistency);
    }

    // Other values are documents, which may lack members.
    private SqlTable? TableOf(CoverageEntry part) =>
        part.Source is { } name && reader.SourceOf(name) is ITableSource { Table: { Value: null } table }
            ? table
            : null;

    // A mask removes columns on purpose.
    private bool IsMasked(KeyRange key) => reader.RightsOf(principal)?.IsMasked(key) == true;

    private void CheckRow(ReadOnlyMemory<byte> row, SqlTable table)
    {
        if (!row.IsEmpty)
        {
            RowColumns.RequireAll(row, itemShape(), table.Name);
        }
    }

    private KeyValueReadResult ResultOf(FederatedValue value)
    {
        // A collection has no coverage, and its null means that the item does not exist.
        if (!value.Found && value.Coverage.FirstOrDefault(entry => entry.Status == CoverageStatus.Filtered) is { } part)
        {
            throw new FederatedReadException(part);
        }

        // A union stops at the mount that has the key.
        if (value.Coverage is [.., var last] && TableOf(last) is { } table && !IsMasked(last.Range))
        {
            CheckRow(value.Value, table);
        }

        // Given a node, a collection would ask for further keys at this revision, even from another source.
        return value.Result with { Node = default };
    }
}
