using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Replication.Grpc.Security;

/// <summary>Adapts <see cref="TlsSettings"/> to Kestrel.</summary>
internal static class KestrelTls
{
    public static TlsHandshakeCallbackOptions Server(this TlsSettings tls, bool requireClientCertificate) => new()
    {
        OnConnection = context => new(tls.FromCaller(context.Connection.RemoteEndPoint, requireClientCertificate)),
    };
}
