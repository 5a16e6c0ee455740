using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Shrinking;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Testing.Simulation;

/// <summary>The result of simulating one seed.</summary>
public sealed class SimulationReport
{
    private readonly SimulationResult _result;
    private readonly RepeatableRun _run;

    internal SimulationReport(SimulationResult result, RepeatableRun run, string replay)
    {
        _result = result;
        _run = run;
        Seed = result.Config.Seed;
        Verdict = result.Verdict;
        Rule = result.Violation?.Rule;
        Replay = replay;
        Events = StateMachineHistory.EventsOf(result.Operations);
        History = History.FromEvents(Events);
        Plan = [.. result.Case.Calls is null ? result.Case.Plan.ToLines() : result.Case.ToLines()];
        FaultEffects = Enum.GetValues<FaultKind>()
            .Where(kind => result.Effects[(int)kind] > 0)
            .ToDictionary(kind => kind.ToString(), kind => result.Effects[(int)kind], StringComparer.Ordinal);
        Nodes = result.Config.Nodes;
        Elections = result.Elections;
        SimulatedTime = TimeSpan.FromTicks(result.Nanoseconds / 100);
        Fingerprint = result.Hash;
    }

    /// <summary>Gets the seed.</summary>
    public ulong Seed { get; }

    /// <summary>Gets the verdict. It is unknown if almost no operation succeeded, no fault had an effect, or a checker
    /// reached a limit.</summary>
    public Verdict Verdict { get; }

    /// <summary>Gets the name of the rule that was broken, such as "state-machine-safety", "exactly-once",
    /// "convergence", "history" or "unexpected-fault"; null if none was.</summary>
    public string? Rule { get; }

    /// <summary>Gets the line of C# that runs this again.</summary>
    public string Replay { get; }

    /// <summary>Gets what the clients did and saw.</summary>
    public History History { get; }

    /// <summary>Gets the history as events, for <see cref="HistoryWriter"/>.</summary>
    public IReadOnlyList<HistoryEvent> Events { get; }

    /// <summary>Gets the run's faults in time order, one per line: milliseconds, kind, node and details. The plan of a
    /// shrunk run also has its settings and operations.</summary>
    public IReadOnlyList<string> Plan { get; }

    /// <summary>Gets how many faults of each kind had an effect.</summary>
    public IReadOnlyDictionary<string, long> FaultEffects { get; }

    /// <summary>Gets how many nodes there were.</summary>
    public int Nodes { get; }

    /// <summary>Gets how many terms had a leader.</summary>
    public int Elections { get; }

    /// <summary>Gets how long the run was in simulated time.</summary>
    public TimeSpan SimulatedTime { get; }

    /// <summary>Gets a hash of all events. A replay has the same one.</summary>
    public ulong Fingerprint { get; }

    /// <summary>Reduces a failing run's nodes, faults, clients, operations and duration, as long as it breaks the same
    /// rule.</summary>
    /// <param name="runsMax">The most runs to try, at least 1. None takes longer than this run.</param>
    /// <returns>The smallest failing run found, with its own <see cref="Replay"/>. The result is
    /// deterministic.</returns>
    /// <remarks>Removing an operation changes later ones only if <see cref="StateMachineWorkload{TMachine}.Draw"/>
    /// depends on earlier calls.</remarks>
    /// <exception cref="InvalidOperationException">The run has not failed.</exception>
    public SimulationReport Shrink(int runsMax = 2_000)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(runsMax, 1);
        if (Rule is null)
        {
            throw new InvalidOperationException(
                $"The verdict of seed {Seed} is {Verdict.Validity}: only a run that failed can be made smaller.");
        }

        ShrinkResult shrunk = Shrinker.Shrink(
            _result, new ShrinkOptions { RunsMax = runsMax }, smaller => _run.Execute(smaller, null, null));
        return _run.Report(
            shrunk.Result, new StateMachineSimulationOptions { Plan = [.. shrunk.Result.Case.ToLines()] });
    }

    /// <summary>Repeats the run, and writes it as a self-contained HTML page with its verdict, faults, messages and
    /// operations.</summary>
    /// <param name="output">The destination, which stays open.</param>
    public void WritePage(TextWriter output)
    {
        ArgumentNullException.ThrowIfNull(output);
        RunRecording recording = new();
        FailurePage.Write(output, _run.Execute(_result.Case, null, recording), recording, Replay);
    }

    /// <summary>Writes the verdict, and the line that replays it.</summary>
    /// <returns>The lines.</returns>
    public override string ToString() => $"{Verdict}\nReplay: {Replay}";
}
