using Replication.Hosting;

namespace Replication.Storage.Encrypting;

/// <summary>The open handles of a plain file and its encrypted copy. Any thread may close them between two steps.
/// </summary>
internal sealed class SweptFile(PlainFile plain, string path, Lock names) : IDisposable
{
    private readonly Lock _step = new();

    public string Path => path;

    public long Length { get; } = plain.Length;

    public PlainFile Plain => plain;

    /// <summary>Gets or sets the copy. Set it under the file system's lock, unless this is closed.</summary>
    public IFile? Copy { get; set; }

    public bool IsClosed { get; private set; }

    /// <summary>Runs a step that must not take the file system's lock. Returns its result, or 0 if this is closed.
    /// </summary>
    public int Run(Func<int> step)
    {
        lock (_step)
        {
            return IsClosed ? 0 : step();
        }
    }

    public void Dispose()
    {
        // Closing a plain file takes the file system's lock, which comes first.
        lock (names)
        {
            lock (_step)
            {
                if (!IsClosed)
                {
                    IsClosed = true;
                    Copy?.Dispose();
                    plain.Dispose();
                }
            }
        }
    }
}
