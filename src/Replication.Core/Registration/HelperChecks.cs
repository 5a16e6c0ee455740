using Microsoft.Extensions.DependencyInjection;
using Replication.Errors;
using Replication.Hosting;

namespace Replication.Stores;

/// <summary>The reasons for which a registration can never work on its store or log.</summary>
internal static class HelperChecks
{
    /// <summary>Checks that a helper can write with conditions or leases under some prefixes.</summary>
    public static StartCheck Writer(
        IServiceProvider provider, HelperSource<PartitionedStore> store, string user, params string[] prefixes) => new(
        store.Name, store.Turns, async token =>
            await RefuseGatewayAsync(provider, store.Name, store.Turns, user, token).ConfigureAwait(false)
            ?? await RefuseStoreAsync(provider, store, user, prefixes, token).ConfigureAwait(false));

    /// <summary>Checks that no active-active link merges a prefix.</summary>
    public static StartCheck Unmerged(HelperSource<PartitionedStore> store, string user, string prefix) => new(
        store.Name, store.Turns,
        token => store.CallAsync(whole => RefuseMergedAsync(whole, user, [prefix], token), token));

    /// <summary>Checks that the log of an outbox has no partitions, unless it was registered with them.</summary>
    /// <remarks>A write must know its event's partition, so the relay cannot find them later.</remarks>
    public static StartCheck OutboxLog(HelperSource<PartitionedLog> log) => new(log.Name, log.Turns, async token =>
    {
        try
        {
            if (log.Registered is { IsOrdinary: true } ordinary)
            {
                await ordinary.GetInfoAsync(ReadConsistency.Eventual, token).ConfigureAwait(false);
            }

            return null;
        }
        catch (PartitionedNameException error)
        {
            return $"Log '{log.Name}' of an outbox has {error.Partitions} partitions. Register it only with "
                + $"AddPartitionedLog(\"{log.Name}\", {error.Partitions}).";
        }
    });

    public static StartCheck Consumer(IServiceProvider provider, HelperSource<PartitionedLog> log, string user) =>
        new(log.Name, log.Turns, token => RefuseGatewayAsync(provider, log.Name, log.Turns, user, token));

    /// <summary>Checks that the store of a collection or queue has no partitions, unless it was added so.</summary>
    /// <remarks>A client routes the calls on single items by itself, so it is not refused.</remarks>
    public static StartCheck Unpartitioned(IServiceProvider provider, string store, string prefix, string user)
    {
        IWorkTurns turns = WorkTurns.Of<IKeyValueStore>(provider, store);
        return new(store, turns, async token =>
        {
            try
            {
                if (turns != WorkTurns.Always && !provider.GetServices<UndeclaredPartitions>().Contains(new(store))
                    && provider.GetKeyedService<IKeyValueStore>(store) is { } ordinary)
                {
                    await ordinary.GetBytesAsync(prefix, ReadConsistency.Eventual, token).ConfigureAwait(false);
                }

                return null;
            }
            catch (PartitionedNameException error)
            {
                return $"{user} is in store '{store}', which has {error.Partitions} partitions. "
                    + $"Register the store only with AddPartitionedStore(\"{store}\", {error.Partitions}).";
            }
        });
    }

    public static string? RefuseLayout(StoreInfo? found, GroupKind kind, int partitions)
    {
        if (found is null || (found.Kind == kind && found.Partitions == partitions))
        {
            return null;
        }

        (string actual, string method) = (found.Kind == GroupKind.ReplicatedLog, found.Partitions) switch
        {
            (true, null) => ("a log without partitions", $"AddReplicatedLog(\"{found.Name}\")"),
            (false, null) => ("a store without partitions", $"AddKeyValueStore(\"{found.Name}\")"),
            (true, int count) => ($"a log with {count} partitions", $"AddPartitionedLog(\"{found.Name}\", {count})"),
            (false, int count) =>
                ($"a store with {count} partitions", $"AddPartitionedStore(\"{found.Name}\", {count})"),
        };
        return $"'{found.Name}' is declared as a {(kind == GroupKind.ReplicatedLog ? "log" : "store")} with "
            + $"{partitions} partitions, but is {actual}, which cannot change. Call {method}, or choose another name.";
    }

    public static async Task<string?> RefuseGatewayAsync(
        IServiceProvider provider, string name, IWorkTurns turns, string user, CancellationToken token) =>
        turns == WorkTurns.Always
        && (provider.GetKeyedService<GatewayProbe>(name) ?? provider.GetService<GatewayProbe>()) is { } isGateway
        && await isGateway(name, token).ConfigureAwait(false)
            ? $"{user} cannot work through a gateway, which serves only gets and scans. Set Endpoints to the nodes of "
                + "a cluster."
            : null;

    private static async Task<string?> RefuseStoreAsync(
        IServiceProvider provider, HelperSource<PartitionedStore> store, string user, string[] prefixes,
        CancellationToken token)
    {
        try
        {
            return await store.CallAsync(whole => RefuseMergedAsync(whole, user, prefixes, token), token)
                .ConfigureAwait(false);
        }
        catch (GroupNotFoundException) when (provider.GetServices<StoreLister>().ToArray() is [var list])
        {
            // A store that is missing may still be created, unless a log has its name.
            if ((await list(token).ConfigureAwait(false))
                .Any(each => each.Name == store.Name && each.Kind == GroupKind.ReplicatedLog))
            {
                return $"{user} needs a store, but '{store.Name}' is a log. Give it the name of a store.";
            }

            throw;
        }
    }

    // A partitioned store has no active-active link.
    private static async Task<string?> RefuseMergedAsync(
        PartitionedStore store, string user, string[] prefixes, CancellationToken token)
    {
        foreach (string prefix in store.IsOrdinary ? prefixes : [])
        {
            try
            {
                await store.GetBytesAsync($"{prefix}0", ReadConsistency.Linearizable, token).ConfigureAwait(false);
            }
            catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
            {
                return $"{user} needs conditions or leases under '{prefix}' in store '{store.Name}', where an "
                    + "active-active link merges keys. Give it a store in which no link merges them.";
            }
        }

        return null;
    }
}
