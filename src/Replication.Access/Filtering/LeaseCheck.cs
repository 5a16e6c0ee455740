using Replication.Access.Binding;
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
    private const int MaxAuditedKeys = 100;

    /// <summary>Requires one of the rights on each key of the leases, as of a linearizable read.</summary>
    public static async ValueTask DemandAsync(
        AccessCheck check, AccessRights rights, IKeyValueStore store, long[] leases, CancellationToken token,
        bool revokes = false)
    {
        // The check of the owner and the audit, which follow, also need a replica that has caught up.
        bool readsLater = check.Binds || (revokes && AuditedRanges(check).Count > 0);
        bool hasAllKeys = (check.Rights.Common(KeyRange.All) & rights) != 0;
        if (leases is [] || (hasAllKeys && !(readsLater && store is KeyValueStore { Routed: null })))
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
        string[]? keys = store is KeyValueStore { Routed: null, Replica: var replica }
            ? replica.Read(lease, (state, id) => KeysIn((EngineSnapshot)state, id, range).Take(MaxAuditedKeys + 1)
                .Select(key => $"key '{DisplayText.OfKey(key.Span)}'").ToArray())
            : null;
        return keys is { Length: <= MaxAuditedKeys } ? keys : [$"{DisplayText.Of(range)} with lease {lease}"];
    }

    // The keys of a lease are sorted, so one seek for each forbidden range is enough, however many keys there are.
    private static bool HasForbiddenKey(EngineSnapshot state, long lease, StoreRights granted, AccessRights rights)
    {
        foreach (Segment segment in granted.Within(KeyRange.All))
        {
            if ((segment.Rights & rights) == 0 && KeysIn(state, lease, segment.Range).Any())
            {
                return true;
            }
        }

        return false;
    }

    private static IEnumerable<ReadOnlyMemory<byte>> KeysIn(EngineSnapshot state, long lease, KeyRange range)
    {
        byte[] from = SystemRows.KeyOf(SystemTable.LeasedKeys, lease, range.From.Span);
        byte[] to = SystemRows.KeyOf(SystemTable.LeasedKeys, range.To.IsEmpty ? lease + 1 : lease, range.To.Span);
        return state.Rows(KeySpace.System, from, to).Select(row => row.Key[SystemRows.PrefixBytes..]);
    }
}
