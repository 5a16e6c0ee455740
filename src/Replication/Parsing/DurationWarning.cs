using System.Globalization;

namespace Replication.Parsing;

/// <summary>Finds durations that .NET reads differently from what most people mean.</summary>
internal static class DurationWarning
{
    /// <summary>Returns a warning about an accepted duration, or null if its meaning is clear.</summary>
    public static string? For(string source, string text)
    {
        if (!TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out TimeSpan value) || value <= TimeSpan.Zero)
        {
            return null;
        }

        string[] parts = text.Split(':');
        string? meaning = parts[0].Contains('.', StringComparison.Ordinal) ? null : parts.Length switch
        {
            1 => $"{value.Days} days. Add a unit, such as {value.Days}s or {value.Days}d",
            2 => $"{value.Hours} h {value.Minutes} min. For minutes and seconds, write "
                + $"{value.Hours}min{value.Minutes}s",
            3 when value.Days > 0 => $"{value.Days} days, not hours. Write {value.Days}h or {value.Days}d",
            _ => null,
        };
        return meaning is null ? null : $"{source} is \"{text}\", which means {meaning}.";
    }
}
