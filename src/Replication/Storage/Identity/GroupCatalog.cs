using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The files that say which groups were created and removed while the node ran: one for each.</summary>
/// <remarks>
/// A group is created when its file is there, and removed when that says so: each change replaces one file as a whole.
/// What else the disk holds of a group is written later, and deleted later. The file of a removed group stays, so that
/// neither an old record of the write-ahead log nor a late message is taken for one of a new group. Little-endian:
/// identity (8), kind (1; 0 if removed), name and type of state machine (length in 7-bit groups, UTF-8), length of the
/// founders (4; 0 for those of the cluster), founders. Version 2, for the groups of the replicated catalog, adds
/// whether it is the catalog's own group (1). Version 3 adds the first epoch (4). Version 4, for placed groups, adds
/// the generation (8), <see cref="GroupRecord.AbsentAt"/> (8), whether it is freed (1) and <see cref="FreedLog"/> (40).
/// Version 5 adds whether it is from the catalog, placed and seeded (1 each), which earlier versions imply.
/// For a restored copy it ends with the <see cref="RestoreOrigin"/>: name, backup (4) and content id (8).
/// Different files may be written at the same time.
/// </remarks>
internal static class GroupCatalog
{
    public const int FormatVersion = 1;
    private const int ReplicatedVersion = 2;
    private const int EpochVersion = 3;
    private const int PlacedVersion = 4;
    private const int RecordVersion = 5;

    /// <summary>Notes a group, durably.</summary>
    /// <param name="files">The data directory.</param>
    /// <param name="group">The group.</param>
    public static void Write(IFileSystem files, GroupRecord group)
    {
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write(group.Id.Value);
        writer.Write((byte)(group.Kind ?? 0));
        writer.Write(group.Name);
        writer.Write(group.StateMachineType);
        byte[] founders = group.Founders is null ? [] : MembershipCodec.Write(group.Founders);
        writer.Write(founders.Length);
        writer.Write(founders);
        bool isReplicated = group.IsCatalog || group.IsFromCatalog || group.IsPlaced || group.IsSeeded;
        if (isReplicated)
        {
            writer.Write(group.IsCatalog);
        }

        int version = group.Origin is not null ? RecordVersion
            : group is { IsSeeded: true } or { IsPlaced: true, IsFromCatalog: false } ? RecordVersion
            : group.IsPlaced ? PlacedVersion
            : !isReplicated ? FormatVersion : group.Epoch > 0 ? EpochVersion : ReplicatedVersion;
        if (version >= EpochVersion)
        {
            writer.Write(group.Epoch);
        }

        if (version >= PlacedVersion)
        {
            writer.Write(group.Generation);
            writer.Write(group.AbsentAt.Value);
            writer.Write(group.IsFreed);
            group.Freed.Write(writer);
        }

        if (version >= RecordVersion)
        {
            writer.Write(group.IsFromCatalog);
            writer.Write(group.IsPlaced);
            writer.Write(group.IsSeeded);
        }

        if (group.Origin is { } origin)
        {
            writer.Write(origin.Store);
            writer.Write(origin.Backup);
            writer.Write(origin.ContentId);
        }

        FilePath.CreateDurableDirectory(files, DirectoryLayout.Catalog);
        AtomicFile.Write(files, PathOf(group.Id), version, stream.ToArray());
    }

    /// <summary>Reads everything that is noted.</summary>
    /// <param name="files">The data directory.</param>
    /// <returns>The groups, in order of their identities as text.</returns>
    /// <exception cref="StorageCorruptedException">A file is damaged.</exception>
    public static IReadOnlyList<GroupRecord> Read(IFileSystem files) =>
    [
        .. files.List(DirectoryLayout.Catalog)
            .Where(DirectoryLayout.IsGroupId)
            .Select(name => Read(files, FilePath.Combine(DirectoryLayout.Catalog, name))),
    ];

    /// <summary>Deletes what is left of removed and freed groups, besides records of the write-ahead log.</summary>
    /// <param name="files">The data directory.</param>
    /// <param name="groups">Whose; others are passed over.</param>
    public static void DeleteStates(IFileSystem files, IEnumerable<GroupRecord> groups)
    {
        HashSet<string> removed = [.. groups.Where(group => !group.HasReplica).Select(group => group.Id.ToString())];
        foreach (string parent in (string[])[DirectoryLayout.Groups, DirectoryLayout.Snapshots])
        {
            string[] left = [.. files.List(parent).Where(removed.Contains)];
            foreach (string name in left)
            {
                files.DeleteDirectory(FilePath.Combine(parent, name));
            }

            if (left.Length > 0)
            {
                files.SyncDirectory(parent);
            }
        }
    }

    private static string PathOf(GroupId group) => FilePath.Combine(DirectoryLayout.Catalog, group.ToString());

    private static GroupRecord Read(IFileSystem files, string path)
    {
        using MemoryStream stream = new(
            AtomicFile.Read(files, path, FormatVersion, ReplicatedVersion, EpochVersion, PlacedVersion, RecordVersion));
        using var reader = new BinaryReader(stream);
        GroupId id = new(reader.ReadInt64());
        byte kind = reader.ReadByte();
        string name = reader.ReadString();
        string machine = reader.ReadString();
        byte[] founders = reader.ReadBytes(reader.ReadInt32());
        bool isReplicated = stream.Position < stream.Length;
        bool isCatalog = isReplicated && reader.ReadBoolean();
        GroupRecord record = new(id, name, kind == 0 ? null : (GroupKind)kind)
        {
            StateMachineType = machine,
            Founders = founders.Length == 0 ? null : MembershipCodec.Read(founders),
            IsFromCatalog = isReplicated && !isCatalog,
            IsCatalog = isCatalog,
            Epoch = stream.Position < stream.Length ? reader.ReadInt32() : 0,
        };
        record = stream.Position == stream.Length ? record : record with
        {
            IsPlaced = true,
            Generation = reader.ReadInt64(),
            AbsentAt = new LogIndex(reader.ReadInt64()),
            IsFreed = reader.ReadBoolean(),
            Freed = FreedLog.Read(reader),
        };
        return stream.Position == stream.Length ? record : record with
        {
            IsFromCatalog = reader.ReadBoolean(),
            IsPlaced = reader.ReadBoolean(),
            IsSeeded = reader.ReadBoolean(),
            Origin = stream.Position < stream.Length
                ? new(reader.ReadString(), reader.ReadInt32(), reader.ReadInt64())
                : null,
        };
    }
}
