using Replication.Storage.Files;

namespace Replication.Storage.Records;

/// <summary>A sync of segments that may run beside others, on any thread.</summary>
/// <remarks>
/// It has handles of its own, because Linux tells a failed write once to each: of two syncs by the same handle one
/// could take the error, and the other confirm what is lost. They are open before the next sync can begin; an error
/// that an earlier one has taken by then ends the log before this one counts.
/// </remarks>
internal sealed class SegmentSync
{
    private readonly IFileSystem _files;
    private readonly List<IFile> _segments = [];
    private readonly string? _directory;

    /// <summary>Opens the files.</summary>
    /// <param name="files">Where they are.</param>
    /// <param name="segments">The paths of those that were written.</param>
    /// <param name="directory">Their directory, if its names have changed.</param>
    public SegmentSync(IFileSystem files, IEnumerable<string> segments, string? directory)
    {
        (_files, _directory) = (files, directory);
        try
        {
            foreach (string path in segments)
            {
                _segments.Add(files.Open(path, FileOpenMode.Existing));
            }
        }
        catch
        {
            Close();
            throw;
        }
    }

    /// <summary>Syncs the files and then their names, and closes them; once.</summary>
    public void Run()
    {
        try
        {
            _segments.ForEach(segment => segment.Sync());
            if (_directory is not null)
            {
                _files.SyncDirectory(_directory);
            }
        }
        finally
        {
            Close();
        }
    }

    private void Close() => _segments.ForEach(segment => segment.Dispose());
}
