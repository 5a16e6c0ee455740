using System.Diagnostics;
using System.Text.Json;
using System.Text.RegularExpressions;
using Harness.Operations.Clients;
using KvProcesses.Processes;

namespace Harness.Operations;

/// <summary>An operator who knows only what <c>replication doctor</c> prints, and does what it says.</summary>
internal sealed partial class Doctor(Shell shell, Secrets secrets, Losses losses)
{
    private const string Check = "doctor";
    private const int MaxCommands = 30;

    /// <summary>Gets the test for a finding that the run causes on purpose, and that stays.</summary>
    public Func<Site, Finding, bool> IsIntended { get; init; } = Deployment.IsIntended;

    /// <summary>Gets the number of faults that the doctor has named.</summary>
    public int Named { get; private set; }

    /// <summary>Gets the number of findings that its commands have cured.</summary>
    public int Cured { get; private set; }

    /// <summary>Waits until the doctor names a fault, on each of the nodes if any are given.</summary>
    public async Task ExpectAsync(Site site, string kind, params IEnumerable<int> nodes)
    {
        await Eventually.HoldsAsync(Check, async () =>
        {
            Report report = await ExamineAsync(site, comparesData: false);
            Finding[] named = Array.FindAll(report.Findings, finding => finding.Kind == kind);
            return named.Length > 0 && nodes.All(node => named.Any(finding => finding.Nodes.Contains(node)))
                ? null
                : $"The doctor does not name {kind} [{string.Join(',', nodes)}] in {site.Name}. It says: {report}";
        });
        shell.Comment($"The doctor names {kind} in {site.Name}.");
        Named++;
    }

    /// <summary>Waits until the doctor has made every check, and finds nothing.</summary>
    public Task AwaitSilenceAsync(Site site) => Eventually.HoldsAsync(Check, async () =>
        await ExamineAsync(site, comparesData: true) is { IsSilent: false } report
            ? $"{site.Name} is healthy, but the doctor says: {report}"
            : null);

    /// <summary>Runs the commands that the doctor prints for some kinds of findings, until none is left.</summary>
    /// <param name="site">The cluster.</param>
    /// <param name="kinds">The findings that the step can have caused. Others must end by themselves.</param>
    /// <param name="provide">Gives the addresses that a command needs. Without it, such commands do not apply.</param>
    public async Task FollowAsync(Site site, IReadOnlyCollection<string> kinds, Func<Task<string>>? provide = null)
    {
        HashSet<string> tried = [];
        Stopwatch sinceCommand = Stopwatch.StartNew();
        string? before = null;
        while (await ExamineAsync(site, comparesData: false) is var report
            && (report.Findings.Any(each => kinds.Contains(each.Kind)) || report.Error.Length > 0))
        {
            // A finding must last for two examinations, because some are the passing effect of the last command.
            Finding? next = report.Findings.FirstOrDefault(each => kinds.Contains(each.Kind)
                && each.Commands() is [var first, ..] && (provide is not null || !Address().IsMatch(first)));
            string? key = next is null ? null : KeyOf(next, site);
            if (key is not null && key == before && tried.Count < MaxCommands && tried.Add(key))
            {
                await CureAsync(site, next!, provide);
                sinceCommand.Restart();
            }
            else if (sinceCommand.Elapsed > Eventually.Patience)
            {
                throw new ViolationException(Check, key is not null && tried.Contains(key)
                    ? $"Its command did not cure this finding in {site.Name}: {next}"
                    : $"The doctor prints no command that cures {site.Name}: {report}");
            }

            before = key;
        }

        Cured += tried.Count;
    }

    /// <summary>Waits for a finding that leaves a choice, and runs its command that starts with some words.</summary>
    public async Task ChooseAsync(Site site, string kind, string words)
    {
        Finding finding = await Eventually.GetAsync(Check, async () =>
        {
            Report report = await ExamineAsync(site, comparesData: false);
            return (Array.Find(report.Findings, each => each.Kind == kind),
                $"The doctor does not name {kind} in {site.Name}. It says: {report}");
        });
        string command = finding.Choice(words)
            ?? throw new ViolationException(Check, $"The doctor does not print `replication {words}` for {finding}");
        shell.Comment($"{kind}: {finding.Remedy}");
        await RunAsync(site, $"{WithBackups(command)} --json", finding);
        await Eventually.HoldsAsync(Check, async () =>
            Array.Find((await ExamineAsync(site, comparesData: false)).Findings, each => each.Kind == kind) is { } left
                ? $"`replication {command}` did not cure this finding in {site.Name}: {left}"
                : null);
        (Named, Cured) = (Named + 1, Cured + 1);
    }

    // A cluster may need several nodes, but each one must change what the doctor says. A new node may need a command
    // that has run before, such as a rebalance.
    private static string KeyOf(Finding finding, Site site) =>
        finding.Commands()[0].StartsWith("node add", StringComparison.Ordinal)
            ? $"{finding}"
            : $"{finding.Kind} {site.Machines.Count} {string.Join(';', finding.Commands())}";

    private async Task CureAsync(Site site, Finding finding, Func<Task<string>>? provide)
    {
        shell.Comment($"{finding.Kind}: {finding.Remedy}");
        foreach (string printed in finding.Commands())
        {
            string command = WithBackups(printed);
            command = Address().IsMatch(command) ? Address().Replace(command, await provide!()) : command;
            await RunAsync(site, $"{command} --json", finding);
        }

        await site.UpdateEndpointsAsync();
    }

    private string WithBackups(string command) => command.Replace("LOCATION", Names.Backups, StringComparison.Ordinal)
        + (command.StartsWith("backup ", StringComparison.Ordinal) ? secrets.KeyOption : "");

    private async Task RunAsync(Site site, string command, Finding finding)
    {
        // A command that can lose data first says so, and names the option that gives consent.
        ProgramResult result = await shell.TryAsync(site.CommandOf(command));
        if (result.ExitCode != 0 && Consent().Matches(result.Error) is [.., var consent])
        {
            command += $" {consent.Value}";
            result = await shell.TryAsync(site.CommandOf(command));
        }

        // After a recovery that leaves groups without a survivor, the doctor must give the next command.
        bool hasRecovered = command.StartsWith("recover ", StringComparison.Ordinal)
            && Site.Rows(result.Output) is [var plan] && plan.GetProperty("state").GetString() == "recovered";
        if (hasRecovered)
        {
            losses.AddRecovery(Site.Rows(result.Output)[0]);
        }
        else if (result.ExitCode != 0)
        {
            throw new ViolationException(
                Check,
                $"`replication {command}` exited with {result.ExitCode}: {result.Error.Trim()} It is from {finding}");
        }
    }

    private async Task<Report> ExamineAsync(Site site, bool comparesData)
    {
        ProgramResult result =
            await shell.QueryAsync(site.CommandOf($"doctor --json --sample 1s{(comparesData ? "" : " --skip-data")}"));
        if (Site.Rows(result.Output) is not [var json])
        {
            return new([], [], $"Exit code {result.ExitCode}: {result.Error.Trim()}");
        }

        return new(
            [.. json.GetProperty("findings").EnumerateArray().Select(Finding.Of).Where(f => !IsIntended(site, f))],
            [.. json.GetProperty("skipped").EnumerateArray().Where(each => !each.GetProperty("expected").GetBoolean())],
            "");
    }

    [GeneratedRegex("ADDRESS(ES)?")]
    private static partial Regex Address();

    [GeneratedRegex("--accept-data-loss [0-9a-f-]{36}|--yes")]
    private static partial Regex Consent();

    private sealed record Report(Finding[] Findings, JsonElement[] Unchecked, string Error)
    {
        public bool IsSilent => this is { Findings: [], Unchecked: [], Error: "" };

        public override string ToString() => IsSilent
            ? "nothing."
            : $"{Error}{string.Join(" | ", Findings.Select(each => $"{each}").Concat(Unchecked.Select(u => $"{u}")))}";
    }
}
