using Harness.Disasters.Checks;
using Harness.Disasters.Clients;
using Harness.Disasters.Steps;
using Harness.Histories;
using Harness.Operations;
using Harness.Operations.Steps;
using Harness.Runs;

namespace Harness.Disasters;

/// <summary>The workload <c>disasters</c>: a service in two regions, with all checks after each step.</summary>
internal sealed class DisastersRun(TestOptions options, string directory, Action<string> say)
    : SequenceRun(options, directory, say)
{
    public const string Workload = "disasters";

    private readonly string _buildDirectory = Path.GetFullPath(Path.Combine(directory, "previous"));

    private bool Upgrades => Options.Nemeses.Contains(StepTable.Upgrade);

    protected override Dictionary<string, string> Programs() =>
        ShopPrograms.Find(Options.Program, Upgrades ? _buildDirectory : null);

    protected override string Epilogue(Shell shell) => $"{ScriptFile} lists the commands and the network's faults.";

    protected override async Task<IReadOnlyList<NamedVerdict>> RunStepsAsync(Shell shell, Recorder recorder)
    {
        await using Network network = new(shell);
        ShopDeployment run = await SetUpAsync(shell, network, recorder);
        await using Customers customers = run.Customers;
        customers.Start();
        await customers.AwaitOrdersAsync(run.East);
        ServiceCheck service = await ServiceCheck.SignInAsync(run);
        if (!Upgrades)
        {
            await CheckAsync(run, service);
        }

        foreach (string step in Options.Nemeses)
        {
            await StepAsync(step, shell, recorder, async random =>
            {
                run.Takeovers.CopyingUntil = DateTimeOffset.UtcNow;
                await DisasterTable.RunAsync(step, run, random);
                await CheckAsync(run, service);
            });
        }

        // The last step's recovery is timed by an order that follows it.
        await customers.AwaitOrdersAsync(run.Primary);
        return Summary(run);
    }

    private static async Task CheckAsync(ShopDeployment run, ServiceCheck service)
    {
        Site[] sites = [run.Primary.Site, run.Standby.Site, run.Arbiter];
        foreach (Site site in sites)
        {
            await site.RequireRunningAsync();
            await site.AwaitReadyAsync(site.Machines);
        }

        await Roles.AwaitProtectionAsync(run);
        await run.Customers.AwaitOrdersAsync(run.Primary, isGeo: true);
        await DataCheck.RunAsync(run);
        run.Primary.HasAllUntil = DateTimeOffset.UtcNow;
        run.Ledger.Settle();
        run.Handovers.Settle(run.Ledger.Writes, run.Primary.Name);
        await service.RunAsync();
        await run.Standby.Site.ToolAsync("standby verify");
        foreach (Site site in sites)
        {
            await run.Doctor.AwaitSilenceAsync(site);
        }
    }

    private async Task<ShopDeployment> SetUpAsync(Shell shell, Network network, Recorder recorder)
    {
        Guid[] clusters = [NewId(), NewId(), NewId()];
        Secrets secrets = new(shell, clusters, StepTable.IsSecure(Options.Seed)) { NodesAreAdmins = true };
        DataRegion east = Region(Network.East, clusters[0], size: 3);
        DataRegion west = Region(Network.West, clusters[1], size: Random.Flip() ? 3 : 1);
        Site arbiter = new(Network.North, clusters[2], shell, secrets);
        await secrets.CreateAsync();
        await arbiter.FoundAsync(Network.North);
        ShopDeployment run = new()
        {
            Shell = shell,
            Secrets = secrets,
            Network = network,
            East = east,
            West = west,
            Arbiter = arbiter,
            ArbiterRoute = network.Connect(east, west, arbiter, secrets.Scheme),
            Doctor = new(shell, secrets, new())
            {
                IsIntended = (site, finding) => finding.Kind is "no-fault-tolerance" or "under-replicated"
                    && (site == arbiter || (site == west.Site && west.Ports.Count == 1)),
            },
            Customers = new([east, west], new(recorder), Random.Next()),
        };
        if (Upgrades)
        {
            await UpgradeSteps.FoundAsync(run);
        }
        else
        {
            run.Pair(east);
            await east.FoundAsync();
            await west.FoundAsync();
        }

        return run;

        DataRegion Region(string name, Guid id, int size) => new(
            new(name, id, shell, secrets)
            {
                Release = ShopPrograms.Current,
                HasDisks = Options.Nemeses.Contains(StepTable.FillDisk),
            },
            size,
            shell);
    }

    private IReadOnlyList<NamedVerdict> Summary(ShopDeployment run) =>
    [
        Valid("orders", run.Ledger.Describe()),
        Valid("data", $"Orders, seats, events, receipts and indexes agreed after each of {StepCount} steps."),
        new(ImportCheck.Name, run.Imports.Verdict),
        new(QueueCheck.Name, run.Queue.Verdict),
        new(DeletionCheck.Name, run.Deletions.Verdict),
        Valid("one primary", $"The regions took turns, with {run.Handovers.Seen} handovers."),
        Valid("service", "The job ran, and every instance accepted the cookies."),
        Valid(
            "standby",
            $"It had an equal copy after each step. {run.Interruptions} commands were interrupted, and "
            + $"{run.Takeovers.Waits} failovers waited for the operator."),
        Valid("doctor", $"It named {run.Doctor.Named} faults, and its commands cured {run.Doctor.Cured} findings."),
    ];
}
