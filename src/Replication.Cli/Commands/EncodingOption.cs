using System.CommandLine;
using System.Text;

namespace Replication.Cli.Commands;

/// <summary>The <c>--encoding</c> option of the commands that read text from a file.</summary>
internal static class EncodingOption
{
    public static Option<Encoding> Option { get; } = CommandLine.Option(
        "--encoding", "NAME", "of a file without a byte order mark, such as windows-1252 or utf-16 (UTF-8)", Parse);

    private static Encoding Parse(string name)
    {
        Encoding.RegisterProvider(CodePagesEncodingProvider.Instance);
        try
        {
            return int.TryParse(name.AsSpan().TrimStart("cpCP"), out int number)
                ? Encoding.GetEncoding(number)
                : Encoding.GetEncoding(name.Equals("utf8", StringComparison.OrdinalIgnoreCase) ? "utf-8" : name);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw new FormatException("an encoding such as windows-1252, cp850 or shift_jis is expected", e);
        }
    }
}
