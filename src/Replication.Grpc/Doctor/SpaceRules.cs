using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about the disk space that a member needs to receive a group's state. Pure.</summary>
internal static class SpaceRules
{
    private const string DropCondition =
        "which the leader allows to one member at a time, while the other intact data voters are a majority";

    /// <summary>Warns about each node that has no room for a second copy of its largest group.</summary>
    public static IEnumerable<Finding> Check(Survey survey) =>
        from node in survey.Nodes
        where node.Report is { HasDiskAvailableBytes: true }
        let largest = node.Report!.Groups.Where(HasPeerWithData).MaxBy(each => each.CopyBytes)
        let room = RoomOf(node.Report!)
        where largest is { RefusedCopyBytes: 0, HasDroppedTables: false } && room > 0 && room < largest.CopyBytes
        select new Finding(
            FindingKind.CatchUpSpace, Severity.Warning,
            $"Node {node.Id} has {Amounts.Bytes(room)} of disk space above its reserve, and a second copy of "
                + $"'{largest.Status.Group}' takes {Amounts.Bytes(largest.CopyBytes)}. After a long absence or damage, "
                + (CouldDrop(largest, node.Id)
                    ? $"it must first delete its own copy, {DropCondition}."
                    : "it cannot catch up."),
            AddSpace(node.Id, largest.CopyBytes - room))
        { Nodes = [node.Id], Groups = [largest.Status.Group] };

    /// <summary>Describes a member that needs a state and has, or had, no room for it; null for any other.</summary>
    public static Finding? Shortage(SurveyedNode? node, GroupReport view)
    {
        if (node?.Group(view.Status.Group) is not { } replica)
        {
            return null;
        }

        long room = RoomOf(node.Report!);
        if (replica.RefusedCopyBytes > Math.Max(0, room))
        {
            bool mayDrop = !replica.HasDroppedTables && CouldDrop(view, node.Id)
                && room + replica.CopyBytes >= replica.RefusedCopyBytes;
            return new(
                FindingKind.CatchUpSpace, Severity.Critical,
                $"Node {node.Id} cannot catch up: the group's state takes {Amounts.Bytes(replica.RefusedCopyBytes)}, "
                    + $"and it has {Amounts.Bytes(Math.Max(0, room))} of disk space above its reserve.",
                AddSpace(node.Id, replica.RefusedCopyBytes - room) + (mayDrop
                    ? $" Or bring all other members back: it then deletes its old copy first, {DropCondition}."
                    : $" Or replace it with a larger one: 'replication node replace {node.Id} ADDRESS'."))
            {
                Nodes = [node.Id],
                ChangesCluster = !mayDrop,
                Meanwhile = AddSpace(node.Id, replica.RefusedCopyBytes - room),
            };
        }

        return !replica.HasDroppedTables ? null : new(
            FindingKind.CatchUpSpace, Severity.Warning,
            $"Node {node.Id} had no room for a second copy, and has deleted its own. It serves nothing of this group "
                + "until it has received another member's state.",
            "Keep the other members running until then. Enlarge the volume to avoid this next time.")
        { Nodes = [node.Id] };
    }

    private static long RoomOf(NodeReport node) => node.DiskAvailableBytes - node.DiskReserveBytes;

    private static string AddSpace(int node, long bytes) =>
        $"Free or add at least {Amounts.Bytes(bytes)} on the volume of node {node}.";

    private static bool HasPeerWithData(GroupReport group) =>
        Survey.MembersOf(group).Count(member => member.Role != Member.Types.Role.Witness) > 1;

    private static bool CouldDrop(GroupReport group, int node)
    {
        Member[] voters = [.. Survey.MembersOf(group).Where(member => member.Role != Member.Types.Role.Learner)];
        return group.AllowsDroppingTables
            && 2 * voters.Count(each => each.NodeId != node && each.Role != Member.Types.Role.Witness) > voters.Length;
    }
}
