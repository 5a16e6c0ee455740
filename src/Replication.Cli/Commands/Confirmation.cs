using System.CommandLine;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>Asks before a command that can lose data.</summary>
internal static class Confirmation
{
    public static Option<bool> Yes { get; } = CommandLine.Flag("--yes", "do not ask for confirmation");

    /// <summary>Prints what the command will do, and throws unless the user agrees.</summary>
    public static void Require(ParseResult parsed, string effect)
    {
        Console.Error.WriteLine(DataText.Printable(effect));
        if (parsed.GetValue(Yes))
        {
            return;
        }

        if (Console.IsInputRedirected || Console.IsErrorRedirected)
        {
            throw new NodeException(
                ExitCode.BadSetting, "Nothing was changed: there is no terminal to confirm on. Add --yes to proceed.");
        }

        Console.Error.Write("Continue? [y/N] ");
        if (Console.ReadLine()?.Trim().ToUpperInvariant() is not ("Y" or "YES"))
        {
            throw new NodeException(ExitCode.BadSetting, "Not confirmed. Nothing was changed.");
        }
    }
}
