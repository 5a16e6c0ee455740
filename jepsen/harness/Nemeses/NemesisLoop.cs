using Harness.Histories;
using KvProcesses.Processes;
using KvProcesses.Workloads;
using Replication.Testing.Checkers;

namespace Harness.Nemeses;

/// <summary>Breaks and heals a cluster again and again, with one nemesis after the other, and often with two at once:
/// one that breaks ways between nodes and one that breaks nodes.</summary>
internal sealed class NemesisLoop(IReadOnlyList<INemesis> nemeses, Recorder recorder, SplitMix64 random)
{
    private const int HealthyMillisecondsMin = 2_000;
    private const int HealthyMillisecondsMax = 5_000;
    private const int FaultMillisecondsMin = 2_500;
    private const int FaultMillisecondsMax = 7_000;
    private const int AloneMillisecondsMin = 1_000;
    private const int AloneMillisecondsMax = 2_500;
    private readonly List<Strike> _open = [];
    private readonly List<FaultRecord> _faults = [];
    private readonly List<string> _objections = [];
    private int? _first;
    private int _strikes;

    /// <summary>Gets the faults that were healed.</summary>
    public IReadOnlyList<FaultRecord> Faults => _faults;

    /// <summary>Gets what nodes did under faults that they must not have done, in words.</summary>
    public IReadOnlyList<string> Objections => _objections;

    /// <summary>Gets why a node that was to run again did not start; null if all did.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Gets why faults could not be made or healed; null if they could.</summary>
    public string? Failure { get; private set; }

    /// <summary>Runs until it is stopped and each nemesis has struck, until a node does not start again, or until a
    /// fault can't be made; what is broken then is healed before it returns, as far as it can be.</summary>
    /// <param name="stop">Ends it.</param>
    /// <param name="interrupted">Ends it also before all have struck.</param>
    public async Task RunAsync(CancellationToken stop, CancellationToken interrupted)
    {
        await GuardedAsync(() => BreakAsync(stop, interrupted)).ConfigureAwait(false);
        while (_open.Count > 0)
        {
            Strike strike = _open[0];
            await GuardedAsync(() => EndAsync(strike)).ConfigureAwait(false);
        }
    }

    private async Task GuardedAsync(Func<Task> step)
    {
        try
        {
            await step().ConfigureAwait(false);
        }
        catch (NodeStartException e)
        {
            Refusal = With(Refusal, e.Message);
        }
        catch (Exception e)
        {
            // Whatever it was: what clients saw until then is judged.
            Failure = With(Failure, $"{e.GetType().Name}: {e.Message}");
        }
    }

    private async Task BreakAsync(CancellationToken stop, CancellationToken interrupted)
    {
        // A further round continues the rotation.
        _first ??= random.Next(0, Math.Max(1, nemeses.Count));
        for (; nemeses.Count > 0; _strikes++)
        {
            int milliseconds = random.Next(HealthyMillisecondsMin, HealthyMillisecondsMax);
            bool isDue = await PausedAsync(milliseconds, stop).ConfigureAwait(false)
                || (_strikes < nemeses.Count
                    && await PausedAsync(HealthyMillisecondsMin, interrupted).ConfigureAwait(false));
            if (!isDue)
            {
                return;
            }

            INemesis nemesis = nemeses[(_first.Value + _strikes) % nemeses.Count];
            INemesis[] others = [.. nemeses.Where(other => other.IsOfNetwork != nemesis.IsOfNetwork)];
            await (others.Length > 0 && random.Next(0, 3) > 0
                ? StrikeTogetherAsync(nemesis, others[random.Next(0, others.Length)], stop)
                : StrikeAloneAsync(nemesis, stop)).ConfigureAwait(false);
        }
    }

    private async Task StrikeAloneAsync(INemesis nemesis, CancellationToken stop)
    {
        long? prepared = await PrepareAsync(nemesis).ConfigureAwait(false);
        Strike strike = await BeginAsync(nemesis, prepared).ConfigureAwait(false);
        await HoldAsync(stop).ConfigureAwait(false);
        await EndAsync(strike).ConfigureAwait(false);
    }

    // The network breaks first, while there are nodes that meet it; it heals before the nodes or after them.
    private async Task StrikeTogetherAsync(INemesis one, INemesis other, CancellationToken stop)
    {
        (INemesis ofNetwork, INemesis ofNodes) = one.IsOfNetwork ? (one, other) : (other, one);
        long? prepared = await PrepareAsync(ofNodes).ConfigureAwait(false);
        Strike network = await BeginAsync(ofNetwork).ConfigureAwait(false);
        await AloneAsync().ConfigureAwait(false);
        Strike nodes = await BeginAsync(ofNodes, prepared).ConfigureAwait(false);
        await HoldAsync(stop).ConfigureAwait(false);
        bool healsNetworkFirst = ofNodes.NeedsNetwork || random.Next(0, 2) == 0;
        await EndAsync(healsNetworkFirst ? network : nodes).ConfigureAwait(false);
        await AloneAsync().ConfigureAwait(false);
        await EndAsync(healsNetworkFirst ? nodes : network).ConfigureAwait(false);
    }

    // Also where the run ends: a fault that lasts a moment is met by nobody.
    private async Task HoldAsync(CancellationToken stop)
    {
        int milliseconds = random.Next(FaultMillisecondsMin, FaultMillisecondsMax);
        await Task.Delay(FaultMillisecondsMin, CancellationToken.None).ConfigureAwait(false);
        await PausedAsync(milliseconds - FaultMillisecondsMin, stop).ConfigureAwait(false);
    }

    private Task AloneAsync() => Task.Delay(random.Next(AloneMillisecondsMin, AloneMillisecondsMax));

    // Tells when the preparation began; null if there was none.
    private async Task<long?> PrepareAsync(INemesis nemesis)
    {
        long begin = recorder.Now;
        return await nemesis.PrepareAsync(random).ConfigureAwait(false) ? begin : null;
    }

    private async Task<Strike> BeginAsync(INemesis nemesis, long? prepared = null)
    {
        Strike strike = new(nemesis, prepared ?? recorder.Now) { What = $"half of {nemesis.Name}" };
        _open.Add(strike);
        strike.What = await nemesis.BeginAsync(random).ConfigureAwait(false);
        Note(nemesis.Name, strike.What, HistoryEventType.Invoke);
        return strike;
    }

    private async Task EndAsync(Strike strike)
    {
        INemesis nemesis = strike.Nemesis;
        _open.Remove(strike);
        try
        {
            bool hadEffect = await nemesis.EndAsync().ConfigureAwait(false);
            strike.What += nemesis.Hits.Count == 0 ? "" : $": {string.Join(", ", nemesis.Hits)}";
            Note(nemesis.Name, hadEffect ? strike.What : $"{strike.What}, without effect", HistoryEventType.Info);
            _faults.Add(new FaultRecord(nemesis.Name, strike.What, strike.Begin, recorder.Now, hadEffect)
            {
                Hits = nemesis.Hits,
            });
        }
        finally
        {
            if (nemesis.Objection is { } objection)
            {
                _objections.Add($"Under {strike.What}: {objection}");
            }
        }
    }

    private void Note(string nemesis, string what, HistoryEventType type) => recorder.Add(new HistoryEvent
    {
        Type = type,
        Process = HistoryValue.FromText("nemesis"),
        F = nemesis,
        Value = HistoryValue.FromText(what),
    });

    // What can't be healed after something else went wrong is told too.
    private static string With(string? told, string what) => told is null ? what : $"{told} Then: {what}";

    private static async Task<bool> PausedAsync(int milliseconds, CancellationToken stop)
    {
        try
        {
            await Task.Delay(milliseconds, stop).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private sealed class Strike(INemesis nemesis, long begin)
    {
        public INemesis Nemesis => nemesis;

        public long Begin => begin;

        public required string What { get; set; }
    }
}
