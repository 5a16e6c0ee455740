using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Replication;

/// <summary>Prepares an application for tests, such as those with <c>WebApplicationFactory</c>.</summary>
public static class ReplicationTestExtensions
{
    /// <summary>Makes <c>AddReplicationNode</c> run a single, empty node in memory, which opens no port. Call it
    /// before or after that method. All data is lost when the application stops.</summary>
    /// <remarks>The configured stores and limits apply. The cluster, the directory, its keys and the transport,
    /// including TLS and the access policy, are ignored.</remarks>
    /// <param name="services">The services.</param>
    /// <param name="timeProvider">Replaces the application's <see cref="TimeProvider"/>, which the node follows. Once a
    /// fake clock has reached a key's expiry, no write or linearizable read sees the key. Timeouts stay in real
    /// time.</param>
    /// <returns>The services.</returns>
    public static IServiceCollection UseIsolatedReplicationNode(
        this IServiceCollection services, TimeProvider? timeProvider = null) => services
        .UseInMemoryReplicationNode(timeProvider).Configure<ReplicationNodeOptions>(options => options.IsClosed = true);

    /// <summary>Does the same as <see cref="UseIsolatedReplicationNode"/>, but also listens on a free loopback port,
    /// for tests that connect a client.</summary>
    /// <remarks><b>The port has no TLS or authentication</b>, so any process on the machine can read and change the
    /// data.</remarks>
    /// <inheritdoc cref="UseIsolatedReplicationNode" path="/param|/returns"/>
    public static IServiceCollection UseInMemoryReplicationNode(
        this IServiceCollection services, TimeProvider? timeProvider = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (timeProvider is not null)
        {
            services.RemoveAll<TimeProvider>().AddSingleton(timeProvider);
        }

        services.AddOptions<ReplicationNodeOptions>().Configure<TimeProvider>((options, time) =>
        {
            options.IsInMemory = true;
            options.Host.TestClock = time == TimeProvider.System ? null : new(time);
        });
        return services;
    }
}
