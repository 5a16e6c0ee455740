using Replication.Errors;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Files;
using Replication.Storage.Snapshots;

namespace Replication.Hosting;

/// <summary>Snapshot files: a state with its entry and its attachment, in which nodes hand states to each
/// other.</summary>
/// <remarks>For whoever writes an <see cref="ICheckpointedStateMachine"/>. All bytes are checksummed.</remarks>
public static class SnapshotFile
{
    /// <summary>Writes a file, in place of one that is there.</summary>
    /// <param name="files">Where the file is.</param>
    /// <param name="path">Its path; the directory is there.</param>
    /// <param name="id">The last entry that the state holds.</param>
    /// <param name="attachment">What belongs to the state.</param>
    /// <param name="writeState">Writes the state, front to back.</param>
    /// <remarks>The content is durable when this returns; the name is once the caller has synced the
    /// directory.</remarks>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public static void Write(
        IFileSystem files, string path, LogId id, ReadOnlyMemory<byte> attachment, Action<Stream> writeState) =>
        TryWrite(files, path, id, attachment, reserveBytes: 0, writeState);

    /// <summary>Writes a file as <see cref="Write"/> does, unless the disk gets too full by it.</summary>
    /// <param name="files">Where the file is.</param>
    /// <param name="path">Its path; the directory is there.</param>
    /// <param name="id">The last entry that the state holds.</param>
    /// <param name="attachment">What belongs to the state.</param>
    /// <param name="reserveBytes">The free bytes of the disk below which the file is given up and deleted; looked at
    /// every 16 MiB, and at the end.</param>
    /// <param name="writeState">Writes the state, front to back. If there is no room its next write throws.</param>
    /// <returns>Whether there is a file.</returns>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public static bool TryWrite(
        IFileSystem files, string path, LogId id, ReadOnlyMemory<byte> attachment, long reserveBytes,
        Action<Stream> writeState)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(writeState);
        bool hasRoom = true;
        files.Delete(path);
        try
        {
            using IFile file = files.Open(path, FileOpenMode.New);
            using var writer = new SnapshotFileWriter(
                file, id, attachment.Span, () => hasRoom = hasRoom && files.GetFreeBytes() >= reserveBytes);
            writeState(writer);
            writer.Finish();
            return true;
        }
        catch (Exception) when (!hasRoom)
        {
            files.Delete(path);
            return false;
        }
    }

    /// <summary>Reads a file, to its end.</summary>
    /// <param name="files">Where the file is.</param>
    /// <param name="path">Its path.</param>
    /// <param name="read">Takes the entry, the attachment and the state, which is read front to back during the
    /// call.</param>
    /// <remarks>No byte is handed out whose checksum doesn't fit; damage behind what was read is found after the
    /// call.</remarks>
    /// <exception cref="StorageCorruptedException">The file is damaged or not a snapshot file.</exception>
    /// <exception cref="NewerFormatException">A newer release wrote it.</exception>
    /// <exception cref="StorageFailedException">The disk failed, or there is no such file.</exception>
    public static void Read(IFileSystem files, string path, Action<LogId, ReadOnlyMemory<byte>, Stream> read)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(read);
        using IFile file = files.Open(path, FileOpenMode.Existing);
        using var reader = new SnapshotFileReader(file, path);
        read(reader.Id, reader.Attachment, reader);
        reader.CheckRest();
    }
}
