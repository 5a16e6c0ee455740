using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Errors;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Storage.Identity;

namespace Replication.Catalog;

/// <summary>The MessagePack form of the catalog's commands, snapshots and packets. Each starts with the format
/// version.</summary>
internal static class CatalogCodec
{
    private const byte Version = 1;
    private const byte EpochVersion = 3;
    private const byte SyncTag = 1;
    private const byte RequestTag = 2;
    private const byte ReplyTag = 3;

    /// <summary>Writes a command or a snapshot.</summary>
    public static byte[] WriteChanges(IReadOnlyList<CatalogChange> changes)
    {
        ArrayBufferWriter<byte> buffer = new();
        MessagePackWriter writer = new(buffer);
        writer.Write(VersionOf(changes));
        Write(ref writer, changes);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <exception cref="NewerFormatException">A later release wrote the bytes.</exception>
    /// <exception cref="MessagePackSerializationException">The bytes are malformed.</exception>
    public static CatalogChange[] ReadChanges(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = Open(bytes);
        CatalogChange[] changes = ReadChanges(ref reader);
        return reader.End ? changes : throw Malformed("trailing bytes");
    }

    public static byte[] WritePacket(CatalogPacket packet)
    {
        ArrayBufferWriter<byte> buffer = new();
        MessagePackWriter writer = new(buffer);
        writer.Write(VersionOf((packet as CatalogSync)?.Page ?? []));
        switch (packet)
        {
            case CatalogSync sync:
                writer.Write(SyncTag);
                WriteCatalog(ref writer, sync.Catalog);
                writer.Write(sync.Count);
                writer.Write(sync.From);
                Write(ref writer, sync.Page);
                break;
            case FoundingRequest request:
                writer.Write(RequestTag);
                writer.Write(request.Round);
                writer.Write(request.Ballot);
                WriteCatalog(ref writer, request.Proposal);
                break;
            case FoundingReply reply:
                writer.Write(ReplyTag);
                writer.Write(reply.Round);
                writer.Write(reply.Vote.Promised);
                writer.Write(reply.Vote.AcceptedBallot);
                WriteCatalog(ref writer, reply.Vote.Accepted);
                WriteCatalog(ref writer, reply.Catalog);
                NumberList.Write(ref writer, reply.Nodes);
                break;
        }

        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <inheritdoc cref="ReadChanges(ReadOnlyMemory{byte})"/>
    public static CatalogPacket ReadPacket(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = Open(bytes);
        CatalogPacket packet = reader.ReadByte() switch
        {
            SyncTag => new CatalogSync(
                ReadCatalog(ref reader) ?? throw Malformed("no catalog"), ReadCount(ref reader), ReadCount(ref reader),
                ReadChanges(ref reader)),
            RequestTag => new FoundingRequest(reader.ReadInt64(), ReadBallot(ref reader), ReadCatalog(ref reader)),
            ReplyTag => new FoundingReply(
                reader.ReadInt64(), new(ReadBallot(ref reader), ReadBallot(ref reader), ReadCatalog(ref reader)),
                ReadCatalog(ref reader), NumberList.Read(ref reader)),
            _ => throw Malformed("an unknown kind"),
        };
        return reader.End ? packet : throw Malformed("trailing bytes");
    }

    // Release 0.2 can read everything but epochs.
    private static byte VersionOf(IReadOnlyList<CatalogChange> changes) =>
        changes.Any(change => change.Group.Epoch > 0) ? EpochVersion : Version;

    private static StrictReader Open(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = new(bytes);
        byte version = reader.ReadByte();
        return version is Version or EpochVersion ? reader : throw new NewerFormatException(
            $"Catalog data has format {version}; this release reads {Version} and {EpochVersion}. Upgrade this node.");
    }

    private static void Write(ref MessagePackWriter writer, IReadOnlyList<CatalogChange> changes)
    {
        writer.WriteArrayHeader(changes.Count);
        foreach ((GroupRecord group, int incarnation) in changes)
        {
            writer.WriteArrayHeader(group.Epoch > 0 ? 7 : 6);
            writer.Write(group.Id.Value);
            writer.WriteText(group.Name);
            writer.Write((byte)(group.Kind ?? 0));
            writer.Write(group.IsFromCatalog);
            WriteFounders(ref writer, group.Founders);
            writer.Write(incarnation);
            if (group.Epoch > 0)
            {
                writer.Write(group.Epoch);
            }
        }
    }

    private static CatalogChange[] ReadChanges(ref StrictReader reader)
    {
        var changes = new CatalogChange[reader.ReadArrayHeader()];
        for (int at = 0; at < changes.Length; at++)
        {
            int fields = reader.ReadArrayHeader();
            if (fields is not (6 or 7))
            {
                throw Malformed("a change with the wrong number of fields");
            }

            GroupId id = new(reader.ReadInt64());
            string name = reader.ReadString() is { Length: > 0 and <= 128 } text ? text : throw Malformed("a bad name");
            long kind = reader.ReadInRange(0, (long)GroupKind.ReplicatedLog);
            GroupRecord group = new(id, name, kind == 0 ? null : (GroupKind)kind)
            {
                IsFromCatalog = reader.ReadBoolean(),
                Founders = ReadFounders(ref reader),
            };
            int incarnation = ReadCount(ref reader);
            int epoch = fields == 7 ? (int)reader.ReadInRange(1, ushort.MaxValue) : 0;
            changes[at] = new CatalogChange(group with { Epoch = epoch }, incarnation);
        }

        return changes;
    }

    private static void WriteCatalog(ref MessagePackWriter writer, GroupRecord? catalog)
    {
        WriteFounders(ref writer, catalog?.Founders);
        writer.Write(catalog?.Id.Value ?? 0);
    }

    private static GroupRecord? ReadCatalog(ref StrictReader reader)
    {
        Membership? founders = ReadFounders(ref reader);
        GroupId id = new(reader.ReadInt64());
        return founders is null ? null : GroupRecord.OfCatalog(id, founders);
    }

    private static void WriteFounders(ref MessagePackWriter writer, Membership? founders) =>
        writer.Write(founders is null ? [] : MembershipCodec.Write(founders).AsSpan());

    private static Membership? ReadFounders(ref StrictReader reader) =>
        reader.ReadBytesMemory() is { Length: > 0 } bytes ? MembershipCodec.Read(bytes) : null;

    private static int ReadCount(ref StrictReader reader) => (int)reader.ReadInRange(0, int.MaxValue);

    private static long ReadBallot(ref StrictReader reader) => reader.ReadInRange(0, long.MaxValue / 2);

    private static MessagePackSerializationException Malformed(string what) => new($"Catalog data has {what}.");
}
