using System.Collections.Immutable;
using Replication.Codecs;
using Replication.Raft;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Nodes;

/// <summary>The form of a <see cref="Roster"/> within the placement state.</summary>
internal static class RosterCodec
{
    public static void Write(ref StrictWriter writer, Roster roster)
    {
        WriteList(ref writer, roster.Nodes.Values.ToList(), WriteNodeRecord);
        WriteGroups(ref writer, [.. roster.Groups.Values]);
        WriteNumbers(ref writer, roster.Generation, roster.Incarnation);
        WriteNodes(ref writer, roster.Edited);
        WriteList(ref writer, roster.Leaders, static (ref w, led) => WriteNumbers(ref w, led.Key, led.Value.Value));
        WriteList(ref writer, roster.Reserved.Values.ToList(), NodeReservation.Write);
    }

    public static Roster Read(ref StrictReader reader) => new()
    {
        Nodes = ReadNodeRecords(ref reader).ToImmutableSortedDictionary(node => node.Member.Id, node => node),
        Groups = ReadGroups(ref reader).DistinctBy(group => group.Id)
            .ToImmutableSortedDictionary(group => group.Id.Value, group => group),
        Generation = ReadNumber(ref reader),
        Incarnation = (int)reader.ReadInRange(0, int.MaxValue),
        Edited = [.. ReadNodes(ref reader)],
        Leaders = Roster.Empty.Leaders.SetItems(
            ReadList(ref reader, static (ref r) => KeyValuePair.Create(r.ReadInt64(), ReadNode(ref r)))),
        Reserved = ReadList(ref reader, NodeReservation.Read).DistinctBy(node => node.Id)
            .ToImmutableSortedDictionary(node => node.Id, node => node),
    };

    public static void WriteMember(ref StrictWriter writer, RaftMember member)
    {
        WriteNumbers(ref writer, member.Id.Value, (long)member.Role, member.Priority);
        writer.WriteText(member.Address);
        writer.WriteText(member.Region);
    }

    public static RaftMember ReadMember(ref StrictReader reader) => new()
    {
        Id = new((int)reader.ReadInRange(1, int.MaxValue)),
        Role = (MemberRole)reader.ReadInRange((long)MemberRole.Voter, (long)MemberRole.Witness),
        Priority = (int)reader.ReadInRange(0, int.MaxValue),
        Address = reader.ReadString() ?? "",
        Region = reader.ReadString() is { Length: <= Membership.RegionCharsMax } region
            ? region
            : throw Malformed("a bad region"),
    };

    public static void WriteMembers(ref StrictWriter writer, Membership? members)
    {
        if (members is null)
        {
            writer.WriteNil();
        }
        else
        {
            WriteList(ref writer, members.Members, WriteMember);
        }
    }

    public static Membership ReadMembers(ref StrictReader reader)
    {
        RaftMember[] members = [.. ReadList(ref reader, ReadMember).DistinctBy(member => member.Id)];
        return members is [] || MemberLists.IsValid(members) ? new(members) : throw Malformed("invalid members");
    }

    public static void WriteNodeRecord(ref StrictWriter writer, NodeRecord node)
    {
        WriteMember(ref writer, node.Member);
        WriteNumbers(ref writer, (long)node.State, node.Replaces.Value, node.Successor.Value);
        writer.Write(node.IsChosen);
        writer.Write(node.IsLost);
    }

    public static NodeRecord ReadNodeRecord(ref StrictReader reader) =>
        new(ReadMember(ref reader), (NodeState)reader.ReadInRange((long)NodeState.Joining, (long)NodeState.Leaving))
        {
            Replaces = ReadNode(ref reader),
            Successor = ReadNode(ref reader),
            IsChosen = reader.ReadBoolean(),
            IsLost = reader.ReadBoolean(),
        };

    private static NodeRecord[] ReadNodeRecords(ref StrictReader reader)
    {
        NodeRecord[] nodes = [.. ReadList(ref reader, ReadNodeRecord).DistinctBy(node => node.Id)];
        RaftMember[] active = [.. nodes.Where(node => node.State == NodeState.Active).Select(node => node.Member)];
        return active is [] || MemberLists.IsValid(active) ? nodes : throw Malformed("an invalid node list");
    }

    // Thousands of groups share a few member lists, so each list is written once.
    private static void WriteGroups(ref StrictWriter writer, UnplacedGroup[] groups)
    {
        List<Membership> lists =
            [.. groups.Select(group => group.Members).Union(groups.Select(group => group.Next).OfType<Membership>())];
        WriteList(ref writer, lists, WriteMembers);
        WriteList(ref writer, groups, (ref w, group) =>
        {
            w.Write(group.Id.Value);
            w.WriteText(group.Name);
            w.Write(group.IsPinned);
            WriteNumbers(ref w, lists.IndexOf(group.Members), group.Next is null ? 0 : lists.IndexOf(group.Next) + 1);
            WriteNumbers(ref w, group.Generation, group.ReportedAt.Term.Value, group.ReportedAt.Index.Value);
            WriteNodes(ref w, group.Evicted);
        });
    }

    private static UnplacedGroup[] ReadGroups(ref StrictReader reader)
    {
        Membership[] lists = ReadList(ref reader, ReadMembers);
        return ReadList(ref reader, (ref r) => new UnplacedGroup(ReadGroupId(ref r), ReadName(ref r), r.ReadBoolean())
        {
            Members = lists[r.ReadInRange(0, lists.Length - 1)],
            Next = lists.ElementAtOrDefault((int)r.ReadInRange(0, lists.Length) - 1),
            Generation = ReadNumber(ref r),
            ReportedAt = ReadLogId(ref r),
            Evicted = [.. ReadNodes(ref r)],
        });
    }
}
