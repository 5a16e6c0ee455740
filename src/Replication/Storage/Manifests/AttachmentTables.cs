using System.Buffers;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Stores a checkpoint's attachment as rows of tables, which are inline while it is small.</summary>
internal static class AttachmentTables
{
    private const int PartBytes = 64 << 10;

    // An empty value, so that the part counts as the row's fields and stays in the row.
    private static ReadOnlySpan<byte> Head => [Payload.WithValue, 0];

    public static Table[] Write(TableFolder folder, long generation, ReadOnlySpan<byte> attachment)
    {
        using RunWriter writer = new(folder, generation) { IsStream = true };
        for (int at = 0; at < attachment.Length; at += PartBytes)
        {
            writer.Add(
                StreamBounds.KeyOf(at),
                [.. Head, .. attachment.Slice(at, Math.Min(PartBytes, attachment.Length - at))]);
        }

        return writer.Finish().Tables;
    }

    public static byte[] Read(Table[] tables)
    {
        ArrayBufferWriter<byte> attachment = new();
        using TableCursor parts = new(tables, reverse: false, ReadMode.Uncached);
        for (bool hasPart = parts.Seek(default); hasPart; hasPart = parts.MoveNext())
        {
            attachment.Write(parts.Content[Head.Length..]);
        }

        return attachment.WrittenSpan.ToArray();
    }
}
