using Replication.Codecs;
using static Replication.Cluster.Placement.PlacementFields;
using static Replication.Cluster.Nodes.RosterCodec;

namespace Replication.Cluster.Nodes;

/// <summary>The form of a <see cref="RosterCommand"/> in the catalog's log.</summary>
internal static class RosterCommandCodec
{
    public const byte FirstTag = ChangeNodesTag;
    public const byte LastTag = ChooseLeaderTag;

    private const byte ChangeNodesTag = 20;
    private const byte ReportMembersTag = 21;
    private const byte UnpinTag = 22;
    private const byte RecoverRosterTag = 23;
    private const byte SpreadLeadersTag = 24;
    private const byte ChooseLeaderTag = 25;

    public static void Write(ref StrictWriter writer, RosterCommand command)
    {
        switch (command)
        {
            case ChangeNodes change:
                WriteNumbers(ref writer, ChangeNodesTag, change.Generation);
                WriteList(ref writer, change.Nodes, WriteNodeRecord);
                writer.Write(change.Evicted.Value);
                break;
            case ReportMembers report:
                WriteNumbers(ref writer, ReportMembersTag, report.Group.Value, report.Generation);
                WriteNumbers(ref writer, report.At.Term.Value, report.At.Index.Value);
                WriteMembers(ref writer, report.Members);
                WriteMembers(ref writer, report.Next);
                writer.Write(report.NodesGeneration);
                writer.Write(report.IsReverted);
                WriteGroupIds(ref writer, report.Dormant);
                break;
            case Unpin unpin:
                WriteNumbers(ref writer, UnpinTag, unpin.Group.Value);
                break;
            case RecoverRoster recovery:
                writer.Write(RecoverRosterTag);
                WriteMember(ref writer, recovery.Survivor);
                writer.Write(recovery.Incarnation);
                break;
            case SpreadLeaders spread:
                WriteNumbers(ref writer, SpreadLeadersTag, spread.Node.Value);
                break;
            case ChooseLeader choice:
                WriteNumbers(ref writer, ChooseLeaderTag, choice.Group.Value, choice.Node.Value);
                break;
            default:
                throw new ArgumentException($"{command} has no encoding.", nameof(command));
        }
    }

    public static RosterCommand Read(ref StrictReader reader, byte tag) => tag switch
    {
        ChangeNodesTag =>
            new ChangeNodes(ReadNumber(ref reader), ReadList(ref reader, ReadNodeRecord), ReadNode(ref reader)),
        ReportMembersTag => new ReportMembers(
            ReadGroupId(ref reader), ReadNumber(ref reader), ReadLogId(ref reader), ReadMembers(ref reader))
        {
            Next = reader.TryReadNil() ? null : ReadMembers(ref reader),
            NodesGeneration = ReadNumber(ref reader),
            IsReverted = reader.ReadBoolean(),
            Dormant = ReadList(ref reader, ReadGroupId) is { Length: > 0 } dormant ? dormant : [],
        },
        UnpinTag => new Unpin(ReadGroupId(ref reader)),
        RecoverRosterTag => new RecoverRoster(ReadMember(ref reader), (int)reader.ReadInRange(0, int.MaxValue)),
        SpreadLeadersTag => new SpreadLeaders(ReadNode(ref reader)),
        ChooseLeaderTag => new ChooseLeader(ReadGroupId(ref reader), ReadNode(ref reader)),
        _ => throw Malformed("an unknown command"),
    };
}
