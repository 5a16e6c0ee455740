using Harness.Histories;
using Harness.Operations.Clients;
using Harness.Operations.Steps;
using Harness.Runs;
using KvProcesses.Processes;
using Replication.Simulation.Bugs;

namespace Harness.Operations;

/// <summary>The workload <c>operations</c>: a sequence of what operators do, with all checks after each step.</summary>
internal sealed class OperationsRun(TestOptions options, string directory, Action<string> say)
    : SequenceRun(options, directory, say)
{
    public const string Workload = "operations";

    private bool Upgrades => Options.Nemeses.Contains(StepTable.Upgrade);

    protected override Dictionary<string, string> Programs()
    {
        Dictionary<string, string> programs = new() { [Release.Current] = Options.Program ?? ToolProgram.Location };
        if (Upgrades)
        {
            string folder = Release.BuildPrevious(SourceCopy.FindRepository(AppContext.BaseDirectory));
            programs[Release.Previous] = Path.Combine(folder, "Replication.Cli.dll");
        }

        return programs;
    }

    protected override string Epilogue(Shell shell) => $"The steps, which {ScriptFile} repeats:\n{shell.Commands}";

    protected override async Task<IReadOnlyList<NamedVerdict>> RunStepsAsync(Shell shell, Recorder recorder)
    {
        Deployment run = await SetUpAsync(shell, recorder);
        await using Application application = run.Application;
        await application.StartAsync();
        await application.CheckAsync(run.Losses);

        // Every run ends with a drill, so that its backups are checked.
        foreach (string step in Options.Nemeses.Append("restore-drill"))
        {
            await StepAsync(step, shell, recorder, async random =>
            {
                await StepTable.RunAsync(step, run, random);
                await CheckAsync(run);
            });
        }

        // The last step's recovery is timed by a write that follows it.
        await application.CheckAsync(run.Losses);
        return Summary(run);
    }

    private async Task<Deployment> SetUpAsync(Shell shell, Recorder recorder)
    {
        Guid[] clusters = [NewId(), NewId()];
        Secrets secrets = new(shell, clusters, StepTable.IsSecure(Options.Seed));
        Release release = new() { Program = Upgrades ? Release.Previous : Release.Current };

        // With frequent checkpoints, new replicas need snapshots.
        string settings = BackupSteps.Schedule + (Random.Flip() ? " --checkpoint-log-bytes 64KiB" : "");
        Site east = new("east", clusters[0], shell, secrets)
        {
            Release = release,
            Options = settings,
            HasDisks = Options.Nemeses.Contains(StepTable.FillDisk),
        };
        Site? west = Options.Nemeses.Any(StepTable.NeedsLink)
            ? new(Deployment.StandbyName, clusters[1], shell, secrets) { Release = release, Options = settings }
            : null;
        await secrets.CreateAsync();
        await east.FoundAsync(Random.Flip() ? ["a", "a", "a"] : ["a", "b", "c"]);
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
            Valid("placement", $"Every group had its replicas and regions after each of {StepCount} steps."),
            Valid("backups", $"{run.Restores} restored exactly."),
            Valid("doctor", $"It named {run.Doctor.Named} faults, and its commands cured {run.Doctor.Cured} findings."),
        ];
    }
}
