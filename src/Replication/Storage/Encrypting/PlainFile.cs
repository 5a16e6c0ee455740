using Replication.Hosting;

namespace Replication.Storage.Encrypting;

/// <summary>A read-only handle of a file from before encryption. It moves on to the file's encrypted copy, because an
/// open handle would keep the plain text on the disk.</summary>
internal sealed class PlainFile(IFile file, string path, Action<PlainFile> closed) : IFile
{
    private readonly Lock _gate = new();
    private IFile _file = file;
    private bool _isClosed;

    /// <summary>Gets or sets its path; null once it is deleted or replaced. The file system's lock guards it.</summary>
    public string? Path { get; set; } = path;

    public long Length
    {
        get
        {
            lock (_gate)
            {
                return _file.Length;
            }
        }
    }

    /// <summary>Closes the handles, replaces their file and opens them again, while their readers wait. Windows
    /// cannot replace an open file.</summary>
    public static void Reopen(List<PlainFile> handles, Action replace, Func<IFile> open)
    {
        handles.ForEach(handle => handle._gate.Enter());
        try
        {
            List<PlainFile> live = handles.FindAll(handle => !handle._isClosed);
            live.ForEach(handle => handle._file.Dispose());
            try
            {
                replace();
            }
            finally
            {
                live.ForEach(handle => (handle._file, handle.Path) = (open(), null));
            }
        }
        finally
        {
            handles.ForEach(handle => handle._gate.Exit());
        }
    }

    public int Read(long offset, Span<byte> destination)
    {
        lock (_gate)
        {
            return _file.Read(offset, destination);
        }
    }

    public void DropCache()
    {
        lock (_gate)
        {
            _file.DropCache();
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> source) => throw ReadOnly();

    public void SetLength(long length) => throw ReadOnly();

    public void Sync() => throw ReadOnly();

    public void Dispose()
    {
        // On Windows, the holder of the file system's lock may be waiting for this file to close.
        lock (_gate)
        {
            _isClosed = true;
            _file.Dispose();
        }

        closed(this);
    }

    private InvalidOperationException ReadOnly() => new($"An encrypted node must not write the plain file {Path}.");
}
