using Microsoft.Extensions.Logging;

namespace Replication.Grpc.Security;

/// <summary>The log events of clients and servers. Their ids share a range with the server's TransportEvents.</summary>
internal static partial class CertificateEvents
{
    [LoggerMessage(2020, LogLevel.Warning, "The certificate of server {Host} is refused: {Reason}.")]
    public static partial void ServerCertificateRefused(this ILogger logger, string host, string reason);

    [LoggerMessage(2021, LogLevel.Warning, "The caller at {Address} with {Certificate} is refused: {Reason}.")]
    public static partial void CallerCertificateRefused(this ILogger logger, string address, string certificate,
        string reason);

    [LoggerMessage(2022, LogLevel.Information,
        "Reloaded the certificate files: serial number {Serial}, {Authorities} authorities.")]
    public static partial void CertificatesReloaded(this ILogger logger, string serial, int authorities);

    [LoggerMessage(2023, LogLevel.Error,
        "The certificate files were not reloaded; the previous certificates stay in use. {Reason}")]
    public static partial void CertificateReloadFailed(this ILogger logger, string reason);
}
