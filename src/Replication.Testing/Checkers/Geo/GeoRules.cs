using Replication.Testing.Checkers.Stores;
using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Geo;

/// <summary>The rules of <see cref="GeoCheck"/>. Each primary writes under its own history id.</summary>
internal sealed class GeoRules
{
    private readonly bool _isSinglePrimary;
    private readonly Dictionary<string, Operation> _writes = new(StringComparer.Ordinal);
    private readonly Operation[] _acknowledged;
    private readonly Operation[] _claims;
    private readonly Listing[] _states;
    private readonly Listing[] _finals;
    private readonly Listing[] _reports;
    private readonly HashSet<string> _present;

    public GeoRules(History history, bool isSinglePrimary)
    {
        _isSinglePrimary = isSinglePrimary;
        foreach (Operation write in history.Operations.Where(operation => operation.F == "write"))
        {
            if (!_writes.TryAdd(KeyOf(write), write))
            {
                throw new FormatException($"{write} repeats a key. Give each write its own.");
            }
        }

        _acknowledged = [.. history.Ok("write")];
        _claims = [.. history.Ok("rpo").Where(claim => !claim.Result.At(2).IsNull)];
        _states = [.. history.Ok("read", "final").Select(ListingOf)];
        _finals = [.. _states.Where(state => state.Source.F == "final")];
        _reports = [.. history.Ok("report").Select(ListingOf)];
        _present = [.. _finals.SelectMany(state => state.Entries).Select(entry => entry.Key)];
    }

    public Verdict Check()
    {
        bool hasEnd = _finals.DistinctBy(state => state.Source.Key).Count() >= 2;
        IEnumerable<Verdict> violations = Origins().Concat(Prefixes()).Concat(RecoveryPoints())
            .Concat(_isSinglePrimary ? Overlaps() : [])
            .Concat(hasEnd ? Convergence().Concat(Losses()) : []);
        int geoAcked = _acknowledged.Count(IsGeoAcked);
        int reads = _states.Length - _finals.Length;
        string counts = $"{_acknowledged.Length} acknowledged writes ({geoAcked} GeoAcked), {reads} reads and "
            + $"{_claims.Length} RPO samples";
        return violations.FirstOrDefault() ?? (
            !hasEnd ? Verdict.Unknown("The history needs a \"final\" read of each cluster, with its name as the key.")
            : geoAcked == 0 || reads == 0 || _claims.Length == 0 ? Verdict.Unknown($"The history has only {counts}.")
            : Verdict.Valid(
                $"Checked {counts} under {_acknowledged.DistinctBy(HistoryOf).Count()} primaries. "
                + $"{_acknowledged.Count(write => !_present.Contains(KeyOf(write)))} writes are in divergence "
                + "reports, and the others are present."));
    }

    private static string KeyOf(Operation write) => write.Argument.At(0).AsText();

    private static bool IsGeoAcked(Operation write) => write.Argument.At(1).AsBoolean();

    private static long HistoryOf(Operation operation) => operation.Result.At(0).AsNumber();

    private static long RevisionOf(Operation operation) => operation.Result.At(1).AsNumber();

    private static Entry EntryOf(Operation write) => new(KeyOf(write), RevisionOf(write));

    private static Listing ListingOf(Operation source) => new(
        source,
        [
            .. source.Result.At(2).AsList(entry => new Entry(entry.At(0).AsText(), entry.At(1).AsNumber()))
                .OrderBy(entry => entry.Revision),
        ]);

    // Histories branch but never merge, so a write has the same revision and predecessor wherever it appears.
    private IEnumerable<Verdict> Origins()
    {
        Dictionary<string, (Entry Entry, Entry? Previous, Operation Read)> seen = new(StringComparer.Ordinal);
        foreach ((Operation read, Entry[] entries) in _states)
        {
            Entry? previous = null;
            foreach (Entry entry in entries)
            {
                if (!_writes.TryGetValue(entry.Key, out Operation? write) || write.Outcome == HistoryEventType.Fail
                    || read.Precedes(write) || (write.IsOk() && RevisionOf(write) != entry.Revision))
                {
                    yield return Violation($"geo-prefix: a read has {entry}, which no write explains.", read);
                }
                else if (!seen.TryAdd(entry.Key, (entry, previous, read)) && seen[entry.Key] is var first
                    && (first.Entry != entry || first.Previous != previous))
                {
                    yield return Violation($"geo-prefix: two reads differ up to {entry}.", first.Read, read);
                }

                previous = entry;
            }
        }
    }

    // A state has exactly those writes of its history that are not beyond its revision.
    private IEnumerable<Verdict> Prefixes()
    {
        foreach (IGrouping<long, Listing> states in _states.GroupBy(state => HistoryOf(state.Source)))
        {
            Entry[] known =
            [
                .. _acknowledged.Where(write => HistoryOf(write) == states.Key).Select(EntryOf)
                    .Union(states.SelectMany(state => state.Entries)).OrderBy(entry => entry.Revision),
            ];
            foreach ((Operation read, Entry[] entries) in states)
            {
                long revision = RevisionOf(read);
                IEnumerable<Entry> expected = known.TakeWhile(entry => entry.Revision <= revision);
                if (!expected.SequenceEqual(entries))
                {
                    string problem = expected.Except(entries).FirstOrDefault() is { } missing
                        ? $"lacks {missing}"
                        : $"has {entries[^1]}";
                    yield return Violation($"geo-prefix: the state at revision {revision} {problem}.", read);
                }
            }
        }
    }

    // After a forced failover, a standby can only vouch for the primary that it follows.
    private IEnumerable<Verdict> RecoveryPoints() =>
        from claim in _claims
        let bound = claim.Start() - claim.Result.At(2).AsNumber()
        let write = Array.Find(_acknowledged, each => each.End() < bound && RevisionOf(each) > RevisionOf(claim)
            && (HistoryOf(each) == HistoryOf(claim) || (_isSinglePrimary && _present.Contains(KeyOf(each)))))
        where write is not null
        select Violation(
            $"geo-rpo: the standby lacks a write acknowledged {bound - write.End()} ns before its recovery point.",
            claim,
            write);

    // Responses can be delayed, so only requests that began after the other primary had responded prove an overlap.
    private IEnumerable<Verdict> Overlaps()
    {
        (long Id, Operation First, Operation Last)[] primaries =
        [
            .. _states.Select(state => state.Source).Where(read => read.Result.At(3).AsBoolean())
                .Concat(_acknowledged).GroupBy(HistoryOf).Select(served => (
                    served.Key,
                    served.MinBy(operation => operation.CompletionIndex)!,
                    served.MaxBy(operation => operation.InvocationIndex)!)),
        ];
        return
            from one in primaries
            from other in primaries
            where one.Id < other.Id && one.First.Precedes(other.Last) && other.First.Precedes(one.Last)
            select Violation(
                "geo-single-primary: each of two primaries served a request after the other had.",
                one.First,
                other.Last,
                other.First,
                one.Last);
    }

    private IEnumerable<Verdict> Convergence() => _finals
        .Where(state => HistoryOf(state.Source) != HistoryOf(_finals[0].Source)
            || !state.Entries.SequenceEqual(_finals[0].Entries))
        .Select(state => Violation("geo-convergence: the final states differ.", _finals[0].Source, state.Source));

    private IEnumerable<Verdict> Losses()
    {
        foreach (Operation write in _acknowledged.Where(each => IsGeoAcked(each) && !_present.Contains(KeyOf(each))))
        {
            yield return Violation("geo-acked: a GeoAcked write is lost.", write);
        }

        // An incomplete report has the final state of each key, which for these keys is the only change.
        HashSet<Entry> reported = [];
        foreach ((Operation report, Entry[] entries) in _reports)
        {
            (long first, long last) = (report.Result.At(0).AsNumber(), report.Result.At(1).AsNumber());
            reported.UnionWith(entries.Where(entry => entry.Revision >= first && entry.Revision <= last));
            if (Array.Find(entries, entry => _present.Contains(entry.Key)) is { } kept)
            {
                yield return Violation($"geo-divergence: a report lists {kept}, which was not lost.", report);
            }
        }

        // A write that was read is committed, even if its client never learned that.
        foreach (Entry entry in _acknowledged.Select(EntryOf).Concat(_states.SelectMany(state => state.Entries)))
        {
            if (!_present.Contains(entry.Key) && !reported.Contains(entry))
            {
                yield return Violation($"geo-divergence: {entry} is neither present nor reported.", _writes[entry.Key]);
            }
        }
    }

    private sealed record Entry(string Key, long Revision)
    {
        public override string ToString() => $"'{Key}' of revision {Revision}";
    }

    private sealed record Listing(Operation Source, Entry[] Entries);
}
