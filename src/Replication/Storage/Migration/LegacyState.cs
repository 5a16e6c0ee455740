using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Records;

namespace Replication.Storage.Migration;

/// <summary>Receives a put or delete of a value log. The spans are valid during the call.</summary>
internal delegate void ValueRecordAction(
    long address, ValueRecord head, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

/// <summary>Reads a store or log of release 0.1 or 0.2: a checkpoint file and a value log. Changes nothing.</summary>
/// <remarks>Hosts wrote every value log in the segment format, whatever record log they were given.</remarks>
internal sealed class LegacyState(IFileSystem files, string directory, Checkpoint checkpoint)
{
    public const string ValuesName = "values";

    public Checkpoint Checkpoint => checkpoint;

    public string ValuesDirectory { get; } = FilePath.Combine(directory, ValuesName);

    /// <summary>Tells whether a group's directory has files of that format, perhaps left by a conversion.</summary>
    public static bool HasFiles(IReadOnlyList<string> names) =>
        names.Any(name => name == ValuesName || CheckpointFiles.IsCheckpoint(name));

    /// <summary>Reads the newest checkpoint. While there is one, it is the state, even beside a manifest.</summary>
    /// <returns>Null if the directory is new or converted.</returns>
    /// <exception cref="StorageCorruptedException">The checkpoint is damaged or lost.</exception>
    public static LegacyState? Find(IFileSystem files, string directory)
    {
        IReadOnlyList<string> names = files.List(directory);
        if (names.LastOrDefault(CheckpointFiles.IsCheckpoint) is { } newest)
        {
            return new(files, directory, CheckpointFiles.Read(files, FilePath.Combine(directory, newest)));
        }

        string values = FilePath.Combine(directory, ValuesName);
        return names.Contains(ManifestForm.FileName) || !names.Contains(ValuesName) || files.List(values).Count == 0
            ? null
            : throw new StorageCorruptedException(
                directory, 0,
                $"there is a value log in '{values}' but no checkpoint. {StorageCorruptedException.WhatToDo}");
    }

    /// <summary>Keeps the engine from taking an unconverted directory for an empty one.</summary>
    public static void RequireNone(IFileSystem files, string directory)
    {
        if (Find(files, directory) is not null)
        {
            throw new DataDirectoryException(
                $"'{directory}' has the storage format of release 0.2 or earlier. Start a host with the default "
                + "engine to convert it, or replace the node.");
        }
    }

    /// <summary>Visits the records that the checkpoint covers, oldest first. The last one of a key counts.</summary>
    /// <exception cref="StorageCorruptedException">One is damaged or missing.</exception>
    public RecordLogCheck Scan(ValueRecordAction visit)
    {
        Visitor visitor = new(this, visit);
        RecordLogCheck log = RecordLogCheck.Run(files, ValuesDirectory, _ => visitor) ?? RecordLogCheck.Empty;
        long last = checkpoint.LastRecordAddress;
        bool isLastMissing = last > 0 && last >= log.BeginAddress && visitor.LastAddress != last;
        return !isLastMissing && log.EndAddress >= checkpoint.EndAddress
            ? log
            : throw new StorageCorruptedException(
                log.Report.CutFile ?? ValuesDirectory,
                log.Report.CutFile is null ? log.EndAddress : log.Report.CutOffset,
                $"records below address {checkpoint.EndAddress} that checkpoint {checkpoint.Id} holds are missing. "
                + StorageCorruptedException.WhatToDo);
    }

    /// <summary>Makes every check that a conversion makes on these files. It sorts the keys in memory.</summary>
    public RecordLogCheck Verify()
    {
        using RecordSorter sorter = new(this, new InMemoryFileSystem(), "sort", RecordSorter.MaxRunBytes);
        RecordLogCheck log = Scan((address, head, key, _) => sorter.Add(address, head, key, default));
        _ = sorter.ReadLive().LongCount();
        return log;
    }

    public StorageCorruptedException Corrupted(long address, string reason) =>
        new(ValuesDirectory, address, $"{reason}. {StorageCorruptedException.WhatToDo}");

    private sealed class Visitor(LegacyState state, ValueRecordAction visit) : IRecordVisitor
    {
        private int _nextVoid;

        public long LastAddress { get; private set; } = -1;

        public void Visit(long address, ReadOnlySpan<byte> payload)
        {
            if (address >= state.Checkpoint.EndAddress || IsVoid(address))
            {
                return;
            }

            LastAddress = address;
            if (!ValueRecord.TryRead(payload, out ValueRecord head) || head.Index > state.Checkpoint.Id.Index)
            {
                throw state.Corrupted(address, "the record does not belong to this checkpoint");
            }

            if (state.Checkpoint.IsSwapped && head.Space != KeySpace.System)
            {
                head = head with { Space = head.Space == KeySpace.User ? KeySpace.Staging : KeySpace.User };
            }

            visit(address, head, payload.Slice(head.KeyAt, head.KeyBytes), payload[(head.KeyAt + head.KeyBytes)..]);
        }

        private bool IsVoid(long address)
        {
            IReadOnlyList<AddressRange> voids = state.Checkpoint.Voids;
            while (_nextVoid < voids.Count && address >= voids[_nextVoid].To)
            {
                _nextVoid++;
            }

            return _nextVoid < voids.Count && address >= voids[_nextVoid].From;
        }
    }
}
