using Replication.Access.Rules;
using Replication.Kv.Transactions;

namespace Replication.Access.Filtering;

/// <summary>A put replaces the whole value, so a caller who reads a key under a mask may only create it.</summary>
/// <remarks>The decision depends on the request's conditions, and not on the data, so it reveals nothing.</remarks>
internal static class MaskedPuts
{
    public static void Demand(in AccessCheck check, ReadOnlySpan<KeyValueOperation> batch)
    {
        if (!check.Rights.RestrictsPuts)
        {
            return;
        }

        HashSet<string> absent = [];
        foreach (KeyValueOperation operation in batch)
        {
            if (operation is { Kind: KeyValueOperationKind.RequireAbsent }
                or { Kind: KeyValueOperationKind.RequireVersion, Version.Value: 0 })
            {
                absent.Add(NameOf(operation.Key));
            }
            else if (operation.Kind == KeyValueOperationKind.Put && !absent.Contains(NameOf(operation.Key)))
            {
                DemandReplace(check, operation.Key.Span);
            }
        }
    }

    public static void Demand(in AccessCheck check, KeyValueTransaction transaction)
    {
        if (!check.Rights.RestrictsPuts)
        {
            return;
        }

        HashSet<string> absent =
        [
            .. transaction.Conditions.Where(each => RequiresAbsence(each.Target, each.Comparison, each.Number))
                .Select(each => NameOf(each.Key)),
        ];
        foreach (TxnOperation operation in transaction.ThenOperations
            .Where(each => !absent.Contains(NameOf(each.Key))).Concat(transaction.ElseOperations))
        {
            // A stamped key is new.
            if (operation.Kind == TxnOperationKind.Put && KeyStamp.OffsetOf(operation) == 0)
            {
                DemandReplace(check, operation.Key.Span);
            }
        }
    }

    /// <summary>Checks a put of a key that may exist.</summary>
    public static void DemandReplace(in AccessCheck check, ReadOnlySpan<byte> key)
    {
        if (check.Rights.At(key).RestrictsPuts)
        {
            throw check.Deny(
                $"key '{DisplayText.OfKey(key)}'",
                "the put could erase masked fields. Under a mask, a put needs the condition that its key is absent");
        }
    }

    public static bool RequiresAbsence(TxnTarget target, TxnComparison comparison, long number) =>
        target is TxnTarget.CreateRevision or TxnTarget.ModRevision or TxnTarget.ChangeCount
        && comparison == TxnComparison.Equal && number == 0;

    private static string NameOf(ReadOnlyMemory<byte> key) => Convert.ToHexString(key.Span);
}
