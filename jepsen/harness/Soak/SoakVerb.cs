using System.CommandLine;
using Harness.Runs;
using KvProcesses.Processes;
using Replication.Testing.Checkers;
using Replication.Tooling;

namespace Harness.Soak;

/// <summary>The verb <c>soak</c>.</summary>
internal static class SoakVerb
{
    private const string Description = """
        Runs one cluster with all features on and clients that come and go. Its resources and latency must level off.
        Exit codes: 0 they do, 1 one keeps growing or a call failed, 2 too short a run or a bad option, 3 no cluster.
        """;

    public static Command Define() => new("soak", Description)
    {
        Symbols.Number("--minutes", $"Duration. A verdict needs {Plateau.MinMinutes}.", 1, 2880, 120),
        Symbols.Text("--program", "file", "The tool (default: the one beside the harness)."),
        Symbols.Text("--output", "directory", "Receives samples.csv, data and logs (default: a temporary directory)."),
    };

    public static async Task<int> RunAsync(ParseResult line, CancellationToken interrupted)
    {
        DirectoryInfo directory = line.GetValue<string>("--output") is { } output
            ? Directory.CreateDirectory(output)
            : Directory.CreateTempSubdirectory("replication-soak-");
        string program = Path.GetFullPath(line.GetValue<string>("--program") ?? ToolProgram.Location);
        Console.WriteLine($"Samples, data and logs: {directory.FullName}");
        IReadOnlyList<NamedVerdict> verdicts = await SoakRun.RunAsync(
            program, directory.FullName, TimeSpan.FromMinutes(line.GetValue<int>("--minutes")), interrupted);
        foreach ((string check, Verdict verdict) in verdicts)
        {
            Console.WriteLine($"{verdict.Validity.ToString().ToLowerInvariant(),-8}{check}: {verdict.Reason}");
        }

        return Verdict.All([.. verdicts.Select(named => named.Verdict)]).Validity switch
        {
            Validity.Valid => 0,
            Validity.Invalid => 1,
            _ => 2,
        };
    }
}
