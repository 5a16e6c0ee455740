using Replication.Cluster.Levels;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Leases;

/// <summary>Maintains the rows of leases and of their keys. Called by the state machine only.</summary>
/// <param name="engine">Holds the rows.</param>
/// <param name="head">The machine's head.</param>
/// <param name="timers">Is told of every grant, renewal and end; null if nothing expires.</param>
internal sealed class LeaseTable(IRevisionEngine engine, StoreHead head, LeaseTimers? timers)
{
    /// <summary>The largest step of the lease clock, and its only step before format 4.</summary>
    public const int TickMilliseconds = 5000;

    private const int FirstStepMilliseconds = 250;
    internal const int IdBits = 44;
    private const int RowBytes = 320;
    private const int TimerBytes = 128;

    // Older releases of CoreDNS use the low 32 bits of a lease id as an upper bound of a record's time to live.
    private const long MinEtcdLowBits = 1 << 30;

    private bool _isRewriting;
    private bool _hasStartedKeyTtl;

    /// <summary>Gets or sets the store's partition. It takes ids that no other partition uses, in any epoch.</summary>
    public PartitionName Partition { get; set; }

    public LeaseRow? Find(long id) => engine.Row(SystemTable.Leases, id) is { } row ? LeaseRow.Of(row) : null;

    public long TermOf(long id) => id == 0 ? 0 : Find(id).GetValueOrDefault().Term;

    /// <summary>Skips the ids that an abandoned history may have issued.</summary>
    public void BeginEpoch() =>
        head.LastLeaseId =
            Math.Max(IdsBefore(head.Epoch), head.Has(Feature.ChosenEpochs) ? head.LastLeaseId : long.MinValue);

    public static long IdsBefore(int epoch) => (long)(epoch - 1) << IdBits;

    /// <summary>Gets the id to issue after another. In etcd mode it skips those that clients have chosen.</summary>
    public long NextId(long last)
    {
        long id = last + 1;
        if (Partition is (_, int index, > 1 and int count))
        {
            return id + ((index + count - KeyOwnership.PartitionOfLease(id, count)) % count);
        }

        while (head.IsEtcd && ((id & uint.MaxValue) < MinEtcdLowBits || Find(id) is not null))
        {
            id = Math.Max(id + 1, (id >> 32 << 32) + MinEtcdLowBits);
        }

        return id;
    }

    /// <summary>Drops a copy of a lease if its source has granted the same id again with another term.</summary>
    public void RemoveIfReplaced(long id, long term)
    {
        if (head.IsEtcd && id != 0 && Find(id) is { } lease && lease.Term != term)
        {
            Remove(id);
        }
    }

    public bool HasKeys(long id)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        return state.Rows(SystemTable.LeasedKeys, id, id + 1).Any();
    }

    /// <summary>Streams the leases as they are now. The caller may write meanwhile.</summary>
    public IEnumerable<LeaseRow> Scan(long from = 0, long before = long.MaxValue)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        foreach (Row row in state.Rows(SystemTable.Leases, from, before))
        {
            yield return LeaseRow.Of(row);
        }
    }

    /// <summary>Runs a change that restarts or ends every lease, and tells the timers once instead of for each.
    /// </summary>
    public void RewriteAll(LogIndex index, Action<LeaseRow> change, Action? then = null)
    {
        _isRewriting = true;
        foreach (LeaseRow lease in Scan())
        {
            change(lease);
        }

        then?.Invoke();
        _isRewriting = false;
        timers?.Reload(index, head.Leases > 0);
    }

    /// <summary>Advances the lease clock for the keys' own times to live. Returns false if no lease is one.</summary>
    /// <param name="downtime">The milliseconds.</param>
    /// <param name="sparesRenewed">See <see cref="TimeAnchor.SparesRenewed"/>.</param>
    /// <param name="index">The entry.</param>
    public bool TryCountDowntime(long downtime, bool sparesRenewed, LogIndex index)
    {
        if (!Scan().Any(lease => lease.Deadline is null && Counts(lease)))
        {
            return false;
        }

        head.LeaseClock += downtime;
        timers?.KeepStarts();
        RewriteAll(index, lease =>
        {
            if (lease.Deadline is null && !Counts(lease))
            {
                LeaseIndex.Delete(engine, lease);
                Store(lease with { ExpiresAt = lease.ExpiresAt + downtime });
            }
        });
        return true;

        bool Counts(in LeaseRow lease) => lease.IsKeyTtl && (lease.IsUnrenewed || !sparesRenewed);
    }

    /// <summary>Ends an entry. The anchor must cover every key that it gave a time to live.</summary>
    public void UpdateAnchor(in ApplyContext context)
    {
        if (head.Leases == 0 || !(head.IsPrimary || head.Geo.IsRestoring))
        {
            head.Anchor = null;
        }
        else if (_hasStartedKeyTtl && head.CountsDowntime)
        {
            head.Anchor = TimeAnchor.AfterWrite(head.Anchor, context);
        }

        _hasStartedKeyTtl = false;
    }

    public void Grant(long id, long ttl, bool isKeyTtl, LogIndex index, bool isUnrenewed = false)
    {
        if (head.Leases == 0)
        {
            LeaseIndex.MarkComplete(engine);
        }

        if (head.Leases == 0 && head.Has(Feature.LeaseBalances))
        {
            head.LeaseStep = FirstStepMilliseconds;
        }

        head.Leases++;
        head.LeaseBytes += RowBytes + TimerBytes;
        Write(new LeaseRow(id, ttl, 0, 0, isKeyTtl) { IsUnrenewed = isUnrenewed }, ttl, index);
    }

    /// <summary>Restarts a time to live. A deadline stays as it is.</summary>
    public void Renew(LeaseRow lease, LogIndex index, bool isUnrenewed = false)
    {
        if (lease.Deadline is null)
        {
            LeaseIndex.Delete(engine, lease);
            Write(lease with { IsUnrenewed = isUnrenewed }, lease.Ttl, index);
        }
    }

    /// <summary>Gives a lease, if it exists here, the time that it had left in another copy of the store.</summary>
    public void Resume(in LeaseBalance balance, LogIndex index)
    {
        if (Find(balance.Id) is { } lease && lease.Term == balance.Term)
        {
            head.LeaseStep = Math.Min(head.LeaseStep, FirstStepMilliseconds);
            LeaseIndex.Delete(engine, lease);
            Write(lease with { IsUnrenewed = balance.IsUnrenewed }, balance.Remaining, index);
        }
    }

    /// <summary>Makes a standby's leases in a range of ids those of its stopped source.</summary>
    public void Adopt(long from, long before, LeaseBalance[] balances, LogIndex index)
    {
        HashSet<long> kept = [.. balances.Select(balance => balance.Id)];
        foreach (LeaseRow ended in Scan(from, before).Where(row => !kept.Contains(row.Id) && !HasKeys(row.Id)))
        {
            Remove(ended.Id);
        }

        foreach (LeaseBalance balance in balances)
        {
            RemoveIfReplaced(balance.Id, balance.Term);

            // The change feed does not show leases without keys.
            if (balance.Term > 0 && Find(balance.Id) is null)
            {
                Grant(balance.Id, balance.Term, isKeyTtl: false, index);
            }

            Resume(balance, index);
        }
    }

    public void Remove(long id)
    {
        if (Find(id) is { } lease)
        {
            LeaseIndex.Delete(engine, lease);
        }

        head.Leases--;
        LeaseOwners.Remove(engine, head, id);
        head.LeaseBytes -= RowBytes + TimerBytes;
        engine.DeleteRow(SystemRows.KeyOf(SystemTable.Leases, id));
        Notify(new LeaseRow { Id = id });
    }

    /// <summary>Lists the deletes of a lease's keys, in key order.</summary>
    public ChangeSequence DeletesOf(long id) => ChangeSequence.Of(ReadDeletes(id));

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
            Grant(change.Lease, change.Ttl, isKeyTtl: true, index, isUnrenewed: head.Has(Feature.LeaseBalances));
        }

        if (change.Lease != 0)
        {
            engine.PutRow(SystemRows.KeyOf(SystemTable.LeasedKeys, change.Lease, change.Key.Span), default);
            head.LeaseBytes += RowBytes + change.Key.Length;
        }
    }

    private IEnumerable<PendingChange> ReadDeletes(long id)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        foreach (Row row in state.Rows(SystemTable.LeasedKeys, id, id + 1))
        {
            ReadOnlyMemory<byte> key = row.Key[SystemRows.PrefixBytes..];
            yield return new PendingChange(key, engine.Find(KeySpace.User, key.Span)) { IsDelete = true };
        }
    }

    private void Write(LeaseRow lease, long remaining, LogIndex index)
    {
        // The next tick may follow immediately, so it does not count.
        Store(lease with { ExpiresAt = head.LeaseClock + head.LeaseStep + remaining, RenewedBy = index.Value });

        // A rewrite restarts leases as of the anchor, which it keeps.
        _hasStartedKeyTtl |= lease is { IsKeyTtl: true, Deadline: null } && !_isRewriting;
    }

    private void Store(in LeaseRow lease)
    {
        engine.PutRow(SystemRows.KeyOf(SystemTable.Leases, lease.Id), lease.Fields);
        LeaseIndex.Put(engine, lease);
        Notify(lease);
    }

    private void Notify(in LeaseRow lease)
    {
        if (!_isRewriting)
        {
            timers?.Notify(lease);
        }
    }
}
