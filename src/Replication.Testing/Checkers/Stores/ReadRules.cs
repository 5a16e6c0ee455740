using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Stores;

/// <summary>Checks that each read returned the state at its revision, and that its level allows that revision.
/// </summary>
internal sealed class ReadRules(History history, ChangeLog log)
{
    private readonly StoreRead[] _reads = [.. history.Ok("read").Select(read => new StoreRead(read))];
    private readonly RevisionTimeline _acknowledged = new(history.Ok("txn"));
    private readonly RevisionTimeline _linearized = new(Linearizable(history));

    /// <summary>Gets the transactions and the linearizable reads.</summary>
    public static IEnumerable<Operation> Linearizable(History history) =>
        history.Ok("txn", "read").Where(operation => operation.F == "txn" || new StoreRead(operation).IsLinearizable);

    public Verdict Check() =>
        _reads.Select(read => State(read) ?? Level(read) ?? Staleness(read)).OfType<Verdict>().FirstOrDefault()
        ?? Summary();

    private Verdict? State(StoreRead read)
    {
        long revision = read.Operation.Revision();
        (string, HistoryValue, long)[] state =
        [
            .. log.Keys.Where(read.Operation.Covers).Select(key => log.Find(key, revision)).OfType<Change>()
                .Select(put => (put.Key, put.Value, put.Revision)),
        ];
        return read.Items.OrderBy(item => item.Key, StringComparer.Ordinal).SequenceEqual(state) ? null : Violation(
            $"A read differs from the state at revision {revision}: [{string.Join(", ", state)}].", read.Operation);
    }

    // A fallback list may name one level twice, with different arguments. The read must satisfy one of them.
    private Verdict? Level(StoreRead read)
    {
        Verdict?[] violations =
        [
            .. read.Requests.Where(request => request.Level == read.Level
                    || (request.Level, read.Level) is (ReadLevel.LeaseLinearizable, ReadLevel.Linearizable))
                .Select(request => Level(read, request)),
        ];
        return violations.Length == 0 ? Violation($"The level {read.Level} was not requested.", read.Operation)
            : violations.Contains(null) ? null
            : violations[0];
    }

    private Verdict? Level(StoreRead read, StoreRead.Request request)
    {
        Operation operation = read.Operation;
        if (read.IsLinearizable && _linearized.MissedBy(operation) is { } missed)
        {
            return Violation("A linearizable read missed an earlier operation.", missed, operation);
        }

        if (request.MaxStaleness > 0 && (read.Staleness ?? long.MaxValue) > request.MaxStaleness)
        {
            return Violation("A read does not report a staleness within the requested bound.", operation);
        }

        if (read.Level != ReadLevel.Snapshot)
        {
            return null;
        }

        if (request.Revision > 0)
        {
            return operation.Revision() == request.Revision ? null
                : Violation("A snapshot is not at the requested revision.", operation);
        }

        long timestamp = request.Timestamp > 0 ? request.Timestamp : read.Timestamp;
        (Change? last, Change? next) = log.Around(operation.Revision());
        return last?.Timestamp > timestamp ? Violation($"The snapshot at {timestamp} includes {last}.", operation)
            : next?.Timestamp <= timestamp ? Violation($"The snapshot at {timestamp} omits {next}.", operation)
            : null;
    }

    private Verdict? Staleness(StoreRead read) =>
        read.Staleness is { } bound && _acknowledged.MissedBy(read.Operation) is { } missed
        && read.Operation.Start() - missed.End() is var age && age > bound
            ? Violation($"A read reports a staleness of {bound} ns, but missed a write acknowledged {age} ns earlier.",
                missed, read.Operation)
            : null;

    private Verdict Summary()
    {
        IEnumerable<string> levels = _reads.GroupBy(read => read.Level).OrderBy(level => level.Key).Select(level =>
            $"{level.Key} {level.Count()} ({level.Count(r => _acknowledged.MissedBy(r.Operation) is not null)} stale)");
        return _reads.Any(read => read.Items.Length > 0)
            ? Verdict.Valid($"All reads met their levels: {string.Join(", ", levels)}.")
            : Verdict.Unknown("No read returned a key.");
    }
}
