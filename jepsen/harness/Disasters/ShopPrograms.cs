using Harness.Drivers;
using Harness.Operations;
using KvProcesses.Processes;
using Replication.Simulation.Bugs;

namespace Harness.Disasters;

/// <summary>The builds of the service in jepsen/shop, and its versions.</summary>
internal static class ShopPrograms
{
    public const string Assembly = "ShopService.dll";
    public const string Store = "shop";
    public const string Receipts = "receipts";
    public const string CookieKeys = "data-protection-keys";

    /// <summary>The feature that needs the current release: transactions, indexes, the inbox and federation.</summary>
    public const string Seats = "seats";
    public const string Field = "field";
    public const string Index = "index";

    public static Release Current { get; } = new() { Program = "shop", Stores = [Store], Features = [Seats] };

    public static Release Previous { get; } = new() { Program = "previous_shop", Stores = [Store] };

    /// <summary>Gets what a standby runs on the previous release, before the clusters are paired.</summary>
    public static Release PreviousStandby { get; } = new() { Program = Release.Previous, Stores = [Store, CookieKeys] };

    /// <summary>Gets the programs for the shell.</summary>
    /// <param name="service">Another build of the service, or null.</param>
    /// <param name="buildDirectory">Receives a build on the previous release; null if none is needed.</param>
    public static Dictionary<string, string> Find(string? service, string? buildDirectory)
    {
        Dictionary<string, string> programs = new()
        {
            [Release.Current] = ToolProgram.Location,
            [Current.Program] = service ?? Path.Combine(AppContext.BaseDirectory, Assembly),
        };
        if (buildDirectory is not null)
        {
            string repository = SourceCopy.FindRepository(AppContext.BaseDirectory);
            string release = Release.BuildPrevious(repository);
            string source = ExtractPrevious(repository, Path.Combine(buildDirectory, "source"));
            string output = Path.Combine(buildDirectory, "output");
            SystemCommand.Run(
                $"dotnet build {source}/jepsen/shop -c Release -v quiet --disable-build-servers "
                + $"--artifacts-path {output} -p:PreviousRelease={release} -p:TreatWarningsAsErrors=false");
            programs[Release.Previous] = Path.Combine(release, "Replication.Cli.dll");
            programs[Previous.Program] = Path.Combine(output, "bin", "ShopService", "release", Assembly);
        }

        return programs;
    }

    // The current source may use what the release lacks.
    private static string ExtractPrevious(string repository, string folder)
    {
        Directory.CreateDirectory(folder);
        SystemCommand.Run(
            $"git -C {repository} archive -o {folder}.tar {Release.PreviousCommit} "
            + "jepsen/shop Directory.Build.props Directory.Packages.props");
        SystemCommand.Run($"tar -x -f {folder}.tar -C {folder}");
        return folder;
    }
}
