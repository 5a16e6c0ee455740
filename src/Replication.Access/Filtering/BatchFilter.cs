using Replication.Access.Rules;

namespace Replication.Access.Filtering;

/// <summary>Authorizes a batch, and removes from its results what the principal may not see.</summary>
/// <param name="segments">The rights for each operation; null if the results need no change.</param>
internal readonly struct BatchFilter(Segment?[]? segments)
{
    public static BatchFilter Check(in AccessCheck check, params ReadOnlySpan<KeyValueOperation> operations)
    {
        if (operations.IsEmpty)
        {
            check.Any(AccessRights.Read | AccessRights.Write, KeyRange.All);
        }

        MaskedPuts.Demand(check, operations);
        Segment?[]? restricted = null;
        for (int i = 0; i < operations.Length; i++)
        {
            ReadOnlySpan<byte> key = operations[i].Key.Span;
            Segment segment = operations[i].Kind switch
            {
                KeyValueOperationKind.Put => check.Key(AccessRights.Write, key),
                KeyValueOperationKind.Delete => check.Key(AccessRights.Write, key, deletes: true),
                KeyValueOperationKind.Get or KeyValueOperationKind.RequireAbsent
                    or KeyValueOperationKind.RequireVersion => check.Key(AccessRights.Read, key),
                KeyValueOperationKind.RequireValue => check.Key(AccessRights.Read, key, unmasked: true),

                // Whether an append fits reveals the length of the value.
                _ => check.Key(AccessRights.Read | AccessRights.Write, key, unmasked: true),
            };
            if (segment.Mask is not null || !segment.Allows(AccessRights.Read))
            {
                (restricted ??= new Segment?[operations.Length])[i] = segment;
            }
        }

        return new(restricted);
    }

    public ValueTask<KeyValueWriteResult> ApplyAsync(ValueTask<KeyValueWriteResult> write) =>
        segments is null ? write : FilterAsync(write, segments);

    private static async ValueTask<KeyValueWriteResult> FilterAsync(
        ValueTask<KeyValueWriteResult> write, Segment?[] restricted)
    {
        KeyValueWriteResult result = await write.ConfigureAwait(false);
        return result with { Operations = [.. (result.Operations ?? []).Zip(restricted, Filter)] };
    }

    private static KeyValueOperationResult Filter(KeyValueOperationResult result, Segment? segment) =>
        segment is null ? result
        : segment.Allows(AccessRights.Read) ? result with { Value = segment.Mask!.Apply(result.Value.Span) }
        : default;
}
