using Replication.Codecs;
using Replication.Hosting;

namespace Replication.Transport;

/// <content>The messages by which a snapshot file moves.</content>
internal static partial class PeerMessageForm
{
    private const int FileFields = 4;
    private const int SnapshotOfferFields = HeadFields + FileFields + 1;
    private const int SnapshotRequestFields = HeadFields + FileFields + 2;
    private const int SnapshotChunkFields = HeadFields + FileFields + 3;
    private const int SnapshotRefusalFields = HeadFields + FileFields;

    private static void WriteSnapshot(ref StrictWriter writer, PeerMessage message)
    {
        switch (message)
        {
            case SnapshotOffer { ManifestBytes: > 0 } shipment:
                WriteHead(ref writer, PeerMessageKind.ShipmentOffer, shipment.Group, SnapshotOfferFields + 1);
                WriteFile(ref writer, shipment.File);
                writer.Write(shipment.Term.Value);
                writer.Write(shipment.ManifestBytes);
                break;
            case SnapshotOffer offer:
                WriteHead(ref writer, PeerMessageKind.SnapshotOffer, offer.Group, SnapshotOfferFields);
                WriteFile(ref writer, offer.File);
                writer.Write(offer.Term.Value);
                break;
            case SnapshotRequest request:
                WriteHead(ref writer, PeerMessageKind.SnapshotRequest, request.Group, SnapshotRequestFields);
                WriteFile(ref writer, request.File);
                writer.Write(request.Offset);
                writer.Write(request.Length);
                break;
            case SnapshotChunk chunk:
                WriteHead(ref writer, PeerMessageKind.SnapshotChunk, chunk.Group, SnapshotChunkFields);
                WriteFile(ref writer, chunk.File);
                writer.Write(chunk.Offset);
                writer.Write(chunk.Checksum);
                writer.Write(chunk.Bytes.Span);
                break;
            case SnapshotRefusal refusal:
                WriteHead(ref writer, PeerMessageKind.SnapshotRefusal, refusal.Group, SnapshotRefusalFields);
                WriteFile(ref writer, refusal.File);
                break;
            default:
                throw new ArgumentException($"There is no wire form for {message.GetType().Name}.", nameof(message));
        }
    }

    private static PeerMessage ReadSnapshot(ref StrictReader reader, PeerMessageKind kind, GroupId group)
    {
        LogId id = ReadId(ref reader);
        long length = ReadNotNegative(ref reader, "snapshot's length");
        var file = new SnapshotFileId(id, length, reader.ReadInt64());
        switch (kind)
        {
            case PeerMessageKind.SnapshotOffer:
                return new SnapshotOffer(group, ReadTerm(ref reader), file);
            case PeerMessageKind.ShipmentOffer:
                Term term = ReadTerm(ref reader);
                long manifestBytes = ReadNotNegative(ref reader, "manifest's length", Math.Min(1 << 30, length));
                return manifestBytes > 0
                    ? new SnapshotOffer(group, term, file) { ManifestBytes = (int)manifestBytes }
                    : throw new MalformedMessageException("An offer of table files has an empty manifest.");
            case PeerMessageKind.SnapshotRequest:
                long begin = ReadOffset(ref reader, file);
                int asked = (int)ReadNotNegative(ref reader, "range's length", Math.Min(int.MaxValue, length - begin));
                return new SnapshotRequest(group, file, begin, asked);
            case PeerMessageKind.SnapshotChunk:
                long offset = ReadOffset(ref reader, file);
                uint checksum = (uint)ReadNotNegative(ref reader, "checksum", uint.MaxValue);
                ReadOnlySpan<byte> bytes = reader.ReadBytesSpan();
                return bytes.Length <= length - offset
                    ? new SnapshotChunk(group, file, offset, bytes.ToArray(), checksum)
                    : throw new MalformedMessageException(
                        $"A chunk at {offset} has {bytes.Length} bytes, but the snapshot has {length} in all.");
            default:
                return new SnapshotRefusal(group, file);
        }
    }

    private static void WriteFile(ref StrictWriter writer, in SnapshotFileId file)
    {
        WriteId(ref writer, file.Id);
        writer.Write(file.LengthBytes);
        writer.Write(file.Digest);
    }

    private static long ReadOffset(ref StrictReader reader, in SnapshotFileId file) =>
        ReadNotNegative(ref reader, "snapshot's offset", file.LengthBytes);
}
