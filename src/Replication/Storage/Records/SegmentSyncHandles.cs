using Replication.Hosting;

namespace Replication.Storage.Records;

/// <summary>Further handles of the segments that are being written, one for each flush that may be under way. For the
/// log's owner.</summary>
/// <remarks>Linux tells a failed write once to each handle that was open: of two syncs by the same one, either could
/// take the error and let the other confirm what is lost.</remarks>
/// <param name="files">Where the segments are.</param>
/// <param name="count">How many flushes may be under way.</param>
internal sealed class SegmentSyncHandles(IFileSystem files, int count) : IDisposable
{
    // In the order of the segments.
    private readonly List<(long Segment, List<IFile> Handles)> _open = [];

    /// <summary>Gets whether a segment that is about to be written has none yet.</summary>
    public bool Lacks(long segment) => count > 0 && (_open.Count == 0 || _open[^1].Segment < segment);

    /// <summary>Opens those of a segment, before its first write.</summary>
    public void Open(long segment, string path)
    {
        List<IFile> handles = [];
        _open.Add((segment, handles));
        while (handles.Count < count)
        {
            handles.Add(files.Open(path, FileOpenMode.Existing));
        }
    }

    /// <summary>Gets the handle of a segment for the flush with a number: they take turns.</summary>
    public IFile Of(long segment, long flush) =>
        _open.Find(open => open.Segment == segment).Handles[(int)(flush % count)];

    /// <summary>Closes those of the segments before one.</summary>
    public void CloseBefore(long segment)
    {
        for (; _open.Count > 0 && _open[0].Segment < segment; _open.RemoveAt(0))
        {
            _open[0].Handles.ForEach(handle => handle.Dispose());
        }
    }

    public void Dispose() => CloseBefore(long.MaxValue);
}
