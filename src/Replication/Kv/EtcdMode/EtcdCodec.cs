using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Kv.Machine;
using static Replication.Kv.Transactions.TransactionCodec;

namespace Replication.Kv.EtcdMode;

/// <summary>The log's form of an <see cref="EtcdOperation"/>: its kind and then its fields, in MessagePack.</summary>
internal static class EtcdCodec
{
    /// <summary>The deepest nesting of transactions. Part of the format.</summary>
    public const int MaxDepth = 128;

    /// <summary>The most conditions of a transaction, or operations of a branch. Part of the format.</summary>
    public const int MaxParts = 16_384;

    private const int MaxKeptBufferBytes = 64 << 10;

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _buffer;

    private enum Kind : byte
    {
        Range = 1,
        Put = 2,
        Delete = 3,
        Transaction = 4,
    }

    public static byte[] ToPayload(EtcdOperation operation)
    {
        ArrayBufferWriter<byte> body = _buffer ?? new();
        body.ResetWrittenCount();
        StrictWriter writer = new(body);
        Write(ref writer, operation);
        writer.Flush();
        _buffer = body.Capacity <= MaxKeptBufferBytes ? body : null;
        return new StoreCommand(StoreCommandKind.EtcdTransaction, body.WrittenMemory)
        {
            HasRanges = EtcdCosts.MayTakeLong(operation),
        }.ToPayload();
    }

    /// <summary>Decodes a command's body; null if it is malformed.</summary>
    public static EtcdOperation? TryRead(ReadOnlyMemory<byte> body)
    {
        try
        {
            StrictReader reader = new(body);
            EtcdOperation operation = Read(ref reader, depth: 0);
            return reader.End ? operation : null;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    private static void Write(ref StrictWriter writer, EtcdOperation operation)
    {
        switch (operation)
        {
            case EtcdRange range:
                writer.Write((byte)Kind.Range);
                Write(ref writer, range.Keys);
                writer.Write(range.Revision);
                writer.Write(range.Limit);
                writer.Write((byte)range.SortBy);
                writer.Write((byte)range.Order);
                writer.Write(range.KeysOnly);
                writer.Write(range.CountOnly);
                writer.Write(range.Modified.Min);
                writer.Write(range.Modified.Max);
                writer.Write(range.Created.Min);
                writer.Write(range.Created.Max);
                break;
            case EtcdPut put:
                writer.Write((byte)Kind.Put);
                writer.Write(put.Key.Span);
                writer.Write(put.Value.Span);
                writer.Write(put.Lease);
                writer.Write(put.ReturnsPrevious);
                writer.Write(put.KeepsValue);
                writer.Write(put.KeepsLease);
                break;
            case EtcdDelete delete:
                writer.Write((byte)Kind.Delete);
                Write(ref writer, delete.Keys);
                writer.Write(delete.ReturnsPrevious);
                break;
            default:
                var transaction = (EtcdTransaction)operation;
                writer.Write((byte)Kind.Transaction);
                Write(ref writer, transaction.Conditions);
                Write(ref writer, transaction.Then);
                Write(ref writer, transaction.Else);
                break;
        }
    }

    private static void Write(ref StrictWriter writer, EtcdCondition[] conditions)
    {
        writer.Write(conditions.Length);
        foreach (EtcdCondition condition in conditions)
        {
            Write(ref writer, condition.Keys);
            writer.Write((byte)condition.Target);
            writer.Write((byte)condition.Comparison);
            writer.Write(condition.Number);
            writer.Write(condition.Value.Span);
        }
    }

    private static void Write(ref StrictWriter writer, EtcdOperation[] branch)
    {
        writer.Write(branch.Length);
        foreach (EtcdOperation operation in branch)
        {
            Write(ref writer, operation);
        }
    }

    private static void Write(ref StrictWriter writer, EtcdKeys keys)
    {
        writer.Write(keys.Key.Span);
        writer.Write(keys.End.Span);
    }

    private static EtcdOperation Read(ref StrictReader reader, int depth) => (Kind)reader.ReadByte() switch
    {
        Kind.Range => new EtcdRange(ReadKeys(ref reader))
        {
            Revision = reader.ReadInt64(),
            Limit = reader.ReadInt64(),
            SortBy = (EtcdSortTarget)reader.ReadInRange(0, (int)EtcdSortTarget.Value),
            Order = (EtcdSortOrder)reader.ReadInRange(0, (int)EtcdSortOrder.Descending),
            KeysOnly = reader.ReadBoolean(),
            CountOnly = reader.ReadBoolean(),
            Modified = new(reader.ReadInt64(), reader.ReadInt64()),
            Created = new(reader.ReadInt64(), reader.ReadInt64()),
        },
        Kind.Put => new EtcdPut(ReadKey(ref reader), ReadBytes(ref reader, 0, KeyValueFormat.ValueBytesMax))
        {
            Lease = reader.ReadInt64(),
            ReturnsPrevious = reader.ReadBoolean(),
            KeepsValue = reader.ReadBoolean(),
            KeepsLease = reader.ReadBoolean(),
        },
        Kind.Delete => new EtcdDelete(ReadKeys(ref reader)) { ReturnsPrevious = reader.ReadBoolean() },
        Kind.Transaction when depth < MaxDepth => new EtcdTransaction(
            ReadConditions(ref reader), ReadBranch(ref reader, depth + 1), ReadBranch(ref reader, depth + 1)),
        _ => throw new MessagePackSerializationException("The operation is unknown or nested too deeply."),
    };

    private static EtcdCondition[] ReadConditions(ref StrictReader reader)
    {
        EtcdCondition[] conditions = NewArray<EtcdCondition>(ref reader);
        foreach (ref EtcdCondition condition in conditions.AsSpan())
        {
            condition = new(
                ReadKeys(ref reader), (TxnTarget)reader.ReadInRange(0, (int)TxnTarget.Lease),
                (TxnComparison)reader.ReadInRange(0, (int)TxnComparison.Greater), reader.ReadInt64(),
                reader.ReadBytesMemory());
        }

        return conditions;
    }

    private static EtcdOperation[] ReadBranch(ref StrictReader reader, int depth)
    {
        EtcdOperation[] branch = NewArray<EtcdOperation>(ref reader);
        for (int i = 0; i < branch.Length; i++)
        {
            branch[i] = Read(ref reader, depth);
        }

        return branch;
    }

    private static T[] NewArray<T>(ref StrictReader reader) =>
        reader.ReadInRange(0, Math.Min(reader.Remaining, MaxParts)) is > 0 and long count ? new T[count] : [];

    private static EtcdKeys ReadKeys(ref StrictReader reader) =>
        new(ReadKey(ref reader), ReadBytes(ref reader, 0, KeyValueFormat.KeyBytesMax));
}
