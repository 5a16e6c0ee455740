using System.Collections.Immutable;
using MessagePack;
using Replication.Codecs;
using Replication.Raft.Members;
using static Replication.Placement.PlacementFields;

namespace Replication.Placement;

/// <summary>The form of a <see cref="Roster"/> within the placement state.</summary>
internal static class RosterCodec
{
    public static void Write(ref MessagePackWriter writer, Roster roster)
    {
        WriteList(ref writer, roster.Nodes.Values.ToList(), WriteNodeRecord);
        WriteList(ref writer, roster.Groups.Values.ToList(), WriteGroup);
    }

    public static Roster Read(ref StrictReader reader) => new()
    {
        Nodes = ReadList(ref reader, ReadNodeRecord).DistinctBy(node => node.Member.Id)
            .ToImmutableSortedDictionary(node => node.Member.Id, node => node),
        Groups = ReadList(ref reader, ReadGroup).DistinctBy(group => group.Id)
            .ToImmutableSortedDictionary(group => group.Id.Value, group => group),
    };

    private static void WriteNodeRecord(ref MessagePackWriter writer, NodeRecord node)
    {
        RaftMember member = node.Member;
        WriteNumbers(ref writer, member.Id.Value, (long)member.Role, member.Priority);
        writer.WriteText(member.Address);
        writer.WriteText(member.Region);
        writer.Write((byte)node.State);
    }

    private static NodeRecord ReadNodeRecord(ref StrictReader reader) => new(
        new RaftMember
        {
            Id = ReadNode(ref reader),
            Role = (MemberRole)reader.ReadInRange((long)MemberRole.Voter, (long)MemberRole.Witness),
            Priority = (int)reader.ReadInRange(0, int.MaxValue),
            Address = reader.ReadString() ?? "",
            Region = reader.ReadString() ?? "",
        },
        (NodeState)reader.ReadInRange((long)NodeState.Joining, (long)NodeState.Removed));

    private static void WriteGroup(ref MessagePackWriter writer, UnplacedGroup group)
    {
        writer.Write(group.Id.Value);
        writer.WriteText(group.Name);
        writer.Write(group.IsPinned);
    }

    private static UnplacedGroup ReadGroup(ref StrictReader reader) =>
        new(ReadGroupId(ref reader), ReadName(ref reader), reader.ReadBoolean());
}
