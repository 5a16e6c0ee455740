using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Text;
using Grpc.Core;

namespace Replication.SystemTests.Overload;

internal enum Pace
{
    Fast,
    SlowReader,
    StalledReader,
    StalledSender,
}

/// <summary>Sends encoded requests over connections of its own, and discards the responses.</summary>
internal sealed class RequestSender(Uri node, Uri etcd) : IDisposable
{
    private static readonly byte[] Discarded = new byte[64 << 10];

    private readonly HttpClient _http =
        new(new SocketsHttpHandler { UseProxy = false, EnableMultipleHttp2Connections = true });

    /// <summary>Makes one call. A fast reader leaves an endless stream after its first bytes.</summary>
    public async Task<Status> SendAsync(RequestShape shape, string store, Pace pace, TimeSpan timeout)
    {
        using CancellationTokenSource deadline = new(timeout);
        string path = shape.JsonPath ?? $"{shape.Method.Service.FullName}/{shape.Method.Name}";
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri(shape.IsEtcd ? etcd : node, path))
        {
            Version = shape.JsonPath is null ? HttpVersion.Version20 : HttpVersion.Version11,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new Body(shape, store, pace, deadline.Token),
            Headers = { { "grpc-timeout", $"{(int)timeout.TotalMilliseconds}m" } },
        };
        try
        {
            using HttpResponseMessage response =
                await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, deadline.Token);
            await using Stream content = await response.Content.ReadAsStreamAsync(deadline.Token);
            while (await content.ReadAsync(Discarded, deadline.Token) > 0 && !(shape.IsEndless && pace == Pace.Fast))
            {
                int pause = pace switch { Pace.SlowReader => 200, Pace.StalledReader => Timeout.Infinite, _ => 0 };
                await Task.Delay(pause, deadline.Token);
            }

            return StatusOf(response.Headers) ?? StatusOf(response.TrailingHeaders) ?? response.StatusCode switch
            {
                HttpStatusCode.OK => Status.DefaultSuccess,
                HttpStatusCode.InternalServerError => new(StatusCode.Internal, "HTTP 500"),
                var other => new(StatusCode.Unavailable, $"{other}"),
            };
        }
        catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException)
        {
            StatusCode code = deadline.IsCancellationRequested ? StatusCode.DeadlineExceeded : StatusCode.Aborted;
            return new(code, error.Message);
        }
        finally
        {
            await deadline.CancelAsync();
        }
    }

    public void Dispose() => _http.Dispose();

    private static Status? StatusOf(HttpHeaders headers)
    {
        if (!headers.TryGetValues("grpc-status", out var status))
        {
            return null;
        }

        // UNKNOWN with details is an indeterminate write, and without them an unhandled exception.
        var code = (StatusCode)int.Parse(status.First(), CultureInfo.InvariantCulture);
        return new(
            code == StatusCode.Unknown && !headers.Contains("grpc-status-details-bin") ? StatusCode.Internal : code,
            headers.TryGetValues("grpc-message", out var text) ? Uri.UnescapeDataString(text.First()) : "");
    }

    private sealed class Body : HttpContent
    {
        private readonly RequestShape _shape;
        private readonly Pace _pace;
        private readonly CancellationToken _deadline;
        private readonly byte[] _header;
        private readonly byte[] _group;

        public Body(RequestShape shape, string store, Pace pace, CancellationToken deadline)
        {
            (_shape, _pace, _deadline) = (shape, pace, deadline);
            _group = shape.IsForAnyStore ? [0x0A, (byte)store.Length, .. Encoding.ASCII.GetBytes(store)] : [];
            _header = new byte[shape.JsonPath is null ? 5 : 0];
            Headers.ContentType = new(shape.JsonPath is null ? "application/grpc" : "application/json");
            if (shape.JsonPath is null)
            {
                BinaryPrimitives.WriteInt32BigEndian(_header.AsSpan(1), shape.Body.Length + _group.Length);
            }
        }

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            bool stalls = _pace == Pace.StalledSender && _shape.Body.Length > 0;
            for (int i = 0; i < (stalls ? 1 : _shape.Messages); i++)
            {
                await stream.WriteAsync(_header, _deadline);
                await stream.WriteAsync(_shape.Body.AsMemory(..^(stalls ? 1 : 0)), _deadline);
                await stream.WriteAsync(stalls ? default : _group.AsMemory(), _deadline);
            }

            await stream.FlushAsync(_deadline);
            await Task.Delay(stalls || (_shape.IsEndless && _shape.Method.IsClientStreaming) ? -1 : 0, _deadline);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = _shape.Body.Length;
            return _shape.JsonPath is not null;
        }
    }
}
