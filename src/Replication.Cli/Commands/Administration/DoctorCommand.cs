using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Grpc.Doctor;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Checks a running cluster, and prints each finding with its evidence and remedy.</summary>
internal static class DoctorCommand
{
    private const int MaxListedGroups = 8;

    private static readonly TimeSpan MaxConnectTimeout = TimeSpan.FromSeconds(60);

    private static readonly Option<TimeSpan?> Sample = Duration(
        "--sample", "how long to watch for lag and growth (5s)", TimeSpan.FromSeconds(1), TimeSpan.FromHours(1));

    private static readonly Option<TimeSpan?> Horizon = Duration(
        "--horizon", "report a quota that will be reached within this time (6h)", TimeSpan.FromSeconds(1),
        TimeSpan.FromDays(365));

    private static readonly Option<bool> SkipData =
        CommandLine.Flag("--skip-data", "do not compare the replicas, which reads all data on every node");

    public static Command Create() => ClientContext.Define(
        new Command("doctor", "Check a running cluster, and print each problem with its remedy.")
            .With(Sample, Horizon, SkipData),
        ExecuteAsync);

    private static Option<TimeSpan?> Duration(string name, string description, TimeSpan min, TimeSpan max) =>
        CommandLine.Option<TimeSpan?>(
            name, "DURATION", description,
            text => Quantities.Duration(text) is var value && value >= min && value <= max
                ? value
                : throw new FormatException($"a duration from {Amounts.Of(min)} to {Amounts.Of(max)} is expected"));

    private static async Task ExecuteAsync(ClientContext context)
    {
        DoctorOptions options = new() { Timeout = context.Timeout, Group = context.StoreName };
        options = options with
        {
            Sample = context.Arguments.GetValue(Sample) ?? options.Sample,
            Horizon = context.Arguments.GetValue(Horizon) ?? options.Horizon,
            ComparesData = !context.Arguments.GetValue(SkipData),
        };
        Diagnosis diagnosis = await ExamineAsync(context, options);
        if (context.IsJson)
        {
            WriteJson(diagnosis);
        }
        else
        {
            WriteText(diagnosis);
        }

        context.ExitCode = diagnosis.Findings.Count > 0 ? ExitCode.ProblemsFound
            : diagnosis.IsComplete ? ExitCode.Stopped
            : ExitCode.CheckIncomplete;
    }

    private static async Task<Diagnosis> ExamineAsync(ClientContext context, DoctorOptions options)
    {
        // Other commands turn to the next node if one is slow to connect. The doctor would report it as unreachable.
        ReplicationClientOptions patient = ClientContext.OptionsOf(context.Settings, context.Timeout);
        patient.ConnectTimeout = context.Timeout < MaxConnectTimeout ? context.Timeout : MaxConnectTimeout;
        using ReplicationClient client = Tls.Create(() => new ReplicationClient(patient));
        try
        {
            Examination examination = new(client.CreateSurvey(), options, TimeProvider.System);
            return await Terminal.WithProgressAsync("Checking the cluster", WatchAsync(examination.RunAsync()));
        }
        catch (ReplicationException e) when (ClientContext.IsConnectionFailure(e))
        {
            throw new ReplicationException(context.WithTlsHint(e.Message), e);
        }

        // The sample is no wait for a node.
        async Task<Diagnosis> WatchAsync(Task<Diagnosis> work)
        {
            await work.EndsWithinAsync(options.Sample);
            await context.Client.WatchAsync(work);
            return await work;
        }
    }

    private static void WriteText(Diagnosis diagnosis)
    {
        foreach (Finding finding in diagnosis.Findings)
        {
            string scope = Scope(finding.Nodes, Amounts.Stores(finding.Groups, diagnosis.Placed.Contains));
            WriteLine($"{NameOf(finding.Severity)}: {NameOf(finding.Kind)}{scope}");
            WriteLine($"  Evidence: {finding.Evidence}");
            WriteLine($"  Remedy:   {finding.Remedy}");
            WriteLine("");
        }

        foreach (SkippedCheck check in diagnosis.Skipped)
        {
            string label = check.IsExpected ? "note" : "not checked";
            string scope = Scope(check.Nodes, Amounts.Stores(check.Groups, diagnosis.Placed.Contains));
            WriteLine($"{label}{scope}: {check.Reason}");
        }

        DataComparison[] equal = [.. diagnosis.Comparisons.Where(c => c is { Equal.Count: > 0, Mismatches.Count: 0 })];
        WriteLine(
            $"Checked {Count(diagnosis.Nodes, "node")} and {Count(diagnosis.Groups, "group")}: "
            + (diagnosis.Findings.Count == 0 ? "no findings" : Count(diagnosis.Findings.Count, "finding"))
            + (diagnosis.IsComplete ? "." : ", but some checks could not be made.")
            + (equal.Length == 0
                ? ""
                : $" The compared replicas of {Count(equal.Length, "group")} agree on "
                    + $"{Count(equal.Sum(comparison => comparison.Keys), "key")}."));
    }

    private static void WriteJson(Diagnosis diagnosis) => ReportLine.Write(new()
    {
        ["nodes"] = diagnosis.Nodes,
        ["groups"] = diagnosis.Groups,
        ["complete"] = diagnosis.IsComplete,
        ["findings"] = diagnosis.Findings.ToJsonArray(finding => new JsonObject
        {
            ["kind"] = NameOf(finding.Kind),
            ["severity"] = NameOf(finding.Severity),
            ["nodes"] = finding.Nodes.ToJsonArray(),
            ["groups"] = finding.Groups.ToJsonArray(),
            ["evidence"] = finding.Evidence,
            ["remedy"] = finding.Remedy,
        }),
        ["skipped"] = diagnosis.Skipped.ToJsonArray(check => new JsonObject
        {
            ["nodes"] = check.Nodes.ToJsonArray(),
            ["groups"] = check.Groups.ToJsonArray(),
            ["reason"] = check.Reason,
            ["expected"] = check.IsExpected,
        }),
        ["compared"] = diagnosis.Comparisons.ToJsonArray(comparison => new JsonObject
        {
            ["group"] = comparison.Group,
            ["equalNodes"] = comparison.Equal.ToJsonArray(),
            ["keys"] = comparison.Keys,
        }),
    });

    private static string Scope(IReadOnlyList<int> nodes, string[] groups)
    {
        string names = string.Join(", ", groups.Take(MaxListedGroups))
            + (groups.Length > MaxListedGroups ? $" and {groups.Length - MaxListedGroups} more" : "");
        return (nodes.Count > 0 ? $" on {Amounts.Nodes(nodes)}" : "") + (groups.Length > 0 ? $" in {names}" : "");
    }

    private static string NameOf(Enum value) => JsonNamingPolicy.KebabCaseLower.ConvertName($"{value}");

    private static string Count(long count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";

    // Names and messages come from the nodes.
    private static void WriteLine(string line) => Console.WriteLine(DataText.Printable(line));
}
