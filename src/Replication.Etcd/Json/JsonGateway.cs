using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;
using Replication.Etcd.Calls;
using Replication.Grpc.Buffering;

namespace Replication.Etcd.Json;

/// <summary>Runs calls in the format of etcd's JSON gateway.</summary>
internal static class JsonGateway
{
    private const string ContentType = "application/json";

    public static async Task UnaryAsync<TRequest, TResponse>(
        HttpContext http, EtcdStore store, long maxResponseBytes, Func<TRequest, Task<TResponse>> run)
        where TRequest : class, IMessage, new()
        where TResponse : IMessage
    {
        try
        {
            TResponse response = await ExecuteAsync(Open(http, store), run, http.RequestAborted).ConfigureAwait(false);
            int size = response.CalculateSize();
            if (size > maxResponseBytes)
            {
                throw EtcdErrors.Of(
                    StatusCode.ResourceExhausted,
                    $"the response exceeds the JSON limit of {maxResponseBytes} bytes. Read in pages, or use gRPC.");
            }

            await WriteAsync(http, 200, isStream: false, json => ProtoJson.Write(json, response), size)
                .ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            await FailAsync(http, e.Status).ConfigureAwait(false);
        }
    }

    public static async Task StreamAsync<TRequest, TResponse>(
        HttpContext http, EtcdStore store, Func<EtcdStream<TRequest, TResponse>, Task> run)
        where TRequest : class, IMessage, new()
        where TResponse : IMessage
    {
        try
        {
            JsonRequests requests = Open(http, store);
            await using (requests.ConfigureAwait(false))
            {
                await run(new(requests.ReadAsync<TRequest>, WriteResultAsync) { IsJson = true }).ConfigureAwait(false);
            }
        }
        catch (RpcException e)
        {
            int status = HttpStatusOf(e.StatusCode);
            JsonObject error = new()
            {
                ["grpc_code"] = (int)e.StatusCode,
                ["http_code"] = status,
                ["message"] = e.Status.Detail,
                ["http_status"] = ReasonPhrases.GetReasonPhrase(status),
                ["code"] = (int)e.StatusCode,
            };
            await WriteAsync(http, status, isStream: true, json => new JsonObject { ["error"] = error }.WriteTo(json))
                .ConfigureAwait(false);
        }

        Task WriteResultAsync(TResponse response) => WriteAsync(http, 200, isStream: true, json =>
        {
            json.WriteStartObject();
            json.WritePropertyName("result");
            ProtoJson.Write(json, response);
            json.WriteEndObject();
        }, response.CalculateSize());
    }

    public static Task FailAsync(HttpContext http, Status status) => SendAsync(
        http, HttpStatusOf(status.StatusCode),
        new() { ["error"] = status.Detail, ["code"] = (int)status.StatusCode, ["message"] = status.Detail });

    public static Task SendAsync(HttpContext http, int status, JsonObject body) =>
        WriteAsync(http, status, isStream: false, json => body.WriteTo(json));

    // The request is released before the response is sent.
    private static async Task<TResponse> ExecuteAsync<TRequest, TResponse>(
        JsonRequests requests, Func<TRequest, Task<TResponse>> run, CancellationToken cancellationToken)
        where TRequest : class, IMessage, new()
    {
        await using (requests.ConfigureAwait(false))
        {
            TRequest? request = await requests.ReadAsync<TRequest>(cancellationToken).ConfigureAwait(false);
            return await run(request ?? new()).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
    }

    private static JsonRequests Open(HttpContext http, EtcdStore store)
    {
        // The content type is ignored, so any web page could otherwise post a write to a port on its reader's machine.
        if (http.Request.Headers.Origin.Count > 0)
        {
            throw EtcdErrors.Of(StatusCode.PermissionDenied, "requests with an Origin header are not accepted");
        }

        return new(http.Request.BodyReader, http.Request.ContentLength, store.Memory, store.Time);
    }

    private static async Task WriteAsync(
        HttpContext http, int status, bool isStream, Action<Utf8JsonWriter> write, int protobufBytes = 0)
    {
        // Enough for large values in base64, so that the buffer does not double.
        ArrayBufferWriter<byte> body = new(512 + protobufBytes + (protobufBytes / 2));
        using (Utf8JsonWriter json = new(body, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            write(json);
        }

        body.Write(isStream ? "\n"u8 : []);
        if (!http.Response.HasStarted)
        {
            (http.Response.StatusCode, http.Response.ContentType) = (status, ContentType);

            // ResponseDrain cannot protect a response that states its length.
            bool needsDrain =
                body.WrittenCount >= ResponseDrain.MinBytes && HttpProtocol.IsHttp2(http.Request.Protocol);
            http.Response.ContentLength = isStream || needsDrain ? null : body.WrittenCount;
        }

        // One write is one chunk, and some clients parse each chunk as a whole message.
        await http.Response.Body.WriteAsync(body.WrittenMemory).ConfigureAwait(false);
    }

    private static int HttpStatusOf(StatusCode code) => code switch
    {
        StatusCode.InvalidArgument or StatusCode.OutOfRange or StatusCode.FailedPrecondition => 400,
        StatusCode.Unauthenticated => 401,
        StatusCode.PermissionDenied => 403,
        StatusCode.NotFound => 404,
        StatusCode.AlreadyExists => 409,
        StatusCode.ResourceExhausted => 429,
        StatusCode.Cancelled => 499,
        StatusCode.Unimplemented => 501,
        StatusCode.Unavailable => 503,
        _ => 500,
    };
}
