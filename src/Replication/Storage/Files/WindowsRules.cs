using Replication.Hosting;

namespace Replication.Storage.Files;

/// <summary>Makes a simulated disk refuse what Windows refuses. Its disk serializes the calls.</summary>
/// <remarks>These are the rules for files opened as <see cref="PhysicalFileSystem"/> opens them, on versions of Windows
/// without POSIX deletion. An open file can be renamed, but not replaced. If it is deleted, its name stays listed and
/// unusable until its last handle closes. Names that Windows reserves or takes for equal are refused.</remarks>
/// <param name="list">Lists a directory of the disk.</param>
internal sealed class WindowsRules(Func<string, IReadOnlyList<string>> list)
{
    private readonly Dictionary<string, OpenName> _open = new(StringComparer.Ordinal);

    /// <summary>Gets or sets whether new simulated disks follow these rules. A test run sets it at its start.</summary>
    public static bool AreDefault { get; set; }

    /// <summary>Checks a name before it is opened, created, or renamed to.</summary>
    public void Admit(string operation, string path)
    {
        string name = FilePath.Name(path);
        if (!FilePath.IsValidOnWindows(name))
        {
            throw new StorageFailedException($"Could not {operation} '{path}': Windows does not allow this name.");
        }

        if (list(FilePath.Parent(path)).FirstOrDefault(
            other => other != name && other.Equals(name, StringComparison.OrdinalIgnoreCase)) is { } twin)
        {
            throw new StorageFailedException($"Could not {operation} '{path}': Windows takes it for '{twin}'.");
        }

        RequireShared(operation, path);
    }

    /// <summary>Counts a handle. Call the result once, when it closes.</summary>
    public Action Open(string path, bool isExclusive = false)
    {
        OpenName name = _open.GetValueOrDefault(path) ?? (_open[path] = new() { Path = path });
        name.Handles++;
        name.IsExclusive = isExclusive;
        return () =>
        {
            name.IsExclusive &= !isExclusive;
            if (--name.Handles == 0 && _open.GetValueOrDefault(name.Path) == name)
            {
                _open.Remove(name.Path);
            }
        };
    }

    public void Rename(string source, string target)
    {
        RequireShared("rename", source);
        Admit("rename to", target);
        if (source != target && _open.ContainsKey(target))
        {
            throw Refusal("replace", target, "it is open");
        }

        if (_open.Remove(source, out OpenName? name))
        {
            name.Path = target;
            _open.Add(target, name);
        }
    }

    public void Delete(string path)
    {
        RequireShared("delete", path);
        _open.GetValueOrDefault(path)?.IsDeleted = true;
    }

    public void DeleteDirectory(string directory)
    {
        if (_open.Keys.FirstOrDefault(path => path.StartsWith(directory + "/", StringComparison.Ordinal)) is { } open)
        {
            throw Refusal("delete directory", directory, $"'{open}' is open");
        }
    }

    /// <summary>Adds the deleted files that are still open to the names of a directory.</summary>
    public IReadOnlyList<string> List(string directory) =>
    [
        .. _open.Values.Where(name => name.IsDeleted && FilePath.Parent(name.Path) == directory)
            .Select(name => FilePath.Name(name.Path)).Concat(list(directory)).Order(StringComparer.Ordinal),
    ];

    /// <summary>Closes all handles, as the end of a process does.</summary>
    public void CloseAll() => _open.Clear();

    // A running node waits for this error to pass, as it does on Windows.
    private static StorageFailedException Refusal(string operation, string path, string reason) => new(
        $"Could not {operation} '{path}' by the rules of Windows: {reason}.",
        new UnauthorizedAccessException($"Access to '{path}' is denied: {reason}."));

    private void RequireShared(string operation, string path)
    {
        if (_open.GetValueOrDefault(path) is { } name && (name.IsDeleted || name.IsExclusive))
        {
            throw Refusal(operation, path, name.IsDeleted ? "it is deleted, but still open" : "it is locked");
        }
    }

    private sealed class OpenName
    {
        public required string Path { get; set; }

        public int Handles { get; set; }

        public bool IsDeleted { get; set; }

        public bool IsExclusive { get; set; }
    }
}
