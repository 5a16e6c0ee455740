using Harness.Drivers;
using Harness.Histories;
using Harness.Nemeses;
using Harness.Operations.Clients;
using Harness.Operations.Steps;
using Harness.Runs;
using KvProcesses.Processes;
using KvProcesses.Workloads;
using Replication.Errors;
using Replication.Simulation.Bugs;
using Replication.Testing.Checkers;
using Replication.Testing.Histories;

namespace Harness.Operations;

/// <summary>The workload <c>operations</c>: a sequence of what operators do, with all checks after each step.</summary>
internal sealed class OperationsRun(TestOptions options, string directory, Action<string> say)
{
    public const string Workload = "operations";
    public const string ScriptFile = "steps.sh";

    private const string PreviousRelease = "10761f4c";
    private readonly SplitMix64 _random = new(options.Seed);
    private readonly List<FaultRecord> _steps = [];

    private bool Upgrades => options.Nemeses.Contains(StepTable.Upgrade);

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
                string reason = $"{error.Message}\n\nThe steps, which {ScriptFile} repeats:\n{shell.Commands}";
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

    private Dictionary<string, string> Programs()
    {
        Dictionary<string, string> programs = new() { [Release.Current] = options.Program ?? ToolProgram.Location };
        if (Upgrades)
        {
            string repository = SourceCopy.FindRepository(AppContext.BaseDirectory);
            string folder = SystemCommand.Run($"{repository}/tests/system/build-release {PreviousRelease}").Trim();
            programs[Release.Previous] = Path.Combine(folder, "Replication.Cli.dll");
        }

        return programs;
    }

    private async Task<IReadOnlyList<NamedVerdict>> RunStepsAsync(Shell shell, Recorder recorder)
    {
        Deployment run = await SetUpAsync(shell, recorder);
        await using Application application = run.Application;
        await application.StartAsync();
        await application.CheckAsync(run.Losses);

        // Every run ends with a drill, so that its backups are checked.
        foreach (string step in options.Nemeses.Append("restore-drill"))
        {
            long begin = recorder.Now;
            say($"{begin / 1e9,6:f1} s {step}");
            shell.Comment($"Step {_steps.Count + 1}: {step}");
            try
            {
                await StepTable.RunAsync(step, run, new(_random.Next()));
                await CheckAsync(run);
            }
            finally
            {
                _steps.Add(new(step, step, begin, recorder.Now, HadEffect: true));
            }
        }

        // The last step's recovery is timed by a write that follows it.
        await application.CheckAsync(run.Losses);
        return Summary(run);
    }

    private async Task<Deployment> SetUpAsync(Shell shell, Recorder recorder)
    {
        Guid[] clusters = [NewId(), NewId()];
        Secrets secrets = new(shell, clusters, StepTable.IsSecure(options.Seed));
        Release release = new() { Program = Upgrades ? Release.Previous : Release.Current };

        // With frequent checkpoints, new replicas need snapshots.
        string settings = BackupSteps.Schedule + (_random.Flip() ? " --checkpoint-log-bytes 64KiB" : "");
        Site east = new("east", clusters[0], shell, secrets)
        {
            Release = release,
            Options = settings,
            HasDisks = options.Nemeses.Contains(StepTable.FillDisk),
        };
        Site? west = options.Nemeses.Any(StepTable.NeedsLink)
            ? new(Deployment.StandbyName, clusters[1], shell, secrets) { Release = release, Options = settings }
            : null;
        await secrets.CreateAsync();
        await east.FoundAsync(_random.Flip() ? ["a", "a", "a"] : ["a", "b", "c"]);
        await east.ToolAsync($"store create {Names.Partitioned} --partitions {Names.Partitions}");
        if (west is not null)
        {
            // The first backup makes the primary the owner of the location, which the standby shares.
            await BackupSteps.AwaitBackupAsync(shell);
            await west.FoundAsync("w");
            await LinkSteps.CreateAsync(east, west);
        }

        Losses losses = new();
        return new()
        {
            Shell = shell,
            Secrets = secrets,
            East = east,
            West = west,
            Losses = losses,
            Doctor = new(shell, secrets, losses),
            Application = new(east, west, new(recorder)),
        };

        Guid NewId() => new([.. BitConverter.GetBytes(_random.Next()), .. BitConverter.GetBytes(_random.Next())]);
    }

    private static async Task CheckAsync(Deployment run)
    {
        foreach (Site site in run.Sites)
        {
            await site.RequireRunningAsync();
        }

        await PlacementCheck.AwaitAsync(run);
        await run.Application.CheckAsync(run.Losses);
        foreach (Site site in run.Sites)
        {
            await run.Doctor.AwaitSilenceAsync(site);
        }
    }

    private IReadOnlyList<NamedVerdict> Summary(Deployment run)
    {
        Application clients = run.Application;
        return
        [
            Valid("writes", $"{clients.Ledgers.Sum(ledger => ledger.Acknowledged)} acknowledged writes are there, and "
                + $"{clients.Ledgers.Sum(ledger => ledger.Lost)} lie within reported losses."),
            Valid("watches", $"{clients.Stores.Sum(store => store.Watched)} changes kept the copies exact."),
            Valid("lock", $"Its tokens rose over {clients.Lock.Turns} turns."),
            Valid("consumer", $"It handled {clients.Log.Handled} records without a gap."),
            Valid("placement", $"Every group had its replicas and regions after each of {_steps.Count} steps."),
            Valid("backups", $"{run.Restores} restored exactly."),
            Valid("doctor", $"It named {run.Doctor.Named} faults, and its commands cured {run.Doctor.Cured} findings."),
        ];

        static NamedVerdict Valid(string check, string reason) => new(check, Verdict.Valid(reason));
    }
}
