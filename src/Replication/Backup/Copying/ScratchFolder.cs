using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Encryption;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Raft;
using Replication.Storage.Encrypting;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Identity;

namespace Replication.Backup.Copying;

/// <summary>A group that was restored into a <see cref="ScratchFolder"/>.</summary>
/// <param name="Rows">Its state.</param>
/// <param name="Head">Its encoded head; empty if the backup predates heads.</param>
/// <param name="Position">The point that was restored.</param>
internal sealed record ScratchGroup(EngineSnapshot Rows, ReadOnlyMemory<byte> Head, StorePosition Position)
{
    /// <summary>Reads the keys of a store from one on, with the terms of their leases.</summary>
    public IEnumerable<KeyValueItem> ReadItems(ReadOnlyMemory<byte> from) => Rows.Rows(KeySpace.User, from, default)
        .Select(row => KeyValueItem.Of(Rows.RecordOf(row)))
        .Select(item => item.LeaseId == 0
            ? item
            : item with { LeaseTerm = LeaseRow.Of(Rows.Row(SystemTable.Leases, item.LeaseId)!.Value).Term });
}

/// <summary>Restores groups into a temporary folder, which is encrypted with a key that is never stored.</summary>
internal sealed class ScratchFolder(BackupLocation location, RestoreOptions options, EpochFloors floors) : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("replication-restore-");
    private readonly Stack<IDisposable> _open = [];
    private EncryptedFileSystem? _files;

    /// <summary>Blocks until the group is restored. The result is valid until the folder is disposed.</summary>
    public ScratchGroup Restore(RestorePlan plan)
    {
        _files ??= Encrypt(new PhysicalFileSystem(_folder.FullName));
        string path = DirectoryLayout.StateOf(new(_open.Count + 1));
        long entropy = Random.Shared.NextInt64();
        GroupRestore restore = new(location, _files, options, Membership.None, floors, incarnation: 1, entropy)
        {
            // The target may be a test cluster, whose backups must not pass for those of the original.
            IsNewCluster = true,
        };
        StorePosition position = restore.Run(plan, path, out _, out _);
        var engine = (LsmEngine)new LsmEngineFactory()
            .Open(_files, new SegmentRecordLogFactory(), path, new() { ValueCacheBytesMax = 16 << 20 });
        _open.Push(engine);
        EngineSnapshot rows = engine.CaptureApplied();
        _open.Push(rows);
        return new(rows, engine.CheckpointMetadata, position);
    }

    public void Dispose()
    {
        while (_open.TryPop(out IDisposable? last))
        {
            last.Dispose();
        }

        _folder.Delete(recursive: true);
    }

    private static EncryptedFileSystem Encrypt(IFileSystem files) => new(
        files, KeyRing.Create(files, Entropy.Secure.Next(Cipher.KeyBytes), new("none", default), Entropy.Secure));
}
