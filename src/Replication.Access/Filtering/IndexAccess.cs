using Replication.Access.Rules;

namespace Replication.Access.Filtering;

/// <summary>Applies a principal's rights to the calls for indexes.</summary>
internal static class IndexAccess
{
    public static async ValueTask<IndexInfo> CreateAsync(
        AccessCheck check, IKeyValueStore store, StoreRequest.CreateIndex request, CancellationToken token)
    {
        // A service declares its indexes at each start. That needs no admin right once they exist.
        IndexDefinition index = request.Index;
        KeyRange keys = KeysOf(index);
        if (!check.Rights.AllowsAll(AccessRights.Admin, keys) && check.Rights.AllowsAny(AccessRights.Read, keys))
        {
            IndexListing listing =
                await ListAsync(check.Rights, store, ReadConsistency.Linearizable, token).ConfigureAwait(false);
            if (listing.Indexes.FirstOrDefault(each => each.Definition.Equals(index)) is { } existing)
            {
                return existing;
            }
        }

        check.All(AccessRights.Admin, keys);
        return await store.ExecuteAsync(request, token).ConfigureAwait(false);
    }

    public static ValueTask<bool> DropAsync(
        AccessCheck check, IKeyValueStore store, StoreRequest.DropIndex request, CancellationToken token)
    {
        check.All(AccessRights.Admin, KeysOf(request.Index));
        return store.ExecuteAsync(request, token);
    }

    public static async ValueTask<IndexListing> ListAsync(
        StoreRights rights, IKeyValueStore store, ReadConsistency consistency, CancellationToken token)
    {
        IndexListing listing = await store.ListIndexesAsync(consistency, token).ConfigureAwait(false);
        return listing with { Indexes = [.. listing.Indexes.Select(info => Show(rights, info)).OfType<IndexInfo>()] };
    }

    public static ValueTask<KeyValuePage> ReadAsync(
        AccessCheck check, IKeyValueStore store, IndexQuery query, ReadConsistency consistency, CancellationToken token)
    {
        KeyRange keys = KeysOf(query.Index);
        if (query.ProblemsOnly)
        {
            check.All(AccessRights.Read, keys, unmasked: true);
        }
        else
        {
            DenyIfMasked(check, query.Index);
            check.Filtered(AccessRights.Read, keys);
        }

        return check.Rights.ShowsAll(keys)
            ? store.ReadIndexAsync(query, consistency, token)
            : new FilteredLookup(store, check.Rights, query).ReadAsync(consistency, token);
    }

    private static KeyRange KeysOf(IndexDefinition index) => KeyRange.Prefix(index.PrefixBytes);

    // An item that was stored with another naming policy has the aliases.
    private static IEnumerable<string> PathsOf(IndexDefinition index) => index.Members.Select(member => member.Path)
        .Concat(index.Members.Zip(index.Rules?.Members ?? [], (member, rule) => string.Join(
            '.', member.Path.Split('.').Zip(rule.Path, (name, step) => step.Alias is "" ? name : step.Alias))));

    // An administrator must see an index to drop it. The counts include hidden items and masked values.
    private static IndexInfo? Show(StoreRights rights, IndexInfo info)
    {
        KeyRange keys = KeysOf(info.Definition);
        return rights.ShowsAll(keys) || rights.AllowsAll(AccessRights.Admin, keys) ? info
            : rights.AllowsAny(AccessRights.Read, keys)
                ? new(info.Definition, info.State) { IsEnforced = info.IsEnforced }
                : null;
    }

    // Matches and their order would reveal the masked values.
    private static void DenyIfMasked(AccessCheck check, IndexDefinition index)
    {
        KeyRange keys = KeysOf(index);
        foreach (Segment segment in check.Rights.Within(keys))
        {
            if (segment.Mask is { } mask && segment.Allows(AccessRights.Read)
                && PathsOf(index).FirstOrDefault(mask.Covers) is { } masked)
            {
                throw check.Deny(
                    DisplayText.Of(keys), $"a mask covers the indexed member '{DisplayText.Of(masked)}'");
            }
        }
    }
}
