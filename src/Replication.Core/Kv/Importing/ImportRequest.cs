using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Kv.Leases;
using Replication.Kv.Machine;

namespace Replication.Kv.Importing;

/// <summary>A step of an import from etcd. Each is harmless to repeat. The numbers are stored and sent.</summary>
internal enum ImportStep
{
    /// <summary>Tells whether the store would accept an import with this page. A read.</summary>
    Check = 1,

    /// <summary>Replaces any earlier import, and deletes some of what that has staged. Repeat until done.</summary>
    Begin = 2,

    /// <summary>Stores a page where no reader sees it.</summary>
    Stage = 3,

    /// <summary>Compares a page with what is staged. An empty page stands for the end of the keys. A read.</summary>
    Verify = 4,

    /// <summary>Makes the staged keys and leases the store's data. Keys without their lease are left out.</summary>
    Commit = 5,

    /// <summary>Ends any import, and deletes some of what it has staged. Repeat until done.</summary>
    Abandon = 6,
}

/// <summary>One step. In the log it is a list of its four numbers, followed by the page.</summary>
/// <param name="Step">What to do.</param>
/// <param name="Id">A random number that identifies one run of the importer.</param>
/// <param name="SourceId">The etcd cluster.</param>
/// <param name="SourceRevision">The revision at which it is read.</param>
internal readonly record struct ImportRequest(ImportStep Step, long Id, long SourceId, long SourceRevision)
{
    /// <summary>Leaves room below 2^53 for all jumps and for later writes.</summary>
    public const long MaxSourceRevision = 1L << 51;

    /// <summary>Gets encoded <see cref="ShippedChange"/>s. One without a key is a lease.</summary>
    public ReadOnlyMemory<byte> Page { get; init; }

    /// <summary>Gets the key at which a verification starts.</summary>
    public ReadOnlyMemory<byte> From { get; init; }

    /// <summary>Reads the body of a command; null if it is malformed.</summary>
    public static ImportRequest? TryRead(ReadOnlyMemory<byte> body)
    {
        try
        {
            StrictReader reader = new(body);
            return NumberList.Read(ref reader) is [> 0 and <= byte.MaxValue and var step, var id, var source, var at]
                ? new((ImportStep)step, id, source, at) { Page = body[(int)reader.Consumed..] }
                : null;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    /// <summary>Decodes the page; null if it or the numbers are invalid.</summary>
    public List<ShippedChange>? ReadPage()
    {
        long last = SourceRevision;
        return Enum.IsDefined(Step) && Id > 0 && last is >= 0 and <= MaxSourceRevision
            && ShippedChange.Decode(Page) is { } page && page.TrueForAll(item => IsLease(item) || IsKey(item, last))
            ? page
            : null;
    }

    public ReadOnlyMemory<byte> Encode()
    {
        ArrayBufferWriter<byte> body = new(Page.Length + 64);
        StrictWriter writer = new(body);
        NumberList.Write(ref writer, (long)Step, Id, SourceId, SourceRevision);
        writer.Flush();
        body.Write(Page.Span);
        return body.WrittenMemory;
    }

    private static bool IsLease(in ShippedChange item) =>
        item is { Key.IsEmpty: true, Lease: > 0, LeaseTerm: >= LeaseRow.MinTtl };

    private static bool IsKey(in ShippedChange item, long lastRevision) => item is
    {
        Key.Length: >= 1 and <= KeyValueFormat.KeyBytesMax, Value.Length: <= KeyValueFormat.ValueBytesMax,
        IsDelete: false, CreateRevision: > 0, ChangeCount: >= 0,
    } && item.CreateRevision <= item.Revision && item.Revision <= lastRevision;
}

/// <summary>The result of a step.</summary>
/// <param name="Revision">The store's revision; 0 if the step must be repeated.</param>
/// <param name="Refusal">Why the step had no effect, and what to do; null if it succeeded.</param>
internal readonly record struct ImportReply(long Revision, string? Refusal = null)
{
    /// <summary>Gets the revision at which a check found this source already imported; otherwise 0.</summary>
    public long ImportedAt { get; init; }
}
