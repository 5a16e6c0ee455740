using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Stores;

/// <summary>Checks when leases end, and what happens to their keys.</summary>
/// <param name="history">The history.</param>
/// <param name="log">Its changes.</param>
/// <param name="trustsWallClocks">False if most wall clocks may have been wrong across a restart. That looks like
/// downtime, which counts toward a key's own time to live.</param>
internal sealed class LeaseRules(History history, ChangeLog log, bool trustsWallClocks)
{
    private readonly RevisionTimeline _reported = new(history.Ok("txn", "read", "watch", "feed"));
    private readonly Operation[] _linearizable = [.. ReadRules.Linearizable(history)];
    private readonly Operation? _healed = history.Ok("healed").FirstOrDefault();
    private readonly ILookup<long, Change> _puts = log.Changes.ToLookup(change => change.Lease);
    private readonly ILookup<long, Operation> _calls = history.Operations
        .Where(call => call.F is "keep-alive" or "revoke" or "lease" && call.Outcome != HistoryEventType.Fail)
        .ToLookup(call => call.Key.AsNumber());

    public Verdict Check()
    {
        Lease[] leases = [.. history.Ok("grant").Select(Granted), .. history.Ok("txn").SelectMany(Implicit)];
        if (leases.GroupBy(lease => lease.Id).FirstOrDefault(same => same.Count() > 1) is { } twice)
        {
            return Violation($"Lease {twice.Key} was granted twice.", twice.Select(lease => lease.Grant));
        }

        int expired = leases.Count(lease =>
            KeysDeletedAt(lease) is not null && _calls[lease.Id].All(call => call.F != "revoke"));
        Verdict[] findings = [.. leases.Select(Check).OfType<Verdict>()];
        return findings.FirstOrDefault(finding => finding.Validity == Validity.Invalid) ?? findings.FirstOrDefault()
            ?? (_healed is null ? Verdict.Unknown("The history has no \"healed\" operation to time expiry from.")
                : expired == 0 ? Verdict.Unknown("No lease expired with keys.")
                : Verdict.Valid($"{leases.Length} leases ended in time and not early; {expired} expired with keys."));
    }

    private static Lease Granted(Operation grant) => new(grant.Result.AsNumber(), grant.Argument.AsNumber(), grant);

    private IEnumerable<Lease> Implicit(Operation txn) => txn.Writes()
        .Where(write => write.Ttl > 0 && !write.Value.IsNull)
        .Select(put => new Lease(log.Find(put.Key, txn.Revision())!.Lease, put.Ttl, txn));

    private Verdict? Check(Lease lease)
    {
        long? deletedAt = KeysDeletedAt(lease);
        long keysGoneAt = _puts[lease.Id].Select(put => log.Successor(put)?.Revision ?? long.MaxValue).Append(0).Max();
        if (keysGoneAt > deletedAt)
        {
            return Violation($"Lease {lease.Id} ended at revision {deletedAt}, but has keys after it.", lease.Grant);
        }

        // The lease of a put with a TTL also ends when a transaction replaces or deletes its key.
        bool isReplaced = lease.Grant.F == "txn" && deletedAt is null && keysGoneAt != long.MaxValue;
        Operation[] calls = [.. _calls[lease.Id].Where(call => call.IsOk())];
        Operation? ended = calls.Where(call => call.F == "revoke" || !call.Result.AsBoolean())
            .Append(deletedAt is not null || isReplaced ? _reported.FirstAt(keysGoneAt) : null)
            .OfType<Operation>().MinBy(call => call.CompletionIndex);
        Operation? alive = calls.Where(call => call.Result.AsBoolean()).MaxBy(call => call.InvocationIndex);
        Operation? withKeys = Array.FindLast(_linearizable, operation => operation.Revision() < keysGoneAt);
        if (ended is not null && alive is not null && ended.Precedes(alive))
        {
            return Violation($"Lease {lease.Id} was alive after its end.", ended, alive);
        }

        if (ended is not null && withKeys is not null && ended.Precedes(withKeys))
        {
            return Violation($"A key outlived lease {lease.Id}.", ended, withKeys);
        }

        return Late(lease, alive) ?? Late(lease, withKeys)
            ?? (ended is null ? Verdict.Unknown($"The history does not show the end of lease {lease.Id}.")
                : isReplaced || (lease.Grant.F == "txn" && !trustsWallClocks) ? null
                : Early(lease, ended));
    }

    // Every transaction has a put, so a revision with only deletes is the end of a lease.
    private long? KeysDeletedAt(Lease lease) => _puts[lease.Id].Select(log.Successor).OfType<Change>()
        .Where(next => log.Between(next.Revision - 1, next.Revision).All(change => change.Value.IsNull))
        .Min(next => (long?)next.Revision);

    private Verdict? Early(Lease lease, Operation ended)
    {
        Operation renewal = _calls[lease.Id].LastOrDefault(
            call => call.F == "keep-alive" && call.IsOk() && call.Result.AsBoolean(), lease.Grant);
        long early = renewal.Start() + lease.Ttl - ended.End();

        // A revoke that returned false counts too: it may be the retry of one that succeeded.
        return early > 0 && !_calls[lease.Id].Any(call => call.F == "revoke" && !ended.Precedes(call))
            ? Violation($"Lease {lease.Id} expired at least {early} ns early.", renewal, ended)
            : null;
    }

    private Verdict? Late(Lease lease, Operation? alive)
    {
        if (_healed is null || alive is null)
        {
            return null;
        }

        long renewed = _calls[lease.Id].Where(call => call.F == "keep-alive").Append(lease.Grant).Append(_healed)
            .Max(call => call.Completion?.Time ?? call.Start());
        return alive.Start() - renewed > lease.Ttl + _healed.Argument.AsNumber()
            ? Violation($"Lease {lease.Id} did not expire in a healthy cluster.", lease.Grant, _healed, alive)
            : null;
    }

    private sealed record Lease(long Id, long Ttl, Operation Grant);
}
