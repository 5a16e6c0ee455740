using System.Net;

namespace Replication.Grpc;

/// <summary>The addresses that may be used without TLS by default.</summary>
internal static class Loopback
{
    /// <summary>Whether an address surely stays on this machine.</summary>
    public static bool Contains(Uri address) =>
        address.Host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(address.Host.Trim('[', ']'), out IPAddress? ip) && IPAddress.IsLoopback(ip));
}
