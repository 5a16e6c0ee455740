using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using Google.Protobuf;

namespace Replication.Load.Systems;

/// <summary>Unary gRPC calls to one address over the framework's HTTP/2 client: what a program in any language would
/// do. Callable from any thread.</summary>
/// <remarks>The load generator shares its cores with the servers. Grpc.Net.Client uses more CPU time per call, which
/// would lower the measured throughput of every gRPC server.</remarks>
internal sealed class GrpcUnary : IDisposable
{
    private const int PrefixBytes = 5;
    private readonly HttpMessageInvoker _http;
    private readonly Uri _address;
    private readonly ConcurrentDictionary<string, Uri> _methods = new(StringComparer.Ordinal);

    /// <summary>Creates a caller; nothing is dialled before the first call.</summary>
    /// <param name="address">Where the server listens.</param>
    /// <param name="connectTimeout">How long a connection may take.</param>
    public GrpcUnary(Uri address, TimeSpan connectTimeout, SslClientAuthenticationOptions? tls = null)
    {
        _address = address;
        _http = new HttpMessageInvoker(new SocketsHttpHandler
        {
            ConnectTimeout = connectTimeout, UseProxy = false, UseCookies = false, AllowAutoRedirect = false,
            SslOptions = tls,
        });
    }

    /// <summary>Makes a call.</summary>
    /// <typeparam name="TResponse">The message of the answer.</typeparam>
    /// <param name="method">The full name: <c>package.Service/Method</c>.</param>
    /// <param name="request">The message.</param>
    /// <param name="parser">Reads the answer.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <returns>The answer.</returns>
    /// <exception cref="HttpRequestException">The call failed: not reached, or a status other than OK.</exception>
    public async Task<TResponse> CallAsync<TResponse>(
        string method, IMessage request, MessageParser<TResponse> parser, CancellationToken cancellationToken)
        where TResponse : IMessage<TResponse>
    {
        ArgumentNullException.ThrowIfNull(request);
        ArgumentNullException.ThrowIfNull(parser);
        Uri uri = _methods.GetOrAdd(method, static (name, address) => new Uri(address, "/" + name), _address);
        using HttpRequestMessage message = new(HttpMethod.Post, uri)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(Frame(request)),
        };
        message.Content.Headers.TryAddWithoutValidation("content-type", "application/grpc");
        message.Headers.TryAddWithoutValidation("te", "trailers");
        using HttpResponseMessage response = await _http.SendAsync(message, cancellationToken).ConfigureAwait(false);

        // Reading it as an array would rent 16 KiB for each call.
        using MemoryStream received = new();
        await response.Content.CopyToAsync(received, cancellationToken).ConfigureAwait(false);
        string status = Find(response, "grpc-status");
        if (response.StatusCode != HttpStatusCode.OK || status != "0" || received.Length < PrefixBytes)
        {
            throw new HttpRequestException($"{_address}{method}: HTTP {(int)response.StatusCode}, gRPC status "
                + $"{status}: {Find(response, "grpc-message")}");
        }

        ReadOnlySpan<byte> body = received.GetBuffer().AsSpan(0, (int)received.Length);
        return parser.ParseFrom(body.Slice(PrefixBytes, BinaryPrimitives.ReadInt32BigEndian(body[1..])));
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private static byte[] Frame(IMessage message)
    {
        int length = message.CalculateSize();
        byte[] frame = new byte[PrefixBytes + length];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), length);
        message.WriteTo(frame.AsSpan(PrefixBytes));
        return frame;
    }

    private static string Find(HttpResponseMessage response, string header) =>
        response.TrailingHeaders.TryGetValues(header, out IEnumerable<string>? values)
            || response.Headers.TryGetValues(header, out values)
            ? string.Join(',', values)
            : "";
}
