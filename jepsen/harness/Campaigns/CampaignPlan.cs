using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Harness.Runs;
using Replication.Testing.Checkers;

namespace Harness.Campaigns;

/// <summary>A run of a campaign.</summary>
/// <param name="Options">What is asked for.</param>
/// <param name="Expect">The verdict that it must have: valid, or invalid for a control.</param>
/// <param name="InCi">Whether every CI run includes it, and not only the full job.</param>
internal sealed record PlannedRun(TestOptions Options, string Expect, bool InCi)
{
    /// <summary>Gets whether a result is the expected one. An unknown verdict never is.</summary>
    public bool Accepts(TestResult result) =>
        Expect == "valid" ? result.Verdict.Validity == Validity.Valid : result.IsFoundOut;
}

/// <summary>The runs of a campaign, from a file.</summary>
internal static class CampaignPlan
{
    private static readonly JsonSerializerOptions Form = new()
    {
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,

        // A misspelled "expect" or "ci" would silently disable a check.
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    };

    /// <summary>Reads a file.</summary>
    /// <exception cref="FormatException">It isn't there, isn't of the form, or a run has a bad option.</exception>
    public static IReadOnlyList<PlannedRun> Read(string path)
    {
        try
        {
            return Parse(File.ReadAllText(path));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new FormatException(e.Message, e);
        }
    }

    /// <summary>Reads JSON.</summary>
    /// <exception cref="FormatException">It isn't of the form, or a run has a bad option.</exception>
    public static IReadOnlyList<PlannedRun> Parse(string json)
    {
        PlanFile file;
        try
        {
            file = JsonSerializer.Deserialize<PlanFile>(json, Form) ?? throw new FormatException("There is no plan.");
        }
        catch (JsonException e)
        {
            throw new FormatException($"The plan can't be read: {e.Message}", e);
        }

        return file.Runs is { Count: > 0 }
            ? [.. file.Runs.Select((run, i) => Planned(file.Common ?? "", run, i + 1))]
            : throw new FormatException("The plan has no runs.");
    }

    /// <summary>Gets the part "K/N" of a plan: run K and every Nth after it.</summary>
    /// <exception cref="FormatException">The plan has no such part.</exception>
    public static IReadOnlyList<PlannedRun> Part(IReadOnlyList<PlannedRun> runs, string part)
    {
        if (part.Split('/') is not [string k, string n]
            || !int.TryParse(k, CultureInfo.InvariantCulture, out int number)
            || !int.TryParse(n, CultureInfo.InvariantCulture, out int parts)
            || number < 1 || number > parts || parts > runs.Count)
        {
            throw new FormatException($"--part is \"{part}\". Give K/N with 1 <= K <= N <= {runs.Count}.");
        }

        return [.. runs.Where((_, i) => i % parts == number - 1)];
    }

    private static PlannedRun Planned(string common, RunEntry? run, int number)
    {
        if (run is null)
        {
            throw new FormatException($"Run {number} is null. Give an object with \"options\".");
        }

        try
        {
            TestOptions options = TestOptions.Parse(
                $"{common} {run.Options}".Split(' ', StringSplitOptions.RemoveEmptyEntries));
            string expect = run.Expect ?? "valid";
            options = options with { UntilInvalid = options.UntilInvalid || expect == "invalid" };
            return expect is "valid" or "invalid" ? new PlannedRun(options, expect, run.Ci)
                : throw new FormatException($"expect is \"{expect}\"; there are valid and invalid.");
        }
        catch (FormatException e)
        {
            throw new FormatException($"Run {number}: {e.Message}", e);
        }
    }

    private sealed record PlanFile(string? Common, IReadOnlyList<RunEntry?>? Runs);

    private sealed record RunEntry(string? Options, string? Expect, bool Ci);
}
