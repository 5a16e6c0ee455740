using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Snapshots;

namespace Replication.Runtime.Scrubbing;

/// <summary>Verifies the newest snapshot file of a custom state machine or of the catalog, while it runs.</summary>
internal sealed class CheckpointCheck(IFileSystem files, GroupPlace place)
{
    private const int StepBytes = 4 << 20;

    private readonly string _folder = DirectoryLayout.StateOf(place.Group.Id);

    /// <summary>Gets the file once <see cref="Run"/> has ended, if it is damaged or missing.</summary>
    public string? DamagedFile { get; private set; }

    /// <summary>Each element is a step, and tells about how many bytes it read.</summary>
    public IEnumerable<long> Run()
    {
        LogId id = place.Group.Status.CheckpointId;
        if (id == LogId.Zero || place.Group.IsWitness)
        {
            yield break;
        }

        string name = SnapshotFileFormat.NameOf(id);
        string path = FilePath.Combine(_folder, name);

        // A checkpoint of the same entry may replace the file between two steps, so damage must show twice.
        for (int attempt = 0; attempt < 2; attempt++)
        {
            SnapshotFileCheck check = new(files, path);
            Exception? error;
            while ((error = Advance(check, path)) is null && !check.IsDone)
            {
                yield return StepBytes;
            }

            yield return (check.File?.LengthBytes ?? 0) % StepBytes;
            if (error is null ? check.Damage is null : FileErrors.IsTemporary(error))
            {
                yield break;
            }
        }

        bool isReplaced = files.List(_folder)
            .Any(other => SnapshotFileFormat.IsSnapshot(other) && string.CompareOrdinal(other, name) > 0);
        DamagedFile = isReplaced || place.Group.Status.CheckpointId != id ? null : path;
    }

    private ReplicationException? Advance(SnapshotFileCheck check, string path)
    {
        try
        {
            using FileErrors.Scope scope = FileErrors.FailFast();
            using (IFile file = files.Open(path, FileOpenMode.Existing))
            {
                file.DropCache();
            }

            check.Advance(StepBytes);
            return null;
        }
        catch (ReplicationException error)
        {
            return error;
        }
    }
}
