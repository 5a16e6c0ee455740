using Replication.StateMachines;
using Replication.Storage.Snapshots;

namespace Replication.Hosting;

/// <summary>Reads and writes the checksummed files in which nodes transfer a state, with its entry and
/// attachment.</summary>
/// <remarks>Use it to implement <see cref="ICheckpointedStateMachine"/>.</remarks>
public static class SnapshotFile
{
    /// <summary>Creates or replaces a snapshot file.</summary>
    /// <param name="files">Where the file is.</param>
    /// <param name="path">The file. Its directory must exist.</param>
    /// <param name="id">The last entry that the state holds.</param>
    /// <param name="attachment">The host's data to store with the state.</param>
    /// <param name="writeState">Writes the state to a stream that cannot seek.</param>
    /// <remarks>The content is durable on return. Sync the directory to make the name durable.</remarks>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public static void Write(
        IFileSystem files, string path, LogId id, ReadOnlyMemory<byte> attachment, Action<Stream> writeState) =>
        TryWrite(files, path, id, attachment, reserveBytes: 0, writeState);

    /// <summary>Like <see cref="Write"/>, but gives up if the disk becomes too full.</summary>
    /// <param name="files">Where the file is.</param>
    /// <param name="path">The file. Its directory must exist.</param>
    /// <param name="id">The last entry that the state holds.</param>
    /// <param name="attachment">The host's data to store with the state.</param>
    /// <param name="reserveBytes">The free space below which the file is deleted. It is checked every 16 MiB, and at
    /// the end.</param>
    /// <param name="writeState">Writes the state to a stream that cannot seek, and that throws once space is
    /// short.</param>
    /// <returns>Whether the file was written.</returns>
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

    /// <summary>Reads and verifies a whole snapshot file.</summary>
    /// <param name="files">Where the file is.</param>
    /// <param name="path">Its path.</param>
    /// <param name="read">Gets the entry, the attachment, and a stream of the state that is valid during the
    /// call.</param>
    /// <remarks>The stream returns only verified bytes. Damage in the part that the callback leaves unread is reported
    /// afterwards.</remarks>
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
