using Replication.Access.Binding;
using Replication.Access.Rules;

namespace Replication.Access.Filtering;

/// <summary>Lease ids are easy to guess, so using a lease needs a right on every key that is attached to it.</summary>
internal static class LeaseCheck
{
    private const int MaxAuditedKeys = 100;

    /// <summary>Requires one of the rights on each key of the leases, as of a linearizable read.</summary>
    public static async ValueTask DemandAsync(
        AccessCheck check, AccessRights rights, IKeyValueStore store, long[] leases, CancellationToken token,
        bool revokes = false)
    {
        // The check of the owner and the audit, which follow, also need a replica that has caught up.
        bool readsLater = check.Binds || (revokes && AuditedRanges(check).Count > 0);
        bool hasAllKeys = (check.Rights.Common(KeyRange.All) & rights) != 0;
        ILocalLeases? replica = store.Traits.Leases;
        if (leases is [] || (hasAllKeys && !(readsLater && replica is not null)))
        {
            return;
        }

        check.Any(rights, KeyRange.All);
        if (replica is null)
        {
            throw check.Deny($"lease {leases[0]}", "only a node of the store can check the keys of a lease");
        }

        await replica.CatchUpAsync(token).ConfigureAwait(false);
        foreach (long lease in leases.Where(id => !hasAllKeys && id is > 0 and < long.MaxValue))
        {
            if (HasForbiddenKey(replica, lease, check.Rights, rights))
            {
                throw check.Deny($"lease {lease}", "the lease has keys outside the caller's rights");
            }
        }
    }

    /// <summary>Returns a rejection if there is no quorum for the check, as the write itself would.</summary>
    public static async ValueTask<TransactionResult?> BeforeWriteAsync(
        AccessCheck check, IKeyValueStore store, long[] leases, CancellationToken token, bool revokes = false)
    {
        try
        {
            await DemandAsync(check, AccessRights.Write, store, leases, token, revokes).ConfigureAwait(false);
            return null;
        }
        catch (QuorumUnavailableException e)
        {
            return new() { Outcome = WriteOutcome.Rejected, Reason = e.Reason, Leader = e.Leader };
        }
    }

    public static void ThrowIfRejected(TransactionResult? rejection) => rejection?.EnsureCommitted();

    /// <summary>Checks the owner after <see cref="DemandAsync"/>, and audits the keys that a revocation deletes.
    /// </summary>
    /// <returns>False if the lease has not been granted yet.</returns>
    public static bool Admit(AccessCheck check, IKeyValueStore store, long lease, bool revokes)
    {
        bool mayExist = LeaseBinding.DemandUse(check, store, lease, revokes);
        if (mayExist && revokes && lease is > 0 and < long.MaxValue)
        {
            foreach (string target in AuditedRanges(check).SelectMany(range => DescribeKeys(store, lease, range)))
            {
                check.Record(AccessRights.Write, target);
            }
        }

        return mayExist;
    }

    private static List<KeyRange> AuditedRanges(AccessCheck check)
    {
        List<KeyRange> ranges = [];
        foreach (Segment segment in check.Rights.Within(KeyRange.All))
        {
            if (segment.AuditsAccess)
            {
                ranges.Add(segment.Range);
            }
        }

        return ranges;
    }

    // Names the range if the keys are unknown here, or would flood the audit trail.
    private static string[] DescribeKeys(IKeyValueStore store, long lease, KeyRange range)
    {
        string[]? keys = store.Traits.Leases?.KeysOf(lease, range, MaxAuditedKeys + 1)
            .Select(key => $"key '{DisplayText.OfKey(key.Span)}'").ToArray();
        return keys is { Length: <= MaxAuditedKeys } ? keys : [$"{DisplayText.Of(range)} with lease {lease}"];
    }

    // The keys of a lease are sorted, so one seek for each forbidden range is enough, however many keys there are.
    private static bool HasForbiddenKey(ILocalLeases replica, long lease, StoreRights granted, AccessRights rights)
    {
        foreach (Segment segment in granted.Within(KeyRange.All))
        {
            if ((segment.Rights & rights) == 0 && replica.KeysOf(lease, segment.Range, limit: 1) is not [])
            {
                return true;
            }
        }

        return false;
    }
}
