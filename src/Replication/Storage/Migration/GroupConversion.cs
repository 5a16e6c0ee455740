using System.IO.Hashing;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Records;
using Replication.Storage.Tables;

namespace Replication.Storage.Migration;

internal enum ConversionPhase
{
    Checking,
    Sorting,
    Writing,
    Verifying,
}

/// <summary>Rewrites the <see cref="LegacyState"/> of one group as tables and a manifest.</summary>
/// <remarks>Deleting the newest checkpoint file is the commit point. A start before it discards the new files and
/// begins again; a start after it deletes the rest of the old ones.</remarks>
/// <param name="folder">The group's directory.</param>
/// <param name="isLog">Whether the group is a log.</param>
internal sealed class GroupConversion(TableFolder folder, bool isLog)
{
    private const string SortName = "converting";
    private const int RecordOverhead = 32;

    // Above this length a key's copies in index pages are no longer negligible.
    private const int LongKeyBytes = 256;

    private long _records;

    public int RunBytes { get; init; } = RecordSorter.MaxRunBytes;

    /// <summary>Gets what is told the finished share of a phase, from 0 to 1, at each record. It may throw to end the
    /// conversion.</summary>
    public Action<ConversionPhase, double> Progress { get; init; } = (_, _) => { };

    public string Directory => folder.Directory;

    /// <summary>Gets the size of the new files if nothing was overwritten and nothing compresses.</summary>
    public long NewBytes { get; private set; }

    /// <summary>Gets the space that deleting the value log returns.</summary>
    public long OldBytes { get; private set; }

    private IFileSystem Files => folder.Files;

    /// <summary>Reads the old files, and sets the sizes. Changes nothing.</summary>
    public void Survey()
    {
        if (LegacyState.Find(Files, Directory) is not { } state)
        {
            return;
        }

        long? first = null;
        NewBytes = state.Checkpoint.Attachment.Length + state.Checkpoint.Metadata.Length;
        RecordLogCheck log = state.Scan((address, head, key, value) =>
        {
            first ??= address;
            _records++;
            NewBytes += RecordOverhead + head.KeyAt + (key.Length * (key.Length > LongKeyBytes ? 2 : 1)) + value.Length;
            Progress(ConversionPhase.Checking, (double)(address - first) / (state.Checkpoint.EndAddress - first.Value));
        });
        OldBytes = log.EndAddress - log.BeginAddress;
    }

    /// <summary>Deletes what an interrupted conversion left.</summary>
    public void CleanUp()
    {
        // The last process may have been killed before it synced what this listing shows.
        Files.SyncDirectory(Directory);
        Files.DeleteDirectory(PathOf(SortName));
        if (LegacyState.Find(Files, Directory) is { } state)
        {
            RequireNoOtherState(state.Checkpoint);
            Delete(name => name == ManifestForm.FileName
                || name.EndsWith(TableFolder.Extension, StringComparison.Ordinal));
        }
        else
        {
            DeleteValues();
        }
    }

    public void Run()
    {
        if (LegacyState.Find(Files, Directory) is not { } state)
        {
            return;
        }

        Verify(state.Checkpoint, Write(state));

        // An older checkpoint must never outlast the newest, or it would become the state.
        string newest = CheckpointFiles.NameOf(state.Checkpoint.Sequence);
        Delete(name => name == "checkpoint.tmp" || (CheckpointFiles.IsCheckpoint(name) && name != newest));
        Delete(name => name == newest);
        DeleteValues();
    }

    private static ulong HashOf(in KeyValueRecord record)
    {
        Span<byte> fields = Row.WriteFields(
            stackalloc byte[Row.MaxFieldBytes], record.Value.Length, record.Version, record.Timestamp,
            record.Revisions);
        ulong hash = XxHash3.HashToUInt64(fields, (long)record.Space);
        hash = XxHash3.HashToUInt64(record.Key.Span, unchecked((long)hash));
        return XxHash3.HashToUInt64(record.Value.Span, unchecked((long)hash));
    }

    // Returns a digest of the rows.
    private ulong Write(LegacyState state)
    {
        Checkpoint checkpoint = state.Checkpoint;
        (long sorted, long written, ulong digest) = (0, 0, 0);
        Manifest manifest = new()
        {
            Id = checkpoint.Id,
            Timestamp = checkpoint.Timestamp,
            Format = checkpoint.Format,
            Metadata = checkpoint.Metadata,
            Attachment = AttachmentTables.Write(folder, generation: 0, checkpoint.Attachment.Span),
        };
        using (RecordSorter sorter = new(state, Files, PathOf(SortName), RunBytes))
        {
            state.Scan((address, head, key, value) =>
            {
                Progress(ConversionPhase.Sorting, (double)sorted++ / _records);
                sorter.Add(address, head, key, value);
            });
            manifest = StateImport.Write(folder, manifest, sorter.ReadLive().Select(Count), isLog);
        }

        Files.DeleteDirectory(PathOf(SortName));
        ReadOnlyMemory<byte> content = ManifestForm.Write(manifest with { LastNumber = folder.LastNumber });
        AtomicFile.Write(Files, PathOf(ManifestForm.FileName), ManifestForm.Version, content.Span);
        return digest;

        KeyValueRecord Count(KeyValueRecord record)
        {
            Progress(ConversionPhase.Writing, (double)written++ / checkpoint.LiveKeys);
            digest ^= HashOf(record);
            return record;
        }
    }

    private void Verify(Checkpoint checkpoint, ulong digest)
    {
        using (IFile file = Files.Open(PathOf(ManifestForm.FileName), FileOpenMode.Existing))
        {
            file.DropCache();
        }

        using StoredTables stored = new(Files, Directory);
        Manifest manifest = stored.ReadManifest()!;
        foreach (Table table in manifest.AllTables)
        {
            Progress(ConversionPhase.Verifying, 0);
            stored.CheckHash(table);
        }

        long rows = 0;
        foreach (KeyValueRecord record in StoredTables.ReadRows(manifest))
        {
            Progress(ConversionPhase.Verifying, (double)rows++ / checkpoint.LiveKeys);
            digest ^= HashOf(record);
        }

        if (rows != checkpoint.LiveKeys || digest != 0
            || !checkpoint.Attachment.Span.SequenceEqual(AttachmentTables.Read(manifest.Attachment)))
        {
            throw new StorageCorruptedException(
                PathOf(ManifestForm.FileName), 0,
                "the converted state differs from the old one, whose files were kept. Check the disk and the memory, "
                + "and start the node again.");
        }
    }

    // Old files that were copied over a converted directory must not replace its newer state.
    private void RequireNoOtherState(Checkpoint checkpoint)
    {
        try
        {
            using StoredTables stored = new(Files, Directory);
            if (stored.ReadManifest() is { } manifest && manifest.Id != checkpoint.Id)
            {
                throw new DataDirectoryException(
                    $"'{Directory}' has a manifest of entry {manifest.Id} and an earlier release's checkpoint of entry "
                    + $"{checkpoint.Id}. It mixes two copies of the data directory. Replace the node.");
            }
        }
        catch (StorageCorruptedException)
        {
            // The last attempt ended before it had a valid manifest.
        }
    }

    private void Delete(Func<string, bool> matches)
    {
        string[] names = [.. Files.List(Directory).Where(matches)];
        if (names.Length > 0)
        {
            Array.ForEach(names, name => Files.Delete(PathOf(name)));
            Files.SyncDirectory(Directory);
        }
    }

    private void DeleteValues()
    {
        Files.DeleteDirectory(PathOf(LegacyState.ValuesName));
        Files.SyncDirectory(Directory);
    }

    private string PathOf(string name) => FilePath.Combine(Directory, name);
}
