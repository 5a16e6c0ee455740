using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Shell;

/// <summary>Reads the keys and owners of leases from the system rows of a replica.</summary>
internal sealed class LocalLeases(IKeyValueStore store, LocalReplica replica) : ILocalLeases
{
    public IKeyValueStore Store => store;

    public async ValueTask CatchUpAsync(CancellationToken cancellationToken)
    {
        await replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        await replica.RequireHeadAsync(cancellationToken).ConfigureAwait(false);
        await replica.Group.LeaveStepAsync();
    }

    public ReadOnlyMemory<byte>[] KeysOf(long lease, KeyRange range, int limit)
    {
        byte[] from = SystemRows.KeyOf(SystemTable.LeasedKeys, lease, range.From.Span);
        byte[] to = SystemRows.KeyOf(SystemTable.LeasedKeys, range.To.IsEmpty ? lease + 1 : lease, range.To.Span);
        return Read(state => state.Rows(KeySpace.System, from, to).Take(limit)
            .Select(ReadOnlyMemory<byte> (row) => row.Key[SystemRows.PrefixBytes..].ToArray()).ToArray());
    }

    public long LeaseOf(ReadOnlyMemory<byte> key) =>
        ReadPrimary(state => state.Find(KeySpace.User, key.Span)?.Revisions.Lease ?? 0);

    public LeaseOwnership OwnershipOf(long lease) => ReadPrimary(state =>
    {
        var head = (StoreHead)state.Metadata!;
        var owner = LeaseOwners.Find(state, lease);
        bool exists = state.Row(SystemTable.Leases, lease) is not null;
        bool isInherited = exists && owner is null && LeaseOwners.IsInherited(head, lease);
        return new LeaseOwnership(owner, exists || lease <= head.LastLeaseId, isInherited);
    });

    private T ReadPrimary<T>(Func<EngineSnapshot, T> read)
    {
        replica.Links?.RequirePrimary(replica.Head!);
        return Read(read);
    }

    private T Read<T>(Func<EngineSnapshot, T> read) =>
        replica.Read(read, static (state, call) => call((EngineSnapshot)state));
}
