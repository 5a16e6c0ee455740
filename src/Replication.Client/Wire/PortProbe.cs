using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Replication.Grpc.Security;

namespace Replication.Grpc.Wire;

/// <summary>Finds out whether a port speaks the protocol of a node. A failed call does not show that, because a server
/// of another kind closes the connection just as a node does that restarts.</summary>
internal static class PortProbe
{
    private const byte TlsAlert = 21;
    private const string CheckTls = "Check the address and the certificate settings.";

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(2);

    private enum Greeting
    {
        None,
        Http2,
        Other,
    }

    // The preface of HTTP/2, and an empty SETTINGS frame.
    private static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u0004\0\0\0\0\0"u8;

    /// <returns>A sentence that says what is wrong; null if the reply is right, or there is none.</returns>
    public static async Task<string?> FindMismatchAsync(Uri address, CancellationToken token)
    {
        bool expectsTls = address.Scheme == Uri.UriSchemeHttps;
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(token);
        limit.CancelAfter(Limit);
        try
        {
            Greeting greeting = await GreetAsync(address, limit.Token).ConfigureAwait(false);
            if (greeting == Greeting.Http2)
            {
                return expectsTls ? $"It does not use TLS, but TLS was expected. {CheckTls}" : null;
            }

            if (greeting == Greeting.None && expectsTls)
            {
                return null;
            }

            // A proxy with TLS may reply to plain text with an error page.
            if (await UsesTlsAsync(address, limit.Token).ConfigureAwait(false))
            {
                return expectsTls ? null : $"It uses TLS, but plain text was expected. {CheckTls}";
            }

            return greeting == Greeting.None ? null : "It is not a node: it uses another protocol. Check the port.";
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            token.ThrowIfCancellationRequested();
            return null;
        }
    }

    private static async Task<Greeting> GreetAsync(Uri address, CancellationToken token)
    {
        using NetworkStream stream = await ConnectAsync(address, token).ConfigureAwait(false);
        byte[] first = new byte[1];
        try
        {
            await stream.WriteAsync(Preface.ToArray(), token).ConfigureAwait(false);
            await stream.ReadExactlyAsync(first, token).ConfigureAwait(false);
        }
        catch (IOException)
        {
            return Greeting.None;
        }

        // A frame starts with the high byte of its length.
        return first[0] == 0 ? Greeting.Http2 : first[0] == TlsAlert ? Greeting.None : Greeting.Other;
    }

    private static async Task<bool> UsesTlsAsync(Uri address, CancellationToken token)
    {
        bool hasCertificate = false;
        SslClientAuthenticationOptions options = new()
        {
            TargetHost = address.Host,
            CertificateChainPolicy = CertificateJudge.OfflinePolicy([]),
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
            RemoteCertificateValidationCallback = (_, _, _, _) =>
            {
                hasCertificate = true;
                return false;
            },
        };
        using NetworkStream stream = await ConnectAsync(address, token).ConfigureAwait(false);
        try
        {
            using Stream secured =
                await HandshakeStream.AuthenticateAsync(stream, options, token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is AuthenticationException or IOException)
        {
            // The handshake always fails. Only how far it got matters.
        }

        return hasCertificate;
    }

    private static async Task<NetworkStream> ConnectAsync(Uri address, CancellationToken token) =>
        new(await SocketConnector.ConnectAsync(address.Host, address.Port, token).ConfigureAwait(false), true);
}
