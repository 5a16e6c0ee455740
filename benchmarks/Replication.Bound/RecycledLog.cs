using Replication.Storage.Files;

namespace Replication.Bound;

/// <summary>A file written round and round: its blocks are there before the first write, so that a flush pays for data
/// only, not for the file system's journal. In whole pages and past the page cache, as a node's log.</summary>
internal sealed class RecycledLog : IDisposable
{
    private const int Length = 64 << 20;
    private const int PageBytes = 4096;
    private readonly IFile _file;
    private byte[] _pages = [];
    private long _position;

    public RecycledLog(string directory)
    {
        _file = new PhysicalFileSystem(directory).Open("log", FileOpenMode.New);
        byte[] zeros = new byte[1 << 20];
        for (long offset = 0; offset < Length; offset += zeros.Length)
        {
            _file.WriteDirect(offset, zeros);
        }

        _file.Sync();
    }

    /// <summary>Writes and flushes.</summary>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        int length = (bytes.Length + PageBytes - 1) / PageBytes * PageBytes;
        if (_pages.Length < length)
        {
            _pages = new byte[2 * length];
        }

        if (_position + length > Length)
        {
            _position = 0;
        }

        bytes.CopyTo(_pages);
        _file.WriteDirect(_position, _pages.AsSpan(0, length));
        _file.Sync();
        _position += length;
    }

    public void Dispose() => _file.Dispose();
}
