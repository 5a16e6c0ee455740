using Replication.Backup;
using Replication.Hosting;
using Replication.Tests.Hosting;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Backup;

/// <summary>A node with a group of each kind, and a backup directory.</summary>
public abstract class BackupTestBase : IAsyncLifetime
{
    private readonly List<ReplicaHost> _hosts = [];

    protected string Folder { get; } = Directory.CreateTempSubdirectory("replication-backup-").FullName;

    protected DirectoryBackupStorage Location => new(Folder);

    protected ReplicaHost Source { get; set; } = null!;

    protected IKeyValueStore Store => Source.KeyValueStore("kv");

    public async ValueTask InitializeAsync() => Source = await StartNewAsync();

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(host => host.DisposeAsync().AsTask()));
        Directory.Delete(Folder, recursive: true);
    }

    protected static async Task<string[]> DumpAsync(IKeyValueStore store, ReadConsistency level = default) =>
        await store.EnumerateAsync("", level).Select(item => string.Join(
            ' ', TestCluster.Text(item.Key), TestCluster.Text(item.Value), item.CreateRevision, item.ModRevision,
            item.ChangeCount, item.LeaseId)).ToArrayAsync();

    protected static async Task FailsAsync(BackupError expected, string text, Task call)
    {
        BackupException error = await Assert.ThrowsAsync<BackupException>(() => call);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        Assert.Equal(expected, error.Error);
    }

    protected Task<ReplicaHost> StartNewAsync(
        Action<KeyValueStoreOptions>? configure = null, IKeyValueEngineFactory? engines = null)
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, TestCluster.ClusterId, new(1), [TestCluster.Member(1)], Guid.NewGuid());
        return StartAsync(disk, configure, engines: engines);
    }

    protected Task<BackupInfo> BackUpAsync(bool incremental = false) =>
        Source.BackupAsync(Location, new() { Incremental = incremental });

    protected Task<IReadOnlyList<RestoredGroup>> RestoreToAsync(IFileSystem disk, RestoreOptions? options = null) =>
        BackupArchive.RestoreAsync(Location, disk, TestCluster.ClusterId, TestCluster.Member(1), options);

    protected async Task<ReplicaHost> RestoreAsync(RestoreOptions? options = null)
    {
        InMemoryFileSystem disk = new();
        await RestoreToAsync(disk, options);
        return await StartAsync(disk, keys: options?.KeyWrapper);
    }

    /// <summary>Takes a full and an incremental backup of every kind of data.</summary>
    protected async Task WriteTwoBackupsAsync()
    {
        foreach (string round in (string[])["a", "b"])
        {
            await Store.PutAsync(round, "leased", leaseId: (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id);
            await Store.PutAsync("k", round);
            await Source.ReplicatedLog("log").AppendAsync(TestCluster.Bytes(round));
            await Source.StateMachine<CountingMachine>("machine").ProposeAsync(TestCluster.Bytes(round));
            await BackUpAsync(incremental: true);
        }
    }

    protected async Task<ReplicaHost> StartAsync(
        IFileSystem disk, Action<KeyValueStoreOptions>? configure = null, IKeyWrapper? keys = null,
        TimeProvider? time = null, IKeyValueEngineFactory? engines = null)
    {
        _hosts.Add(await new TestCluster
        {
            Time = time ?? TimeProvider.System,
            Engines = engines ?? ReplicaHostDefinition.DefaultEngines,
            Configure = options =>
            {
                SingleNode.Configure(options);
                (options.ReadTimeout, options.WriteTimeout, options.KeyWrapper) = (Patience, Patience, keys);
                configure?.Invoke(options.StoreDefaults);
            },
            Define = node =>
            {
                TestCluster.DefineNothing(node);
                node.KeyValueStores.Add("kv");
                node.ReplicatedLogs.Add("log");
                node.StateMachines["machine"] = new CountingMachine();
                node.StateMachineTypes["counter"] = _ => new CountingMachine();
            },
        }.StartNodeAsync(1, disk));
        return _hosts[^1];
    }
}
