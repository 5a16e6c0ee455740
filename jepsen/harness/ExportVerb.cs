using System.CommandLine;
using Harness.Histories;
using Replication.Testing.Checkers;
using Replication.Tooling;

namespace Harness;

/// <summary>The verb <c>export</c>: writes a history for the checkers of others.</summary>
internal static class ExportVerb
{
    public static Command Define() => new("export", "Writes a history to standard output, for another checker.")
    {
        Symbols.TextArgument("file", "The history."),
        Symbols.Required(Symbols.Choice(
            "--format", "JSON lines with the fields of porcupine.Operation, or EDN for Elle.", ["porcupine", "elle"])),
    };

    /// <summary>Writes.</summary>
    /// <param name="line">The command line.</param>
    /// <returns>The exit code.</returns>
    /// <exception cref="FormatException">The file can't be read.</exception>
    public static int Run(ParseResult line)
    {
        try
        {
            History history = HistoryReader.ReadFile(line.GetRequiredValue<string>("file"));
            if (line.GetValue<string>("--format") == "elle")
            {
                ElleFormat.Write(history, Console.Out);
            }
            else
            {
                PorcupineFormat.Write(history, Console.Out);
            }

            return 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new FormatException(e.Message, e);
        }
    }
}
