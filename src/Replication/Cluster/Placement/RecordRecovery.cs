using Replication.Codecs;
using Replication.Raft.Primitives;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Placement;

/// <summary>A placed group that continues from one node, or has no survivor if that is none.</summary>
internal sealed record RecoveredPlace(GroupId Group, NodeId Source, long Generation, LogId SettledAt);

/// <summary>Records a recovery from lost nodes. The controller then replaces what they held.</summary>
internal sealed record RecordRecovery(
    long Number, IReadOnlyList<NodeId> Lost, IReadOnlyList<GroupId> Unplaced, IReadOnlyList<RecoveredPlace> Groups)
    : PlacementCommand
{
    public const byte Tag = 60;

    public static RecordRecovery Read(ref StrictReader reader) => new(
        ReadNumber(ref reader), ReadNodes(ref reader), ReadList(ref reader, ReadGroupId),
        ReadList(ref reader, static (ref r) =>
            new RecoveredPlace(ReadGroupId(ref r), ReadNode(ref r), ReadNumber(ref r), ReadLogId(ref r))));

    public void Write(ref StrictWriter writer)
    {
        WriteNumbers(ref writer, Tag, Number);
        WriteNodes(ref writer, Lost);
        WriteGroupIds(ref writer, Unplaced);
        WriteList(ref writer, Groups, static (ref w, each) => WriteNumbers(
            ref w, each.Group.Value, each.Source.Value, each.Generation, each.SettledAt.Term.Value,
            each.SettledAt.Index.Value));
    }

    public PlacementState ApplyTo(PlacementState state)
    {
        if (Number <= state.LastRecovery)
        {
            return state;
        }

        foreach (RecoveredPlace place in Groups)
        {
            if (state.Find(place.Group) is { } old)
            {
                NodeId[] nodes = place.Source.IsNone ? [] : [place.Source];
                state = state.Add(new PlacedGroup(old.Id, old.Name, old.Replicas, nodes)
                {
                    Generation = Math.Max(place.Generation, old.Generation + 1),
                    SettledAt = place.SettledAt,
                });
            }
        }

        return state with
        {
            LastRecovery = Number,
            Roster = state.Roster.Lose(Lost, Unplaced, state.Draining.Contains),
            Decisions = state.Decisions + 1,
        };
    }
}

/// <summary>Brings a recovered catalog up to what its survivors knew. The catalog's command also carries the changes
/// that follow the first <paramref name="From"/>.</summary>
internal sealed record AdoptKnownState(int From, PlacementState State) : PlacementCommand
{
    public const byte Tag = 61;

    public static AdoptKnownState Read(ref StrictReader reader) =>
        new((int)reader.ReadInRange(0, int.MaxValue), PlacementCodec.ReadState(reader.ReadBytesMemory()));

    public void Write(ref StrictWriter writer)
    {
        WriteNumbers(ref writer, Tag, From);
        writer.Write(PlacementCodec.WriteState(State).AsSpan());
    }
}
