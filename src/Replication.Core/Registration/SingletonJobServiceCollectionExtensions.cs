using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Patterns.Scheduling;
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
        where TJob : class, ISingletonJob => Add<TJob>(services, store, name, JobKind.Singleton, WorkOf<TJob>);

    /// <summary>Runs a job on one instance at a time until it has succeeded once, which the store records. An embedded
    /// node is not ready before that, except on a standby. A failed run is repeated from the start.</summary>
    /// <inheritdoc cref="AddSingletonJob"/>
    public static IServiceCollection AddSeedJob<[DynamicallyAccessedMembers(Constructors)] TJob>(
        this IServiceCollection services, string? store, string name)
        where TJob : class, ISingletonJob => Add<TJob>(services, store, name, JobKind.Seed, WorkOf<TJob>);

    /// <summary>Runs each occurrence of a cron expression once in the cluster, and again if it is interrupted. After an
    /// outage, only the last missed occurrence runs. A run that throws is retried until the next occurrence is due.
    /// The application's <see cref="TimeProvider"/> tells the time.</summary>
    /// <typeparam name="TJob">The job, which is resolved in a new scope for each run.</typeparam>
    /// <param name="services">The services.</param>
    /// <param name="store">The store that holds the job's lock and its next time, with or without partitions; null for
    /// the only one.</param>
    /// <param name="name">What identifies the job in its store. Services that use one name share one job.</param>
    /// <param name="cron">The minute, hour, day of the month, month and day of the week, such as <c>0 2 * * *</c>.
    /// </param>
    /// <param name="timeZone">The IANA name of its time zone, such as <c>Europe/Berlin</c>.</param>
    /// <returns>The services.</returns>
    /// <exception cref="ArgumentException">The name is empty or taken, the expression is invalid or matches no date, or
    /// this machine does not know the time zone.</exception>
    public static IServiceCollection AddScheduledJob<[DynamicallyAccessedMembers(Constructors)] TJob>(
        this IServiceCollection services, string? store, string name, string cron, string timeZone = "UTC")
        where TJob : class, IScheduledJob
    {
        CronSchedule schedule = new(cron, timeZone);
        return Add<TJob>(services, store, name, JobKind.Scheduled, provider => new ScheduleRunner(
            name, schedule, (at, held, token) => RunAsync<TJob>(provider, job => job.RunAsync(at, held, token)),
            provider.GetService<TimeProvider>() ?? TimeProvider.System, LoggerOf(provider)).RunAsync);
    }

    private static IServiceCollection Add<[DynamicallyAccessedMembers(Constructors)] TJob>(
        IServiceCollection services, string? store, string name, JobKind kind, Func<IServiceProvider, JobWork> workOf)
        where TJob : class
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
                HelperChecks.Writer(provider, locks, user, SingletonJobService.PrefixesOf(name, kind));

            // Nothing creates such a store, so the job could wait for ever.
            check.IsAwaited = locks.Registered is null;
            return check;
        });
        services.AddKeyedSingleton(name, (provider, _) => new SingletonJobService(
            provider, HelperSources.Store(services, provider, store, user), name, kind, workOf(provider),
            LoggerOf(provider)));
        services.AddSingleton(provider => provider.GetRequiredKeyedService<SingletonJobService>(name));
        return services.AddSingleton<IHostedService>(
            provider => provider.GetRequiredKeyedService<SingletonJobService>(name));
    }

    private static JobWork WorkOf<TJob>(IServiceProvider provider)
        where TJob : class, ISingletonJob =>
        (_, held, token) => RunAsync<TJob>(provider, job => job.RunAsync(held, token));

    private static ILogger LoggerOf(IServiceProvider provider) =>
        provider.GetService<ILoggerFactory>()?.CreateLogger("Replication.Jobs") ?? NullLogger.Instance;

    private static async Task RunAsync<TJob>(IServiceProvider provider, Func<TJob, Task> run)
        where TJob : class
    {
        AsyncServiceScope scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            await run(scope.ServiceProvider.GetRequiredService<TJob>()).ConfigureAwait(false);
        }
    }
}
