using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Codecs;
using Replication.Raft;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Placement;

/// <summary>The form of the placement state and its commands in the catalog's snapshots and log.</summary>
internal static class PlacementCodec
{
    private const byte SetDrainingTag = 1;
    private const byte RequestRebalanceTag = 2;
    private const byte CancelRebalanceTag = 3;
    private const byte EndRebalanceTag = 4;
    private const byte StartMovesTag = 5;
    private const byte EndSpreadTag = 6;
    private const byte RecoverTag = 7;
    private const byte StartRepairTag = 8;
    private const byte ConfirmJoinTag = 9;
    private const byte ClaimMoveTag = 10;
    private const byte CancelMoveTag = 11;
    private const byte FinishMoveTag = 12;

    public static byte[] WriteState(PlacementState state) =>
        Encode(state, WriteStateFields, state.Level);

    /// <inheritdoc cref="Decode"/>
    public static PlacementState ReadState(ReadOnlyMemory<byte> bytes) => Decode(bytes, ReadStateFields);

    public static byte[] WriteCommands(IReadOnlyList<PlacementCommand> commands) =>
        Encode(
            commands, static (ref writer, list) => WriteList(ref writer, list, WriteCommand),
            commands.Any(command => command is SetStandby) ? ClusterLevel.Standby
        : commands.Any(command => command is RosterCommand) ? ClusterLevel.Record
        : ClusterLevel.None);

    /// <inheritdoc cref="Decode"/>
    public static PlacementCommand[] ReadCommands(ReadOnlyMemory<byte> bytes) =>
        Decode(bytes, static (ref reader) => ReadList(ref reader, ReadCommand));

    private static void WriteStateFields(ref StrictWriter writer, PlacementState state)
    {
        WriteList(ref writer, state.Groups.ToList(), WriteGroup);
        WriteNumbers(ref writer, state.Version, state.Decisions, state.CompletedMoves, state.CompletedBeforeRebalance);
        writer.Write(state.IsRebalancing);
        writer.Write(state.WasRebalanceCancelled);
        WriteNodes(ref writer, state.Draining);
        writer.WriteArrayHeader(state.Unspread.Count);
        foreach ((string store, long since) in state.Unspread)
        {
            writer.WriteText(store);
            writer.Write(since);
        }

        if (state.HasRecord)
        {
            writer.Write((byte)state.Level);
            RosterCodec.Write(ref writer, state.Roster);
            writer.Write(state.LastRecovery);
            state.Standby?.Write(ref writer);
        }
    }

    private static PlacementState ReadStateFields(ref StrictReader reader)
    {
        PlacementState state = ReadPlacedFields(ref reader);
        return reader.End ? state : state with
        {
            Level = (ClusterLevel)reader.ReadInRange((long)ClusterLevel.Record, (long)FormatLevels.Newest),
            Roster = RosterCodec.Read(ref reader),
            LastRecovery = ReadNumber(ref reader),
            Standby = reader.End ? null : SetStandby.Read(ref reader),
        };
    }

    private static PlacementState ReadPlacedFields(ref StrictReader reader) =>
        ReadList(ref reader, ReadGroup).Aggregate(PlacementState.Empty, (state, group) => state.Add(group)) with
        {
            Version = ReadNumber(ref reader),
            Decisions = ReadNumber(ref reader),
            CompletedMoves = ReadNumber(ref reader),
            CompletedBeforeRebalance = ReadNumber(ref reader),
            IsRebalancing = reader.ReadBoolean(),
            WasRebalanceCancelled = reader.ReadBoolean(),
            Draining = [.. ReadNodes(ref reader)],
            Unspread = PlacementState.Empty.Unspread.SetItems(
                ReadList(ref reader, static (ref r) => KeyValuePair.Create(ReadName(ref r), ReadNumber(ref r)))),
        };

    private static void WriteGroup(ref StrictWriter writer, PlacedGroup group)
    {
        writer.Write(group.Id.Value);
        writer.WriteText(group.Name);
        writer.Write(group.Replicas);
        WriteNodes(ref writer, group.Nodes);
        WriteNumbers(ref writer, group.Generation, group.SettledAt.Term.Value, group.SettledAt.Index.Value);
        if (group.Move is not { } move)
        {
            writer.WriteNil();
            return;
        }

        WriteNumbers(ref writer, move.From.Value, move.To.Value, (long)move.Cause, move.Term.Value);
        writer.Write(move.HasJoined);
        writer.Write(move.IsCancelled);
    }

    private static PlacedGroup ReadGroup(ref StrictReader reader) => new(
        ReadGroupId(ref reader), ReadName(ref reader), (int)reader.ReadInRange(1, Membership.MembersMax),
        ReadNodes(ref reader))
    {
        Generation = ReadNumber(ref reader),
        SettledAt = ReadLogId(ref reader),
        Move = reader.TryReadNil() ? null : new(ReadNode(ref reader), ReadNode(ref reader), ReadCause(ref reader))
        {
            Term = ReadTerm(ref reader),
            HasJoined = reader.ReadBoolean(),
            IsCancelled = reader.ReadBoolean(),
        },
    };

    private static void WriteCommand(ref StrictWriter writer, PlacementCommand command)
    {
        switch (command)
        {
            case SetDraining drain:
                WriteNumbers(ref writer, SetDrainingTag, drain.Node.Value);
                writer.Write(drain.IsDraining);
                break;
            case RosterCommand roster:
                RosterCommandCodec.Write(ref writer, roster);
                break;
            case RecordRecovery recovery:
                recovery.Write(ref writer);
                break;
            case AdoptKnownState adoption:
                adoption.Write(ref writer);
                break;
            case SetStandby standby:
                writer.Write(SetStandby.Tag);
                standby.Write(ref writer);
                break;
            case RequestRebalance:
                writer.Write(RequestRebalanceTag);
                break;
            case CancelRebalance:
                writer.Write(CancelRebalanceTag);
                break;
            case EndRebalance end:
                WriteNumbers(ref writer, EndRebalanceTag, end.Decisions);
                break;
            case StartMoves start:
                WriteNumbers(ref writer, StartMovesTag, start.Decisions);
                WriteList(ref writer, start.Moves, WriteStart);
                break;
            case NodeReservation reservation:
                writer.Write(NodeReservation.Tag);
                NodeReservation.Write(ref writer, reservation);
                break;
            case EndSpread end:
                writer.Write(EndSpreadTag);
                writer.WriteText(end.Store);
                writer.Write(end.Since);
                break;
            case RecoverPlacement recovery:
                WriteNumbers(ref writer, RecoverTag, recovery.Node.Value);
                WriteList(ref writer, recovery.Kept, WriteKept);
                break;
            case StartRepair repair:
                WriteNumbers(ref writer, StartRepairTag, repair.Group.Value, repair.Generation, repair.Term.Value);
                break;
            case ConfirmJoin join:
                WriteNumbers(ref writer, ConfirmJoinTag, join.Group.Value, join.Generation);
                break;
            case ClaimMove claim:
                WriteNumbers(ref writer, ClaimMoveTag, claim.Group.Value, claim.Generation, claim.Term.Value);
                break;
            case CancelMove cancel:
                WriteNumbers(ref writer, CancelMoveTag, cancel.Group.Value, cancel.Generation);
                break;
            case FinishMove finish:
                WriteNumbers(ref writer, FinishMoveTag, finish.Group.Value, finish.Generation);
                WriteNodes(ref writer, finish.Nodes);
                WriteNumbers(ref writer, finish.SettledAt.Term.Value, finish.SettledAt.Index.Value);
                break;
            default:
                throw new ArgumentException($"{command} has no encoding.", nameof(command));
        }
    }

    private static PlacementCommand ReadCommand(ref StrictReader reader) => reader.ReadByte() switch
    {
        SetDrainingTag => new SetDraining(ReadNode(ref reader), reader.ReadBoolean()),
        >= RosterCommandCodec.FirstTag and <= RosterCommandCodec.LastTag and var tag =>
            RosterCommandCodec.Read(ref reader, tag),
        RecordRecovery.Tag => RecordRecovery.Read(ref reader),
        AdoptKnownState.Tag => AdoptKnownState.Read(ref reader),
        SetStandby.Tag => SetStandby.Read(ref reader),
        RequestRebalanceTag => new RequestRebalance(),
        CancelRebalanceTag => new CancelRebalance(),
        EndRebalanceTag => new EndRebalance(ReadNumber(ref reader)),
        StartMovesTag => new StartMoves(ReadNumber(ref reader), ReadList(ref reader, ReadStart)),
        NodeReservation.Tag => NodeReservation.Read(ref reader),
        EndSpreadTag => new EndSpread(ReadName(ref reader), ReadNumber(ref reader)),
        RecoverTag => new RecoverPlacement(ReadNode(ref reader), ReadList(ref reader, ReadKept)),
        StartRepairTag => new StartRepair(ReadGroupId(ref reader), ReadNumber(ref reader), ReadTerm(ref reader)),
        ConfirmJoinTag => new ConfirmJoin(ReadGroupId(ref reader), ReadNumber(ref reader)),
        ClaimMoveTag => new ClaimMove(ReadGroupId(ref reader), ReadNumber(ref reader), ReadTerm(ref reader)),
        CancelMoveTag => new CancelMove(ReadGroupId(ref reader), ReadNumber(ref reader)),
        FinishMoveTag => new FinishMove(
            ReadGroupId(ref reader), ReadNumber(ref reader), ReadNodes(ref reader), ReadLogId(ref reader)),
        _ => throw Malformed("an unknown command"),
    };

    private static void WriteKept(ref StrictWriter writer, KeptGroup kept) =>
        WriteNumbers(ref writer, kept.Id.Value, kept.AloneAt.Value);

    private static KeptGroup ReadKept(ref StrictReader reader) =>
        new(ReadGroupId(ref reader), new(ReadNumber(ref reader)));

    private static void WriteStart(ref StrictWriter writer, MoveStart start) => WriteNumbers(
        ref writer, start.Move.Group.Value, start.Move.From.Value, start.Move.To.Value, (long)start.Move.Cause,
        start.Generation);

    private static MoveStart ReadStart(ref StrictReader reader) => new(
        new PlannedMove(ReadGroupId(ref reader), ReadNode(ref reader), ReadNode(ref reader), ReadCause(ref reader)),
        ReadNumber(ref reader));
}
