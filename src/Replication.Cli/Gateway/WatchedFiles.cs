using Replication.Primitives;

namespace Replication.Cli.Gateway;

/// <summary>The files that one load of a gateway's description read, with their contents. Not thread-safe.</summary>
/// <remarks>Contents are compared because timestamps and change notifications miss swapped symbolic links.</remarks>
internal sealed class WatchedFiles
{
    private readonly Dictionary<string, string?> _loaded = [];
    private string?[] _seen = [];

    /// <summary>Remembers a file that is about to be read.</summary>
    public void Add(string path) => _loaded.TryAdd(path, TryRead(path));

    public string Read(string path)
    {
        Add(path);
        return _loaded[path] ?? BoundedInput.ReadText(path);
    }

    /// <summary>Tells whether a file differs from what was loaded, and all are as at the previous call. A file that is
    /// still being written may be valid, but lack its last mounts.</summary>
    public bool PollForChange()
    {
        (string?[] before, _seen) = (_seen, [.. _loaded.Keys.Select(TryRead)]);
        return _seen.SequenceEqual(before) && !_seen.SequenceEqual(_loaded.Values);
    }

    // A pipe, as from process substitution, can be read only once. It has no length.
    private static string? TryRead(string path)
    {
        try
        {
            FileInfo file = File.ResolveLinkTarget(path, returnFinalTarget: true) as FileInfo ?? new(path);
            return file.Length is > 0 and <= BoundedInput.MaxBytes ? BoundedInput.ReadText(path) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
