using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Streams;

/// <summary>Identifies a record. A failover reuses positions, but under another history id.</summary>
internal readonly record struct Place(long History, long Position)
{
    public static Place Of(HistoryValue value) => new(value.At(0).AsNumber(), value.At(1).AsNumber());

    public Place Plus(long offset) => new(History, Position + offset);

    public override string ToString() => $"position {Position} of history {History}";
}

/// <summary>Checks the producers and named consumers of a log, across trims and failovers.
/// docs/contribute/stream-testing.md lists the operations and the rules.</summary>
internal static class StreamCheck
{
    /// <summary>Checks every rule. The reason of an invalid verdict starts with the rule's name and a colon.</summary>
    public static Verdict Check(History history)
    {
        try
        {
            return Violations(history).FirstOrDefault() ?? Summarize(history);
        }
        catch (FormatException error)
        {
            return Verdict.Unknown(error.Message);
        }
    }

    public static void AddTo(HistoryChecks checks) => checks.Add("streams", (history, options) =>
        options is { Consistency: null, Initial: null }
            ? Check(history)
            : throw new ArgumentException("The model streams takes no consistency or initial value.", nameof(options)));

    private static IEnumerable<Verdict> Violations(History history)
    {
        AppendRules appends = new(history);
        ConsumerRules consumers = new(history);
        return appends.Check().Concat(consumers.Check()).Concat(CheckFinalLog());

        // Evaluated only if the rules before it hold, on which it relies.
        IEnumerable<Verdict> CheckFinalLog()
        {
            Operation[] finals = [.. history.Ok("final").GroupBy(final => final.Key, (_, reads) => reads.Last())];
            if (finals.Length == 0 || !history.Ok("claim").Any())
            {
                yield break;
            }

            if (finals.DistinctBy(final => final.Result).Count() > 1)
            {
                yield return Violation("stream-convergence: the clusters end at different records", finals);
            }

            // Retention has trimmed most of the log, so it is rebuilt backwards from what the clients saw.
            List<Place> log = [];
            for (Place place = Place.Of(finals[0].Result); place.Position > 0;)
            {
                if (consumers.FindSkip(place) is { } skip)
                {
                    yield return skip;
                    yield break;
                }

                log.Add(place);
                place = appends.WasSeen(place.Plus(-1)) ? place.Plus(-1) : consumers.Predecessor(place);
            }

            log.Reverse();
            foreach (Verdict violation in appends.CheckFinalLog(log))
            {
                yield return violation;
            }
        }
    }

    private static Verdict Summarize(History history)
    {
        string[] needed = ["append", "deliver", "commit", "final"];
        return needed.FirstOrDefault(name => !history.Ok(name).Any()) is { } missing
            ? Verdict.Unknown($"The history has no successful \"{missing}\".")
            : Verdict.Valid(
                $"Checked {history.Ok("append").Count()} acknowledged appends under "
                + $"{history.Ok("append").DistinctBy(append => append.Result.At(0)).Count()} primaries, "
                + $"{history.Ok("deliver").Count()} deliveries and {history.Ok("commit").Count()} commits, of which "
                + $"{history.Ok("commit").Count(commit => !commit.Result.AsBoolean())} were refused.");
    }
}
