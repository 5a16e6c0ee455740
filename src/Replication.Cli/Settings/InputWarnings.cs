using Replication.Cli.Output;
using Replication.Parsing;

namespace Replication.Cli.Settings;

/// <summary>Warns on standard error about input that is valid, but probably a mistake.</summary>
internal static class InputWarnings
{
    public static void Write(string? warning)
    {
        if (warning is not null)
        {
            Console.Error.WriteLine($"{Tool.Name}: warning: {DataText.Printable(warning)}");
        }
    }

    /// <summary>Parses a duration, and warns if it is easy to misread.</summary>
    public static TimeSpan Duration(string source, string text, Func<string, TimeSpan>? parse = null)
    {
        TimeSpan value = (parse ?? Quantities.Duration)(text);
        Write(DurationWarning.For(source, text));
        return value;
    }
}
