using Replication.Hosting;

namespace Replication.Storage.Shipping;

/// <summary>The snapshot file that stands for a received shipment, so that recovery and inspection treat both kinds
/// of transfer alike. Its attachment is a mark with a format version, and its state is the manifest.</summary>
internal static class ShippedManifestFile
{
    // The attachment of a logical snapshot starts with its format number instead.
    private static ReadOnlySpan<byte> Mark => "ShippedManifest\u0001"u8;

    public static void Write(IFileSystem files, string path, LogId id, ReadOnlyMemory<byte> manifest) =>
        SnapshotFile.Write(files, path, id, Mark.ToArray(), state => state.Write(manifest.Span));

    /// <summary>Reads the manifest of an open snapshot file; null if it holds a logical state.</summary>
    public static byte[]? TryRead(ReadOnlyMemory<byte> attachment, Stream state)
    {
        if (!attachment.Span.SequenceEqual(Mark))
        {
            return null;
        }

        using MemoryStream manifest = new();
        state.CopyTo(manifest);
        return manifest.ToArray();
    }
}
