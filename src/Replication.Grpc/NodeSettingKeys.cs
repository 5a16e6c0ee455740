using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Replication.Backup;
using Replication.Hosting;
using Replication.Kv;
using Replication.Parsing;
using Replication.Storage.Engine;

namespace Replication.Grpc;

/// <summary>The single-valued settings of a node, which the tool and applications accept under both names.</summary>
internal static class NodeSettingKeys
{
    public static IReadOnlyList<SettingKey> Store { get; } =
        [.. SettingKey.Of(typeof(KeyValueStoreOptions).GetProperties(), "Host:StoreDefaults:")];

    public static IReadOnlyList<SettingKey> All { get; } =
    [
        .. SettingKey.Of(typeof(ReplicaHostOptions).GetProperties(), "Host:")
            .Select(key => key with { Protects = key.Flat == nameof(ReplicaHostOptions.EncryptionKey) }),
        .. SettingKey.Of(typeof(KeyValueLimits).GetProperties(), "Host:KeyValue:"),
        .. SettingKey.Of(typeof(KeyValueEngineOptions).GetProperties(), "Host:Engine:"),
        .. Store,
        .. SettingKey.Of(typeof(BackupScheduleOptions).GetProperties(), "Host:Backup:")
            .Select(key => key with { Flat = $"Backup{key.Flat}" }),
        .. SettingKey.Of(typeof(StandbyOptions).GetProperties(), "Host:Standby:")
            .Select(key => key with { Flat = $"Standby{key.Flat}" }),
        new("StandbyMaxLag", "Host:Standby:MaxLag", typeof(TimeSpan)) { AllowsNone = true },
        .. SettingKey.Of(typeof(GrpcTransportOptions).GetProperties(), "Transport:"),
        new("RequireClientCertificate", "Transport:RequireClientCertificate", typeof(bool)),
        .. SettingKey.OfCertificates("Transport:"),
        SettingKey.Text("Policy", "Transport:Access:PolicyFile") with { Protects = true },
        SettingKey.Text("AuditLog", "Transport:Access:AuditLog"),
        SettingKey.Text("TokenKeys", "Transport:Access:TokenKeysFile"),
        SettingKey.Text("TokenAuthority", "Transport:Access:TokenAuthority"),
        SettingKey.Text("TokenIssuer", "Transport:Access:TokenIssuer"),
        SettingKey.Text("TokenAudience", "Transport:Access:TokenAudience"),
    ];

    public static IPAddress AllInterfaces => Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;

    /// <summary>Completes a listen address from the node's member address.</summary>
    public static IPEndPoint ListenAddress(IPEndPoint? configured, Uri member) =>
        configured is { Port: > 0 } ? configured : new(configured?.Address ?? InterfaceOf(member), member.Port);

    // Data directories and certificates hold the result, so this function must never change.
    public static Guid ClusterIdOf(string name) => Guid.TryParse(name, out Guid id)
        ? id
        : new Guid(SHA256.HashData(Encoding.UTF8.GetBytes(name)).AsSpan(0, 16), bigEndian: true);

    // As in Kestrel, a host name means all interfaces: locally it may resolve to loopback, or not at all.
    private static IPAddress InterfaceOf(Uri address) =>
        IPAddress.TryParse(address.DnsSafeHost, out IPAddress? ip) ? ip
        : address.IsLoopback ? IPAddress.Loopback
        : AllInterfaces;
}
