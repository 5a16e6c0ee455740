using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Parsing;

/// <summary>Turns the texts of settings into values. Every refusal is a FormatException that says what was
/// expected.</summary>
internal static partial class SettingText
{
    /// <summary>What a member looks like.</summary>
    public const string MemberForm = "ID=ADDRESS[,PRIORITY][,region=NAME][,witness]";

    /// <summary>What a learner looks like.</summary>
    public const string LearnerForm = "ID=ADDRESS[,PRIORITY][,region=NAME]";

    /// <summary>What an empty node looks like, before it has an id.</summary>
    public const string NewNodeForm = "ADDRESS[,PRIORITY][,region=NAME]";

    private const string RegionPrefix = "region=";

    public static bool Flag(string text) => text.Trim().ToLowerInvariant() switch
    {
        "true" or "yes" or "y" or "on" or "1" => true,
        "false" or "no" or "n" or "off" or "0" => false,
        _ => throw new FormatException("true or false is expected"),
    };

    public static LogLevel Level(string text) => text.Trim().ToLowerInvariant() switch
    {
        "verbose" => LogLevel.Trace,
        "info" => LogLevel.Information,
        "warn" => LogLevel.Warning,
        "fatal" => LogLevel.Critical,
        "off" => LogLevel.None,
        _ => Name<LogLevel>(text),
    };

    public static Guid ClusterId(string text) =>
        Guid.TryParse(text, out Guid value) && value != Guid.Empty
            ? value
            : throw new FormatException("a UUID other than zero is expected");

    public static NodeId Node(string text) =>
        int.TryParse(text.Trim(), NumberStyles.None, CultureInfo.InvariantCulture, out int value) && value > 0
            ? new NodeId(value)
            : throw new FormatException("a node id of at least 1 is expected");

    public static IPEndPoint EndPoint(string text) =>
        IPEndPoint.TryParse(
            text.Trim().Replace("localhost:", "127.0.0.1:", StringComparison.OrdinalIgnoreCase), out IPEndPoint? value)
            && (text.Count(c => c == ':') == 1 || text.Contains("]:", StringComparison.Ordinal))
            ? value
            : throw new FormatException("IP:PORT is expected, such as 127.0.0.1:7001 or 0.0.0.0:7001 or [::1]:7001");

    public static IPAddress Ip(string text) =>
        IPAddress.TryParse(text, out IPAddress? ip) ? ip : throw new FormatException("an IP address is expected");

    public static int Port(string text) => ushort.TryParse(text, CultureInfo.InvariantCulture, out ushort port)
        ? port
        : throw new FormatException("a port from 0 to 65535 is expected");

    public static Uri Url(string text) => Uri.TryCreate(text, UriKind.Absolute, out Uri? address)
        ? address
        : throw new FormatException("an https address is expected");

    public static Uri Address(string text, string defaultScheme = "http")
    {
        const string Expected = "an address such as http://127.0.0.1:7001 or https://node1.example:7001 is expected";
        text = text.Trim();
        if (!text.Contains("://", StringComparison.Ordinal))
        {
            text = HostAndPort().IsMatch(text)
                ? $"{defaultScheme}://{text}"
                : throw new FormatException($"'{Excerpt.Of(text)}' is not HOST:PORT or [IPV6]:PORT; {Expected}");
        }

        return Uri.TryCreate(text, UriKind.Absolute, out Uri? value)
            && value is { Scheme: "http" or "https", PathAndQuery: "/", UserInfo: "", Fragment: "" }
            ? value
            : throw new FormatException(Expected);
    }

    /// <summary>Splits <c>1=a:1,witness,2=b:1</c> into one text per node.</summary>
    public static string[] SplitNodes(string text)
    {
        string[] parts = NodeSeparator().Split(text);
        return parts.CountBy(part => PerNode(part).Key).FirstOrDefault(node => node.Value > 1).Key is > 0 and int id
            ? throw new FormatException($"node {id} is listed twice")
            : parts;
    }

    public static KeyValuePair<int, string> PerNode(string text)
    {
        int split = text.IndexOf('=', StringComparison.Ordinal);
        return split > 0
            ? new(Node(text[..split]).Value, text[(split + 1)..])
            : throw new FormatException("ID=ADDRESS is expected, such as 2=http://127.0.0.1:7002");
    }

    public static ClusterMember Member(string text, string defaultScheme = "http")
    {
        (int node, string value) = PerNode(text);
        string[] parts = value.Split(',', StringSplitOptions.TrimEntries);
        ClusterMember member = new(new NodeId(node), Address(parts[0], defaultScheme));
        foreach (string part in parts[1..])
        {
            member = part == "witness" ? member with { IsWitness = true }
                : part.StartsWith(RegionPrefix, StringComparison.Ordinal)
                    ? member with { Region = part[RegionPrefix.Length..] }
                : member with { Priority = Quantities.Count(part) };
        }

        return member;
    }

    public static (Uri Address, string? Region, int? Priority) NewNode(string text, string defaultScheme = "http")
    {
        string[] parts = text.Split(',', StringSplitOptions.TrimEntries);
        if (parts[0].Contains('=', StringComparison.Ordinal) || parts.Contains("witness"))
        {
            throw new FormatException($"{NewNodeForm} is expected: the cluster chooses the id and the role");
        }

        (string? region, int? priority) = (null, null);
        foreach (string part in parts[1..])
        {
            (region, priority) = part.StartsWith(RegionPrefix, StringComparison.Ordinal)
                ? (part[RegionPrefix.Length..], priority)
                : (region, Quantities.Count(part));
        }

        return (Address(parts[0], defaultScheme), region, priority);
    }

    public static ClusterMember Learner(string text, string scheme) =>
        Member(text, scheme) is { IsWitness: false } member
        ? member : throw new FormatException($"{LearnerForm} is expected: a witness votes, so use --add for it");

    // An empty text, such as an unset shell variable, is refused: it would parse as the weakest rule.
    public static CopyRule Rule(string text) => CopyRule.Parse(string.Join(',', Names(text)));

    public static (string Group, CopyRule Rule) GroupRule(string text) =>
        text.Split(':', 2) is [{ Length: > 0 } group, string rule]
            ? (group, Rule(rule))
            : throw new FormatException("GROUP:RULE is expected, separated by semicolons");

    /// <summary>Splits <c>east=a:1,b:1;west=c:1</c>. A comma may stand for the semicolon.</summary>
    public static IEnumerable<string> SplitClusters(string text) =>
        ClusterSeparator().Split(text.Trim(' ', ';')).Where(part => part.Length > 0);

    public static (string Name, string Addresses) NamedCluster(string text, string defaultScheme) =>
        text.Split('=', 2, StringSplitOptions.TrimEntries) is [{ Length: > 0 } name, { Length: > 0 } list]
            ? (name, Addresses(list, defaultScheme))
            : throw new FormatException("NAME=ADDRESSES is expected, such as east=e1:7001,e2:7001;west=w1:7001");

    /// <summary>Checks a comma-separated list of addresses, and gives each a scheme.</summary>
    public static string Addresses(string text, string defaultScheme) =>
        string.Join(',', Items(text).Select(address => Address(address, defaultScheme).OriginalString));

    public static (string Store, string Name, string Value) StoreOverride(string text) =>
        text.Split(':', 2, StringSplitOptions.TrimEntries) is [string store, string setting]
            && setting.Split([':', '='], 2, StringSplitOptions.TrimEntries) is [string name, string value]
            ? (store, name, value)
            : throw new FormatException("STORE:NAME=VALUE is expected, such as cache:max-leases=100");

    public static RegionPriorities Priorities(string text)
    {
        try
        {
            return new RegionPriorities(Names(text).Select(part => part.Split('=') is [var region, var priority]
                ? KeyValuePair.Create(region, Quantities.Count(priority))
                : throw new FormatException("NAME=PRIORITY is expected, comma-separated: north=2,south=1")));
        }
        catch (ArgumentException e)
        {
            throw new FormatException(e.Message, e);
        }
    }

    public static T Name<T>(string text)
        where T : struct, Enum =>
        Enum.TryParse(text, ignoreCase: true, out T value) && Enum.IsDefined(value)
            && !text.Contains(',', StringComparison.Ordinal)
            ? value
            : throw new FormatException($"one of {string.Join(", ", Enum.GetNames<T>())} is expected");

    public static IReadOnlyList<string> Names(string text) =>
        Items(text) is [_, ..] names ? names : throw new FormatException("at least one name is expected");

    public static string[] Items(string text) =>
        text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    public static string Word(string text) =>
        text.Trim() is { Length: > 0 } word ? word : throw new FormatException("a non-empty value is expected");

    public static string Path(string text) =>
        text.Length > 0 ? text : throw new FormatException("a path is expected");

    [GeneratedRegex(@"^(\[[^\]]+\]|[^:/@#\s]+):[0-9]+/?$")]
    private static partial Regex HostAndPort();

    [GeneratedRegex(@"[,;](?=[^,;=]*=)")]
    private static partial Regex ClusterSeparator();

    [GeneratedRegex(@"[,;\s]+(?=[0-9]+\s*=)(?<=\S[,;\s]+)")]
    private static partial Regex NodeSeparator();
}
