using System.Buffers.Binary;
using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Cluster.Record;

/// <summary>The last committed state of the catalog that a node has heard of. It lets the node start and route while
/// the catalog has no majority. The file holds the incarnation (4 bytes) and a snapshot of the catalog.</summary>
internal sealed record SavedRecord(CatalogState Catalog, PlacementState Placement)
{
    public const string FileName = "record";
    private const int FormatVersion = 1;

    public static SavedRecord None { get; } = new(CatalogState.Empty, PlacementState.Empty);

    /// <summary>Reads the file. One from before a quorum recovery is void.</summary>
    public static SavedRecord Read(IFileSystem files, int incarnation)
    {
        if (!files.List(string.Empty).Contains(FileName))
        {
            return None;
        }

        try
        {
            byte[] content = AtomicFile.Read(files, FileName, FormatVersion);
            CatalogMachine machine = new();
            machine.RestoreSnapshot(new MemoryStream(content[sizeof(int)..]));
            bool isCurrent = BinaryPrimitives.ReadInt32LittleEndian(content) == incarnation;
            return isCurrent ? new(machine.State, machine.Placement) : None;
        }
        catch (StorageCorruptedException)
        {
            // It is only a copy. The catalog or a peer supplies it again.
            return None;
        }
    }

    /// <summary>Replaces the file durably.</summary>
    public void Write(IFileSystem files, int incarnation)
    {
        byte[] content = [0, 0, 0, 0, .. CatalogMachine.SnapshotOf(Catalog.Changes, Placement)];
        BinaryPrimitives.WriteInt32LittleEndian(content, incarnation);
        AtomicFile.Write(files, FileName, FormatVersion, content);
    }
}
