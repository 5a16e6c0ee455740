using System.Buffers;
using Replication.Codecs;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.StateMachines;

namespace Replication.Kv.Machine;

/// <summary>The results of a store with revisions. Each ends with the revision and the history id, 8 bytes each.
/// </summary>
internal static class StoreResult
{
    public const int TrailerBytes = 2 * sizeof(long);

    /// <summary>Writes a status and a number: the command's result, or the detail of its error.</summary>
    public static void Write(IBufferWriter<byte> result, StoreError error, long number = 0) =>
        Write(result, [(long)error, number]);

    /// <summary>Writes a status and numbers, of which the first is the error.</summary>
    public static void Write(IBufferWriter<byte> result, ReadOnlySpan<long> numbers)
    {
        StrictWriter writer = new(result);
        writer.Write((byte)((StoreError)numbers[0] == StoreError.None ? KeyValueStatus.Done : KeyValueStatus.Refused));
        NumberList.Write(ref writer, numbers);
        writer.Flush();
    }

    public static void WriteTrailer(IBufferWriter<byte> result, StoreHead head) =>
        WriteTrailer(result, head.Revision, head.HistoryId);

    public static void WriteTrailer(IBufferWriter<byte> result, long revision, long historyId)
    {
        Span<byte> rest = result.GetSpan(TrailerBytes);
        LittleEndian.Write(ref rest, revision, historyId);
        result.Advance(TrailerBytes);
    }

    public static StorePosition PositionOf(in CommandResult result, long storeId)
    {
        ReadOnlySpan<byte> trailer = result.Body.Span[^TrailerBytes..];
        return new StorePosition(storeId, LittleEndian.At(trailer, 1), LittleEndian.At(trailer, 0), result.Timestamp);
    }

    public static (StoreError Error, long Number) Read(in CommandResult result)
    {
        long[] numbers = ReadNumbers(result);
        return ((StoreError)numbers[0], numbers[1]);
    }

    public static long[] ReadNumbers(in CommandResult result)
    {
        StrictReader reader = new(result.Body[1..]);
        return NumberList.Read(ref reader);
    }

    /// <summary>Throws if the state machine refused a command.</summary>
    public static void ThrowIfRefused(string store, in CommandResult result, string subject = "the session token")
    {
        if (result.Body.Span is [(byte)KeyValueStatus.Refused, ..])
        {
            long[] numbers = ReadNumbers(result);
            throw IndexRefusal.Read(numbers)?.ToException(store, PositionOf(result, storeId: 0))
                ?? StoreErrors.Of(store, (StoreError)numbers[0], numbers[1], subject);
        }
    }
}
