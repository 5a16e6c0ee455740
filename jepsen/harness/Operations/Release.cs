using Harness.Drivers;

namespace Harness.Operations;

/// <summary>What a deploy changes: the program, and the stores that it declares.</summary>
internal sealed record Release
{
    public const string Current = "current";
    public const string Previous = "previous";
    public const string PreviousCommit = "255ae747";

    public string Program { get; init; } = Current;

    public IReadOnlyList<string> Stores { get; init; } = [Names.Store];

    public IReadOnlyList<string> Logs { get; init; } = [Names.Log];

    /// <summary>Gets what this version of a service has. The tool has no such option.</summary>
    public IReadOnlyList<string> Features { get; init; } = [];

    public string Options => $"--stores {string.Join(',', Stores)} --logs {string.Join(',', Logs)}"
        + (Features.Count == 0 ? "" : $" --features {string.Join(',', Features)}");

    /// <summary>Gets the folder with the previous release, and builds it if the cache lacks it.</summary>
    public static string BuildPrevious(string repository) =>
        SystemCommand.Run($"{repository}/tests/system/build-release {PreviousCommit}").Trim();
}
