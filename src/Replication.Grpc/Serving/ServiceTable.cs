using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Grpc.Reflection;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;
using ServiceDescriptor = Google.Protobuf.Reflection.ServiceDescriptor;

namespace Replication.Grpc.Serving;

/// <summary>The gRPC services of a server, besides server reflection. Filled before the server is created.</summary>
internal sealed class ServiceTable
{
    // What grpc-dotnet finds by reflection.
    private const DynamicallyAccessedMemberTypes BoundMembers = DynamicallyAccessedMemberTypes.PublicConstructors
        | DynamicallyAccessedMemberTypes.PublicMethods | DynamicallyAccessedMemberTypes.NonPublicMethods;

    private readonly List<(object Instance, Action<IEndpointRouteBuilder> Map)> _services = [];

    /// <summary>Adds an implementation of a generated base class. This one instance serves all calls.</summary>
    public ServiceTable Add<[DynamicallyAccessedMembers(BoundMembers)] TService>(TService service)
        where TService : class
    {
        _services.Add((service, routes => routes.MapGrpcService<TService>()));
        return this;
    }

    public void Register(IServiceCollection container, CallInterceptor interceptor)
    {
        _services.ForEach(service => container.AddSingleton(service.Instance.GetType(), service.Instance));

        // AddGrpcReflection does the same, but gives every trimmed application a warning.
        container.AddSingleton(_ => new ReflectionServiceImpl(Describe()));
        container.AddSingleton(_ => new ReflectionV1ServiceImpl(Describe()));
        container.AddSingleton(interceptor).AddGrpc(options =>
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
            routes.MapGrpcService<ReflectionServiceImpl>();
            routes.MapGrpcService<ReflectionV1ServiceImpl>();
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

    // Trimming keeps the methods of a generated service class, which include this getter.
    private static ServiceDescriptor? DescriptorOf(object service) =>
        service.GetType().GetCustomAttribute<BindServiceMethodAttribute>()?.BindType
            .GetMethod("get_Descriptor")?.Invoke(null, null) as ServiceDescriptor;

    private ServiceDescriptor[] Describe() =>
    [
        .. _services.Select(service => DescriptorOf(service.Instance)).OfType<ServiceDescriptor>(),
        global::Grpc.Reflection.V1Alpha.ServerReflection.Descriptor,
        global::Grpc.Reflection.V1.ServerReflection.Descriptor,
    ];
}
