using Replication.Access.Rules;
using Replication.Kv;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Access.Binding;

/// <summary>Reserves a lease for the principal that was granted it.</summary>
/// <remarks>An owner never changes, so it can be checked before the write is proposed. But an id that has not been
/// issued yet could become another's lease meanwhile, so such a write is never proposed.</remarks>
internal static class LeaseBinding
{
    public static ValueTask<LeaseInfo> GrantAsync(
        in AccessCheck check, IKeyValueStore store, TimeSpan ttl, CancellationToken token) => check.Binds
        ? Local(check, store).GrantBoundLeaseAsync(ttl, Owners.Require(check, "a lease"), token)
        : store.GrantLeaseAsync(ttl, token);

    /// <summary>Checks a renewal or a revocation on a replica that has caught up.</summary>
    /// <returns>False if the lease has not been granted yet.</returns>
    public static bool DemandUse(AccessCheck check, IKeyValueStore store, long lease, bool revokes) =>
        !check.Binds || (revokes && check.Rights.AllowsAll(AccessRights.Admin, KeyRange.All))
        || Read(check, store, state => DemandOwner(check, state, lease));

    /// <summary>Checks the keys that a transaction attaches, on a replica that has caught up.</summary>
    public static void DemandAttach(AccessCheck check, IKeyValueStore store, KeyValueTransaction transaction)
    {
        // The store refuses a put that has both a lease and a time to live, with a better error.
        foreach (TxnOperation put in
            transaction.Operations.Where(put => check.Binds && put is { LeaseId: not 0, Ttl: null }))
        {
            if (!Read(check, store, state => IsAttached(state, put) || DemandNewKey(check, state, put.LeaseId)))
            {
                throw StoreErrors.Of(store.Name, StoreError.LeaseNotFound, put.LeaseId);
            }
        }
    }

    private static KeyValueStore Local(in AccessCheck check, IKeyValueStore store) =>
        store is KeyValueStore { Routed: null } local ? local : throw Owners.NeedsNode(check, "a lease");

    private static bool Read(in AccessCheck check, IKeyValueStore store, Func<EngineSnapshot, bool> read)
    {
        // A standby knows neither the owners nor the last id.
        LocalReplica replica = Local(check, store).Replica;
        replica.Links?.RequirePrimary(replica.Head!);
        return replica.Read(read, static (state, call) => call((EngineSnapshot)state));
    }

    // Whoever may write a key may change its value and keep its lease.
    private static bool IsAttached(EngineSnapshot state, TxnOperation put) => KeyStamp.OffsetOf(put) == 0
        && state.Find(KeySpace.User, put.Key.Span)?.Revisions.Lease == put.LeaseId;

    private static bool DemandOwner(in AccessCheck check, EngineSnapshot state, long lease) =>
        LeaseOwners.Find(state, lease) is { } owner && owner != check.Principal.Owner
            ? throw check.Deny($"lease {lease}", "the lease belongs to another principal")
            : lease <= ((StoreHead)state.Metadata!).LastLeaseId || state.Row(SystemTable.Leases, lease) is not null;

    private static bool DemandNewKey(in AccessCheck check, EngineSnapshot state, long lease) =>
        LeaseOwners.IsInherited((StoreHead)state.Metadata!, lease) && LeaseOwners.Find(state, lease) is null
        && state.Row(SystemTable.Leases, lease) is not null
            ? throw new KeyValueStoreException(
                StoreError.LeaseNotFound,
                $"Lease {lease} is from before a switchover, failover or restore, and its owner is unknown. It keeps "
                + "its keys, but under an access policy it takes no more. Grant a new lease.")
            : DemandOwner(check, state, lease);
}
