using Replication.Access.Rules;

namespace Replication.Access.Filtering;

/// <summary>Authorizes a read of several keys, and masks its values.</summary>
internal static class KeysAccess
{
    public static ValueTask<IReadOnlyList<KeyValueReadResult>> ReadAsync(
        in AccessCheck check, IKeyValueStore store, KeysQuery query, ReadConsistency consistency,
        CancellationToken cancellationToken)
    {
        (StoreRights rights, IReadOnlyList<ReadOnlyMemory<byte>> keys) = (check.Rights, query.Keys);
        if (keys.Count == 0)
        {
            check.Any(AccessRights.Read, KeyRange.All);
        }

        bool mayRepeat = query.IsShared && keys.Count > 1 && !rights.AllowsAll(AccessRights.Read, KeyRange.All);
        for (int i = 0; i < keys.Count; i++)
        {
            if (mayRepeat && !rights.Allows(AccessRights.Read, keys[i].Span))
            {
                // Not audited: the server now runs each get alone.
                throw new AccessDeniedException("A key of a shared read is denied.");
            }

            check.Key(AccessRights.Read, keys[i].Span);
        }

        var pending = store.ReadKeysAsync(query, consistency, cancellationToken);
        return rights.IsMasked(KeyRange.All) ? MaskAsync(pending, keys, rights) : pending;
    }

    private static async ValueTask<IReadOnlyList<KeyValueReadResult>> MaskAsync(
        ValueTask<IReadOnlyList<KeyValueReadResult>> pending, IReadOnlyList<ReadOnlyMemory<byte>> keys,
        StoreRights rights) =>
    [
        .. (await pending.ConfigureAwait(false))
            .Select((read, i) => read.Found ? read with { Value = rights.Mask(keys[i].Span, read.Value) } : read),
    ];
}
