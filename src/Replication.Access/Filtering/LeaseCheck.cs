using Replication.Access.Rules;
using Replication.Errors;
using Replication.Kv;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Access.Filtering;

/// <summary>Lease ids are easy to guess, so using a lease needs a right on every key that is attached to it.</summary>
internal static class LeaseCheck
{
    /// <summary>Requires one of the rights on each key of the leases, as of a linearizable read.</summary>
    public static async ValueTask DemandAsync(
        AccessCheck check, AccessRights rights, IKeyValueStore store, long[] leases, CancellationToken token)
    {
        // The check of the owner, which follows, also needs a replica that has caught up.
        bool hasAllKeys = (check.Rights.Common(KeyRange.All) & rights) != 0;
        if (leases is [] || (hasAllKeys && !(check.Binds && store is KeyValueStore { Routed: null })))
        {
            return;
        }

        check.Any(rights, KeyRange.All);
        if (store is not KeyValueStore { Routed: null, Replica: var replica })
        {
            throw check.Deny($"lease {leases[0]}", "only a node of the store can check the keys of a lease");
        }

        await replica.CatchUpLocallyAsync(token).ConfigureAwait(false);
        await replica.RequireHeadAsync(token).ConfigureAwait(false);
        await replica.Group.LeaveStepAsync();
        foreach (long lease in leases.Where(id => !hasAllKeys && id is > 0 and < long.MaxValue))
        {
            if (replica.Read(lease, (state, id) => HasForbiddenKey((EngineSnapshot)state, id, check.Rights, rights)))
            {
                throw check.Deny($"lease {lease}", "the lease has keys outside the caller's rights");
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

    // The keys of a lease are sorted, so one seek for each forbidden range is enough, however many keys there are.
    private static bool HasForbiddenKey(EngineSnapshot state, long lease, StoreRights granted, AccessRights rights)
    {
        foreach (Segment segment in granted.Within(KeyRange.All))
        {
            if ((segment.Rights & rights) == 0 && HasKeyIn(state, lease, segment.Range))
            {
                return true;
            }
        }

        return false;
    }

    private static bool HasKeyIn(EngineSnapshot state, long lease, KeyRange range) => state.Rows(
        KeySpace.System, SystemRows.KeyOf(SystemTable.LeasedKeys, lease, range.From.Span),
        SystemRows.KeyOf(SystemTable.LeasedKeys, range.To.IsEmpty ? lease + 1 : lease, range.To.Span)).Any();
}
