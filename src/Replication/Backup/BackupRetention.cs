using Replication.Parsing;

namespace Replication.Backup;

/// <summary>Which backups to keep. A backup stays if any rule selects it, or if a kept one builds on it.</summary>
/// <remarks>Only good backups are counted. Periods are in UTC, and those without a backup are not counted.</remarks>
public sealed record BackupRetention
{
    private const string Form = "rules such as 10, 7d or 48h,daily=7,weekly=4,monthly=12 are expected";

    /// <summary>Gets how many of the latest backups to keep.</summary>
    public int Last { get; init; }

    /// <summary>Gets how far before the last good backup all backups are kept.</summary>
    public TimeSpan Within { get; init; }

    /// <summary>Gets for how many days to keep the day's first backup.</summary>
    public int Daily { get; init; }

    /// <summary>Gets for how many weeks, from Monday, to keep the week's first backup.</summary>
    public int Weekly { get; init; }

    /// <summary>Gets for how many months to keep the month's first backup.</summary>
    public int Monthly { get; init; }

    internal bool IsValid =>
        this is { Last: >= 0, Within.Ticks: >= 0, Daily: >= 0, Weekly: >= 0, Monthly: >= 0 }
        && this != new BackupRetention();

    internal bool KeepsAll => Within == TimeSpan.MaxValue;

    /// <summary>Parses comma-separated rules: a count, a duration, <c>daily=N</c>, <c>weekly=N</c>, <c>monthly=N</c>
    /// or <c>all</c>.</summary>
    /// <exception cref="FormatException">A rule is unknown, ambiguous, repeated or not positive.</exception>
    public static BackupRetention Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        BackupRetention rules = new();
        HashSet<string> seen = [];
        foreach (string rule in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            (string name, string value) = rule.Split('=', 2, StringSplitOptions.TrimEntries) is [var left, var right]
                ? (left.ToUpperInvariant(), right)
                : (rule.Any(char.IsLetter) ? "WITHIN" : "LAST", rule);
            rules = name switch
            {
                _ when !seen.Add(name) => throw new FormatException($"'{rule}' is a second rule of its kind; {Form}"),
                "LAST" => rules with { Last = CountOf(value) },
                "WITHIN" => rules with { Within = DurationOf(value) },
                "DAILY" => rules with { Daily = CountOf(value) },
                "WEEKLY" => rules with { Weekly = CountOf(value) },
                "MONTHLY" => rules with { Monthly = CountOf(value) },
                _ => throw new FormatException($"'{rule}' is unknown; {Form}"),
            };
        }

        return rules.IsValid ? rules : throw new FormatException(Form);
    }

    private static int CountOf(string text) =>
        Quantities.Count(text) is > 0 and int count ? count : throw new FormatException($"0 keeps nothing; {Form}");

    private static TimeSpan DurationOf(string text)
    {
        // Other backup tools read 6m as six months, and the mistake would delete nearly everything.
        if (text.Where((c, at) => c is 'm' or 'M' && !char.IsLetter(text.ElementAtOrDefault(at + 1))).Any())
        {
            throw new FormatException($"'{text}' could mean minutes or months; write min, d or monthly=N");
        }

        return text.Equals("all", StringComparison.OrdinalIgnoreCase) ? TimeSpan.MaxValue
            : ParseDuration(text) is { Ticks: > 0 } duration ? duration
            : throw new FormatException($"'{text}' keeps nothing; {Form}");
    }

    private static TimeSpan ParseDuration(string text)
    {
        try
        {
            return Quantities.Duration(text);
        }
        catch (FormatException error)
        {
            throw new FormatException($"'{text}' is not a valid rule; {Form}", error);
        }
    }
}
