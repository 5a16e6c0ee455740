using Replication.Errors;
using Replication.Kv.Leases;

namespace Replication.Kv.Transactions;

/// <summary>Validates a transaction against the limits of a batch, before anything is copied.</summary>
internal static class TransactionChecks
{
    // An upper bound for the encoding of a condition or operation, besides its bytes.
    private const int PartBytes = 32;

    /// <summary>Returns an upper bound of the encoded size.</summary>
    public static int Check(KeyValueTransaction transaction, KeyValueLimits limits)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        int parts = transaction.Conditions.Count + transaction.ThenOperations.Count + transaction.ElseOperations.Count;
        if ((parts == 0 && !transaction.AllowsEmpty) || parts > limits.BatchOperationsMax)
        {
            throw new ArgumentException(
                $"The transaction has {parts} conditions and operations; it must have 1 to "
                + $"{limits.BatchOperationsMax} (BatchOperationsMax).");
        }

        long bytes = (parts + 1L) * PartBytes;
        foreach (TxnCondition condition in transaction.Conditions)
        {
            bytes += Enum.IsDefined(condition.Comparison) && Enum.IsDefined(condition.Target)
                ? Check(condition.Key, condition.Bytes, limits)
                : throw new ArgumentException($"Cannot compare {condition.Target} by {condition.Comparison}.");
        }

        foreach (TxnOperation operation in transaction.Operations)
        {
            if (operation.Ttl is { } ttl && LeaseRow.CheckTtl(ttl) > 0 && operation.LeaseId != 0)
            {
                throw new ArgumentException($"A put has both a time to live and lease {operation.LeaseId}. Give one.");
            }

            if (operation.LeaseId != 0 && limits.Partition.Count > 1)
            {
                KeyOwnership.CheckLease(operation.LeaseId, limits.Partition);
            }

            if (limits.Partition.Count > 1 && operation.Kind == TxnOperationKind.Put
                && KeyStamp.OffsetOf(operation) is > 0 and int offset)
            {
                KeyOwnership.CheckStamp(operation.Key.Span[..offset]);
            }

            if (operation.ExpiresAt is { } deadline)
            {
                _ = LeaseRow.CheckDeadline(deadline);
            }

            operation.Query?.Validate();
            bytes += operation.Query is { Range: var range }
                ? range.From.Length + range.To.Length
                : Check(operation.Key, operation.Value, limits);
        }

        return bytes <= limits.BatchBytesMax ? (int)bytes : throw new ArgumentException(
            $"The transaction has {bytes} bytes; BatchBytesMax is {limits.BatchBytesMax}. Split it, or compare "
            + "revisions instead of large values.");
    }

    private static int Check(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, KeyValueLimits limits)
    {
        KeyChecks.CheckKey(key, limits, position: -1);
        return value.Length <= limits.ValueBytesMax ? key.Length + value.Length : throw new ArgumentException(
            $"The value has {value.Length} bytes; {SizeLimits.OfValue("value", value.Length, limits.ValueBytesMax)}");
    }
}
