using Harness.Histories;
using Harness.Nemeses;
using Harness.Operations.Steps;
using Harness.Runs;
using KvProcesses.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Operations;

/// <summary>A run of steps in one shell, which ends at the first check that fails.</summary>
internal abstract class SequenceRun(TestOptions options, string directory, Action<string> say)
{
    public const string ScriptFile = "steps.sh";

    private readonly List<FaultRecord> _steps = [];

    protected TestOptions Options => options;

    protected SplitMix64 Random { get; } = new(options.Seed);

    protected int StepCount => _steps.Count;

    public async Task<TestResult> RunAsync(CancellationToken interrupted)
    {
        if (options.Nemeses.Contains(StepTable.FillDisk) && !Environment.IsPrivilegedProcess)
        {
            throw new InvalidOperationException($"The step {StepTable.FillDisk} needs root.");
        }

        using Recorder recorder = new(Path.Combine(directory, "history.jsonl"));
        IReadOnlyList<NamedVerdict> verdicts;
        await using (Shell shell = new(directory, Programs(), interrupted))
        {
            try
            {
                verdicts = await RunStepsAsync(shell, recorder);
            }
            catch (Exception error) when (error is ViolationException or ReplicationException)
            {
                string reason = $"{error.Message}\n\n{Epilogue(shell)}";
                verdicts = [new((error as ViolationException)?.Check ?? "availability", Verdict.Invalid(reason))];
            }
            finally
            {
                await File.WriteAllTextAsync(Path.Combine(directory, ScriptFile), shell.Script, CancellationToken.None);
            }
        }

        var history = History.FromEvents(recorder.Events());
        return new()
        {
            Options = options,
            Verdicts = verdicts,
            History = history,
            Faults = _steps,
            Availability = Availability.Of(history.Operations, _steps),
        };
    }

    protected static NamedVerdict Valid(string check, string reason) => new(check, Verdict.Valid(reason));

    /// <summary>Gets the programs that the shell can start, by name.</summary>
    protected abstract Dictionary<string, string> Programs();

    /// <summary>Gets the text that follows the reason of a failure.</summary>
    protected abstract string Epilogue(Shell shell);

    protected abstract Task<IReadOnlyList<NamedVerdict>> RunStepsAsync(Shell shell, Recorder recorder);

    protected Guid NewId() => new([.. BitConverter.GetBytes(Random.Next()), .. BitConverter.GetBytes(Random.Next())]);

    /// <summary>Runs and records one step, with random choices of its own.</summary>
    protected async Task StepAsync(string step, Shell shell, Recorder recorder, Func<SplitMix64, Task> run)
    {
        long begin = recorder.Now;
        say($"{begin / 1e9,6:f1} s {step}");
        shell.Comment($"Step {_steps.Count + 1}: {step}");
        try
        {
            await run(new(Random.Next()));
        }
        finally
        {
            _steps.Add(new(step, step, begin, recorder.Now, HadEffect: true));
        }
    }
}
