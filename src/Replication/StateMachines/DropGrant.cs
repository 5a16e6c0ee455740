using MessagePack;
using Replication.Codecs;
using Replication.Raft.Primitives;

namespace Replication.StateMachines;

/// <summary>A member's permission to delete its tables before it receives new ones. It is replicated state, and a
/// group has at most one.</summary>
/// <param name="Member">The holder.</param>
/// <param name="Ticket">The number that the holder chose for this attempt, and never uses again.</param>
internal sealed record DropGrant(NodeId Member, long Ticket)
{
    public int SizeBytes => MessagePackSize.OfInteger(Member.Value) + MessagePackSize.OfInteger(Ticket);

    public static DropGrant Read(ref StrictReader reader) => reader.ReadInt32() is > 0 and int member
        ? new(new NodeId(member), reader.ReadInt64())
        : throw new MessagePackSerializationException("The node id of a grant must be positive.");

    public void Write(ref StrictWriter writer)
    {
        writer.Write(Member.Value);
        writer.Write(Ticket);
    }
}
