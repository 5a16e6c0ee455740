using Grpc.AspNetCore.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Serving;

/// <summary>The gRPC services of a server, besides server reflection. Filled before the server is created.</summary>
internal sealed class ServiceTable
{
    private readonly List<(object Instance, Action<IEndpointRouteBuilder> Map)> _services = [];

    /// <summary>Adds an implementation of a generated base class. This one instance serves all calls.</summary>
    public ServiceTable Add<TService>(TService service)
        where TService : class
    {
        _services.Add((service, routes => routes.MapGrpcService<TService>()));
        return this;
    }

    public void Register(IServiceCollection container, CallInterceptor interceptor)
    {
        _services.ForEach(service => container.AddSingleton(service.Instance.GetType(), service.Instance));
        container.AddSingleton(interceptor).AddGrpcReflection().AddGrpc(options =>
        {
            Configure(options);
            options.Interceptors.Add<CallInterceptor>();
        });
    }

    /// <summary>Builds the application from a container that <see cref="Register"/> has filled.</summary>
    public GrpcApplication Build(IServiceProvider container)
    {
        IApplicationBuilder pipeline = new ApplicationBuilder(container).UseRouting().UseEndpoints(routes =>
        {
            _services.ForEach(service => service.Map(routes));
            routes.MapGrpcReflectionService();
        });
        RequestDelegate routed = pipeline.Build();
        var store = _services.Select(each => each.Instance).OfType<KeyValue.KeyValueBase>().FirstOrDefault();
        return new(store is null ? routed : DirectRoutes.Before(routed, store, container, Configure), container);
    }

    private static void Configure(GrpcServiceOptions options)
    {
        options.MaxReceiveMessageSize = BoundedGzip.MaxMessageBytes;
        options.CompressionProviders = [new BoundedGzip()];
    }
}
