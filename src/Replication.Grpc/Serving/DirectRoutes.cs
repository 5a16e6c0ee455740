using System.Collections.Frozen;
using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Serving;

/// <summary>Serves key-value and log calls without route matching and grpc-dotnet's interceptor pipeline, which
/// are a large part of their cost. They pass through the same <see cref="CallInterceptor"/>.</summary>
internal sealed class DirectRoutes
    : IEndpointRouteBuilder, IServiceMethodProvider<DirectRoutes>, IGrpcServiceActivator<DirectRoutes>
{
    private readonly IEnumerable<object> _services;
    private readonly CallInterceptor _interceptor;

    private DirectRoutes(IEnumerable<object> services, IServiceProvider server, Action<GrpcServiceOptions> configure)
    {
        (_services, _interceptor) = (services, server.GetRequiredService<CallInterceptor>());

        // A service cannot opt out of its container's interceptors.
        ServiceProvider = new ServiceCollection()
            .AddSingleton(server.GetRequiredService<ILoggerFactory>())
            .AddSingleton<IServiceMethodProvider<DirectRoutes>>(this)
            .AddSingleton<IGrpcServiceActivator<DirectRoutes>>(this)
            .AddLogging().AddGrpc(configure).Services.BuildServiceProvider();
    }

    public IServiceProvider ServiceProvider { get; }

    public ICollection<EndpointDataSource> DataSources { get; } = [];

    /// <summary>Puts those two services in front of the pipeline that serves all other requests.</summary>
    public static RequestDelegate Before(
        RequestDelegate others, IEnumerable<object> services, IServiceProvider server,
        Action<GrpcServiceOptions> configure)
    {
        DirectRoutes routes = new(services, server, configure);
        routes.MapGrpcService<DirectRoutes>();
        FrozenDictionary<string, RequestDelegate> handlers = routes.DataSources.SelectMany(source => source.Endpoints)
            .Select(endpoint => (Call: endpoint.Metadata.GetMetadata<GrpcMethodMetadata>(), endpoint.RequestDelegate))
            .Where(route => route.Call is not null)
            .ToFrozenDictionary(route => route.Call!.Method.FullName, route => route.RequestDelegate!);
        return context => HttpMethods.IsPost(context.Request.Method)
            && handlers.TryGetValue(context.Request.Path.Value ?? "", out RequestDelegate? handler)
                ? handler(context)
                : others(context);
    }

    /// <summary>Tells whether a call came this way, the only one that sends <see cref="ScanResponse.Encoded"/>. A path
    /// in another letter case takes the ordinary route.</summary>
    public static bool Serves(ServerCallContext context) => context.GetHttpContext().GetEndpoint() is null;

    public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(ServiceProvider);

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<DirectRoutes> context)
    {
        UnaryBinder binder = new(context, _interceptor);
        _services.OfType<KeyValue.KeyValueBase>().ToList().ForEach(store => KeyValue.BindService(binder, store));
        _services.OfType<Api.V1.Log.LogBase>().ToList().ForEach(log => Api.V1.Log.BindService(binder, log));
    }

    public GrpcActivatorHandle<DirectRoutes> Create(IServiceProvider serviceProvider) => new(this, false, null);

    public ValueTask ReleaseAsync(GrpcActivatorHandle<DirectRoutes> service) => ValueTask.CompletedTask;

    private sealed class UnaryBinder(ServiceMethodProviderContext<DirectRoutes> methods, CallInterceptor interceptor)
        : ServiceBinderBase
    {
        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
            methods.AddUnaryMethod(
                WithOwnCodec(method), [], (_, request, call) => interceptor.UnaryAsync(request, call, handler!));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
            methods.AddServerStreamingMethod(
                WithOwnCodec(method), [],
                (_, request, pages, call) => interceptor.ServerStreamingServerHandler(request, pages, call, handler!));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler)
        {
            // Pipelines take the ordinary route.
        }

        private static Method<TRequest, TResponse> WithOwnCodec<TRequest, TResponse>(
            Method<TRequest, TResponse> method)
        {
            object request = method.RequestMarshaller switch
            {
                Marshaller<LogAppendRequest> generated => new Marshaller<LogAppendRequest>(
                    generated.ContextualSerializer,
                    static context => AppendParser.ParseSingle(context.PayloadAsReadOnlySequence())),
                Marshaller<LogAppendBatchRequest> generated => new Marshaller<LogAppendBatchRequest>(
                    generated.ContextualSerializer,
                    static context => AppendParser.ParseBatch(context.PayloadAsReadOnlySequence())),
                var generated => generated,
            };
            object response = method.ResponseMarshaller is Marshaller<ScanResponse> pages
                ? new Marshaller<ScanResponse>(
                    static (page, context) => ListSerializer.Write(page, page.Encoded, context),
                    pages.ContextualDeserializer)
                : method.ResponseMarshaller;
            return new(
                method.Type, method.ServiceName, method.Name, (Marshaller<TRequest>)request,
                (Marshaller<TResponse>)response);
        }
    }
}
