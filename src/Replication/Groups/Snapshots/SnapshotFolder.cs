using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Shipping;
using Replication.Storage.Snapshots;
using Replication.Transport;

namespace Replication.Groups.Snapshots;

/// <summary>The snapshot files of one group that are on their way: at most one to others, and one from another, half or
/// whole.</summary>
/// <remarks>
/// A received file gets its last name when it is whole, checked and durable: from then on its installation is finished,
/// also after a crash. Beside a half file lies up to where it is durable. For a shipment, the received file holds only
/// the manifest, and <see cref="StagedFiles"/> lie beside it. All calls but <see cref="Recover"/> are background work.
/// </remarks>
internal sealed class SnapshotFolder(IFileSystem files, string directory)
{
    private const string SendingName = "sending";
    private const string ReceivingName = "receiving";
    private const string ProgressName = "progress";
    private const string ReceivedName = DirectoryLayout.ReceivedSnapshot;
    private const int ProgressVersion = 1;

    /// <summary>Gets the path of the file that others are sent.</summary>
    public string Sending => FilePath.Combine(directory, SendingName);

    /// <summary>Gets whether there is a file that others are sent.</summary>
    public bool HasSending => files.List(directory).Contains(SendingName);

    /// <summary>Gets the path of a received file that is not whole.</summary>
    public string Receiving => FilePath.Combine(directory, ReceivingName);

    /// <summary>Gets the path of a received file that is whole.</summary>
    public string Received => FilePath.Combine(directory, ReceivedName);

    private string Progress => FilePath.Combine(directory, ProgressName);

    /// <summary>Finds what the last process left, and removes what is good for nothing; before the group's first
    /// turn.</summary>
    /// <param name="checkpoint">The entry that the newest durable checkpoint holds.</param>
    /// <returns>A whole file whose installation is to be finished, or a half one to go on with.</returns>
    /// <exception cref="StorageCorruptedException">The whole file is damaged.</exception>
    public SnapshotLeftovers Recover(LogIndex checkpoint)
    {
        IReadOnlyList<string> names = [.. files.List(directory).Where(name =>
            name is SendingName or ReceivingName or ReceivedName or ProgressName
                or ProgressName + FilePath.TemporaryEnding || StagedFiles.IsStaged(name))];
        bool hasStaged = names.Any(StagedFiles.IsStaged);
        SnapshotLeftovers found = default;
        if (names.Contains(ReceivedName) && ReadId(Received) is var id && id.Index >= checkpoint)
        {
            found = new SnapshotLeftovers(new ReceivedSnapshot(id, Received), null);
        }
        else if ((hasStaged || names.Contains(ReceivingName))
            && ReadProgress() is ({ } half, _) && half.Id.Index > checkpoint)
        {
            found = new SnapshotLeftovers(null, half, hasStaged);
        }

        foreach (string name in names)
        {
            if (!(found.Whole is not null && name == ReceivedName)
                && !(found != default && StagedFiles.IsStaged(name))
                && !(found.Half is not null && name is ReceivingName or ProgressName))
            {
                files.Delete(FilePath.Combine(directory, name));
            }
        }

        if (names.Count > 0)
        {
            files.SyncDirectory(directory);
        }

        return found;
    }

    /// <summary>Makes room for the file that others are sent.</summary>
    public void PrepareSending()
    {
        FilePath.CreateDurableDirectory(files, directory);
        files.Delete(Sending);
    }

    /// <summary>Reads a range of the file that others are sent.</summary>
    public byte[] ReadSending(long offset, int length)
    {
        using IFile file = files.Open(Sending, FileOpenMode.Existing);
        byte[] bytes = new byte[length];
        int read = file.Read(offset, bytes);
        return read == length ? bytes : throw new StorageCorruptedException(
            Sending, offset + read, "the file is shorter than when it was last read. "
                + StorageCorruptedException.WhatToDo);
    }

    /// <summary>Begins a half file, or goes on with it.</summary>
    /// <param name="file">Which one.</param>
    /// <param name="reserveBytes">What must stay free on the disk, also while the state is written once more to be
    /// installed.</param>
    /// <returns>The offset to go on at; null if there is no room.</returns>
    public long? BeginReceiving(in SnapshotFileId file, long reserveBytes)
    {
        FilePath.CreateDurableDirectory(files, directory);
        long offset = ReadProgress() is var (half, durable) && half == file && LengthOfReceiving() >= durable
            ? durable
            : 0;
        if (offset == 0)
        {
            DropReceiving();
        }

        if (files.GetFreeBytes() - ((2 * file.LengthBytes) - offset) < reserveBytes)
        {
            DropReceiving();
            return null;
        }

        files.Open(Receiving, FileOpenMode.ExistingOrNew).Dispose();
        return offset;
    }

    /// <summary>Deletes a half logical snapshot, and keeps staged files.</summary>
    public void PrepareShipment()
    {
        FilePath.CreateDurableDirectory(files, directory);
        files.Delete(Receiving);
    }

    /// <summary>Records which shipment the staged files are for.</summary>
    public void BeginShipment(in SnapshotFileId file, ReadOnlyMemory<byte> manifest)
    {
        ShippedManifestFile.Write(files, Receiving, file.Id, manifest);
        NoteProgress(file, 0);
    }

    /// <summary>Marks a shipment as complete, after the names of all its files are durable.</summary>
    public void KeepShipment()
    {
        files.SyncDirectory(directory);
        KeepReceiving();
    }

    public void WriteReceiving(long offset, ReadOnlySpan<byte> bytes)
    {
        using IFile file = files.Open(Receiving, FileOpenMode.Existing);
        file.Write(offset, bytes);
    }

    public void SyncReceiving()
    {
        using IFile file = files.Open(Receiving, FileOpenMode.Existing);
        file.Sync();
    }

    /// <summary>Makes a half file durable, and notes that it is.</summary>
    /// <param name="file">Which one it is.</param>
    /// <param name="offset">Up to where everything is written.</param>
    public void NoteProgress(in SnapshotFileId file, long offset)
    {
        SyncReceiving();
        Span<byte> content = stackalloc byte[40];
        BinaryPrimitives.WriteInt64LittleEndian(content, file.Id.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(content[8..], file.Id.Index.Value);
        BinaryPrimitives.WriteInt64LittleEndian(content[16..], file.LengthBytes);
        BinaryPrimitives.WriteInt64LittleEndian(content[24..], file.Digest);
        BinaryPrimitives.WriteInt64LittleEndian(content[32..], offset);
        AtomicFile.Write(files, Progress, ProgressVersion, content);
    }

    /// <summary>Gives a whole, durable file its last name.</summary>
    public void KeepReceiving()
    {
        files.Rename(Receiving, Received);
        files.SyncDirectory(directory);
        files.Delete(Progress);
    }

    public void DropReceiving() => Remove([Progress, Receiving, .. ListStaged()]);

    public void DropReceived()
    {
        // As long as the file is there, a start needs the staged files.
        Remove(Received);
        if (ListStaged() is { Length: > 0 } staged)
        {
            Remove(staged);
        }
    }

    public void DropSending() => Remove(Sending);

    private string[] ListStaged() =>
        [.. files.List(directory).Where(StagedFiles.IsStaged).Select(name => FilePath.Combine(directory, name))];

    private void Remove(params ReadOnlySpan<string> paths)
    {
        foreach (string path in paths)
        {
            files.Delete(path);
        }

        files.SyncDirectory(directory);
    }

    private LogId ReadId(string path)
    {
        using IFile file = files.Open(path, FileOpenMode.Existing);
        using var reader = new SnapshotFileReader(file, path);
        return reader.Id;
    }

    private long LengthOfReceiving()
    {
        if (!files.List(directory).Contains(ReceivingName))
        {
            return -1;
        }

        using IFile file = files.Open(Receiving, FileOpenMode.Existing);

        // A transfer from before encryption was turned on starts again.
        return file is PlainFile ? -1 : file.Length;
    }

    // What can't be read is no loss: the file is received from its beginning.
    private (SnapshotFileId File, long Offset)? ReadProgress()
    {
        if (!files.List(directory).Contains(ProgressName))
        {
            return null;
        }

        try
        {
            ReadOnlySpan<byte> content = AtomicFile.Read(files, Progress, ProgressVersion);
            var id = new LogId(
                new Term(BinaryPrimitives.ReadInt64LittleEndian(content)),
                new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(content[8..])));
            var file = new SnapshotFileId(
                id, BinaryPrimitives.ReadInt64LittleEndian(content[16..]),
                BinaryPrimitives.ReadInt64LittleEndian(content[24..]));
            return (file, BinaryPrimitives.ReadInt64LittleEndian(content[32..]));
        }
        catch (ReplicationException error) when (error is StorageCorruptedException or DataDirectoryException)
        {
            return null;
        }
    }
}

/// <summary>What a process left of a snapshot that it was receiving.</summary>
/// <param name="Whole">A whole file whose installation is to be finished.</param>
/// <param name="Half">A half one that goes on when it is offered again.</param>
/// <param name="HasStaged">Whether the half one is a shipment with staged files.</param>
internal readonly record struct SnapshotLeftovers(
    ReceivedSnapshot? Whole, SnapshotFileId? Half, bool HasStaged = false);
