using Replication.Kv.History;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Leases;

/// <summary>Maintains the rows of leases and of their keys. Called by the state machine only.</summary>
/// <param name="engine">Holds the rows.</param>
/// <param name="head">The machine's head.</param>
/// <param name="timers">Is told of every grant, renewal and end.</param>
internal sealed class LeaseTable(IRevisionEngine engine, StoreHead head, LeaseTimers timers)
{
    /// <summary>The step of the lease clock. At least this much real time passes between two steps.</summary>
    public const int TickMilliseconds = 5000;

    private const int IdBits = 44;
    private const int RowBytes = 320;
    private const int TimerBytes = 128;

    public LeaseRow? Find(long id) => engine.Row(SystemTable.Leases, id) is { } row ? LeaseRow.Of(row) : null;

    public long TermOf(long id) => id == 0 ? 0 : Find(id).GetValueOrDefault().Term;

    /// <summary>Skips the ids that an abandoned history may have issued.</summary>
    public void BeginEpoch() => head.LastLeaseId = (long)(HistoryIds.EpochOf(head.HistoryId) - 1) << IdBits;

    public bool HasKeys(long id)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        return state.Rows(SystemTable.LeasedKeys, id, id + 1).Any();
    }

    public void Grant(long id, long ttl, bool isKeyTtl, LogIndex index)
    {
        head.Leases++;
        head.LeaseBytes += RowBytes + TimerBytes;
        Renew(new LeaseRow(id, ttl, 0, 0, isKeyTtl), index);
    }

    public void Renew(LeaseRow lease, LogIndex index)
    {
        // The next tick may follow immediately, so it does not count.
        lease = lease with { ExpiresAt = head.LeaseClock + TickMilliseconds + lease.Ttl, RenewedBy = index.Value };
        engine.PutRow(SystemRows.KeyOf(SystemTable.Leases, lease.Id), lease.Fields);
        timers.Notify(lease);
    }

    public void Remove(long id)
    {
        head.Leases--;
        head.LeaseBytes -= RowBytes + TimerBytes;
        engine.DeleteRow(SystemRows.KeyOf(SystemTable.Leases, id));
        timers.Notify(new LeaseRow { Id = id });
    }

    /// <summary>Lists the deletes of a lease's keys, in key order.</summary>
    public PendingChange[] DeletesOf(long id)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        return
        [
            .. state.Rows(SystemTable.LeasedKeys, id, id + 1).Select(row => row.Key.AsMemory(SystemRows.PrefixBytes))
                .Select(key => new PendingChange(key, engine.Find(KeySpace.User, key.Span)) { IsDelete = true }),
        ];
    }

    /// <summary>Moves a key from its old lease to the one that a change names.</summary>
    public void Move(in PendingChange change, LogIndex index)
    {
        long before = change.Before?.Revisions.Lease ?? 0;
        if (before == change.Lease)
        {
            return;
        }

        if (before != 0)
        {
            engine.DeleteRow(SystemRows.KeyOf(SystemTable.LeasedKeys, before, change.Key.Span));
            head.LeaseBytes -= RowBytes + change.Key.Length;
            if (Find(before) is { IsKeyTtl: true })
            {
                Remove(before);
            }
        }

        if (change.Ttl > 0)
        {
            Grant(change.Lease, change.Ttl, isKeyTtl: true, index);
        }

        if (change.Lease != 0)
        {
            engine.PutRow(SystemRows.KeyOf(SystemTable.LeasedKeys, change.Lease, change.Key.Span), default);
            head.LeaseBytes += RowBytes + change.Key.Length;
        }
    }
}
