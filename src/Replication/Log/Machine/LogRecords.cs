using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;

namespace Replication.Log.Machine;

/// <summary>Writes and removes a log's records in the built-in engine.</summary>
/// <remarks>Records are normally in the stream. Those that do not continue it are ordinary rows under the same keys.
/// That happens after a custom engine has wrapped the built-in one, or after a link named a wrong position.</remarks>
internal static class LogRecords
{
    public static void Add(
        IRevisionEngine engine, KeySpace space, long position, ReadOnlySpan<byte> record, in KeyRevisions numbers)
    {
        StreamBounds stream = engine.BoundsOf(space);
        bool replaces = position >= stream.First && position < stream.Next;
        if (replaces)
        {
            engine.Trim(space, stream.First, position);
        }

        if (replaces || stream.Accepts(position))
        {
            engine.Append(space, position, record, numbers);
        }
        else
        {
            engine.Write(space, new(LogKeys.OfRecord(position), record.ToArray(), IsDelete: false), numbers);
        }
    }

    /// <summary>Tells whether the stream holds a range of positions, so that no row needs to be read.</summary>
    public static bool AreInStream(IRevisionEngine engine, long from, long before) => from >= before
        || (engine.BoundsOf(KeySpace.User) is var stream && stream.First <= from && before <= stream.Next);

    /// <summary>Removes the oldest records.</summary>
    public static void Remove(IRevisionEngine engine, long from, long before)
    {
        bool hasRows = !AreInStream(engine, from, before);
        engine.Trim(KeySpace.User, before);
        if (hasRows)
        {
            using EngineSnapshot state = engine.CaptureApplied();
            foreach (Row row in state.Rows(KeySpace.User, LogKeys.OfRecord(from), LogKeys.OfRecord(before)))
            {
                engine.Write(KeySpace.User, new(row.Key, default, IsDelete: true), default);
            }
        }
    }
}
