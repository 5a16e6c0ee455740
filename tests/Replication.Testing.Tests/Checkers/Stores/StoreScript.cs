using System.Globalization;
using System.Text.RegularExpressions;
using Replication.Testing.Checkers;

namespace Replication.Testing.Tests.Checkers.Stores;

/// <summary>Builds histories from operations such as <c>10-15 read KEY ARGUMENT RESULT</c>, separated by '|'.</summary>
/// <remarks>An operation without an end time takes 1 ns. Values are JSON without quotes, and '_' is null. The result
/// may also be <c>fail</c> or <c>info</c>.</remarks>
internal static partial class StoreScript
{
    public static History Parse(string script) => History.FromEvents(
        script.Split('|', StringSplitOptions.RemoveEmptyEntries).SelectMany(Events).OrderBy(e => e.Time)
            .Select((e, index) => e with { Index = index }));

    /// <summary>Asserts a verdict: valid for null, unknown for a reason that starts with '?', else invalid.</summary>
    public static void Expect(string? reason, string model, string script)
    {
        Verdict verdict = new HistoryChecks().Check(Parse(script), model);
        Validity expected =
            reason switch { null => Validity.Valid, ['?', ..] => Validity.Unknown, _ => Validity.Invalid };
        bool hasReason = verdict.Reason.Contains(reason?.TrimStart('?') ?? "", StringComparison.Ordinal);
        Assert.True(verdict.Validity == expected && hasReason, verdict.ToString());
    }

    public static HistoryValue Value(string text) =>
        HistoryValue.Parse(Word().Replace(text, "\"$0\"").Replace("_", "null", StringComparison.Ordinal));

    private static IEnumerable<HistoryEvent> Events(string line, int process)
    {
        string[] parts = line.Split(' ');
        long[] times = [.. parts[0].Split('-').Select(time => long.Parse(time, CultureInfo.InvariantCulture))];
        HistoryEvent invoke = new()
        {
            Type = HistoryEventType.Invoke,
            Process = process,
            Time = times[0],
            F = parts[1],
            Key = Value(parts[2]),
            Value = Value(parts[3]),
        };
        yield return invoke;
        yield return invoke with
        {
            Type = Enum.Parse<HistoryEventType>(parts[4] is "fail" or "info" ? parts[4] : "ok", ignoreCase: true),
            Time = times is [_, var end] ? end : times[0] + 1,
            Value = Value(parts[4]),
        };
    }

    [GeneratedRegex(@"\b(?!true|false)[A-Za-z]+")]
    private static partial Regex Word();
}
