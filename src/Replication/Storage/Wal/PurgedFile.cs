using System.Buffers.Binary;
using System.Collections.Immutable;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Wal;

/// <summary>The file that says, for each group, what the write-ahead log was last purged of.</summary>
/// <remarks>It holds pairs of a group id and a mark, 8 bytes each. Without it, the work is only done again.</remarks>
internal static class PurgedFile
{
    public const string Name = "purged";

    private const int Version = 1;
    private const int PairBytes = 2 * sizeof(long);

    /// <summary>Reads the marks; none if the file is missing or unreadable.</summary>
    public static ImmutableDictionary<GroupId, long> Read(IFileSystem files)
    {
        try
        {
            byte[] content = files.List("").Contains(Name) ? AtomicFile.Read(files, Name, Version) : [];
            return content.Length % PairBytes != 0
                ? []
                : ImmutableDictionary<GroupId, long>.Empty.SetItems(content.Chunk(PairBytes).Select(PairOf));
        }
        catch (ReplicationException error) when (error is StorageCorruptedException or DataDirectoryException)
        {
            return [];
        }

        static KeyValuePair<GroupId, long> PairOf(byte[] pair) => new(
            new(BinaryPrimitives.ReadInt64LittleEndian(pair)),
            BinaryPrimitives.ReadInt64LittleEndian(pair.AsSpan(sizeof(long))));
    }

    public static void Write(IFileSystem files, ImmutableDictionary<GroupId, long> marks)
    {
        byte[] content = new byte[marks.Count * PairBytes];
        foreach ((int at, (GroupId group, long mark)) in marks.OrderBy(each => each.Key.Value).Index())
        {
            BinaryPrimitives.WriteInt64LittleEndian(content.AsSpan(at * PairBytes), group.Value);
            BinaryPrimitives.WriteInt64LittleEndian(content.AsSpan((at * PairBytes) + sizeof(long)), mark);
        }

        AtomicFile.Write(files, Name, Version, content);
    }
}
