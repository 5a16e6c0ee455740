using Harness.Disasters;
using Harness.Disasters.Steps;
using Harness.Operations;
using Harness.Operations.Steps;

namespace Harness.Runs;

/// <summary>A workload that runs steps in order, instead of load beside a nemesis.</summary>
/// <param name="Name">The value of <c>--workload</c>.</param>
/// <param name="Steps">The names of its steps.</param>
/// <param name="Draw">Draws a sequence from a seed and a length, with or without the steps that need root.</param>
/// <param name="ProblemOf">Says why a sequence cannot run with a seed; null if it can.</param>
/// <param name="Create">Makes a run from its options, its directory and a function that prints progress.</param>
internal sealed record SequenceWorkload(
    string Name,
    IReadOnlyCollection<string> Steps,
    Func<ulong, int, bool, IReadOnlyList<string>> Draw,
    Func<IReadOnlyList<string>, ulong, string?> ProblemOf,
    Func<TestOptions, string, Action<string>, SequenceRun> Create)
{
    private static readonly SequenceWorkload[] All =
    [
        new(OperationsRun.Workload, StepTable.Names, StepTable.Draw, StepTable.ProblemOf,
            (options, directory, say) => new OperationsRun(options, directory, say)),
        new(DisastersRun.Workload, DisasterTable.Names, DisasterTable.Draw, StepTable.ProblemOf,
            (options, directory, say) => new DisastersRun(options, directory, say)),
    ];

    public static IEnumerable<string> Names => All.Select(workload => workload.Name);

    public static string StepsHelp =>
        string.Join(' ', All.Select(workload => $"Of {workload.Name}: {string.Join(", ", workload.Steps)}."));

    public static SequenceWorkload? Find(string name) => Array.Find(All, workload => workload.Name == name);
}
