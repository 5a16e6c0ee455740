using System.Text;
using System.Text.Unicode;
using Replication.Cli.Settings;

namespace Replication.Cli;

/// <summary>Refuses arguments that are not valid Unicode. The runtime replaces their invalid bytes, which would alter
/// a value and map different keys to one.</summary>
internal static class ArgumentEncoding
{
    private const string OriginalArguments = "/proc/self/cmdline";

    /// <summary>Checks the arguments of this process.</summary>
    public static void Check(string[] arguments)
    {
        // Latin-1 keeps every byte. The list starts with the host's own arguments, and each one ends with a zero.
        string[] original = OperatingSystem.IsLinux() && File.Exists(OriginalArguments)
            ? Encoding.Latin1.GetString(File.ReadAllBytes(OriginalArguments)).Split('\0')[..^1]
            : [];
        int first = original.Length - arguments.Length;
        for (int i = 0; i < arguments.Length; i++)
        {
            if (Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(arguments[i])) != arguments[i]
                || (first > 0 && !Utf8.IsValid(Encoding.Latin1.GetBytes(original[first + i]))))
            {
                throw new NodeException(ExitCode.BadSetting,
                    $"Argument {i + 1} is not valid UTF-8. Convert it, or pass a binary value with --file.");
            }

            if (first <= 0 && arguments[i].Contains('\uFFFD', StringComparison.Ordinal))
            {
                InputWarnings.Write($"Argument {i + 1} contains U+FFFD, which usually replaces bytes that are not "
                    + "UTF-8. Pass a binary value with --file.");
            }
        }
    }
}
