using System.CommandLine;
using System.Globalization;
using Replication.Tooling;

namespace Replication.Load.Delays;

/// <summary>The time that a measurement adds to the network and the disk, in milliseconds.</summary>
/// <param name="Peer">Added to a round trip between two nodes.</param>
/// <param name="Client">Added to a round trip between a client and a node.</param>
/// <param name="Flush">Added to each flush.</param>
/// <param name="Read">Added to each positional read of a file.</param>
internal readonly record struct InjectedDelays(double Peer = 0, double Client = 0, double Flush = 0, double Read = 0)
{
    public static Option<string> Option(string name, string target) =>
        Symbols.Text(name, "ms", $"Milliseconds added to {target}. Needs Linux.", "0");

    public static InjectedDelays From(ParseResult line)
    {
        return new(Parse("--peer-delay"), Parse("--client-delay"), Parse("--flush-delay"), Parse("--read-delay"));

        double Parse(string name)
        {
            string text = line.GetRequiredValue<string>(name);
            return double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double value)
                && value is >= 0 and <= 1000
                ? value
                : throw new FormatException($"{name} is \"{text}\": give milliseconds from 0 to 1000, such as 0.5.");
        }
    }
}
