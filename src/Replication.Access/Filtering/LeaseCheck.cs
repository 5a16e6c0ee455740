using Replication.Access.Rules;
using Replication.Errors;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Access.Filtering;

/// <summary>Lease ids are easy to guess, so using a lease needs a right on every key that is attached to it.</summary>
internal static class LeaseCheck
{
    /// <summary>Requires one of the rights on each key of the leases, as of a linearizable read.</summary>
    public static async ValueTask DemandAsync(
        AccessCheck check, AccessRights rights, IKeyValueStore store, long[] leases, CancellationToken token)
    {
        if (leases is [] || (check.Rights.Common(KeyRange.All) & rights) != 0)
        {
            return;
        }

        check.Any(rights, KeyRange.All);

        // Merged keys cannot be read linearizably. Reading the lease brings an embedded store up to date instead.
        await store.GetLeaseAsync(leases[0], token).ConfigureAwait(false);
        ReadConsistency level = store is KeyValueStore ? ReadConsistency.Eventual : ReadConsistency.Linearizable;
        foreach (Segment segment in check.Rights.Within(KeyRange.All).ToArray().Where(s => (s.Rights & rights) == 0))
        {
            for (RangeQuery? next = new(segment.Range) { KeysOnly = true }; next is not null;)
            {
                KeyValuePage page = await store.ReadRangeAsync(next, level, token).ConfigureAwait(false);
                if (page.Items.Select(item => item.LeaseId).Intersect(leases).FirstOrDefault(id => id != 0)
                    is not 0 and long lease)
                {
                    throw check.Deny($"lease {lease}", "the lease has keys outside the caller's rights");
                }

                next = page.HasMore ? next.ContinueAfter(page.Items[^1].Key) : null;
            }
        }
    }

    /// <summary>Returns a rejection if there is no quorum for the check, as the write itself would.</summary>
    public static async ValueTask<TransactionResult?> BeforeWriteAsync(
        AccessCheck check, IKeyValueStore store, long[] leases, CancellationToken token)
    {
        try
        {
            await DemandAsync(check, AccessRights.Write, store, leases, token).ConfigureAwait(false);
            return null;
        }
        catch (QuorumUnavailableException e)
        {
            return new() { Outcome = WriteOutcome.Rejected, Reason = e.Reason, Leader = e.Leader };
        }
    }

    public static void ThrowIfRejected(TransactionResult? rejection) => rejection?.EnsureCommitted();
}
