using Microsoft.Extensions.DependencyInjection;

namespace Replication.Stores;

/// <summary>Finds the store or log of a helper among the services, whether or not it has partitions.</summary>
internal static class HelperSources
{
    public static HelperSource<PartitionedStore> Of(PartitionedStore store) => new(store.Name, store);

    /// <param name="services">The registrations.</param>
    /// <param name="provider">The services.</param>
    /// <param name="name">The store; null for the only one.</param>
    /// <param name="user">Who needs it, as the subject of a sentence.</param>
    /// <exception cref="InvalidOperationException">There is no such store, or there are several.</exception>
    public static HelperSource<PartitionedStore> Store(
        IServiceCollection services, IServiceProvider provider, string? name, string user)
    {
        name ??= ChooseName<IKeyValueStore, PartitionedStore>(services, user, "store");
        return FindStore(provider, name, user) ?? throw Missing(user, "store", "KeyValueStore", "Store", name);
    }

    /// <summary>Finds a store; null if it is not registered, or not the only one.</summary>
    public static HelperSource<PartitionedStore>? TryStore(
        IServiceCollection services, IServiceProvider provider, string? name)
    {
        try
        {
            return Store(services, provider, name, "");
        }
        catch (InvalidOperationException)
        {
            return null;
        }
    }

    /// <inheritdoc cref="Store"/>
    public static HelperSource<PartitionedLog> Log(
        IServiceCollection services, IServiceProvider provider, string? name, string user)
    {
        name ??= ChooseName<IReplicatedLog, PartitionedLog>(services, user, "log");
        if (name is not null && provider.GetKeyedService<PartitionedLog>(name) is { } declared)
        {
            return new(declared.Name, declared) { Turns = WorkTurns.Of<IReplicatedLog>(provider, name) };
        }

        IReplicatedLog log = provider.GetKeyedService<IReplicatedLog>(name)
            ?? throw Missing(user, "log", "ReplicatedLog", "Log", name);
        return new(log.Name, PartitionedLog.Of(log), LogOpenerOf(provider, log.Name))
        {
            Turns = WorkTurns.Of<IReplicatedLog>(provider, log.Name),
        };
    }

    /// <summary>Gets what opens a partitioned store in the application's only cluster; null if it has no such.
    /// </summary>
    public static Func<CancellationToken, Task<PartitionedStore>>? StoreOpenerOf(IServiceProvider provider, string name)
    {
        return provider.GetServices<PartitionedStoreOpener>().ToArray() is [var open] ? OpenAsync : null;

        async Task<PartitionedStore> OpenAsync(CancellationToken token) =>
            NamedServices.Decorate(provider, await open(name, token).ConfigureAwait(false));
    }

    /// <inheritdoc cref="StoreOpenerOf"/>
    public static Func<CancellationToken, Task<PartitionedLog>>? LogOpenerOf(IServiceProvider provider, string name) =>
        provider.GetServices<PartitionedLogOpener>().ToArray() is [var open] ? token => open(name, token) : null;

    private static HelperSource<PartitionedStore>? FindStore(IServiceProvider provider, string? name, string user)
    {
        if (name is not null && provider.GetKeyedService<PartitionedStore>(name) is { } declared)
        {
            return new(declared.Name, declared) { Turns = WorkTurns.Of<IKeyValueStore>(provider, name) };
        }

        if (provider.GetServices<UndeclaredPartitions>().Any(each => each.Store == name))
        {
            return new(name!, null, StoreOpenerOf(provider, name!) ?? throw new InvalidOperationException(
                $"{user} cannot tell which cluster has store '{name}'. Register either a node or a client, or call "
                + $"AddPartitionedStore(\"{name}\", PARTITIONS) on the builder of one of them."))
            {
                Turns = WorkTurns.OfPartitions(provider),
            };
        }

        return provider.GetKeyedService<IKeyValueStore>(name) is not { } store ? null
            : new(store.Name, PartitionedStore.Of(store), StoreOpenerOf(provider, store.Name))
            {
                Turns = WorkTurns.Of<IKeyValueStore>(provider, store.Name),
            };
    }

    // Null stands for the ordinary service without a key.
    private static string? ChooseName<TOrdinary, TPartitioned>(IServiceCollection services, string user, string kind)
        where TOrdinary : class
    {
        string[] partitioned = NamedServices.KeysOf<TPartitioned>(services);
        return NamedServices.HasOwnDefault<TOrdinary>(services) ? null
            : (string[])[.. NamedServices.KeysOf<TOrdinary>(services), .. partitioned] is [var first, _, ..] names
                ? throw new InvalidOperationException(
                    $"{user} needs a {kind}, and several are registered: {string.Join(", ", names)}. Pass the one that "
                    + $"it has used so far, such as {kind}: \"{first}\".")
            : partitioned.FirstOrDefault();
    }

    private static InvalidOperationException Missing(
        string user, string kind, string ordinary, string partitioned, string? name) => new(
        $"{user} needs a {kind} that is not registered. On the builder of the node or client, call "
        + $"Add{ordinary}(\"{name ?? "NAME"}\"), or AddPartitioned{partitioned}(\"{name ?? "NAME"}\", PARTITIONS) "
        + "if it has partitions.");
}

/// <summary>Says that a store has partitions, but not how many.</summary>
internal sealed record UndeclaredPartitions(string Store);
