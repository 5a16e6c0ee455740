using System.Globalization;
using System.Text;
using Replication.Geo;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Links;

/// <summary>Writes to every cluster of an active-active link, and checks the final states.</summary>
/// <remarks>Each write adds a set member and increments its own base-4 digit of a counter, so the final state shows how
/// often it took effect. It also changes or deletes one of a few contended keys.</remarks>
internal sealed class MeshClients(GeoWorld world)
{
    private const int DigitsPerCounter = 30;

    private readonly GeoClients _history = new(world);

    public static IReadOnlyList<MergeRule> Rules { get; } =
        [new("r", MergeType.Register), new("n", MergeType.Counter), new("s", MergeType.Set)];

    public IReadOnlyList<OperationRecord> Records => _history.Records;

    public int Acknowledged => Records.Count(write => write.Outcome == HistoryEventType.Ok);

    public void Write(Site site)
    {
        if (site.State.Mesh is null || site.Pick(leaderChance: 0.3) is not { } node)
        {
            return;
        }

        int number = Records.Count;
        MergeRule rule = Rules[world.Random.Below(Rules.Count)];
        string contended = $"{rule.Prefix}/{world.Random.Below(4)}";
        KeyValueTransaction transaction = new KeyValueTransaction().Then(
            TxnOperation.Put($"s{number}", ""),
            TxnOperation.Increment(CounterOf(number), 1L << ShiftOf(number)),
            world.Random.Chance(0.3) ? TxnOperation.Delete(contended)
                : rule.Type == MergeType.Counter ? TxnOperation.Increment(contended, number)
                : TxnOperation.Put(contended, rule.Type == MergeType.Set ? "" : $"{number}"));
        _history.Record(node, "write", async () =>
            (await node.Store.TryCommitAsync(transaction).ConfigureAwait(false)).Outcome switch
            {
                WriteOutcome.Committed => HistoryValue.FromText(site.Name),
                WriteOutcome.Rejected => HistoryValue.Null,
                _ => default(HistoryValue?),
            });
    }

    public void CheckFinalStates()
    {
        Dictionary<string, string>[] states = [.. world.Ends.SelectMany(site => site.Running).Select(StateOf)];
        for (int number = 0; number < Records.Count; number++)
        {
            long total = long.Parse(states[0].GetValueOrDefault(CounterOf(number), "0"), CultureInfo.InvariantCulture);
            (long counted, int added) = ((total >> ShiftOf(number)) & 3, states[0].ContainsKey($"s{number}") ? 1 : 0);
            if (counted != added
                || Records[number].Outcome == (added == 0 ? HistoryEventType.Ok : HistoryEventType.Fail))
            {
                world.East.Cluster.Violate(
                    "mesh-exactly-once",
                    $"write {number} ({Records[number].Outcome}) counts {counted} times and added {added} members");
                return;
            }
        }

        if (states.SelectMany(state => state.Keys).FirstOrDefault(
            key => states.DistinctBy(state => state.GetValueOrDefault(key)).Count() > 1) is { } differing)
        {
            world.East.Cluster.Violate("mesh-convergence", $"the nodes disagree about '{differing}'");
        }
    }

    private static string CounterOf(int write) => $"n{write / DigitsPerCounter}";

    private static int ShiftOf(int write) => 2 * (write % DigitsPerCounter);

    private static Dictionary<string, string> StateOf(SiteNode node)
    {
        using var state = (EngineSnapshot)node.Machine.RevisionEngine!.CaptureSnapshot();
        return state.Rows(KeySpace.User, default, default).ToDictionary(
            row => Encoding.UTF8.GetString(row.Key.Span),
            row => Encoding.UTF8.GetString(state.RecordOf(row).Value.Span));
    }
}
