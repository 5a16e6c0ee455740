using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Patterns.Collections;
using Replication.Stores;

namespace Replication;

/// <summary>Adds inboxes, which make the effects of hosted consumers happen once.</summary>
public static class InboxServiceCollectionExtensions
{
    /// <summary>Adds an <see cref="Inbox"/>, keyed by its consumer's name. The only one needs no key.</summary>
    /// <param name="services">The services.</param>
    /// <param name="store">The added store of the effects, with or without partitions.</param>
    /// <param name="consumer">The name of a consumer that <c>AddLogConsumer</c> adds.</param>
    /// <param name="retention">How long at least an event is remembered: 1 s to 300 days, and 7 days by default.
    /// </param>
    /// <returns>The services.</returns>
    public static IServiceCollection AddInbox(
        this IServiceCollection services, string store, string consumer, TimeSpan? retention = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(store);
        LogArguments.CheckName(consumer);
        InboxLeases.Check(retention);
        string user = $"The inbox of consumer '{consumer}'";
        services.AddNamed(consumer, provider => new Inbox(store, StoreOf(provider).OpenAsync, consumer, retention));
        StartCheckService.Add(services, provider =>
            HelperChecks.Writer(provider, StoreOf(provider), user, $"{LibraryKeys.Handled}/{consumer}/"));
        return services.AddSingleton<IHostedService>(
            provider => new ConsumerCheck(provider.GetRequiredKeyedService<Inbox>(consumer)));

        HelperSource<PartitionedStore> StoreOf(IServiceProvider provider) =>
            HelperSources.Store(services, provider, store, user);
    }

    // With a misspelled name, everything would work until a failover loses effects.
    private sealed class ConsumerCheck(Inbox inbox) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => inbox.HasConsumer
            ? Task.CompletedTask
            : throw new InvalidOperationException(
                $"AddInbox names consumer '{inbox.Consumer}', which is not registered. Pass that name to "
                + "AddLogConsumer.");

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
