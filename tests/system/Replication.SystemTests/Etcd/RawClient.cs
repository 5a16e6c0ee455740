using System.Text.Json.Nodes;
using Etcdserverpb;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;

namespace Replication.SystemTests.Etcd;

/// <summary>Sends any etcd request over gRPC or the JSON gateway, and returns responses and errors as JSON.</summary>
internal sealed class RawClient : IDisposable
{
    private static readonly JsonFormatter Formatter =
        new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly GrpcChannel _channel;
    private readonly string _url;

    public RawClient(string url)
    {
        _url = url;
        _channel = GrpcChannel.ForAddress(url, new() { HttpClient = _http, MaxReceiveMessageSize = null });
    }

    /// <summary>Sends a request, and closes the call's sending half.</summary>
    public IAsyncEnumerable<JsonNode> SendAsync(bool useJson, IMessage request)
    {
        MethodDescriptor method = RpcReflection.Descriptor.Services.SelectMany(service => service.Methods)
            .First(method => method.InputType == request.Descriptor);
        return useJson ? PostAsync(method, request) : CallAsync(method, request);
    }

    public void Dispose()
    {
        _channel.Dispose();
        _http.Dispose();
    }

    private async IAsyncEnumerable<JsonNode> CallAsync(MethodDescriptor method, IMessage request)
    {
        Marshaller<IMessage> marshaller = new(message => message.ToByteArray(), method.OutputType.Parser.ParseFrom);
        using var call = _channel.CreateCallInvoker().AsyncServerStreamingCall<IMessage, IMessage>(
            new(MethodType.ServerStreaming, method.Service.FullName, method.Name, marshaller, marshaller),
            null, new(deadline: DateTime.UtcNow + Wait.Patience), request);
        while (await NextAsync(call.ResponseStream) is { } response)
        {
            yield return response;
            if (response["code"] is not null)
            {
                break;
            }
        }
    }

    private static async Task<JsonNode?> NextAsync(IAsyncStreamReader<IMessage> responses)
    {
        try
        {
            return await responses.MoveNext() ? JsonNode.Parse(Formatter.Format(responses.Current)) : null;
        }
        catch (RpcException error)
        {
            return new JsonObject { ["code"] = (int)error.StatusCode, ["message"] = error.Status.Detail };
        }
    }

    private async IAsyncEnumerable<JsonNode> PostAsync(MethodDescriptor method, IMessage request)
    {
        string path = method.Name.ToLowerInvariant() switch
        {
            "watch" => "watch",
            "compact" => "kv/compaction",
            var name => method.Service.Name == "Lease" ? $"lease/{name["lease".Length..]}" : $"kv/{name}",
        };
        using CancellationTokenSource limit = new(Wait.Patience);
        using HttpRequestMessage post = new(HttpMethod.Post, $"{_url}/v3/{path}")
        {
            Content = new StringContent(Formatter.Format(request)),
        };
        using HttpResponseMessage response =
            await _http.SendAsync(post, HttpCompletionOption.ResponseHeadersRead, limit.Token);
        using StreamReader body = new(await response.Content.ReadAsStreamAsync(limit.Token));
        while (await body.ReadLineAsync(limit.Token) is { } line)
        {
            JsonNode message = JsonNode.Parse(line)!;
            message = method.IsServerStreaming ? message["result"] ?? throw new InvalidDataException(line) : message;
            message["http_status"] = (int)response.StatusCode;
            yield return message;
        }
    }
}
