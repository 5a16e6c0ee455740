using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Tables;
using Replication.Tests.Catalog;

namespace Replication.Tests.Purging;

/// <summary>A cluster, data that is deleted in every way, and a search of all disks for it.</summary>
public abstract class PurgeTestBase : IAsyncLifetime
{
    protected const string Store = TestCluster.Store;

    protected static readonly IndexDefinition ByMail = new("user/", "mail", [new("mail", IndexMemberType.String)]);

    private protected TestCluster Cluster { get; private set; } = null!;

    protected ReplicaHost Host => Cluster[Cluster.Running.Min()];

    /// <summary>Gets the markers that a purge must erase.</summary>
    protected List<string> Secrets { get; } = [];

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public virtual ValueTask DisposeAsync() => Cluster.DisposeAsync();

    protected static Task PutAsync(IKeyValueStore store, string key, string value) =>
        CatalogCluster.RetryAsync(() => store.PutAsync(key, value));

    protected static Task DeleteAsync(IKeyValueStore store, string key) =>
        CatalogCluster.RetryAsync(() => store.DeleteAsync(key));

    protected string NewSecret()
    {
        Secrets.Add(Markers.New());
        return Secrets[^1];
    }

    /// <summary>Starts nodes, by default with tiny tables and frequent checkpoints.</summary>
    protected async Task StartAsync(
        int nodes, bool isTiny = true, Func<int, IFileSystem>? newDisk = null, bool holdsUpgrade = false)
    {
        Cluster = new(TestCluster.InMemory(nodes))
        {
            Engines = new LsmEngineFactory(isTiny ? TableSizes.Tiny : null),
            NewDisk = newDisk ?? (_ => new InMemoryFileSystem()),
            Configure = options =>
            {
                CatalogCluster.Configure(options);
                (options.ReadTimeout, options.WriteTimeout, options.HoldUpgrade) = (Patience, Patience, holdsUpgrade);
                options.CheckpointLogBytes = isTiny ? 64 << 10 : options.CheckpointLogBytes;
            },
        };
        await Cluster.StartAllAsync();
        await (holdsUpgrade ? Cluster.LeaderAsync() : NewestLevel.WaitAsync(Cluster.Hosts));
    }

    /// <summary>Writes secrets as keys, small and large values and indexed members, and then removes them.</summary>
    protected async Task WriteAndRemoveAsync(IKeyValueStore store, string prefix = "")
    {
        string key = NewSecret();
        await PutAsync(store, $"{prefix}~{key}", "the last key of its table");
        await PutAsync(store, $"{prefix}small", NewSecret());
        await PutAsync(store, $"{prefix}large", Markers.Padded(NewSecret(), 300_000));
        await PutAsync(store, $"{prefix}medium", Markers.Padded(NewSecret(), 5000));
        await PutAsync(store, $"{prefix}kept", Markers.Padded("kept", 100_000));
        await PutAsync(store, $"user/{prefix}1", $$"""{"mail":"{{NewSecret()}}"}""");
        await PutAsync(store, $"{prefix}filler", Markers.Padded("filler", 100_000));
        await DeleteAsync(store, $"{prefix}~{key}");
        await DeleteAsync(store, $"{prefix}large");
        await PutAsync(store, $"{prefix}medium", "new");
        await PutAsync(store, $"user/{prefix}1", """{"mail":"new"}""");

        // The newest revision has the value that it replaced.
        await PutAsync(store, $"{prefix}small", "new");
    }

    protected Task<PurgeResult> PurgeAsync(params string[] names) =>
        PurgeAsync(new PurgeOptions { StallTimeout = Patience }, names);

    protected Task<PurgeResult> PurgeAsync(PurgeOptions options, params string[] names) =>
        CatalogCluster.RetryAsync(() => Host.PurgeAsync(names, options));

    protected string[] FindSecrets() => Markers.Find(Cluster, [.. Secrets]);

    /// <summary>Waits for the nodes' own work. A search reads whole segments of the log, so it runs seldom.</summary>
    protected Task UntilErasedAsync() => UntilAsync(
        async () =>
        {
            await Task.Delay(TimeSpan.FromSeconds(2));
            return FindSecrets() is [];
        },
        () => string.Join('\n', FindSecrets()));

    /// <summary>Checks that the search finds every secret before a purge, and none after it.</summary>
    protected async Task AssertPurgesAsync(params string[] names)
    {
        Assert.Equal(Secrets.Count, FindSecrets().DistinctBy(found => found.Split('#')[1]).Count());
        Assert.Empty((await PurgeAsync(names)).Remaining);
        Assert.Empty(FindSecrets());
    }
}
