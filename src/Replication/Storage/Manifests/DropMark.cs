using System.Buffers.Binary;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Takes the place of the manifest while a replica has deleted its tables to make room for a peer's. One
/// rename therefore sets the mark, and the commit of the new state clears it.</summary>
/// <param name="Generation">The generation of the deleted files.</param>
/// <param name="Index">The entry of the deleted checkpoint. No older state may replace it.</param>
internal sealed record DropMark(long Generation, LogIndex Index)
{
    /// <summary>The version of a manifest file that holds a mark.</summary>
    public const int Version = 2;

    private const string Description = "this replica has deleted its tables to make room for another member's state, "
        + "and holds no data until that copy is complete.";

    private const int Bytes = 2 * sizeof(long);

    /// <summary>Reads the mark; null if the folder has a manifest instead, a damaged file, or neither.</summary>
    public static DropMark? Read(TableFolder folder)
    {
        if (!folder.Files.List(folder.Directory).Contains(ManifestForm.FileName))
        {
            return null;
        }

        try
        {
            byte[] bytes = AtomicFile.Read(folder.Files, PathIn(folder), out int found, ManifestForm.Versions);
            return found != Version || bytes.Length != Bytes ? null : new(
                BinaryPrimitives.ReadInt64LittleEndian(bytes),
                new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(sizeof(long)))));
        }
        catch (StorageCorruptedException)
        {
            return null;
        }
    }

    /// <summary>Makes the error that every reader of a marked replica gets.</summary>
    public static StorageCorruptedException ErrorOf(TableFolder folder) =>
        new(PathIn(folder), 0, Description) { IsDropMark = true };

    public void Write(TableFolder folder)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Generation);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(long)..], Index.Value);
        AtomicFile.Write(folder.Files, PathIn(folder), Version, bytes);
    }

    private static string PathIn(TableFolder folder) => FilePath.Combine(folder.Directory, ManifestForm.FileName);
}
