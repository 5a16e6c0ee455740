using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Machine;

/// <summary>The size of a log in format 4.</summary>
/// <remarks>Each record stores its offset, the sum of the sizes before it, so two lookups measure any range. Records
/// from before format 4 have none. They are read once to count them, in steps, and once when they are trimmed.
/// </remarks>
/// <param name="CountedFrom">The position before which records are not counted yet.</param>
/// <param name="Bytes">The size of the kept records from that position on.</param>
/// <param name="NextOffset">The offset of the next record. Offsets start at 1, and differ between clusters.</param>
internal readonly record struct LogSize(long CountedFrom, long Bytes, long NextOffset)
{
    /// <summary>How many records without an offset one entry counts. Part of the format.</summary>
    public const int RecordsPerStep = 16_384;

    public static LogSize Uncounted(LogBounds bounds, Row? last = null) => new(bounds.Next, 0, OffsetAfter(last));

    public static long OffsetAfter(Row? record) =>
        record is { } row && LogKeys.OffsetOf(row) is > 0 and long offset ? offset + row.ValueBytes : 1;

    public static long Measure(EngineSnapshot state, long from, long before) =>
        Pass(state, from, before, long.MaxValue).Bytes;

    /// <summary>Passes the fewest records of a range that have a total size, or else all of them.</summary>
    /// <returns>The position after them, and their size.</returns>
    public static (long Position, long Bytes) Pass(EngineSnapshot state, long from, long before, long bytes)
    {
        if (from >= before || bytes <= 0)
        {
            return (from, 0);
        }

        long passed = 0;
        foreach (Row row in
            state.Rows(KeySpace.User, LogKeys.OfRecord(from), LogKeys.OfRecord(before), withValues: false))
        {
            long position = LogKeys.PositionOf(row.Key.Span);
            if (LogKeys.OffsetOf(row) > 0)
            {
                return PassByOffset(state, position, before, LogKeys.OffsetOf(row) - passed, bytes);
            }

            passed += row.ValueBytes;
            if (passed >= bytes)
            {
                return (position + 1, passed);
            }
        }

        return (before, passed);
    }

    public LogSize Add(long bytes) => new(CountedFrom, Bytes + bytes, NextOffset + bytes);

    /// <summary>Counts more of the older records.</summary>
    public LogSize CountMore(IRevisionEngine engine, LogBounds bounds)
    {
        if (CountedFrom <= bounds.First)
        {
            return this;
        }

        using EngineSnapshot state = engine.CaptureApplied();
        long from = state.Find(KeySpace.User, LogKeys.OfRecord(bounds.First)) is { } row && LogKeys.OffsetOf(row) > 0
            ? bounds.First
            : Math.Max(bounds.First, CountedFrom - RecordsPerStep);
        return new(from, Bytes + Measure(state, from, CountedFrom), NextOffset);
    }

    /// <summary>Subtracts the records that are trimmed but still stored.</summary>
    public LogSize WithoutTrimmed(IRevisionEngine engine, LogBounds bounds)
    {
        long from = Math.Max(bounds.FirstStored, CountedFrom);
        if (from >= bounds.First)
        {
            return this;
        }

        using EngineSnapshot state = engine.CaptureApplied();
        return this with
        {
            Bytes = bounds.Next - bounds.First < bounds.First - from
                ? Measure(state, bounds.First, bounds.Next)
                : Bytes - Measure(state, from, bounds.First),
        };
    }

    private static (long, long) PassByOffset(EngineSnapshot state, long from, long before, long origin, long bytes)
    {
        long all = Through(before - 1);
        if (all <= bytes)
        {
            return (before, all);
        }

        long last = LogKeys.Search(from, before - 1, position => Through(position) >= bytes);
        return (last + 1, Through(last));

        long Through(long position) => OffsetAfter(state.Find(KeySpace.User, LogKeys.OfRecord(position))) - origin;
    }
}
