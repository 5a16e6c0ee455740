using System.IO.Hashing;
using Replication.Encryption;
using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Encrypting;

public sealed class EncryptedHostTests
{
    private readonly InMemoryFileSystem _disk = new();
    private readonly TestKeys _keys = new();

    public EncryptedHostTests() => DataDirectory.Initialize(_disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());

    [Fact]
    public async Task A_missing_or_wrong_key_is_named_and_changes_nothing()
    {
        await WriteAsync(_keys);
        string[] before = HashFiles();
        foreach (IKeyWrapper? wrong in new IKeyWrapper?[] { null, new TestKeys(), new Forgetful() })
        {
            Exception error = await Assert.ThrowsAsync<EncryptionKeyException>(() => StartAsync(wrong));
            Assert.Matches($"master key {_keys.CurrentKeyId}", error.Message);
        }

        Assert.Throws<EncryptionKeyException>(() => DataDirectoryInspection.Repair(_disk));
        Assert.Throws<EncryptionKeyException>(() => QuorumRecovery.Execute(_disk, ClusterId, "test"));
        _disk.Rename(KeyRing.FileName, "moved");
        await Assert.ThrowsAsync<DataDirectoryException>(() => StartAsync(_keys));
        _disk.Rename("moved", KeyRing.FileName);
        Assert.Empty(DataDirectoryInspection.Read(await EncryptedDirectory.UnlockAsync(_disk, _keys)).Findings);
        Assert.Equal(before, HashFiles());
    }

    [Fact]
    public async Task Custom_storage_and_a_broken_key_service_leave_a_plain_directory_unchanged()
    {
        await WriteAsync(null);
        string[] before = HashFiles();

        await Assert.ThrowsAsync<ArgumentException>(() => StartAsync(_keys, engines: new Custom()));
        await Assert.ThrowsAsync<ArgumentException>(() => StartAsync(_keys, records: new Custom()));
        await Assert.ThrowsAsync<EncryptionKeyException>(() => StartAsync(new Forgetful()));
        await Assert.ThrowsAsync<EncryptionKeyException>(() => StartAsync(new TestKeys { IsDown = true }));

        Assert.Equal(before, HashFiles());
    }

    [Fact]
    public async Task A_restarted_node_rotates_after_an_outage_and_only_with_its_present_key()
    {
        await WriteAsync(_keys);
        string old = _keys.CurrentKeyId;
        await using (ReplicaHost host = await StartAsync(_keys))
        {
            _keys.IsDown = true;
            _keys.Rotate();
            await UntilAsync(() => host.Encryption!.Problem is not null);
            await host.KeyValueStore(Store).PutAsync("k", "during the outage");
            _keys.All.Remove(old, out MasterKey? removed);
            _keys.IsDown = false;
            await UntilAsync(() => host.Encryption!.Problem?.Contains("is down", StringComparison.Ordinal) == false);
            Assert.Equal(old, host.Encryption!.KeyId);

            _keys.All[old] = removed!;
            await UntilAsync(() => host.Encryption == new EncryptionStatus(_keys.CurrentKeyId, false, null));
            IFileSystem unlocked = await EncryptedDirectory.UnlockAsync(_disk, _keys);
            Assert.Throws<DataDirectoryException>(() => DataDirectoryInspection.Repair(unlocked));
        }

        _keys.All.Remove(old, out _);
        await using ReplicaHost restarted = await StartAsync(_keys);
        Assert.Equal("during the outage", await restarted.KeyValueStore(Store).GetStringAsync("k"));
    }

    private async Task WriteAsync(IKeyWrapper? keys)
    {
        await using ReplicaHost host = await StartAsync(keys);
        await host.KeyValueStore(Store).PutAsync("k", Marker.Text);
    }

    private string[] HashFiles() =>
        [.. Marker.Paths(_disk).Select(path => $"{path} {XxHash3.HashToUInt64(Marker.TryRead(_disk, path))}")];

    private Task<ReplicaHost> StartAsync(
        IKeyWrapper? keys, IKeyValueEngineFactory? engines = null, IRecordLogFactory? records = null) =>
        ReplicaHost.StartAsync(new()
        {
            Options = new()
            {
                ClusterId = ClusterId,
                NodeId = new(1),
                KeyWrapper = keys,
                ReadTimeout = Patience,
                WriteTimeout = Patience,
            },
            Directory = DataDirectory.Open(_disk, ClusterId, new(1)),
            Records = records ?? new SegmentRecordLogFactory(),
            Engines = engines ?? new LsmEngineFactory(),
            Transport = new InMemoryNetwork().CreateTransport(new(1)),
            KeyValueStores = { Store },
        });

    /// <summary>Returns a wrong data key instead of failing.</summary>
    private sealed class Forgetful : IKeyWrapper
    {
        public string CurrentKeyId => "forgetful";

        public ValueTask<WrappedKey> WrapAsync(ReadOnlyMemory<byte> dataKey, CancellationToken cancellationToken) =>
            new(new WrappedKey(CurrentKeyId, new byte[1]));

        public ValueTask<byte[]> UnwrapAsync(WrappedKey key, CancellationToken cancellationToken) => new(new byte[32]);
    }

    private sealed class Custom : IKeyValueEngineFactory, IRecordLogFactory
    {
        public IKeyValueEngine Open(
            IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options) =>
            throw new NotSupportedException();

        public IRecordLog Open(
            IFileSystem files, RecordLogOptions options, IRecordVisitor visitor, out RecordLogReport report) =>
            throw new NotSupportedException();
    }
}
