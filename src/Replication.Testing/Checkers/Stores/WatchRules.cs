using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Stores;

/// <summary>Checks that each batch holds exactly the changes between the previous position and its own.</summary>
internal sealed class WatchRules(History history, ChangeLog log)
{
    public IEnumerable<Verdict> FeedViolations() =>
        history.Ok("feed").Select(batch => Check(batch, batch.FromRevision() - 1, batch)).OfType<Verdict>();

    public Verdict Check()
    {
        RevisionTimeline linearized = new(ReadRules.Linearizable(history));
        (int watches, int changes, int empty) = (0, 0, 0);
        foreach (IGrouping<HistoryValue, Operation> watch in history.Ok("watch").GroupBy(batch => batch.Key))
        {
            Operation first = watch.First();
            bool startsNow = first.FromRevision() == 0;
            if (startsNow && linearized.MissedBy(first) is { } missed)
            {
                return Violation("A watch from the current revision started in the past.", missed, first);
            }

            watches++;
            long position = startsNow ? first.Revision() : first.FromRevision() - 1;
            foreach (Operation batch in watch)
            {
                if (Check(first, position, batch) is { } violation)
                {
                    return violation;
                }

                position = batch.Revision();
                int count = batch.Changes().Length;
                changes += count;
                empty += count == 0 && batch != first ? 1 : 0;
            }
        }

        return changes == 0 ? Verdict.Unknown("No watch delivered a change.")
            : Verdict.Valid($"{watches} watches delivered {changes} changes and {empty} progress notifications.");
    }

    private Verdict? Check(Operation query, long position, Operation batch)
    {
        Change[] actual = batch.Changes();
        Change[] expected =
        [
            .. log.Between(position, batch.Revision()).Where(change => query.Covers(change.Key))
                .Select(change => query.IncludesPrevious() ? change : change with { Previous = default }),
        ];
        string? problem = batch.Revision() < position ? "moves its position back"
            : actual.SequenceEqual(expected) ? null
            : Explain(actual, expected, position);
        return problem is null ? null : Violation($"After revision {position}, a {batch.F} {problem}.", batch);
    }

    private static string Explain(Change[] actual, Change[] expected, long position)
    {
        if (actual.Any(change => change.Revision <= position) || actual.Distinct().Count() < actual.Length)
        {
            return "delivers a duplicate";
        }

        Change? missing = expected.Except(actual).FirstOrDefault();
        if (actual.Except(expected).FirstOrDefault() is { } extra)
        {
            return missing is not null && missing == extra with { Previous = missing.Previous }
                ? $"has a wrong previous value for {missing}"
                : $"delivers the unexpected {extra}";
        }

        return missing is null ? "delivers changes out of order"
            : actual.Length == 0 ? $"reports progress past the undelivered {missing}"
            : actual.Any(change => change.Revision == missing.Revision) ? $"splits a transaction at {missing}"
            : $"has a gap at {missing}";
    }
}
