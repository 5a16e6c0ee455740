using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Streams;

/// <summary>The rules of <see cref="StreamCheck"/> about what a log holds.</summary>
internal sealed class AppendRules
{
    private readonly History _history;
    private readonly Dictionary<long, Operation> _appends = [];
    private readonly List<Sighting> _sightings = [];
    private readonly Dictionary<Place, Sighting> _byPlace;

    public AppendRules(History history)
    {
        _history = history;
        foreach (Operation append in history.Operations.Where(operation => operation.F == "append"))
        {
            for (long offset = 0; offset < CountOf(append); offset++)
            {
                if (offset >= LogLimits.MaxBatchRecords || !_appends.TryAdd(FirstIdOf(append) + offset, append))
                {
                    throw new FormatException($"{append} repeats an id, or has more records than a batch can.");
                }

                if (append.IsOk())
                {
                    _sightings.Add(new(Place.Of(append.Result).Plus(offset), FirstIdOf(append) + offset, append));
                }
            }
        }

        _sightings.AddRange(history.Ok("deliver").Select(delivery =>
            new Sighting(Place.Of(delivery.Result), delivery.Result.At(2).AsNumber(), delivery)));
        _byPlace = _sightings.DistinctBy(seen => seen.Place).ToDictionary(seen => seen.Place);
    }

    public bool WasSeen(Place place) => _byPlace.ContainsKey(place);

    /// <summary>Checks all records, including those that a failover lost.</summary>
    public IEnumerable<Verdict> Check() => Identities()
        .Concat(_byPlace.Keys.OrderBy(place => place.Position).GroupBy(place => place.History).SelectMany(Order))
        .Concat(Ends());

    /// <summary>Checks the log that survived, from position 1.</summary>
    public IEnumerable<Verdict> CheckFinalLog(List<Place> log) => Order(log).Concat(Batches(log)).Concat(Losses(log));

    private static long FirstIdOf(Operation append) => append.Argument.At(0).AsNumber();

    private static long CountOf(Operation append) => append.Argument.At(1).AsNumber();

    private static long LastIdOf(Operation append) => FirstIdOf(append) + CountOf(append) - 1;

    private Operation? AppendAt(Place place) =>
        _byPlace.TryGetValue(place, out Sighting? seen) ? _appends.GetValueOrDefault(seen.Id) : null;

    private IEnumerable<Verdict> Identities()
    {
        Dictionary<long, Sighting> byId = [];
        foreach (Sighting seen in _sightings)
        {
            if (_byPlace[seen.Place] is var other && other.Id != seen.Id)
            {
                yield return Violation($"stream-record: {seen.Place} holds two records", other.Source, seen.Source);
            }

            if (seen.Id == StreamValues.Unrecorded)
            {
                continue;
            }

            if (_appends.GetValueOrDefault(seen.Id) is null or { Outcome: HistoryEventType.Fail })
            {
                yield return Violation(
                    $"stream-record: record {seen.Id} is damaged, was rejected or was never sent", seen.Source);
            }

            if (!byId.TryAdd(seen.Id, seen) && byId[seen.Id].Place != seen.Place)
            {
                yield return Violation(
                    $"stream-duplicate: record {seen.Id} was appended twice", byId[seen.Id].Source, seen.Source);
            }
        }
    }

    private IEnumerable<Verdict> Order(IEnumerable<Place> log) =>
        from append in log.Select(AppendAt).OfType<Operation>()
        where !append.Key.IsNull
        group append by append.Key into producer
        from pair in producer.Zip(producer.Skip(1))
        where pair.First.InvocationIndex > pair.Second.InvocationIndex
        select Violation(
            $"stream-order: a record of producer {producer.Key} follows one of a later call", pair.Second, pair.First);

    private IEnumerable<Verdict> Ends() =>
        from end in _history.Ok("end")
        let place = Place.Of(end.Result)
        let append = AppendAt(place)
        where append is not null && _byPlace[place].Id != LastIdOf(append)
        select Violation("stream-atomic: a node's log ends within a batch", append, end);

    private IEnumerable<Verdict> Batches(List<Place> log)
    {
        long[] ids = [StreamValues.Unrecorded, .. log.Select(place => _byPlace[place].Id), StreamValues.Unrecorded];
        for (int position = 1; position <= log.Count; position++)
        {
            long id = ids[position];
            if (_appends.TryGetValue(id, out Operation? append)
                && ((id > FirstIdOf(append) && ids[position - 1] != id - 1)
                    || (id < LastIdOf(append) && ids[position + 1] != id + 1)))
            {
                yield return Violation($"stream-atomic: the batch at position {position} is not whole", append);
            }
        }
    }

    private IEnumerable<Verdict> Losses(List<Place> log)
    {
        HashSet<Place> kept = [.. log];
        return from append in _history.Ok("append")
               where append.Argument.At(2).AsBoolean() && !kept.Contains(Place.Of(append.Result))
               select Violation("stream-loss: the final log lacks an acknowledged record", append);
    }

    private sealed record Sighting(Place Place, long Id, Operation Source);
}
