namespace Replication.Testing.Simulation;

/// <summary>An operation that a <see cref="FaultyFileSystem"/> can fail.</summary>
public enum FileOperation
{
    /// <summary>Opening or creating a file.</summary>
    Open,

    /// <summary>Reading.</summary>
    Read,

    /// <summary>Writing.</summary>
    Write,

    /// <summary>Syncing a file.</summary>
    Sync,

    /// <summary>Setting a file's length.</summary>
    SetLength,

    /// <summary>Renaming a file.</summary>
    Rename,

    /// <summary>Deleting a file.</summary>
    Delete,

    /// <summary>Creating a directory.</summary>
    CreateDirectory,

    /// <summary>Syncing a directory.</summary>
    SyncDirectory,
}

/// <summary>How a disk fails.</summary>
public enum DiskError
{
    /// <summary>An input/output error (EIO). Nothing of the call took place.</summary>
    InputOutput,

    /// <summary>No space left (ENOSPC). Half of a write took place.</summary>
    NoSpace,
}

/// <summary>A call to a <see cref="FaultyFileSystem"/>.</summary>
/// <param name="Operation">The operation.</param>
/// <param name="Path">The file or directory.</param>
public readonly record struct FileCall(FileOperation Operation, string Path);

/// <summary>One fault to inject.</summary>
public sealed class FileFault
{
    internal FileFault(Func<FileCall, bool> matches, int nth, DiskError error)
    {
        Matches = matches;
        Nth = nth;
        Error = error;
    }

    /// <summary>Gets how the call fails.</summary>
    public DiskError Error { get; }

    /// <summary>Gets the call that failed; null until one has. A test should assert that it is set.</summary>
    public FileCall? Hit { get; private set; }

    internal Func<FileCall, bool> Matches { get; }

    internal int Nth { get; }

    internal int Seen { get; private set; }

    internal bool Strikes(FileCall call)
    {
        if (Hit is not null || !Matches(call) || Seen++ != Nth)
        {
            return false;
        }

        Hit = call;
        return true;
    }
}
