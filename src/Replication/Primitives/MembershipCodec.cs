using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Primitives;

/// <summary>The form of a membership in entries, markers of the write-ahead log and snapshots: equal ones have equal
/// bytes.</summary>
/// <remarks>An array of format version, members, outgoing members and lease duration in units of 100 ns; a member is an
/// array of node id, priority, role, address and region.</remarks>
internal static class MembershipCodec
{
    private const byte Version = 1;
    private const int Fields = 4;
    private const int MemberFields = 5;

    /// <summary>Writes a membership.</summary>
    /// <param name="membership">The membership.</param>
    /// <returns>Its bytes.</returns>
    public static byte[] Write(Membership membership)
    {
        var buffer = new ArrayBufferWriter<byte>(256);
        var writer = new StrictWriter(buffer);
        writer.WriteArrayHeader(Fields);
        writer.Write(Version);
        WriteMembers(ref writer, membership.Members);
        WriteMembers(ref writer, membership.Outgoing);
        writer.Write(membership.LeaseDuration.Ticks);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Reads a membership.</summary>
    /// <param name="source">What <see cref="Write"/> made.</param>
    /// <returns>The membership.</returns>
    /// <exception cref="MessagePackSerializationException">The bytes are no membership, or one of a newer
    /// release.</exception>
    public static Membership Read(ReadOnlyMemory<byte> source)
    {
        var reader = new StrictReader(source);
        int fields = reader.ReadArrayHeader();
        byte version = reader.ReadByte();
        if (fields != Fields || version != Version)
        {
            throw new MessagePackSerializationException(
                $"A membership has format {version} with {fields} fields; this release supports format {Version}.");
        }

        RaftMember[] members = ReadMembers(ref reader);
        RaftMember[] outgoing = ReadMembers(ref reader);
        TimeSpan leaseDuration = new(reader.ReadInt64());
        try
        {
            return reader.End
                ? new Membership(members, outgoing, leaseDuration)
                : throw new MessagePackSerializationException("The encoded membership has trailing bytes.");
        }
        catch (ArgumentException error)
        {
            throw new MessagePackSerializationException($"Invalid membership: {error.Message}", error);
        }
    }

    private static void WriteMembers(ref StrictWriter writer, IReadOnlyList<RaftMember> members)
    {
        writer.WriteArrayHeader(members.Count);
        foreach (RaftMember member in members)
        {
            writer.WriteArrayHeader(MemberFields);
            writer.Write(member.Id.Value);
            writer.Write(member.Priority);
            writer.Write((byte)member.Role);
            writer.WriteText(member.Address);
            writer.WriteText(member.Region);
        }
    }

    private static RaftMember[] ReadMembers(ref StrictReader reader)
    {
        int count = reader.ReadArrayHeader();
        if (count > Membership.MembersMax)
        {
            throw new MessagePackSerializationException(
                $"A membership names {count} members; at most {Membership.MembersMax} are allowed.");
        }

        var members = new RaftMember[count];
        for (int at = 0; at < count; at++)
        {
            if (reader.ReadArrayHeader() != MemberFields)
            {
                throw new MessagePackSerializationException($"A member must have {MemberFields} fields.");
            }

            members[at] = new RaftMember(
                new NodeId(reader.ReadInt32()), reader.ReadInt32(), (MemberRole)reader.ReadByte(),
                reader.ReadString() ?? string.Empty, reader.ReadString() ?? string.Empty);
        }

        return members;
    }
}
