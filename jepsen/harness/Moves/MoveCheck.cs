using Replication.Testing.Checkers;

namespace Harness.Moves;

/// <summary>Checks that each key is linearizable, and that each watcher got every write once, in the order of its
/// partition. Written values are unique, and watchers start before the first write.</summary>
internal static class MoveCheck
{
    /// <summary>A watcher got <c>[partition, revision, key, value]</c>.</summary>
    public const string Change = "change";

    /// <summary>A watcher starts a new watch from its position.</summary>
    public const string Resume = "resume";

    /// <summary>A watcher must have every write that was acknowledged or read before.</summary>
    public const string End = "caught-up";

    /// <summary>A group's replica has moved <c>[from, to]</c>.</summary>
    public const string Move = "move";

    public static Verdict Check(History history)
    {
        History registers = History.FromEvents(history.Operations.Where(each => each.F is "read" or "write" or "cas")
            .SelectMany(each => new[] { each.Invocation, each.Completion }).OfType<HistoryEvent>()
            .OrderBy(each => each.Index));
        int moves = MovesUnderLoad(history).Length;
        return Verdict.All(
            LinearizabilityChecker.Check(registers, LinearizabilityModels.CasRegister),
            CheckWatchers(history),
            moves > 0 ? Verdict.Valid($"{moves} moves completed.") : Verdict.Unknown("No move completed under load."));
    }

    /// <summary>Requires a replica that returned to a node, and a watch that resumed.</summary>
    public static Verdict Coverage(History history)
    {
        HistoryEvent[] moves = MovesUnderLoad(history);
        int returns = moves.Count(move => moves.Any(earlier =>
            earlier.Index < move.Index && earlier.Key == move.Key && earlier.Value.Items[0] == move.Value.Items[1]));
        int resumes = history.OtherEvents.Count(each => each.F == Resume);
        string counts = $"{returns} of {moves.Length} moves returned to a node, and watches resumed {resumes} times.";
        return returns > 0 && resumes > 0 ? Verdict.Valid(counts) : Verdict.Unknown(counts);
    }

    private static HistoryEvent[] MovesUnderLoad(History history)
    {
        long lastWrite = history.Operations.LastOrDefault(IsAcknowledged)?.InvocationIndex ?? 0;
        return [.. history.OtherEvents.Where(each => each.F == Move && each.Index < lastWrite)];
    }

    private static Verdict CheckWatchers(History history)
    {
        ILookup<HistoryValue, Delivery> watchers = history.OtherEvents.Where(each => each.F == Change).ToLookup(
            each => each.Key,
            each => new Delivery(
                each.Value.Items[0].Number, each.Value.Items[1].Number, each.Value.Items[2], each.Value.Items[3]));
        HistoryEvent[] ends = [.. history.OtherEvents.Where(each => each.F == End)];
        Delivery[] all = [.. watchers.SelectMany(each => each).Distinct().OrderBy(each => each.Revision)];
        string? problem = CompareWithWrites(history, all)
            .Concat(watchers.SelectMany(watcher => CheckOrder(watcher, all)))
            .Concat(ends.SelectMany(end => FindMissing(history, end, watchers[end.Key])))
            .FirstOrDefault();
        return problem is not null ? Verdict.Invalid(problem)
            : all.Length == 0 || !watchers.All(watcher => ends.Any(end => end.Key == watcher.Key))
                ? Verdict.Unknown("The watchers delivered nothing, or did not finish.")
                : Verdict.Valid($"{watchers.Count} watchers delivered {all.Length} changes without a gap.");
    }

    private static IEnumerable<string> CompareWithWrites(History history, Delivery[] all)
    {
        Dictionary<HistoryValue, Operation> writes =
            history.Operations.Where(each => each.F is "write" or "cas").ToDictionary(ValueOf);
        foreach (Delivery change in all)
        {
            if (!writes.Remove(change.Value, out Operation? write) || write.Key != change.Key)
            {
                yield return $"{change} was never written, or was applied twice.";
            }
            else if (write.Outcome != HistoryEventType.Info
                && (!IsAcknowledged(write) || write.Completion!.Position != change.Revision))
            {
                yield return $"{change} contradicts the result of {write}.";
            }
        }
    }

    private static IEnumerable<string> CheckOrder(IGrouping<HistoryValue, Delivery> watcher, Delivery[] all)
    {
        foreach (IGrouping<long, Delivery> partition in watcher.GroupBy(change => change.Partition))
        {
            Queue<Delivery> due = new(all.Where(change => change.Partition == partition.Key));
            long revision = 0;
            foreach (Delivery change in partition)
            {
                if (change.Revision <= revision)
                {
                    yield return $"Watcher {watcher.Key} got {change} after revision {revision}.";
                }
                else if (due.Dequeue() is var next && next != change)
                {
                    yield return $"Watcher {watcher.Key} has a gap: it got {change} before {next}.";
                }

                revision = change.Revision;
            }
        }
    }

    private static IEnumerable<string> FindMissing(History history, HistoryEvent end, IEnumerable<Delivery> changes)
    {
        HashSet<HistoryValue> delivered = [.. changes.Select(change => change.Value)];
        return history.Operations
            .Where(each => IsAcknowledged(each) || each is { F: "read", Outcome: HistoryEventType.Ok })
            .Where(each => each.CompletionIndex < end.Index && !each.Result.IsNull)
            .Where(each => !delivered.Contains(ValueOf(each)))
            .Select(each => $"Watcher {end.Key} never got the value of {each}.");
    }

    private static bool IsAcknowledged(Operation operation) =>
        operation is { F: "write" or "cas", Outcome: HistoryEventType.Ok, Result.Kind: not HistoryValueKind.Boolean };

    private static HistoryValue ValueOf(Operation operation) => operation.F switch
    {
        "read" => operation.Result,
        "cas" => operation.Argument.Items[1],
        _ => operation.Argument,
    };

    private sealed record Delivery(long Partition, long Revision, HistoryValue Key, HistoryValue Value);
}
