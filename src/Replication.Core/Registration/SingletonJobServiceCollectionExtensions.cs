using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Stores;

namespace Replication;

/// <summary>Hosts work that runs on one instance, in a service that embeds a node or is only a client.</summary>
public static class SingletonJobServiceCollectionExtensions
{
    private const DynamicallyAccessedMemberTypes Constructors = DynamicallyAccessedMemberTypes.PublicConstructors;

    /// <summary>Runs a job on one instance at a time. If it throws, or its instance stops or loses the lock, it starts
    /// again. No failure stops the host.</summary>
    /// <typeparam name="TJob">The job, which is resolved in a new scope for each run.</typeparam>
    /// <param name="services">The services.</param>
    /// <param name="store">The store that holds the job's lock, with or without partitions; null for the only one.
    /// </param>
    /// <param name="name">What identifies the job in its store. Services that use one name share one job, and a seed
    /// with a new name runs again.</param>
    /// <returns>The services.</returns>
    /// <exception cref="ArgumentException">The name is empty, or another job has it.</exception>
    public static IServiceCollection AddSingletonJob<[DynamicallyAccessedMembers(Constructors)] TJob>(
        this IServiceCollection services, string? store, string name)
        where TJob : class, ISingletonJob => Add<TJob>(services, store, name, runsOnce: false);

    /// <summary>Runs a job on one instance at a time until it has succeeded once, which the store records. An embedded
    /// node is not ready before that, except on a standby. A failed run is repeated from the start.</summary>
    /// <inheritdoc cref="AddSingletonJob"/>
    public static IServiceCollection AddSeedJob<[DynamicallyAccessedMembers(Constructors)] TJob>(
        this IServiceCollection services, string? store, string name)
        where TJob : class, ISingletonJob => Add<TJob>(services, store, name, runsOnce: true);

    private static IServiceCollection Add<[DynamicallyAccessedMembers(Constructors)] TJob>(
        IServiceCollection services, string? store, string name, bool runsOnce)
        where TJob : class, ISingletonJob
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        if (services.Any(known => known.ServiceType == typeof(SingletonJobService) && Equals(known.ServiceKey, name)))
        {
            // The two would share one lock, and one of them would never run.
            throw new ArgumentException($"Job '{name}' was added twice. Give each job its own name.", nameof(name));
        }

        services.TryAddScoped<TJob>();
        string user = $"Job '{name}'";
        StartCheckService.Add(services, provider =>
        {
            HelperSource<PartitionedStore> locks = HelperSources.Store(services, provider, store, user);
            StartCheck check =
                HelperChecks.Writer(provider, locks, user, SingletonJobService.PrefixesOf(name, runsOnce));

            // Nothing creates such a store, so the job could wait for ever.
            check.IsAwaited = locks.Registered is null;
            return check;
        });
        services.AddKeyedSingleton(name, (provider, _) => new SingletonJobService(
            provider, HelperSources.Store(services, provider, store, user), name,
            (held, token) => RunAsync<TJob>(provider, held, token),
            provider.GetService<ILoggerFactory>()?.CreateLogger("Replication.Jobs") ?? NullLogger.Instance)
        {
            RunsOnce = runsOnce,
        });
        services.AddSingleton(provider => provider.GetRequiredKeyedService<SingletonJobService>(name));
        return services.AddSingleton<IHostedService>(
            provider => provider.GetRequiredKeyedService<SingletonJobService>(name));
    }

    private static async Task RunAsync<TJob>(IServiceProvider provider, LockHandle held, CancellationToken token)
        where TJob : class, ISingletonJob
    {
        AsyncServiceScope scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            await scope.ServiceProvider.GetRequiredService<TJob>().RunAsync(held, token).ConfigureAwait(false);
        }
    }
}
