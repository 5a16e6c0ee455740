using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Leases;

/// <summary>Records who owns a lease. The access policy enforces it.</summary>
internal static class LeaseOwners
{
    private const int RowBytes = 320;

    public static void Add(IRevisionEngine engine, StoreHead head, long lease, OwnerId owner)
    {
        engine.PutRow(SystemRows.KeyOf(SystemTable.LeaseOwners, lease), new(owner.High, owner.Low, 0, 0));
        head.LeaseBytes += RowBytes;
    }

    public static void Remove(IRevisionEngine engine, StoreHead head, long lease)
    {
        if (engine.Row(SystemTable.LeaseOwners, lease) is { } row)
        {
            engine.DeleteRow(row.Key);
            head.LeaseBytes -= RowBytes;
        }
    }

    public static OwnerId? Find(EngineSnapshot state, long lease) =>
        state.Row(SystemTable.LeaseOwners, lease) is { Revisions: var (high, low, _, _) } ? new(high, low) : null;

    /// <summary>Tells whether a lease is from an earlier epoch. It may then have come through a link or an incremental
    /// backup, which carry no owners.</summary>
    public static bool IsInherited(StoreHead head, long lease) =>
        lease >> LeaseTable.IdBits < head.LastLeaseId >> LeaseTable.IdBits;
}
