using Replication.Backup.Restoring;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using Replication.Storage.Manifests;
using Replication.Storage.Migration;
using Replication.Storage.Snapshots;
using Replication.Storage.Tables;
using Replication.Storage.Wal;

namespace Replication.Salvage;

/// <summary>What the groups of one salvage share.</summary>
/// <param name="Source">The damaged directory, decrypted.</param>
/// <param name="OldLog">Its write-ahead log.</param>
/// <param name="Target">The new directory.</param>
/// <param name="NewLog">Its write-ahead log.</param>
/// <param name="Alone">The node as the only member.</param>
/// <param name="Warnings">Collects the report's warnings.</param>
internal sealed record SalvageContext(
    IFileSystem Source, DamagedWal OldLog, IFileSystem Target, WriteAheadLog NewLog, Membership Alone,
    List<string> Warnings);

/// <summary>Saves one group: by a copy if its files allow that, and otherwise by a rebuild.</summary>
/// <param name="context">The directories.</param>
/// <param name="record">The group. Its kind is null if no file records it.</param>
internal sealed class GroupSalvage(SalvageContext context, GroupRecord record)
{
    private const int BufferBytes = 4 << 20;

    // Versions and session ids are log indexes. Those of lost entries must not come back.
    private const long IndexGap = 1L << 40;

    private readonly string _folder = DirectoryLayout.StateOf(record.Id);
    private readonly SurvivingLog _log = context.OldLog.Groups.GetValueOrDefault(record.Id) ?? new();
    private readonly GroupReport _report = new(record.Name);
    private readonly IReadOnlyList<string> _names =
        DamagedFiles.List(context.Source, DirectoryLayout.StateOf(record.Id));

    /// <param name="completeCatalog">Turns the intact start of the catalog into a snapshot that replaces it.</param>
    public GroupReport Run(Func<CatalogMachine, byte[]> completeCatalog)
    {
        LogId? checkpoint = Verify();
        RecordLocation[] tail = _log.After(checkpoint ?? LogId.Zero, out bool isWhole);
        isWhole &= checkpoint is not null || tail.Length > 0;
        bool mayLackEntries = context.OldLog.MayLackEntries(_log);
        if (record.IsCatalog && (!isWhole || mayLackEntries))
        {
            ReplaceCatalog(completeCatalog(ReadCatalog(checkpoint, tail)));
            return _report;
        }

        if (mayLackEntries)
        {
            _report.Losses.Add(new(LossKind.Writes));
        }

        // A log that reaches back to its first entry needs no checkpoint.
        bool isCopied = isWhole && (checkpoint is not null || !mayLackEntries);
        if (isCopied || !IsRebuildable(checkpoint))
        {
            Copy(checkpoint, tail, isWhole);
        }
        else
        {
            Rebuild();
        }

        return _report;
    }

    private LogId EndAfter(LogId checkpoint) => new(
        new Term(Math.Max(_log.Term.Value, checkpoint.Term.Value) + 1),
        new LogIndex(Math.Max(_log.Last, checkpoint.Index.Value) + IndexGap));

    // Returns the entry from which the files let the log continue; null if they are damaged.
    private LogId? Verify()
    {
        DirectoryReader reader = new(context.Source);
        LogId? checkpoint;
        try
        {
            checkpoint = reader.ReadState(record.Id);
        }
        catch (StorageFailedException error) when (DamagedFiles.IsDamage(error))
        {
            context.Warnings.Add($"A file of '{record.Name}' cannot be read: {FileErrors.CauseOf(error)}.");
            return null;
        }

        FileFinding[] damage = [.. reader.Findings.Where(finding => finding.Kind == FileFindingKind.Damage)];
        context.Warnings.AddRange(damage.Select(each => each.IsDropMark
            ? $"This node had deleted its tables of '{record.Name}' to catch up. Salvage another member for that data."
            : $"'{each.File}' of '{record.Name}' is damaged or missing."));
        return damage.Length > 0 ? null : checkpoint ?? _log.Base;
    }

    // Only the application can apply entries to its own state machine or engine.
    private bool IsRebuildable(LogId? checkpoint) =>
        _names.Contains(ManifestForm.FileName)
        || (record.Kind is GroupKind.KeyValueStore or GroupKind.ReplicatedLog
            && (checkpoint is null || _names.Count == 0));

    private void Copy(LogId? checkpoint, RecordLocation[] tail, bool isWhole)
    {
        if (checkpoint is not null)
        {
            Array.ForEach([.. ListFiles()], CopyFile);
        }

        LogId start = checkpoint ?? LogId.Zero;
        WriteLog(start, _log.Membership, ReadUntilGap(start, tail));
        if (!isWhole)
        {
            _report.Losses.Clear();
            _report.Losses.Add(new(start == LogId.Zero && _log.Base != start ? LossKind.Missing : LossKind.Writes));
        }
    }

    private IEnumerable<LogEntry> ReadUntilGap(LogId start, RecordLocation[] tail) =>
        tail.Select(context.OldLog.Read).TakeWhile((entry, at) => entry.Id.Index - start.Index == at + 1);

    private IEnumerable<string> ListFiles()
    {
        if (_names.LastOrDefault(SnapshotFileFormat.IsSnapshot) is { } snapshot)
        {
            return [FilePath.Combine(_folder, snapshot)];
        }

        using StoredTables stored = new(context.Source, _folder);
        return LegacyState.HasFiles(_names) || stored.ReadManifest() is not { } manifest
            ? Below(_folder).Where(Opens)
            : manifest.AllTables.Where(table => !table.Info.IsInline).Select(table => table.Path)
                .Append(FilePath.Combine(_folder, ManifestForm.FileName));

        IEnumerable<string> Below(string folder) => context.Source.List(folder)
            .Select(name => FilePath.Combine(folder, name)).SelectMany(path => Below(path).DefaultIfEmpty(path));
    }

    // A file system lists an empty folder like a file.
    private bool Opens(string path)
    {
        using IFile? file = DamagedFiles.Open(context.Source, path);
        if (file is null)
        {
            context.Warnings.Add($"'{path}' of '{record.Name}' is an empty folder or unreadable, and was left out.");
        }

        return file is not null;
    }

    private void CopyFile(string path)
    {
        FilePath.CreateDurableDirectory(context.Target, FilePath.Parent(path));
        using IFile source = context.Source.Open(path, FileOpenMode.Existing);
        using IFile target = context.Target.Open(path, FileOpenMode.New);
        byte[] buffer = new byte[Math.Min(BufferBytes, source.Length)];
        for (long at = 0; source.Read(at, buffer) is > 0 and int count; at += count)
        {
            target.Write(at, buffer.AsSpan(0, count));
        }

        target.Sync();
        context.Target.SyncDirectory(FilePath.Parent(path));
    }

    private CatalogMachine ReadCatalog(LogId? checkpoint, RecordLocation[] tail)
    {
        CatalogMachine machine = new();
        LogId start = LogId.Zero;
        if (checkpoint is { } id && _names.LastOrDefault(SnapshotFileFormat.IsSnapshot) is { } name)
        {
            start = id;
            SnapshotFile.Read(
                context.Source, FilePath.Combine(_folder, name), (_, _, state) => machine.RestoreSnapshot(state));
        }

        foreach (LogEntry entry in ReadUntilGap(start, tail).Where(entry => entry.Kind == EntryKind.Command))
        {
            if (CommandEnvelope.TryRead(entry.Payload, out _, out ReadOnlyMemory<byte> command))
            {
                machine.Apply(command);
            }
        }

        return machine;
    }

    private void ReplaceCatalog(byte[] snapshot)
    {
        context.Warnings.Add("The catalog may lack its last changes. Check the list of stores after the start.");
        LogId end = EndAfter(LogId.Zero);
        FilePath.CreateDurableDirectory(context.Target, _folder);
        SnapshotFile.Write(
            context.Target, FilePath.Combine(_folder, SnapshotFileFormat.NameOf(end)), end,
            GroupRestore.AttachmentOf(context.Alone, default), state => state.Write(snapshot));
        context.Target.SyncDirectory(_folder);
        WriteLog(end, default, []);
        _report.IsRebuilt = true;
    }

    private void Rebuild()
    {
        InMemoryFileSystem copy = new();
        string path = FilePath.Combine(_folder, ManifestForm.FileName);
        TableFolder folder = new LsmEngineFactory().FolderOf(context.Source, _folder, Options());
        Manifest? manifest = DamagedFiles.TryCopySmall(context.Source, copy, path, context.Warnings)
            && AtomicFile.Read(copy, path, out int version, ManifestForm.Versions) is var content
            && version != DropMark.Version
                ? DamagedFiles.Try(() => ManifestForm.Read(content, folder))
                : null;
        LogId checkpoint = manifest?.Id ?? LogId.Zero;
        RecordLocation[] tail = _log.After(checkpoint, out bool isWhole);
        _report.IsRebuilt = true;
        try
        {
            // One group must not keep the others from being saved.
            long last = isWhole && manifest is not null ? 0 : Math.Max(1, _log.Last);
            if (!TryRebuild(manifest, tail, last, "recent writes")
                && !TryRebuild(manifest, [], long.MaxValue, "tables"))
            {
                Rebuild(null, [], long.MaxValue);
            }
        }
        finally
        {
            folder.Close();
        }

        WriteLog(EndAfter(checkpoint), default, []);
    }

    private bool TryRebuild(Manifest? manifest, RecordLocation[] tail, long last, string part)
    {
        try
        {
            Rebuild(manifest, tail, last);
            return true;
        }
        catch (Exception error) when (error is not (StorageFailedException or NewerFormatException
            or OutOfMemoryException))
        {
            context.Warnings.Add($"The {part} of '{record.Name}' cannot be used, and were left out: {error.Message}");
            context.Target.DeleteDirectory(_folder);
            _report.Losses.Clear();
            return false;
        }
    }

    private void Rebuild(Manifest? manifest, RecordLocation[] tail, long last)
    {
        using DamagedTables? tables = manifest is null ? null : new(context.Source, manifest);
        using var engine =
            (LsmEngine)new LsmEngineFactory().Open(context.Target, new SegmentRecordLogFactory(), _folder, Options());
        GroupKind kind = record.Kind
            ?? (tables?.TreeOf(KeySpace.User).Bounds.Next > 0 ? GroupKind.ReplicatedLog : GroupKind.KeyValueStore);
        GroupRebuild rebuild = kind == GroupKind.ReplicatedLog
            ? new LogRebuild(engine, record with { Kind = kind }, _report)
            : new StoreRebuild(engine, record with { Kind = kind }, _report);
        rebuild.Run(
            tables, tail.Select(context.OldLog.Read), last, EndAfter(manifest?.Id ?? LogId.Zero), context.Alone);
    }

    private static KeyValueEngineOptions Options() => new() { ValueCacheBytesMax = 32 << 20 };

    private void WriteLog(LogId start, ReadOnlyMemory<byte> members, IEnumerable<LogEntry> entries)
    {
        WalBatch batch = new();
        batch.SetHardState(record.Id, new HardState(start.Term > _log.Term ? start.Term : _log.Term, NodeId.None));
        if (start != LogId.Zero)
        {
            batch.Install(record.Id, start, members.IsEmpty ? MembershipCodec.Write(context.Alone) : members);
        }

        foreach (LogEntry entry in entries)
        {
            if (batch.PayloadBytes > BufferBytes)
            {
                Flush(batch);
                batch = new();
            }

            batch.Append(record.Id, entry);
        }

        Flush(batch);
    }

    private void Flush(WalBatch batch)
    {
        context.NewLog.Append(batch);
        context.NewLog.Flush();
        if (context.NewLog.Fault is { } fault)
        {
            throw new StorageFailedException($"The new write-ahead log failed: {fault.Message}", fault);
        }
    }
}
