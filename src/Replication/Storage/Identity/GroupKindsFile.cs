using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The file that records the kind of each group in a host's definition.</summary>
/// <remarks>One file serves all groups, so a start reads once and writes at most once. Each entry has the group id
/// (8 bytes, little-endian), the kind (1) and whether it is certain (1).</remarks>
internal static class GroupKindsFile
{
    public const string Name = "kinds";
    private const int FormatVersion = 1;
    private const int EntryBytes = 10;

    /// <summary>Reads the entries; there are none if the file does not exist.</summary>
    /// <exception cref="StorageCorruptedException">The file is damaged.</exception>
    public static Dictionary<GroupId, RecordedKind> Read(IFileSystem files)
    {
        Dictionary<GroupId, RecordedKind> kinds = [];
        byte[] content = files.List(string.Empty).Contains(Name) ? AtomicFile.Read(files, Name, FormatVersion) : [];
        foreach (byte[] entry in content.Chunk(EntryBytes))
        {
            GroupId group = new(BinaryPrimitives.ReadInt64LittleEndian(entry));
            kinds[group] = new RecordedKind((GroupKind)entry[8], IsCertain: entry[9] != 0);
        }

        return kinds;
    }

    /// <summary>Replaces the file durably.</summary>
    public static void Write(IFileSystem files, IReadOnlyDictionary<GroupId, RecordedKind> kinds)
    {
        byte[] content = new byte[kinds.Count * EntryBytes];
        Span<byte> entry = content;
        foreach ((GroupId group, RecordedKind recorded) in kinds.OrderBy(pair => pair.Key.Value))
        {
            BinaryPrimitives.WriteInt64LittleEndian(entry, group.Value);
            entry[8] = (byte)recorded.Kind;
            entry[9] = recorded.IsCertain ? (byte)1 : (byte)0;
            entry = entry[EntryBytes..];
        }

        AtomicFile.Write(files, Name, FormatVersion, content);
    }
}

/// <summary>The kind that a group was last opened as.</summary>
/// <param name="Kind">The kind.</param>
/// <param name="IsCertain">Whether the group was created as this kind, or its contents proved it. An uncertain entry
/// never refuses a start. It only saves examining the contents again while the definition stays the same.</param>
internal readonly record struct RecordedKind(GroupKind Kind, bool IsCertain);
