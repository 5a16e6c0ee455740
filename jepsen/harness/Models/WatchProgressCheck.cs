using Replication.Testing.Checkers;

namespace Harness.Models;

/// <summary>Checks that etcd watches deliver each write in order, and that progress never overtakes one.</summary>
/// <remarks>A "write" has a unique value, and its revision as position. A "watch" is one stream. Its argument lists
/// <c>[key, start]</c> by watch id. Its result lists what arrived: <c>[id]</c> for a creation, <c>[id, revision]</c>
/// for progress, where id -1 means every watch, and <c>[id, revision, value]</c> for an event.</remarks>
internal static class WatchProgressCheck
{
    public static Verdict Check(History history)
    {
        ILookup<string, Operation> done =
            history.Operations.Where(each => each.Outcome == HistoryEventType.Ok).ToLookup(each => each.F);
        Write[] events = [.. done["watch"].SelectMany(EventsOf)];
        Write[] writes = [.. done["write"]
            .Select(put => new Write(put.Key, put.Completion!.Position!.Value, put.Argument)).Union(events)];
        HashSet<(HistoryValue, HistoryValue)> sent = [.. history.Operations
            .Where(each => each is { F: "write", Outcome: not HistoryEventType.Fail })
            .Select(put => (put.Key, put.Argument))];
        HashSet<long> used = [];
        if (Array.Find(writes, each => !sent.Remove((each.Key, each.Value)) || !used.Add(each.Revision)) is { } wrong)
        {
            return Verdict.Invalid($"{wrong} was never sent, was applied twice, or shares its revision.");
        }

        ILookup<HistoryValue, long> revisions =
            writes.OrderBy(write => write.Revision).ToLookup(write => write.Key, write => write.Revision);
        foreach (Operation stream in done["watch"])
        {
            if (ProblemOf(stream, revisions) is { } problem)
            {
                return Verdict.Invalid($"In the stream at index {stream.InvocationIndex}, {problem}.");
            }
        }

        long[] notified = [.. done["watch"].SelectMany(stream => stream.Result.Items.ToArray())
            .Where(entry => entry.Items.Length == 2).Select(entry => entry.Items[0].Number)];
        string counts = $"{events.Length} events and {notified.Length} progress notifications "
            + $"({notified.Count(id => id >= 0)} periodic)";
        return events is [] || notified is []
            ? Verdict.Unknown($"There were only {counts}.")
            : Verdict.Valid($"{counts} arrived in order.");
    }

    private static IEnumerable<Write> EventsOf(Operation stream) =>
        stream.Result.Items.ToArray().Where(entry => entry.Items.Length == 3).Select(entry => new Write(
            stream.Argument.Items[(int)entry.Items[0].Number].Items[0], entry.Items[1].Number, entry.Items[2]));

    private static string? ProblemOf(Operation stream, ILookup<HistoryValue, long> revisions)
    {
        Dictionary<long, Cursor> watches = [];
        foreach (HistoryValue entry in stream.Result.Items)
        {
            long id = entry.Items[0].Number;
            if (entry.Items.Length == 1)
            {
                ReadOnlySpan<HistoryValue> request = stream.Argument.Items[(int)id].Items;
                watches[id] = new Cursor(request[1].Number, revisions[request[0]]);
                continue;
            }

            if (id >= 0 && !watches.ContainsKey(id))
            {
                return $"watch {id} got a response before it was created";
            }

            long revision = entry.Items[1].Number;
            foreach ((long each, Cursor watch) in watches.Where(watch => id < 0 || watch.Key == id))
            {
                if ((entry.Items.Length == 3 ? watch.OnEvent(revision) : watch.OnProgress(revision)) is { } problem)
                {
                    return $"watch {each} {problem}";
                }
            }
        }

        return null;
    }

    private sealed record Write(HistoryValue Key, long Revision, HistoryValue Value);

    private sealed class Cursor(long start, IEnumerable<long> revisions)
    {
        private readonly Queue<long> _due = new(revisions.Where(revision => revision >= start));
        private long _reached = start - 1;

        public string? OnEvent(long revision)
        {
            _reached = revision;
            return !_due.TryDequeue(out long next) || next > revision ? $"got event {revision} that was not due"
                : next < revision ? $"skipped event {next}"
                : null;
        }

        public string? OnProgress(long revision)
        {
            long before = _reached;
            _reached = revision;
            return _due.TryPeek(out long next) && next <= revision ? $"got progress {revision} before event {next}"
                : revision < before ? $"was set back from {before} to {revision}"
                : null;
        }
    }
}
