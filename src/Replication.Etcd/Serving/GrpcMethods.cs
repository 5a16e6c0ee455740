using Google.Protobuf;
using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Replication.Etcd.Calls;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;

namespace Replication.Etcd.Serving;

/// <summary>Has grpc-dotnet turn handlers into request delegates, which need no route matching.</summary>
internal sealed class GrpcMethods
    : IEndpointRouteBuilder, IServiceMethodProvider<GrpcMethods>, IGrpcServiceActivator<GrpcMethods>
{
    private readonly List<Action<ServiceMethodProviderContext<GrpcMethods>>> _methods = [];

    public GrpcMethods() => ServiceProvider = new ServiceCollection()
        .AddSingleton<IServiceMethodProvider<GrpcMethods>>(this)
        .AddSingleton<IGrpcServiceActivator<GrpcMethods>>(this)
        .AddLogging()
        .AddGrpc(options =>
        {
            // As in etcd, a request slightly above the limit is read, and gets etcd's error.
            options.MaxReceiveMessageSize = CallPipeline.MaxRequestBytes + (512 << 10);
            options.CompressionProviders = [new BoundedGzip()];
        })
        .Services.BuildServiceProvider();

    public IServiceProvider ServiceProvider { get; }

    public ICollection<EndpointDataSource> DataSources { get; } = [];

    /// <summary>Ends a call that has no handler. The text must be plain ASCII.</summary>
    public static void Refuse(HttpContext http, Status status)
    {
        http.Response.ContentType = "application/grpc";
        http.Response.Headers.GrpcStatus = $"{(int)status.StatusCode}";
        http.Response.Headers.GrpcMessage = status.Detail;
    }

    public void AddUnary<TRequest, TResponse>(string name, Func<TRequest, ServerCallContext, Task<TResponse>> run)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        _methods.Add(methods => methods.AddUnaryMethod(
            Describe<TRequest, TResponse>(MethodType.Unary, name), [], (_, request, call) => run(request, call)));

    public void AddDuplex<TRequest, TResponse>(
        string name, Func<EtcdStream<TRequest, TResponse>, HttpContext, CancellationToken, Task> run)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        _methods.Add(methods => methods.AddDuplexStreamingMethod(
            Describe<TRequest, TResponse>(MethodType.DuplexStreaming, name), [],
            (_, requests, responses, call) => run(
                new(token => ReadAsync(requests, token), responses.WriteAsync), call.GetHttpContext(),
                call.CancellationToken)));

    public IEnumerable<(string Path, RequestDelegate Handler)> Build()
    {
        this.MapGrpcService<GrpcMethods>();
        return from endpoint in DataSources.SelectMany(source => source.Endpoints)
               let call = endpoint.Metadata.GetMetadata<GrpcMethodMetadata>()
               where call is not null
               select (call.Method.FullName, endpoint.RequestDelegate!);
    }

    public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(ServiceProvider);

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<GrpcMethods> context) =>
        _methods.ForEach(add => add(context));

    public GrpcActivatorHandle<GrpcMethods> Create(IServiceProvider serviceProvider) => new(this, false, null);

    public ValueTask ReleaseAsync(GrpcActivatorHandle<GrpcMethods> service) => ValueTask.CompletedTask;

    private static async ValueTask<T?> ReadAsync<T>(IAsyncStreamReader<T> requests, CancellationToken token)
        where T : class
    {
        try
        {
            return await requests.MoveNext(token).ConfigureAwait(false) ? requests.Current : null;
        }
        catch (Exception e) when (e is not (RpcException or OperationCanceledException))
        {
            // A client that hangs up breaks the read before the call's token fires.
            throw EtcdErrors.Of(StatusCode.Internal, $"the request could not be read: {e.Message}");
        }
    }

    private static Method<TRequest, TResponse> Describe<TRequest, TResponse>(MethodType type, string name)
        where TRequest : IMessage, new()
        where TResponse : IMessage, new() =>
        new(type, name.Split('/')[0], name.Split('/')[1], MarshallerOf<TRequest>(), MarshallerOf<TResponse>());

    private static Marshaller<T> MarshallerOf<T>()
        where T : IMessage, new() => new(
        static (message, context) =>
        {
            if (ListWriter.IsSent(message))
            {
                return;
            }

            ListSerializer.Write(message, (message as Protocol.RangeResponse)?.Encoded, context);
        },
        static context =>
        {
            T message = new();
            message.MergeFrom(context.PayloadAsReadOnlySequence());
            return message;
        });
}
