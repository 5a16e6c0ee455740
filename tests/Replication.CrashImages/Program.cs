using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using Replication.CrashImages.Exploring;
using Replication.CrashImages.Subjects;
using Replication.Testing.Simulation;
using Replication.Tooling;

namespace Replication.CrashImages;

/// <summary>Enumerates what crashes leave of logs and small files, and judges what is recovered from it.</summary>
internal static class Program
{
    private const string Command = "dotnet run -c Release --project tests/Replication.CrashImages --";

    private static int Main(string[] arguments)
    {
        RootCommand command = new("Checks recovery from the disk images that crashes can leave, or replays one image.")
        {
            Symbols.Choice("--subject", "What to test (default: all).", [.. AllSubjects.Make().Select(s => s.Name)]),
            Symbols.Number("--operations", "Maximum operations per program.", 0, int.MaxValue, 4),
            Symbols.Number("--images", "Maximum images per crash point.", 0, int.MaxValue, 4096),
            Symbols.Number("--recovery-images", "Maximum images of a crash during recovery.", 0, int.MaxValue, 128),
            Symbols.Text("--image", "choices", "Replay this image of a finding. Needs --subject and --loss."),
            Symbols.Text("--start", "operations", "Replay: the initial state."),
            Symbols.Text("--program", "operations", "Replay: the program that crashes."),
            Symbols.Number("--crash-point", "Replay: where it crashes.", 0, int.MaxValue, 0),
            new Option<SectorLoss?>("--loss") { Description = "Replay: how unflushed sectors are lost." },
        };
        command.SetAction(line => line.GetValue<string>("--image") is { } image ? Replay(line, image) : Explore(line));
        return CommandRunner.Run(command, arguments);
    }

    private static int Explore(ParseResult line)
    {
        var limits = new ExploringLimits(line.GetValue<int>("--images"), line.GetValue<int>("--recovery-images"));
        int operations = line.GetValue<int>("--operations");
        string? name = line.GetValue<string>("--subject");
        var findings = new List<Finding>();
        long images = 0;
        Console.WriteLine("subject          programs crash points    images  distinct  recovery images  capped   s");
        foreach (ISubject subject in AllSubjects.Make())
        {
            if (name is not null && name != subject.Name)
            {
                continue;
            }

            var watch = Stopwatch.StartNew();
            var explorer = new Explorer(subject, limits);
            explorer.ExploreAll(name is null ? Math.Min(operations, AllSubjects.OperationsMax(subject)) : operations);
            ExploringCounts counts = explorer.Counts;
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"{subject.Name,-16} {counts.Programs,8} {counts.CrashPoints,12} {counts.Images,9} "
                    + $"{counts.DistinctImages,9} {counts.RecoveryImages,16} {counts.CappedCrashPoints,7} "
                    + $"{watch.Elapsed.TotalSeconds,3:F0}"));
            findings.AddRange(explorer.Findings);
            images += counts.Images + counts.RecoveryImages;
        }

        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{images} images: {string.Join(", ", Enum.GetValues<ViolationKind>().Select(kind =>
                $"{kind} {findings.Count(finding => finding.Violation.Kind == kind)}"))}"));
        foreach (Finding finding in findings)
        {
            Console.WriteLine($"{finding.Violation.Kind}: {finding.Violation.Details}");
            Console.WriteLine($"  {Command} {finding.Replay}");
        }

        return findings.Count > 0 ? 1 : images == 0 ? 2 : 0;
    }

    private static int Replay(ParseResult line, string image)
    {
        ISubject? subject = AllSubjects.Make().FirstOrDefault(one => one.Name == line.GetValue<string>("--subject"));
        if (subject is null || line.GetValue<SectorLoss?>("--loss") is not { } loss)
        {
            throw new FormatException("--image needs --subject and --loss.");
        }

        int[] answers = image == "-"
            ? []
            : [.. image.Split('.').Select(answer => int.Parse(answer, CultureInfo.InvariantCulture))];
        Violation? violation = new Explorer(subject, new ExploringLimits(4096, 128)).Replay(
            line.GetValue<string>("--start") ?? string.Empty,
            line.GetValue<string>("--program") ?? string.Empty,
            line.GetValue<int>("--crash-point"),
            new PowerLoss(loss, NameLoss.Any),
            answers);
        Console.WriteLine(violation is null ? "no violation" : $"{violation.Kind}: {violation.Details}");
        return violation is null ? 0 : 1;
    }
}
