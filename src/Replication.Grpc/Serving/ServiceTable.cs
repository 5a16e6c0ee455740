using System.Diagnostics.CodeAnalysis;
using Grpc.AspNetCore.Server;
using Grpc.Reflection;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;
using ServiceDescriptor = Google.Protobuf.Reflection.ServiceDescriptor;
using StatusCode = Grpc.Core.StatusCode;

namespace Replication.Grpc.Serving;

/// <summary>The gRPC services of a server, besides server reflection. Filled before the server is created.</summary>
internal sealed class ServiceTable
{
    // What grpc-dotnet finds by reflection.
    private const DynamicallyAccessedMemberTypes BoundMembers = DynamicallyAccessedMemberTypes.PublicConstructors
        | DynamicallyAccessedMemberTypes.PublicMethods | DynamicallyAccessedMemberTypes.NonPublicMethods;

    private readonly List<(object Instance, Action<IEndpointRouteBuilder> Map)> _services = [];

    /// <summary>Gets why the server lacks the other services of a node; null if it has them all.</summary>
    public string? LackReason { get; init; }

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
        container.AddSingleton(server => new ReflectionServiceImpl(Describe(server)));
        container.AddSingleton(server => new ReflectionV1ServiceImpl(Describe(server)));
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
            routes.MapPost("/etcdserverpb.{service}/{method}", RefuseEtcdCall);
            if (LackReason is not null)
            {
                routes.MapPost("/replication.v1.{service}/{method}", RefuseLackingCall);
            }
        });
        RequestDelegate routed = pipeline.Build();
        object[] direct =
        [
            .. _services.Select(each => each.Instance)
                .Where(each => each is KeyValue.KeyValueBase or Api.V1.Log.LogBase),
        ];
        routed = direct is [] ? routed : DirectRoutes.Before(routed, direct, container, Configure);
        return new(routed, container, new(KnownServices()));
    }

    private Task RefuseLackingCall(HttpContext http)
    {
        http.Response.ContentType = "application/grpc";
        http.Response.Headers.GrpcStatus = $"{(int)StatusCode.Unimplemented}";
        http.Response.Headers.GrpcMessage = LackReason;
        foreach (var trailer in ErrorDetails.ToUnimplemented(LackReason!).Trailers)
        {
            http.Response.Headers[trailer.Key] = Convert.ToBase64String(trailer.ValueBytes);
        }

        return Task.CompletedTask;
    }

    private static Task RefuseEtcdCall(HttpContext http)
    {
        http.Response.ContentType = "application/grpc";
        http.Response.Headers.GrpcStatus = $"{(int)StatusCode.Unimplemented}";
        http.Response.Headers.GrpcMessage = "This port does not serve etcd clients. Use the node's --etcd address.";
        return Task.CompletedTask;
    }

    private static void Configure(GrpcServiceOptions options)
    {
        options.MaxReceiveMessageSize = BoundedGzip.MaxMessageBytes;
        options.CompressionProviders = [new BoundedGzip()];
    }

    private static IEnumerable<ServiceDescriptor> Describe(IServiceProvider server) =>
        server.GetRequiredService<EndpointDataSource>().Endpoints
            .Select(endpoint => endpoint.Metadata.GetMetadata<GrpcMethodMetadata>()?.Method.ServiceName)
            .OfType<string>().Distinct().Select(name => KnownServices().Single(service => service.FullName == name));

    private static IEnumerable<ServiceDescriptor> KnownServices()
    {
        // A large write does not wait for the other descriptors to load.
        yield return Api.V1.KeyValue.Descriptor;
        yield return Api.V1.Log.Descriptor;
        yield return Api.V1.GeoLinks.Descriptor;
        ServiceDescriptor[] others =
        [
            Api.V1.Backups.Descriptor, Api.V1.Bootstrap.Descriptor, Api.V1.Catalog.Descriptor,
            Api.V1.ClusterRecovery.Descriptor, Api.V1.Enrollment.Descriptor,
            Api.V1.Gateway.Descriptor, Api.V1.History.Descriptor, Api.V1.Imports.Descriptor, Api.V1.Indexes.Descriptor,
            Api.V1.Leases.Descriptor, Api.V1.LinkAdmin.Descriptor, Api.V1.StandbyAdmin.Descriptor,
            Api.V1.Membership.Descriptor, Api.V1.NodeDiagnostics.Descriptor, Api.V1.StateMachine.Descriptor,
            Api.V1.ClusterNodes.Descriptor, Api.V1.Routing.Descriptor, Api.V1.StampedWrites.Descriptor,
            global::Grpc.Health.V1.Health.Descriptor,
            global::Grpc.Reflection.V1Alpha.ServerReflection.Descriptor,
            global::Grpc.Reflection.V1.ServerReflection.Descriptor,
        ];
        foreach (ServiceDescriptor service in others)
        {
            yield return service;
        }
    }
}
