using System.Globalization;
using System.Net;
using Microsoft.Extensions.Configuration;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Grpc;

/// <summary>Parses the transport options that the configuration binder would silently skip.</summary>
internal static class GrpcTransportOptionsBinding
{
    /// <summary>Parses <c>IP:PORT</c>, or an object with <c>Address</c> and <c>Port</c>.</summary>
    public static IPEndPoint EndPoint(IConfigurationSection? section, IPEndPoint current)
    {
        const string Expected = "IP:PORT, such as 0.0.0.0:7001 or [::1]:7001";
        if (section?.Value?.Trim() is { } text)
        {
            // The parser also accepts an address without a port, and reads "7001" as an address.
            bool hasPort = text.Count(c => c == ':') == 1 || text.Contains("]:", StringComparison.Ordinal);
            current = hasPort && IPEndPoint.TryParse(text, out IPEndPoint? parsed)
                ? parsed
                : throw Invalid(section, Expected);
        }

        foreach (IConfigurationSection part in section?.GetChildren() ?? [])
        {
            current = part.Key.ToUpperInvariant() switch
            {
                "ADDRESS" when IPAddress.TryParse(part.Value, out IPAddress? ip) => new(ip, current.Port),
                "PORT" when ushort.TryParse(part.Value, out ushort port) => new(current.Address, port),
                _ => throw Invalid(part, Expected),
            };
        }

        return current;
    }

    /// <summary>Adds the entries of an object that maps node ids to addresses.</summary>
    public static void Addresses(IConfigurationSection? section, IDictionary<NodeId, Uri> addresses)
    {
        const string Expected = """node ids from 1 with their addresses, such as { "2": "https://node2:7001" }""";
        if (section?.Value is { Length: > 0 })
        {
            throw Invalid(section, Expected);
        }

        foreach (IConfigurationSection entry in section?.GetChildren() ?? [])
        {
            if (!int.TryParse(entry.Key, NumberStyles.None, CultureInfo.InvariantCulture, out int node) || node == 0
                || !Uri.TryCreate(entry.Value, UriKind.Absolute, out Uri? address)
                || address is not { Scheme: "http" or "https", PathAndQuery: "/" })
            {
                throw Invalid(entry, Expected);
            }

            addresses[new NodeId(node)] = address;
        }
    }

    private static InvalidOperationException Invalid(IConfigurationSection section, string expected) =>
        new($"Configuration value '{Excerpt.Of(section.Value)}' at '{section.Path}' is invalid. Expected {expected}.");
}
