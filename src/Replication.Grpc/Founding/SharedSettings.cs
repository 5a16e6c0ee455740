using System.Net;
using System.Net.Sockets;
using Replication.Hosting;

namespace Replication.Grpc.Founding;

/// <summary>Finds one instance's place in settings that all instances share, and that therefore name no node id.
/// </summary>
internal static class SharedSettings
{
    private static IPAddress AllInterfaces => Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;

    /// <summary>Finds the member at the listen address, or else the one with this machine's host name.</summary>
    /// <returns>Null if this instance is not listed.</returns>
    /// <exception cref="ArgumentException">Several members match.</exception>
    public static ClusterMember? FindSelf(IEnumerable<ClusterMember> members, string hostName, IPEndPoint? listen)
    {
        ClusterMember[] possible =
            [.. members.Where(member => listen is not { Port: > 0 } || member.Address.Port == listen.Port)];
        Predicate<string>[] rules =
        [
            host => listen?.Address.Equals(host == "localhost" ? IPAddress.Loopback : IpOf(host)) == true,
            host => host.Equals(hostName, StringComparison.OrdinalIgnoreCase),
            host => IpOf(host) is null && (Qualifies(host, hostName) || Qualifies(hostName, host)),
        ];
        ClusterMember[] found = rules.Select(rule => Array.FindAll(possible, each => rule(each.Address.DnsSafeHost)))
            .FirstOrDefault(matches => matches.Length > 0, []);
        return found.Length <= 1
            ? found.FirstOrDefault()
            : throw new ArgumentException(
                $"NodeId is missing, and host '{hostName}' matches the members "
                + $"{string.Join(", ", found.Select(member => member.NodeId))}. Set NodeId.");
    }

    /// <summary>Gets where an instance listens that is not listed: as configured, or else on the port that all members
    /// use on their own machines. Returns null if neither decides.</summary>
    public static IPEndPoint? ListenAddress(IEnumerable<ClusterMember> members, IPEndPoint? listen) =>
        listen is { Port: > 0 } ? listen
        : members.Select(member => member.Address).DistinctBy(address => address.Port).ToArray()
            is [{ IsLoopback: false } common]
            ? new(listen?.Address ?? AllInterfaces, common.Port)
        : null;

    /// <summary>Completes a listen address from the node's member address.</summary>
    public static IPEndPoint ListenAddress(IPEndPoint? configured, Uri member) =>
        configured is { Port: > 0 } ? configured : new(configured?.Address ?? InterfaceOf(member), member.Port);

    // As in Kestrel, a host name means all interfaces: locally it may resolve to loopback, or not at all.
    private static IPAddress InterfaceOf(Uri address) =>
        IpOf(address.DnsSafeHost) ?? (address.IsLoopback ? IPAddress.Loopback : AllInterfaces);

    private static IPAddress? IpOf(string host) => IPAddress.TryParse(host, out IPAddress? ip) ? ip : null;

    private static bool Qualifies(string full, string name) =>
        full.StartsWith($"{name}.", StringComparison.OrdinalIgnoreCase);
}
