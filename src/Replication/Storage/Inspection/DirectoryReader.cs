using System.Globalization;
using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;
using Replication.Storage.Migration;
using Replication.Storage.Payloads;
using Replication.Storage.Records;
using Replication.Storage.Snapshots;
using Replication.Storage.Tables;
using Replication.Storage.Wal;

namespace Replication.Storage.Inspection;

/// <summary>Reads all files of a data directory, and collects what is wrong with them; changes nothing.</summary>
/// <remarks>Each log and each file is read up to the first damage in it.</remarks>
/// <param name="files">The directory, locked.</param>
internal sealed class DirectoryReader(IFileSystem files)
{
    private readonly List<FileFinding> _findings = [];

    /// <summary>Gets what was found so far.</summary>
    public IReadOnlyList<FileFinding> Findings => _findings;

    /// <summary>Reads which groups were created and removed while the node ran.</summary>
    /// <returns>The groups; none if a file is damaged.</returns>
    public IReadOnlyList<GroupRecord> ReadCatalog()
    {
        IReadOnlyList<GroupRecord> groups = [];
        Collect(() => groups = GroupCatalog.Read(files));
        ListLeftovers(DirectoryLayout.Catalog);
        return groups;
    }

    /// <summary>Reads the write-ahead log.</summary>
    /// <param name="removed">Groups whose records count for nothing.</param>
    /// <returns>What it holds of each group, up to the first damage.</returns>
    public IReadOnlyDictionary<GroupId, RecoveredGroup> ReadLog(IReadOnlySet<GroupId> removed)
    {
        WalReplay? replay = null;
        PayloadFolder payloads = new(files, new() { Directory = DirectoryLayout.Log });
        Collect(() =>
        {
            NoteTornTail(RecordLogCheck.Run(files, DirectoryLayout.Log, options =>
                EncryptedRecordLog.Decrypting(files, options, replay = new WalReplay(options, removed))));
            replay?.Finish();
            payloads.Recover(replay?.Split ?? []);
        });
        foreach (PayloadFile file in payloads.Files)
        {
            Collect(file.Verify);
        }

        return replay?.Recovered ?? [];
    }

    /// <summary>Gets the groups that have a state.</summary>
    public IEnumerable<GroupId> ListStates() => files.List(DirectoryLayout.Groups)
        .Where(DirectoryLayout.IsGroupId)
        .Select(name => new GroupId(long.Parse(name, NumberStyles.HexNumber, CultureInfo.InvariantCulture)));

    /// <summary>Reads the state of a group, as its newest checkpoint holds it.</summary>
    /// <param name="group">The group.</param>
    /// <returns>The entry of the checkpoint; null if it is damaged, or the files are none of this library.</returns>
    public LogId? ReadState(GroupId group)
    {
        string directory = DirectoryLayout.StateOf(group);
        IReadOnlyList<string> names = files.List(directory);
        LogId? checkpoint = names.Count == 0 ? LogId.Zero : null;
        if (names.LastOrDefault(SnapshotFileFormat.IsSnapshot) is { } newest)
        {
            checkpoint = ReadSnapshot(FilePath.Combine(directory, newest));
        }
        else if (LegacyState.HasFiles(names) || names.Contains(ManifestForm.FileName)
            || names.Any(name => name.EndsWith(TableFolder.Extension, StringComparison.Ordinal)))
        {
            Collect(() => checkpoint = ReadEngine(directory));
        }

        ListLeftovers(directory);
        return checkpoint;
    }

    /// <summary>Reads a snapshot that arrived whole and is not taken up yet.</summary>
    /// <param name="group">The group.</param>
    /// <returns>Its entry; null if there is none, or it is damaged.</returns>
    public LogId? ReadReceived(GroupId group)
    {
        string directory = DirectoryLayout.SnapshotsOf(group);
        return files.List(directory).Contains(DirectoryLayout.ReceivedSnapshot)
            ? ReadSnapshot(FilePath.Combine(directory, DirectoryLayout.ReceivedSnapshot))
            : null;
    }

    /// <summary>Lists files directly in a directory that a crash left half written.</summary>
    /// <param name="directory">The directory.</param>
    public void ListLeftovers(string directory)
    {
        foreach (string name in files.List(directory))
        {
            if (name.EndsWith(FilePath.TemporaryEnding, StringComparison.Ordinal)
                || SnapshotFileFormat.IsUnfinished(name))
            {
                _findings.Add(new FileFinding(
                    FileFindingKind.Leftover, FilePath.Combine(directory, name), 0, "a crash left it half written"));
            }
        }
    }

    /// <summary>Does something that damage ends, and notes it then.</summary>
    /// <param name="read">What is done.</param>
    public void Collect(Action read)
    {
        try
        {
            read();
        }
        catch (StorageCorruptedException error)
        {
            _findings.Add(
                new(FileFindingKind.Damage, error.File, error.Offset, error.Message) { IsDropMark = error.IsDropMark });
        }
    }

    private LogId? ReadSnapshot(string path)
    {
        LogId? found = null;
        Collect(() =>
        {
            LogId entry = default;
            SnapshotFile.Read(files, path, (id, _, _) => entry = id);
            found = entry;
        });
        return found;
    }

    private LogId ReadEngine(string directory)
    {
        if (LegacyState.Find(files, directory) is { } old)
        {
            NoteTornTail(old.Verify());
            ListLeftovers(old.ValuesDirectory);
            return old.Checkpoint.Id;
        }

        using StoredTables stored = new(files, directory);
        Manifest manifest = stored.ReadManifest() ?? new();
        foreach (Table table in manifest.AllTables)
        {
            Collect(() => stored.CheckHash(table));
        }

        return manifest.Id;
    }

    private void NoteTornTail(RecordLogCheck? log)
    {
        if (log is { Report: { CutFile: { } file } report })
        {
            _findings.Add(new FileFinding(
                FileFindingKind.TornTail, file, report.CutOffset,
                $"up to {report.CutBytes} bytes of the last write; only if the disk is damaged was it confirmed"));
        }
    }
}
