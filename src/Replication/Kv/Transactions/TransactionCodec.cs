using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Kv.Leases;
using Replication.Kv.Machine;

namespace Replication.Kv.Transactions;

/// <summary>The MessagePack forms of a transaction and of its result.</summary>
/// <remarks>A transaction is three counted lists. A condition is target, key, comparison, number and bytes. A key
/// operation is kind, key, value, lease, time to live and delta; a range operation is kind, from, to, limit, reverse,
/// keys-only and count-only. In format 4, a deadline can take the place of the time to live.</remarks>
internal static class TransactionCodec
{
    /// <summary>Validates and encodes a transaction.</summary>
    /// <exception cref="ArgumentException">Names the invalid part or the exceeded limit.</exception>
    public static StoreCommand ToCommand(KeyValueTransaction transaction, KeyValueLimits limits)
    {
        ArrayBufferWriter<byte> body = new(TransactionChecks.Check(transaction, limits));
        StrictWriter writer = new(body);
        writer.Write(transaction.Conditions.Count);
        foreach (TxnCondition condition in transaction.Conditions)
        {
            writer.Write((byte)condition.Target);
            writer.Write(condition.Key.Span);
            writer.Write((byte)condition.Comparison);
            writer.Write(condition.Number);
            writer.Write(condition.Bytes.Span);
        }

        Write(ref writer, transaction.ThenOperations);
        Write(ref writer, transaction.ElseOperations);
        writer.Flush();
        return new StoreCommand(StoreCommandKind.Transaction, body.WrittenMemory)
        {
            HasRanges = transaction.Operations.Any(operation => operation.Query is not null),
            SetsExpiry = transaction.Operations.Any(operation => operation.NeedsUpgrade),
        };
    }

    /// <summary>Decodes a transaction; null if it is malformed.</summary>
    public static KeyValueTransaction? TryRead(ReadOnlyMemory<byte> body, bool isUpgraded = true)
    {
        try
        {
            StrictReader reader = new(body);
            KeyValueTransaction transaction = new();
            for (int left = reader.ReadInt32(); left > 0; left--)
            {
                transaction.If(new TxnCondition(
                    (TxnTarget)reader.ReadInRange(0, (int)TxnTarget.Lease), ReadKey(ref reader),
                    (TxnComparison)reader.ReadInRange(0, (int)TxnComparison.Greater), reader.ReadInt64(),
                    reader.ReadBytesMemory()));
            }

            for (int left = reader.ReadInt32(); left > 0; left--)
            {
                transaction.Then(ReadOperation(ref reader));
            }

            for (int left = reader.ReadInt32(); left > 0; left--)
            {
                transaction.Else(ReadOperation(ref reader));
            }

            return reader.End && (isUpgraded || !transaction.Operations.Any(operation => operation.NeedsUpgrade))
                ? transaction
                : null;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    public static void WriteResult(IBufferWriter<byte> destination, bool succeeded, List<TxnOperationResult> results)
    {
        StrictWriter writer = new(destination);
        writer.Write((byte)KeyValueStatus.Done);
        writer.Write(succeeded);
        writer.Write(results.Count);
        foreach (TxnOperationResult result in results)
        {
            NumberList.Write(
                ref writer, result.Items.Count, result.Count, result.HasMore ? 1 : 0, result.Number, result.LeaseId);
            foreach (KeyValueItem item in result.Items)
            {
                NumberList.Write(
                    ref writer, item.Version.Value, item.CreateRevision, item.ModRevision, item.ChangeCount,
                    item.LeaseId);
                writer.Write(item.Key.Span);
                writer.Write(item.Value.Span);
            }
        }

        writer.Flush();
    }

    public static TxnOperationResult[] ReadResult(ReadOnlyMemory<byte> body, out bool succeeded)
    {
        StrictReader reader = new(body[1..]);
        succeeded = reader.ReadBoolean();
        var results = new TxnOperationResult[reader.ReadInt32()];
        for (int i = 0; i < results.Length; i++)
        {
            long[] of = NumberList.Read(ref reader);
            var items = new KeyValueItem[of[0]];
            for (int j = 0; j < items.Length; j++)
            {
                long[] at = NumberList.Read(ref reader);
                items[j] = KeyValueItem.Of(
                    reader.ReadBytesMemory(), reader.ReadBytesMemory(), new(at[0]), new(at[1], at[2], at[3], at[4]));
            }

            results[i] = new() { Items = items, Count = of[1], HasMore = of[2] != 0, Number = of[3], LeaseId = of[4] };
        }

        return results;
    }

    private static void Write(ref StrictWriter writer, IReadOnlyList<TxnOperation> operations)
    {
        writer.Write(operations.Count);
        foreach (TxnOperation operation in operations)
        {
            writer.Write((byte)operation.Kind);
            if (operation.Query is { } query)
            {
                writer.Write(query.Range.From.Span);
                writer.Write(query.Range.To.Span);
                writer.Write(query.Limit);
                writer.Write(query.Reverse);
                writer.Write(query.KeysOnly);
                writer.Write(query.CountOnly);
            }
            else
            {
                writer.Write(operation.Key.Span);
                writer.Write(operation.Value.Span);
                writer.Write(operation.LeaseId);
                writer.Write(operation.Ttl is { } ttl ? LeaseRow.CheckTtl(ttl)
                    : operation.ExpiresAt is { } deadline ? LeaseRow.CheckDeadline(deadline) : 0);
                writer.Write(operation.Delta);
            }
        }
    }

    private static TxnOperation ReadOperation(ref StrictReader reader)
    {
        var kind = (TxnOperationKind)reader.ReadInRange(0, (int)TxnOperationKind.SetExpiry);
        return kind is TxnOperationKind.GetRange or TxnOperationKind.DeleteRange
            ? new TxnOperation(kind)
            {
                Query = new(new KeyRange { From = reader.ReadBytesMemory(), To = reader.ReadBytesMemory() })
                {
                    Limit = (int)reader.ReadInRange(1, int.MaxValue),
                    Reverse = reader.ReadBoolean(),
                    KeysOnly = reader.ReadBoolean(),
                    CountOnly = reader.ReadBoolean(),
                },
            }
            : ReadKeyOperation(ref reader, kind);
    }

    private static TxnOperation ReadKeyOperation(ref StrictReader reader, TxnOperationKind kind)
    {
        ReadOnlyMemory<byte> key = ReadKey(ref reader);
        ReadOnlyMemory<byte> value = ReadBytes(ref reader, 0, KeyValueFormat.ValueBytesMax);
        (long lease, long expiry) = (reader.ReadInt64(), reader.ReadInRange(0, LeaseRow.MaxDeadline));
        return new TxnOperation(kind, key)
        {
            Value = value,
            LeaseId = lease,
            Ttl = expiry is > 0 and <= LeaseRow.MaxTtl ? TimeSpan.FromMilliseconds(expiry) : null,
            ExpiresAt = expiry > LeaseRow.MaxTtl ? DateTimeOffset.FromUnixTimeMilliseconds(expiry) : null,
            Delta = reader.ReadInt64(),
        };
    }

    public static ReadOnlyMemory<byte> ReadKey(ref StrictReader reader) =>
        ReadBytes(ref reader, 1, KeyValueFormat.KeyBytesMax);

    public static ReadOnlyMemory<byte> ReadBytes(ref StrictReader reader, int min, int max) =>
        reader.ReadBytesMemory() is var bytes && bytes.Length >= min && bytes.Length <= max
            ? bytes
            : throw new MessagePackSerializationException($"A key or value must have {min} to {max} bytes.");
}
