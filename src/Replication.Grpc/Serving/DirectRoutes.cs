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

/// <summary>Serves key-value calls without route matching and grpc-dotnet's interceptor pipeline, which are a
/// large part of their cost. They pass through the same <see cref="CallInterceptor"/>.</summary>
internal sealed class DirectRoutes
    : IEndpointRouteBuilder, IServiceMethodProvider<DirectRoutes>, IGrpcServiceActivator<DirectRoutes>
{
    private readonly KeyValue.KeyValueBase _service;
    private readonly CallInterceptor _interceptor;

    private DirectRoutes(KeyValue.KeyValueBase service, IServiceProvider server, Action<GrpcServiceOptions> configure)
    {
        (_service, _interceptor) = (service, server.GetRequiredService<CallInterceptor>());

        // A service cannot opt out of its container's interceptors.
        ServiceProvider = new ServiceCollection()
            .AddSingleton(server.GetRequiredService<ILoggerFactory>())
            .AddSingleton<IServiceMethodProvider<DirectRoutes>>(this)
            .AddSingleton<IGrpcServiceActivator<DirectRoutes>>(this)
            .AddLogging().AddGrpc(configure).Services.BuildServiceProvider();
    }

    public IServiceProvider ServiceProvider { get; }

    public ICollection<EndpointDataSource> DataSources { get; } = [];

    /// <summary>Puts a service's unary methods in front of the pipeline that serves all other requests.</summary>
    public static RequestDelegate Before(
        RequestDelegate others, KeyValue.KeyValueBase service, IServiceProvider server,
        Action<GrpcServiceOptions> configure)
    {
        DirectRoutes routes = new(service, server, configure);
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

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<DirectRoutes> context) =>
        KeyValue.BindService(new UnaryBinder(context, _interceptor), _service);

    public GrpcActivatorHandle<DirectRoutes> Create(IServiceProvider serviceProvider) => new(this, false, null);

    public ValueTask ReleaseAsync(GrpcActivatorHandle<DirectRoutes> service) => ValueTask.CompletedTask;

    private sealed class UnaryBinder(ServiceMethodProviderContext<DirectRoutes> methods, CallInterceptor interceptor)
        : ServiceBinderBase
    {
        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
            methods.AddUnaryMethod(
                WithEncodedItems(method), [], (_, request, call) => interceptor.UnaryAsync(request, call, handler!));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
            methods.AddServerStreamingMethod(
                WithEncodedItems(method), [],
                (_, request, pages, call) => interceptor.ServerStreamingServerHandler(request, pages, call, handler!));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler)
        {
            // Pipelines take the ordinary route.
        }

        private static Method<TRequest, TResponse> WithEncodedItems<TRequest, TResponse>(
            Method<TRequest, TResponse> method)
        {
            if (method.ResponseMarshaller is not Marshaller<ScanResponse> generated)
            {
                return method;
            }

            object pages = new Marshaller<ScanResponse>(
                static (page, context) => ListSerializer.Write(page, page.Encoded, context),
                generated.ContextualDeserializer);
            return new(
                method.Type, method.ServiceName, method.Name, method.RequestMarshaller, (Marshaller<TResponse>)pages);
        }
    }
}
