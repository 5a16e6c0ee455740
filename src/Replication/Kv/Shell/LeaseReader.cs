using Replication.Groups.Shell;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Shell;

/// <summary>Reads a store's leases linearizably. Thread-safe.</summary>
internal readonly struct LeaseReader(LocalReplica replica)
{
    private const int MaxPageLeases = 1000;
    private const int MaxPageKeyBytes = 1 << 20;
    private const int ListedIdBytes = 36;

    /// <summary>Describes a lease that has just been granted or renewed.</summary>
    public LeaseInfo Renewed(long id, long ttl)
    {
        long? deadline = new LeaseRow { Ttl = ttl }.Deadline;
        var left = TimeSpan.FromMilliseconds(
            deadline is null ? ttl : Math.Max(0, deadline.Value - replica.Group.UtcUnixMilliseconds));
        return new(id, left, left)
        {
            ExpiresAt = deadline is null ? null : DateTimeOffset.FromUnixTimeMilliseconds(deadline.Value),
        };
    }

    public async ValueTask<LeaseInfo?> GetAsync(long id, CancellationToken cancellationToken)
    {
        await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        return replica.Read(this, (state, reader) => reader.Find((EngineSnapshot)state, id));
    }

    public async ValueTask<IReadOnlyList<LeaseSummary>> ListAsync(long afterId, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(afterId);
        await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        await replica.Group.LeaveStepAsync();
        return replica.Read(this, (state, reader) => reader.List((EngineSnapshot)state, afterId));
    }

    /// <summary>Reads a lease, optionally its keys, and the revision, all from one state.</summary>
    /// <returns>No list if the caller declines to hold its size.</returns>
    public ValueTask<(LeaseInfo? Lease, List<ReadOnlyMemory<byte>>? Keys, ResultSize Size, long Revision)> InspectAsync(
        long id, bool withKeys, Func<ResultSize, bool> tryHold, CancellationToken cancellationToken) => ReadAsync(
        (state, reader) =>
        {
            LeaseInfo? lease = reader.Find(state, id);
            IEnumerable<ReadOnlyMemory<byte>> keys = lease is not null && withKeys
                ? state.Rows(SystemTable.LeasedKeys, id, id + 1).Select(row => row.Key[SystemRows.PrefixBytes..])
                : [];
            ResultSize size = new(keys.Sum(key => (long)key.Length + KeyValuePage.ItemOverheadBytes), 0);
            return (lease, tryHold(size) ? keys.ToList() : null, size, ((StoreHead)state.Metadata!).Revision);
        },
        cancellationToken);

    /// <summary>Reads the ids of all leases and the revision from one state.</summary>
    /// <returns>No list if the caller declines to hold its size.</returns>
    public ValueTask<(List<long>? Ids, ResultSize Size, long Revision)> ListIdsAsync(
        Func<ResultSize, bool> tryHold, CancellationToken cancellationToken) => ReadAsync(
        (state, _) =>
        {
            IEnumerable<long> ids = state.Rows(SystemTable.Leases).Select(SystemRows.NumberOf);
            ResultSize size = new(ids.LongCount() * ListedIdBytes, 0);
            return (tryHold(size) ? ids.ToList() : null, size, ((StoreHead)state.Metadata!).Revision);
        },
        cancellationToken);

    private async ValueTask<T> ReadAsync<T>(Func<EngineSnapshot, LeaseReader, T> read, CancellationToken token)
    {
        await CatchUpAsync(token).ConfigureAwait(false);
        await replica.Group.LeaveStepAsync();
        return replica.Read(this, (state, reader) => read((EngineSnapshot)state, reader));
    }

    private async ValueTask CatchUpAsync(CancellationToken cancellationToken)
    {
        await replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        StoreHead head = await replica.RequireHeadAsync(cancellationToken).ConfigureAwait(false);
        replica.Links?.RequirePrimary(head);
    }

    private LeaseInfo? Find(EngineSnapshot state, long id) =>
        state.Row(SystemTable.Leases, id) is { } row ? Describe(state, LeaseRow.Of(row)) : null;

    private List<LeaseSummary> List(EngineSnapshot state, long afterId)
    {
        List<LeaseSummary> page = [];
        int bytes = 0;
        foreach (LeaseRow lease in state.Rows(SystemTable.Leases, afterId).Select(LeaseRow.Of)
            .Where(lease => lease.Id > afterId).Take(MaxPageLeases).TakeWhile(_ => bytes < MaxPageKeyBytes))
        {
            (long count, byte[] first) = (0, []);
            foreach (var row in state.Rows(SystemTable.LeasedKeys, lease.Id, lease.Id + 1))
            {
                first = count == 0 ? row.Key[SystemRows.PrefixBytes..].ToArray() : first;
                count++;
            }

            page.Add(new(Describe(state, lease), count, first));
            bytes += first.Length;
        }

        return page;
    }

    private LeaseInfo Describe(EngineSnapshot state, in LeaseRow lease)
    {
        LeaseInfo info = Renewed(lease.Id, lease.Ttl);
        long clock = ((StoreHead)state.Metadata!).LeaseClock;
        return lease.Deadline is null
            ? info with { Remaining = replica.Duties!.Machine.Timers.Remaining(lease, clock, replica.Group.Now) }
            : info;
    }
}
