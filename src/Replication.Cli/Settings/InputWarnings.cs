using Replication.Cli.Output;

namespace Replication.Cli.Settings;

/// <summary>Warns on standard error about input that is valid, but probably a mistake.</summary>
internal static class InputWarnings
{
    public static void Write(string warning) =>
        Console.Error.WriteLine($"{Tool.Name}: warning: {DataText.Printable(warning)}");
}
