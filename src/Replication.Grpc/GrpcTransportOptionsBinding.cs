using System.Net;
using Microsoft.Extensions.Configuration;
using Replication.Parsing;
using Replication.Raft.Primitives;
using Replication.Settings;

namespace Replication.Grpc;

/// <summary>Parses the transport options that the configuration binder would silently skip.</summary>
internal static class GrpcTransportOptionsBinding
{
    /// <summary>Parses <c>IP:PORT</c>, or an object with <c>Address</c> and <c>Port</c>.</summary>
    public static IPEndPoint EndPoint(IConfigurationSection section, IPEndPoint current)
    {
        SettingKey key = SettingKey.Of(section);
        key.Only("Address", "Port");
        current = (key with { Children = [] }).Parse(SettingText.EndPoint, current);
        return new(
            key["Address"].Parse(SettingText.Ip, current.Address), key["Port"].Parse(SettingText.Port, current.Port));
    }

    /// <summary>Adds the entries of an object that maps node ids to addresses.</summary>
    public static void Addresses(IConfigurationSection? section, IDictionary<NodeId, Uri> addresses)
    {
        // The binder may not have read the certificate yet, so an address needs its scheme.
        foreach (SettingKey entry in section is null ? [] : SettingKey.Of(section).Elements)
        {
            NodeId node = entry.At(() => SettingText.Node(entry.Name));
            addresses[node] = entry.Text.Contains("://", StringComparison.Ordinal)
                ? entry.At(() => SettingText.Address(entry.Text))
                : throw entry.Invalid("an address such as https://node2:7001 is expected");
        }
    }
}
