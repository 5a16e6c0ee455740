using System.Buffers;
using Replication.Codecs;
using Replication.Kv.Machine;

namespace Replication.Kv.EtcdMode;

/// <summary>Why an <see cref="EtcdOperation"/> had no effect. The numbers are part of the format.</summary>
internal enum EtcdRefusal : byte
{
    None = 0,
    Compacted = 1,
    FutureRevision = 2,
    LeaseNotFound = 3,

    /// <summary>A put would keep the value or the lease of an absent key.</summary>
    KeyNotFound = 4,

    /// <summary>It would visit, return or change too much.</summary>
    TooLarge = 5,
    PastReadInWrite = 6,

    /// <summary>It exceeds this node's limits, and was not proposed.</summary>
    RequestTooLarge = 7,

    /// <summary>Other reads hold this node's memory for responses.</summary>
    Busy = 8,
}

/// <summary>What an <see cref="EtcdOperation"/> returns.</summary>
internal sealed class EtcdResult
{
    public EtcdRefusal Refusal { get; init; }

    /// <summary>Gets the store's revision after the operation, even if it read an earlier one.</summary>
    public long Revision { get; init; }

    /// <summary>Gets the keys that were read, or the previous state of those that were written.</summary>
    public IReadOnlyList<KeyValueItem> Items { get; init; } = [];

    /// <summary>Gets the keys in place of <see cref="Items"/>; see <see cref="EtcdRange.Layout"/>.</summary>
    public EncodedItems? Encoded { get; init; }

    /// <summary>Gets how many keys were deleted, or how many a range has before its filters and limit.</summary>
    public long Count { get; init; }

    public bool HasMore { get; init; }

    public bool Succeeded { get; init; }

    /// <summary>Gets the results of the branch that a transaction ran.</summary>
    public EtcdResult[] Results { get; init; } = [];

    public static EtcdResult Read(ReadOnlyMemory<byte> body)
    {
        StrictReader reader = new(body[1..]);
        var refusal = (EtcdRefusal)reader.ReadByte();
        return refusal == EtcdRefusal.None ? Read(ref reader) : new() { Refusal = refusal };
    }

    public void Write(IBufferWriter<byte> destination)
    {
        StrictWriter writer = new(destination);
        writer.Write((byte)KeyValueStatus.Done);
        writer.Write((byte)Refusal);
        Write(ref writer);
        writer.Flush();
    }

    private static EtcdResult Read(ref StrictReader reader)
    {
        KeyValueItem[] items = reader.ReadInt32() is > 0 and int keys ? new KeyValueItem[keys] : [];
        foreach (ref KeyValueItem item in items.AsSpan())
        {
            item = new()
            {
                Key = reader.ReadBytesMemory(),
                Value = reader.ReadBytesMemory(),
                CreateRevision = reader.ReadInt64(),
                ModRevision = reader.ReadInt64(),
                ChangeCount = reader.ReadInt64(),
                LeaseId = reader.ReadInt64(),
            };
        }

        EtcdResult[] results = reader.ReadInt32() is > 0 and int parts ? new EtcdResult[parts] : [];
        for (int i = 0; i < results.Length; i++)
        {
            results[i] = Read(ref reader);
        }

        return new()
        {
            Items = items,
            Results = results,
            Revision = reader.ReadInt64(),
            Count = reader.ReadInt64(),
            HasMore = reader.ReadBoolean(),
            Succeeded = reader.ReadBoolean(),
        };
    }

    private void Write(ref StrictWriter writer)
    {
        writer.Write(Items.Count);
        foreach (KeyValueItem item in Items)
        {
            writer.Write(item.Key.Span);
            writer.Write(item.Value.Span);
            writer.Write(item.CreateRevision);
            writer.Write(item.ModRevision);
            writer.Write(item.ChangeCount);
            writer.Write(item.LeaseId);
        }

        writer.Write(Results.Length);
        foreach (EtcdResult result in Results)
        {
            result.Write(ref writer);
        }

        writer.Write(Revision);
        writer.Write(Count);
        writer.Write(HasMore);
        writer.Write(Succeeded);
    }
}
