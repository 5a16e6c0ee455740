using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Stores;

/// <summary>Checks the change log against the transactions of the clients, so that other rules can rely on it.
/// </summary>
internal sealed class CommitRules(History history, ChangeLog log)
{
    private readonly RevisionTimeline _reported = new(history.Ok("txn", "read", "watch", "feed"));

    public IEnumerable<Verdict> Violations()
    {
        Dictionary<(string, HistoryValue), Operation> writers = Writers();
        HashSet<Operation> executed = [];
        foreach (IGrouping<long, Change> revision in log.Changes.GroupBy(change => change.Revision))
        {
            if (revision.FirstOrDefault(change => !change.Value.IsNull) is not { } put)
            {
                if (revision.FirstOrDefault(d => log.Find(d.Key, d.Revision - 1) is null or { Lease: 0 }) is { } delete)
                {
                    yield return Violation($"Neither a transaction nor a lease explains {delete}.");
                }
            }
            else if (!writers.TryGetValue((put.Key, put.Value), out Operation? txn))
            {
                yield return Violation($"No transaction wrote {put}.");
            }
            else if (!executed.Add(txn))
            {
                yield return Violation($"Revision {revision.Key} executed a transaction a second time.", txn);
            }
            else if (Check(txn, revision) is { } violation)
            {
                yield return violation;
            }
        }

        foreach (Operation txn in history.Ok("txn").Except(executed).Where(txn => txn.Revision() <= log.LastRevision))
        {
            yield return Violation("An acknowledged transaction was lost.", txn);
        }

        foreach ((Change first, Change second) in log.Changes.Zip(log.Changes.Skip(1)))
        {
            if (second.Timestamp < first.Timestamp)
            {
                yield return Violation($"Timestamps fall from {first} to {second}.");
            }
        }

        if (_reported.FirstAt(log.LastRevision + 1) is { } beyond)
        {
            yield return Verdict.Unknown($"The feed ends at revision {log.LastRevision}, before {beyond}.");
        }
    }

    private Verdict? Check(Operation txn, IGrouping<long, Change> changes)
    {
        long revision = changes.Key;
        Write[] writes =
            [.. txn.Writes().Where(write => !write.Value.IsNull || log.Find(write.Key, revision - 1) is not null)];
        bool isWhole = writes.Length == changes.Count() && writes.All(write => changes.Any(change =>
            (change.Key, change.Value) == (write.Key, write.Value)
            && (write.Ttl > 0 ? change.Lease != 0 : change.Lease == write.Lease)));
        return txn.Outcome == HistoryEventType.Fail
                ? Violation($"Revision {revision} executed a rejected transaction.", txn)
            : !isWhole
                ? Violation($"Revision {revision} differs from its transaction: {string.Join(", ", changes)}.", txn)
            : txn.IsOk() && txn.Revision() != revision
                ? Violation($"Revision {revision} was acknowledged as another revision.", txn)
            : _reported.FirstAt(revision) is { } early && early.Precedes(txn)
                ? Violation($"Revision {revision} was reached before its transaction began.", early, txn)
            : null;
    }

    private Dictionary<(string, HistoryValue), Operation> Writers()
    {
        Dictionary<(string, HistoryValue), Operation> writers = [];
        foreach (Operation txn in history.Operations.Where(operation => operation.F == "txn"))
        {
            Write[] puts = [.. txn.Writes().Where(write => !write.Value.IsNull)];
            if (puts.Length == 0 || !puts.All(put => writers.TryAdd((put.Key, put.Value), txn)))
            {
                throw new FormatException($"{txn} needs at least one put, and values that are unique per key.");
            }
        }

        return writers;
    }
}
