using Replication.Access.Rules;
using Replication.Kv;
using Replication.Kv.Transactions;

namespace Replication.Access.Binding;

/// <summary>Reserves a lease for the principal that was granted it.</summary>
/// <remarks>An owner never changes, so it can be checked before the write is proposed. But an id that has not been
/// issued yet could become another's lease meanwhile, so such a write is never proposed.</remarks>
internal static class LeaseBinding
{
    public static ValueTask<LeaseInfo> GrantAsync(
        in AccessCheck check, IKeyValueStore store, StoreRequest.GrantLease grant, CancellationToken token) =>
        check.Binds
            ? Local(check, store).Store.ExecuteAsync(grant with { Owner = Owners.Require(check, "a lease") }, token)
            : store.ExecuteAsync(grant, token);

    /// <summary>Checks a renewal or a revocation on a replica that has caught up.</summary>
    /// <returns>False if the lease has not been granted yet.</returns>
    public static bool DemandUse(AccessCheck check, IKeyValueStore store, long lease, bool revokes) =>
        !check.Binds || (revokes && check.Rights.AllowsAll(AccessRights.Admin, KeyRange.All))
        || DemandOwner(check, Local(check, store), lease).IsIssued;

    /// <summary>Checks the keys that a transaction attaches, on a replica that has caught up.</summary>
    public static void DemandAttach(AccessCheck check, IKeyValueStore store, KeyValueTransaction transaction)
    {
        // The store refuses a put that has both a lease and a time to live, with a better error.
        foreach (TxnOperation put in
            transaction.Operations.Where(put => check.Binds && put is { LeaseId: not 0, Ttl: null }))
        {
            // Whoever may write a key may change its value and keep its lease.
            ILocalLeases leases = Local(check, store);
            if (KeyStamp.OffsetOf(put) == 0 && leases.LeaseOf(put.Key) == put.LeaseId)
            {
                continue;
            }

            switch (DemandOwner(check, leases, put.LeaseId))
            {
                case { IsInherited: true }:
                    throw new KeyValueStoreException(
                        StoreError.LeaseNotFound,
                        $"Lease {put.LeaseId} is from before a switchover, failover or restore, and its owner is "
                        + "unknown. It keeps its keys, but under an access policy it takes no more. "
                        + "Grant a new lease.");
                case { IsIssued: false }:
                    throw StoreErrors.Of(store.Name, StoreError.LeaseNotFound, put.LeaseId);
            }
        }
    }

    private static ILocalLeases Local(in AccessCheck check, IKeyValueStore store) =>
        store.Traits.Leases ?? throw Owners.NeedsNode(check, "a lease");

    private static LeaseOwnership DemandOwner(in AccessCheck check, ILocalLeases leases, long lease)
    {
        LeaseOwnership ownership = leases.OwnershipOf(lease);
        return ownership.Owner is { } owner && owner != check.Principal.Owner
            ? throw check.Deny($"lease {lease}", "the lease belongs to another principal")
            : ownership;
    }
}
