using System.Buffers.Binary;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Leases;

/// <summary>The clock by which a lease ends. The numbers are the first byte of its key in the index.</summary>
internal enum LeaseOrder : byte
{
    LeaseClock = 0xE1,
    WallClock = 0xE2,
}

/// <summary>A lease's place among those of the same <see cref="LeaseOrder"/>.</summary>
internal readonly record struct LeaseEnd(long Time, long Id) : IComparable<LeaseEnd>
{
    public static LeaseEnd Min => new(long.MinValue, long.MinValue);

    public static LeaseEnd Max => new(long.MaxValue, long.MaxValue);

    public static LeaseEnd Of(in LeaseRow lease) => new(lease.Deadline ?? lease.ExpiresAt, lease.Id);

    public int CompareTo(LeaseEnd other) => Time == other.Time ? Id.CompareTo(other.Id) : Time.CompareTo(other.Time);
}

/// <summary>A copy of the lease rows in <see cref="KeySpace.Local"/>, ordered by their end. For the engine's owner.
/// </summary>
/// <remarks>It never has a stale row, but lacks rows after a logical state was installed. A marker row holds the id
/// below which it has every lease. Checkpoints store both together, so a rebuild continues after a crash. Commands
/// write it and never read it.</remarks>
internal static class LeaseIndex
{
    private const int IdAt = 1 + sizeof(long);

    private static readonly byte[] MarkerKey = [0xE0];

    public static void Put(IRevisionEngine engine, in LeaseRow lease) =>
        engine.Write(KeySpace.Local, new(KeyOf(lease), default, IsDelete: false), lease.Fields);

    public static void Delete(IRevisionEngine engine, in LeaseRow lease) =>
        engine.Write(KeySpace.Local, new(KeyOf(lease), default, IsDelete: true), default);

    public static void MarkComplete(IRevisionEngine engine) => Mark(engine, long.MaxValue);

    /// <summary>Indexes the next leases that may be missing. It reads the disk.</summary>
    /// <returns>Those leases; fewer than <paramref name="count"/> if the index is now complete.</returns>
    public static LeaseRow[] Rebuild(IRevisionEngine engine, int count)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        long from = state.Find(KeySpace.Local, MarkerKey)?.Revisions.Create ?? 0;
        if (from == long.MaxValue)
        {
            return [];
        }

        LeaseRow[] leases = [.. state.Rows(SystemTable.Leases, from).Take(count).Select(LeaseRow.Of)];
        Array.ForEach(leases, lease => Put(engine, lease));
        Mark(engine, leases.Length < count ? long.MaxValue : leases[^1].Id + 1);
        return leases;
    }

    /// <summary>Lists the leases that end next after a place. It reads the disk.</summary>
    public static LeaseRow[] Read(IRevisionEngine engine, LeaseOrder order, LeaseEnd after, int count)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        byte[] from = [.. KeyOf(order, after), 0];
        return [.. state.Rows(KeySpace.Local, from, KeyOf(order, LeaseEnd.Max)).Take(count).Select(LeaseOf)];
    }

    private static LeaseRow LeaseOf(Row row) =>
        LeaseRow.Of(row) with { Id = BinaryPrimitives.ReadInt64BigEndian(row.Key.Span[IdAt..]) ^ long.MinValue };

    private static void Mark(IRevisionEngine engine, long before) =>
        engine.Write(KeySpace.Local, new(MarkerKey, default, IsDelete: false), new(before, 0, 0, 0));

    private static byte[] KeyOf(in LeaseRow lease) =>
        KeyOf(lease.Deadline is null ? LeaseOrder.LeaseClock : LeaseOrder.WallClock, LeaseEnd.Of(lease));

    // With the sign bit flipped, the bytes sort like the numbers.
    private static byte[] KeyOf(LeaseOrder order, LeaseEnd end)
    {
        byte[] key = new byte[IdAt + sizeof(long)];
        key[0] = (byte)order;
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), end.Time ^ long.MinValue);
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(IdAt), end.Id ^ long.MinValue);
        return key;
    }
}
