using System.Diagnostics;
using System.Net.Security;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Cli.Settings;
using Replication.Grpc.Security;

namespace Replication.Cli.Http;

/// <summary>The TLS settings of <c>--http https://...</c>: the server's own certificate and authority.</summary>
/// <remarks>It reads the files itself, because it serves before the node's transport exists.</remarks>
internal static class HttpTls
{
    public static TlsHandshakeCallbackOptions Create(NodeSettings settings, ILogger logger)
    {
        CertificateFiles files = Tls.FilesOf(settings) ?? throw new NodeException(
            ExitCode.BadSetting, "--http is an https address, but there is no --certificate. Use IP:PORT instead.");

        // The transport validates the same files, and logs their reloads.
        int node = settings.Host.NodeId.Value;
        CertificateSource source = Tls.Create(() => Load(node));

        // Probes have no certificate, so none is ever required here.
        TlsHandshakeCallbackOptions grpc =
            new TlsSettings(() => source.Current, TimeProvider.System, logger).Server(requireClientCertificate: false);
        long loadedAt = Stopwatch.GetTimestamp();
        return new()
        {
            OnConnection = async connection =>
            {
                if (Stopwatch.GetElapsedTime(Volatile.Read(ref loadedAt)) >= CertificateMonitor.Interval)
                {
                    Volatile.Write(ref loadedAt, Stopwatch.GetTimestamp());

                    // A hanging disk must not fail the probes.
                    await ReloadAsync().WaitAsync(TimeSpan.FromMilliseconds(250))
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }

                SslServerAuthenticationOptions options = await grpc.OnConnection(connection);
                options.ApplicationProtocols = [SslApplicationProtocol.Http11];
                return options;
            },
        };

        CertificateSource Load(int id) => new(new(null, [], []), files.ForNode(id), _ => { }, NullLogger.Instance);

        // An empty node may get another id, and with it other files.
        async Task ReloadAsync()
        {
            await source.ReloadAsync(CancellationToken.None);
            if (settings.Host.NodeId.Value is var id && id != node)
            {
                (source, node) = (await Task.Run(() => Load(id)), id);
            }
        }
    }
}
