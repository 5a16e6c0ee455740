using System.Buffers.Binary;
using Replication.Primitives;
using Replication.Raft;

namespace Replication.Groups.Applying;

/// <summary>What a checkpoint stores beside the state: a format version, the log time of the last applied entry, and
/// the membership at that entry.</summary>
internal static class AttachmentCodec
{
    private const byte Version = 1;
    private const int HeadBytes = 9;

    public static byte[] Write(Membership membership, HybridTimestamp timestamp)
    {
        byte[] head = new byte[HeadBytes];
        head[0] = Version;
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(1), timestamp.Value);
        return [.. head, .. MembershipCodec.Write(membership)];
    }

    public static (Membership Membership, HybridTimestamp Timestamp) Read(
        ReadOnlyMemory<byte> attachment, string group, LogId checkpoint)
    {
        if (attachment.Length < HeadBytes || attachment.Span[0] != Version)
        {
            throw new ReplicationException(
                $"Group {group}: the checkpoint at {checkpoint} has an attachment of {attachment.Length} "
                    + $"bytes, version {attachment.Span[0]}; this release reads version {Version}.");
        }

        HybridTimestamp timestamp = new(BinaryPrimitives.ReadInt64LittleEndian(attachment.Span[1..]));
        return (MembershipCodec.Read(attachment[HeadBytes..]), timestamp);
    }
}
