using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Hosting;

namespace Replication.Grpc;

/// <summary>Chooses gRPC as the transport of <c>AddReplication</c>.</summary>
public static class GrpcReplicationBuilder
{
    /// <summary>Connects the node to its peers over gRPC, and serves its stores to clients once it has
    /// started.</summary>
    /// <param name="builder">The builder that AddReplication returned.</param>
    /// <param name="configure">Sets the options, after any <c>Configure&lt;GrpcTransportOptions&gt;</c> calls. They are
    /// checked at start.</param>
    /// <returns>The builder.</returns>
    public static ReplicationBuilder UseGrpc(
        this ReplicationBuilder builder, Action<GrpcTransportOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.UseGrpcTransport((services, directory) =>
        {
            GrpcTransportOptions options =
                services.GetRequiredService<IOptionsFactory<GrpcTransportOptions>>().Create(Options.DefaultName);
            configure?.Invoke(options);
            return new(options, directory, services.GetService<ILoggerFactory>());
        });
    }

    internal static ReplicationBuilder UseGrpcTransport(
        this ReplicationBuilder builder, Func<IServiceProvider, DataDirectory, GrpcTransport> create)
    {
        builder.Services.Replace(ServiceDescriptor.Singleton(
            new TransportRegistration(create, (transport, host) => ((GrpcTransport)transport).Serve(host))));
        return builder;
    }
}
