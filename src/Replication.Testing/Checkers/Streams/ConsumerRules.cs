using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Streams;

/// <summary>The rules of <see cref="StreamCheck"/> about named consumers, which start at position 1 and are never
/// reset.</summary>
internal sealed class ConsumerRules
{
    private readonly ILookup<HistoryValue, Operation> _claims;
    private readonly Operation[] _accepted;
    private readonly HistoryValue[] _names;
    private readonly List<(Operation Delivery, Place After)> _deliveries = [];
    private readonly Dictionary<(HistoryValue Name, Place Place), Place> _predecessors = [];

    public ConsumerRules(History history)
    {
        _names = [.. history.Ok("claim").Select(claim => claim.Key).Distinct()];
        _claims = history.Ok("claim").Where(claim => !claim.Result.IsNull).ToLookup(claim => claim.Key);
        _accepted = [.. history.Ok("commit").Where(commit => commit.Result.AsBoolean())];
        Dictionary<(HistoryValue Name, HistoryValue Instance), Place> cursors = [];
        foreach (Operation step in history.Ok("claim", "deliver").Where(step => !step.Result.IsNull))
        {
            Place place = step.F == "claim" ? Claim.Of(step.Result).Cursor : Place.Of(step.Result);
            if (step.F == "deliver")
            {
                Place after = cursors.TryGetValue((step.Key, step.Argument), out Place cursor) ? cursor
                    : throw new FormatException($"{step} follows no claim of its instance.");
                _deliveries.Add((step, after));
                _predecessors[(step.Key, place)] = after;
            }

            cursors[(step.Key, step.Argument)] = place;
        }
    }

    public IEnumerable<Verdict> Check() => Gaps().Concat(_accepted.SelectMany(CheckCommit));

    /// <summary>Requires that every consumer got a record of the final log.</summary>
    public Verdict? FindSkip(Place place) => _names.Where(name => !_predecessors.ContainsKey((name, place)))
        .Select(name => Violation($"stream-skip: consumer {name} never got {place}")).FirstOrDefault();

    /// <summary>Gets the record before one that every consumer got.</summary>
    public Place Predecessor(Place place) => _predecessors[(_names[0], place)];

    private IEnumerable<Verdict> Gaps() =>
        from step in _deliveries
        where Place.Of(step.Delivery.Result).Position != step.After.Position + 1
        select Violation($"stream-skip: a delivery does not continue after {step.After}", step.Delivery);

    private IEnumerable<Verdict> CheckCommit(Operation commit)
    {
        Claim used = Claim.Of(commit.Argument);
        Operation? grant = null;
        foreach (Operation claim in _claims[commit.Key])
        {
            Claim other = Claim.Of(claim.Result);
            grant = (other.History, other.Generation) == (used.History, used.Generation) ? claim : grant;

            // After a forced failover, the old primary may serve an instance until that has reached the new one.
            bool replaces = other.History == used.History ? other.Generation > used.Generation
                : grant is not null && grant.Argument == claim.Argument;
            if (replaces && claim.Precedes(commit))
            {
                yield return Violation("stream-fence: a replaced claim committed", claim, commit);
            }

            if (other.History == used.History && commit.Precedes(claim) && other.Cursor.Position < used.Cursor.Position)
            {
                yield return Violation("stream-resume: a claim starts before a committed position", commit, claim);
            }
        }
    }

    private readonly record struct Claim(long History, long Generation, Place Cursor)
    {
        public static Claim Of(HistoryValue value) =>
            new(value.At(0).AsNumber(), value.At(1).AsNumber(), Place.Of(value.At(2)));
    }
}
