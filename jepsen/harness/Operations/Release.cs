namespace Harness.Operations;

/// <summary>What a deploy changes: the program, and the stores that it declares.</summary>
internal sealed record Release
{
    public const string Current = "current";
    public const string Previous = "previous";

    public string Program { get; init; } = Current;

    public IReadOnlyList<string> Stores { get; init; } = [Names.Store];

    public IReadOnlyList<string> Logs { get; init; } = [Names.Log];

    public string Options => $"--stores {string.Join(',', Stores)} --logs {string.Join(',', Logs)}";
}
