using System.IO.Hashing;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Salvage;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;
using Replication.Storage.Migration;
using Replication.Storage.Tables;
using Replication.Tests.Encrypting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Salvage;

/// <summary>A single node with small tables, whose directory can be damaged and salvaged.</summary>
internal sealed class SalvageNode : IAsyncDisposable
{
    public const string Audit = "audit";

    private readonly TestCluster _cluster;
    private readonly IKeyWrapper? _keys;

    public SalvageNode(IKeyWrapper? keys = null)
    {
        _keys = keys;
        _cluster = new()
        {
            Configure = options => (options.KeyWrapper, options.ReadTimeout) = (keys, Patience),
            Engines = new LsmEngineFactory(TableSizes.Tiny with { TableBytes = 4096, TopRuns = 4 }),
        };
        DataDirectory.Initialize(Disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());
    }

    public InMemoryFileSystem Disk { get; set; } = new();

    public ReplicaHost Host => _cluster.Hosts.Single();

    public KeyValueStore Orders => Host.KeyValueStore(Store);

    public static string FolderOf(string group) => DirectoryLayout.StateOf(GroupId.FromName(group));

    public Task StartAsync() => _cluster.StartNodeAsync(1, Disk);

    public Task StopAsync() => _cluster.StopNodeAsync(Host);

    /// <summary>Stops the node without the checkpoints of an orderly stop.</summary>
    public async Task CrashAsync()
    {
        InMemoryFileSystem image = Disk.CrashClone();
        await StopAsync();
        Disk = image;
    }

    public async Task CheckpointAsync(string group)
    {
        var applied = Host.Status(group).Raft.LastLogId.Index;
        await UntilAsync(() =>
        {
            ((HostedGroupClient)Host.FindGroup(group)!.Client).RequestCheckpoint();
            return Host.Status(group).CheckpointId.Index >= applied;
        });
    }

    public Manifest ManifestOf(string group)
    {
        using StoredTables tables = new(Disk, FolderOf(group));
        return tables.ReadManifest()!;
    }

    /// <summary>Salvages the stopped node, checks both directories, and continues with the new one.</summary>
    public async Task<SalvageReport> SalvageAsync()
    {
        string[] before = HashFiles();
        InMemoryFileSystem target = new();
        DirectorySalvage salvage =
            new(Disk, target) { Keys = _keys, GroupNames = [Store, Audit], Node = (ClusterId, Member(1)) };
        SalvageReport report = await salvage.RunAsync(default);
        Assert.Equal(before, HashFiles());
        Disk = target.CrashClone();
        Assert.Empty(DataDirectoryInspection.Read(await EncryptedDirectory.UnlockAsync(Disk, _keys)).Findings);
        return report;
    }

    public async Task<Dictionary<string, string>> ReadKeysAsync() => await Orders.EnumerateAsync()
        .ToDictionaryAsync(item => Text(item.Key), item => Text(item.Value));

    public void Flip(string path, long offset, int bits = 1)
    {
        using IFile file = Disk.Open(path, FileOpenMode.Existing);
        byte[] one = new byte[1];
        Assert.Equal(1, file.Read(offset, one));
        file.Write(offset, [(byte)(one[0] ^ bits)]);
    }

    /// <summary>Damages a text in every file of a folder that has it.</summary>
    public void Rot(string folder, string text)
    {
        var places = Marker.Paths(Disk, folder)
            .Select(path => (Path: path, At: Marker.TryRead(Disk, path).AsSpan().IndexOf(Bytes(text).Span)))
            .Where(place => place.At >= 0).ToList();
        Assert.NotEmpty(places);
        places.ForEach(place => Flip(place.Path, place.At));
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    private string[] HashFiles() =>
    [
        .. Marker.Paths(Disk).Where(path => path != DirectoryLayout.Lock)
            .Select(path => $"{path} {XxHash3.HashToUInt64(Marker.TryRead(Disk, path))}"),
    ];
}
