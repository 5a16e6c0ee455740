using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Kv.History;
using Replication.StateMachines;

namespace Replication.Kv.Machine;

/// <summary>The results of a store with revisions. Each ends with the revision and the history id, 8 bytes each.
/// </summary>
internal static class StoreResult
{
    public const int TrailerBytes = 2 * sizeof(long);

    /// <summary>Writes a status and a number: the command's result, or the detail of its error.</summary>
    public static void Write(IBufferWriter<byte> result, StoreError error, long number = 0)
    {
        MessagePackWriter writer = new(result);
        writer.Write((byte)(error == StoreError.None ? KeyValueStatus.Done : KeyValueStatus.Refused));
        NumberList.Write(ref writer, (long)error, number);
        writer.Flush();
    }

    public static void WriteTrailer(IBufferWriter<byte> result, StoreHead head)
    {
        Span<byte> rest = result.GetSpan(TrailerBytes);
        LittleEndian.Write(ref rest, head.Revision, head.HistoryId);
        result.Advance(TrailerBytes);
    }

    public static StorePosition PositionOf(in CommandResult result, long storeId)
    {
        ReadOnlySpan<byte> trailer = result.Body.Span[^TrailerBytes..];
        return new StorePosition(storeId, LittleEndian.At(trailer, 1), LittleEndian.At(trailer, 0), result.Timestamp);
    }

    public static (StoreError Error, long Number) Read(in CommandResult result)
    {
        StrictReader reader = new(result.Body[1..]);
        long[] numbers = NumberList.Read(ref reader);
        return ((StoreError)numbers[0], numbers[1]);
    }
}
