using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Log.Machine;
using Replication.Primitives;

namespace Replication.Log.Links;

/// <summary>The replicated metadata of a log from its upgrade or first link on. Until then it has none.</summary>
internal sealed record LogHead : GroupHead
{
    public LogBounds Bounds
    {
        get;
        set => (field, Revision) = (value, value.Next - 1);
    }

    /// <summary>Gets or sets a timestamp of the writing cluster, from the last record's up to the next write's.
    /// </summary>
    public long WrittenThrough { get; set; }

    public override long? FirstKept => Bounds.First;

    public static LogHead Create(LogBounds bounds, HybridTimestamp now, long incarnation, long random) => new()
    {
        Bounds = bounds,
        WrittenThrough = now.Value,
        Incarnation = incarnation,
        Epochs = [new HistoryEpoch(HistoryIds.First(random), 0, default)],
    };

    /// <summary>Creates the head for a command that adds a first link; null for any other command.</summary>
    /// <remarks>In a cluster that was recovered earlier, the leader then adds an epoch, which does no harm.</remarks>
    public static LogHead? TryCreate(LinkCommand? command, LogBounds bounds, HybridTimestamp now) =>
        command is { Step: LinkStep.SetState or LinkStep.Attach, State.Links: [{ Id: long random }] }
            ? Create(bounds, now, incarnation: 1, random)
            : null;

    public static LogHead Decode(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = new(bytes);
        LogHead head = new()
        {
            Bounds = new(reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64()),
            WrittenThrough = reader.ReadInt64(),
            Incarnation = reader.ReadInt64(),
            Epochs = [.. NumberList.Read(ref reader).Chunk(3).Select(at => new HistoryEpoch(at[0], at[1], new(at[2])))],
        };
        head.ReadLinks(ref reader);
        return head;
    }

    /// <summary>Tells whether a log may become a standby. Its positions may start over only if it was linked before,
    /// because its readers then have a history id by which they notice.</summary>
    public static bool IsReplaceable(LogBounds bounds, LogHead? head) =>
        bounds.Next == (head?.Geo.Version > 0 ? bounds.First : 1);

    public override byte[] Encode()
    {
        ArrayBufferWriter<byte> buffer = new();
        MessagePackWriter writer = new(buffer);
        foreach (long number in new[] { Bounds.FirstStored, Bounds.First, Bounds.Next, WrittenThrough, Incarnation })
        {
            writer.Write(number);
        }

        NumberList.Write(ref writer,
            [.. Epochs.SelectMany(each => new[] { each.HistoryId, each.AfterRevision, each.AfterTimestamp.Value })]);
        WriteLinks(ref writer);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }
}
