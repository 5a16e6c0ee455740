using Replication.Hosting;
using Replication.Storage.Snapshots;
using Replication.Transport;

namespace Replication.Groups.Snapshots;

/// <summary>Reads a snapshot file to its end, step by step: whether it is whole, and which one it is.</summary>
internal sealed class SnapshotFileCheck(IFileSystem files, string path)
{
    private readonly byte[] _buffer = new byte[SnapshotFileFormat.ChunkBytesMax];
    private HashedFile? _file;
    private SnapshotFileReader? _reader;

    public bool IsDone { get; private set; }

    /// <summary>Gets which file it is; null while not done, or if it is damaged.</summary>
    public SnapshotFileId? File { get; private set; }

    /// <summary>Gets what is wrong with it, once done.</summary>
    public string? Damage { get; private set; }

    /// <summary>Reads on.</summary>
    /// <param name="bytes">About how many bytes.</param>
    public void Advance(long bytes)
    {
        IsDone = true;
        try
        {
            // Closed between two steps: if the group is removed, none follows.
            using IFile file = files.Open(path, FileOpenMode.Existing);
            _file ??= new HashedFile();
            _file.Source = file;
            _reader ??= new SnapshotFileReader(_file, path);
            long end = _file.ReadBytes + bytes;
            while (_reader.Read(_buffer) > 0)
            {
                if (_file.ReadBytes >= end)
                {
                    IsDone = false;
                    return;
                }
            }

            File = new SnapshotFileId(_reader.Id, _file.ReadBytes, _file.TakeDigest());
        }
        catch (ReplicationException error) when (error is StorageCorruptedException or NewerFormatException)
        {
            Damage = error.Message;
        }
        finally
        {
            if (IsDone)
            {
                _file?.Dispose();
            }
        }
    }
}
