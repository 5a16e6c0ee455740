using System.Buffers;
using System.Text;
using Replication.Indexing;
using Replication.Kv.Machine;

namespace Replication.Kv.Indexes;

/// <summary>Why an index refuses a write. It never names another item or a value.</summary>
internal sealed record IndexRefusal(StoreError Error, string Index)
{
    /// <summary>Gets whether the values are unknown instead of too large. Both have one error, which clients of
    /// release 0.5 know to be final.</summary>
    public bool IsUnreadable { get; init; }

    /// <summary>Writes it as a refusal whose further numbers are the bytes of the name.</summary>
    public void Write(IBufferWriter<byte> result) =>
        StoreResult.Write(result, [(long)Error, IsUnreadable ? 1 : 0, .. Encoding.ASCII.GetBytes(Index)]);

    /// <summary>Reads the numbers of a refusal; null if it is of another kind.</summary>
    public static IndexRefusal? Read(long[] numbers) =>
        numbers is [>= (long)StoreError.UniqueViolation and <= (long)StoreError.IndexNotReady, _, .. var name]
            ? new((StoreError)numbers[0], Encoding.ASCII.GetString(Array.ConvertAll(name, each => (byte)each)))
            {
                IsUnreadable = numbers[1] == 1,
            }
            : null;

    public KeyValueStoreException ToException(string store, StorePosition at) => new(Error, $"Store '{store}': {Text}")
    {
        IndexName = Index is "" ? null : Index,
        RefusedAt = Error == StoreError.UniqueViolation ? at : default,
    };

    private string Text => Error switch
    {
        StoreError.UniqueViolation => $"unique index '{Index}' already has an item with the same values. Nothing was "
            + "changed. Use other values, or change that item first.",
        StoreError.IndexValueTooLarge when IsUnreadable => $"unique index '{Index}' cannot tell whether this value is "
            + "a duplicate: it is not a JSON object, lacks an upgrade, or a member is missing or has another type. "
            + "Nothing was changed. Correct the value, or drop the index if no service declares it any more.",
        StoreError.IndexValueTooLarge => $"the members of index '{Index}' take more than {IndexEncoding.MaxBytes} "
            + "bytes in this value. Nothing was changed. Shorten them, or index a hash of them.",
        _ => $"unique index '{Index}' is being rebuilt or has items that it cannot read, so the write cannot be "
            + "checked yet. Nothing was changed. Retry; 'replication index inspect' shows the progress and the items.",
    };
}
