using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Codecs;
using Replication.Groups.Recovering;
using Replication.Primitives;
using Replication.Raft;
using Replication.Storage.Identity;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Recovery;

/// <summary>The MessagePack form of a recovery's packets and files. It shares the placement's version.</summary>
internal static class RecoveryCodec
{
    private const byte ProbeTag = 1;
    private const byte RequestTag = 2;
    private const byte ReplyTag = 3;
    private const byte NoticeTag = 4;
    private const int GuidBytes = 16;

    // The terms of a higher number would overflow.
    private const long MaxNumber = 100_000_000;

    public static byte[] Write(RecoveryPacket packet) => Encode(packet, WritePacket, needsRecord: true);

    /// <inheritdoc cref="Decode"/>
    public static RecoveryPacket Read(ReadOnlyMemory<byte> bytes) => Decode(bytes, ReadPacket);

    public static byte[] WriteFile(int incarnation, RecoveryProgress progress) => Encode(
        progress,
        (ref writer, value) =>
        {
            writer.Write(incarnation);
            WriteProgress(ref writer, value);
        },
        needsRecord: true);

    /// <inheritdoc cref="Decode"/>
    public static (long Incarnation, RecoveryProgress Progress) ReadFile(ReadOnlyMemory<byte> bytes) =>
        Decode(bytes, static (ref reader) => (ReadNumber(ref reader), ReadProgress(ref reader)));

    public static byte[] WriteCutsFile(IReadOnlyCollection<FinalRecovery> recoveries) =>
        Encode(recoveries, static (ref writer, all) => WriteList(ref writer, all, WriteFinal), needsRecord: true);

    /// <inheritdoc cref="Decode"/>
    public static FinalRecovery[] ReadCutsFile(ReadOnlyMemory<byte> bytes) =>
        Decode(bytes, static (ref reader) => ReadList(ref reader, ReadFinal));

    private static void WritePacket(ref StrictWriter writer, RecoveryPacket packet)
    {
        switch (packet)
        {
            case LifeProbe probe:
                WriteNumbers(ref writer, ProbeTag, probe.Run);
                writer.Write(probe.IsReply);
                break;
            case StageRequest request:
                WriteNumbers(ref writer, RequestTag, request.Run, request.Round, (long)request.Stage, request.Number);
                WriteNodes(ref writer, request.Lost);
                writer.Write(request.KnownChanges);
                WriteGroupIds(ref writer, request.Held);
                WritePlan(ref writer, request.Plan);
                break;
            case StageReply reply:
                WriteNumbers(ref writer, ReplyTag, reply.Run, reply.Round, (long)reply.Outcome);
                writer.WriteText(reply.Detail);
                WriteInventory(ref writer, reply.Inventory);
                break;
            case LossNotice notice:
                writer.Write(NoticeTag);
                writer.Write(notice.Directory.ToByteArray(bigEndian: true).AsSpan());
                WriteFinal(ref writer, notice.Recovery);
                WriteGroupIds(ref writer, notice.Groups);
                break;
        }
    }

    private static RecoveryPacket ReadPacket(ref StrictReader reader) => reader.ReadByte() switch
    {
        ProbeTag => new LifeProbe(reader.ReadInt64(), reader.ReadBoolean()),
        RequestTag => new StageRequest(
            reader.ReadInt64(), ReadNumber(ref reader),
            (RecoveryStage)reader.ReadInRange(1, (long)RecoveryStage.Lift), reader.ReadInRange(0, MaxNumber),
            [.. ReadNodes(ref reader)], ReadCount(ref reader))
        {
            Held = ReadList(ref reader, ReadGroupId),
            Plan = ReadPlan(ref reader),
        },
        ReplyTag => new StageReply(
            reader.ReadInt64(), ReadNumber(ref reader), (StageOutcome)reader.ReadInRange(1, (long)StageOutcome.Refused),
            reader.ReadString() ?? "", ReadInventory(ref reader)),
        NoticeTag => new LossNotice(ReadGuid(ref reader), ReadFinal(ref reader), ReadList(ref reader, ReadGroupId)),
        _ => throw Malformed("an unknown recovery packet"),
    };

    private static Guid ReadGuid(ref StrictReader reader) => reader.ReadBytesSpan() is { Length: GuidBytes } bytes
        ? new(bytes, bigEndian: true)
        : throw Malformed("an invalid directory id");

    private static void WriteFinal(ref StrictWriter writer, FinalRecovery recovery)
    {
        writer.Write(recovery.Number);
        WriteNodes(ref writer, recovery.Lost);
        if (recovery.Cuts is null)
        {
            writer.WriteNil();
            return;
        }

        WriteList(ref writer, recovery.Cuts, static (ref each, cut) =>
        {
            each.Write(cut.Group.Value);
            WriteLogId(ref each, cut.Kept);
            WriteLogId(ref each, cut.Committed);
        });
    }

    private static FinalRecovery ReadFinal(ref StrictReader reader) => new(
        reader.ReadInRange(0, MaxNumber), [.. ReadNodes(ref reader)],
        reader.TryReadNil() ? null : ReadList(
            ref reader,
            static (ref each) => new GroupCut(ReadGroupId(ref each), ReadLogId(ref each), ReadLogId(ref each))));

    private static void WriteProgress(ref StrictWriter writer, RecoveryProgress progress)
    {
        WriteNumbers(ref writer, progress.Number, progress.Owner, progress.Finished);
        WriteNodes(ref writer, progress.Refused);
        WritePlan(ref writer, progress.Plan);
    }

    private static RecoveryProgress ReadProgress(ref StrictReader reader) => new(
        reader.ReadInRange(0, MaxNumber), reader.ReadInt64(), ReadNumber(ref reader), [.. ReadNodes(ref reader)],
        ReadPlan(ref reader));

    private static void WritePlan(ref StrictWriter writer, RecoveryPlan? plan)
    {
        if (plan is null)
        {
            writer.WriteNil();
            return;
        }

        writer.Write(plan.Number);
        WriteNodes(ref writer, plan.Lost);
        WriteNodes(ref writer, plan.CatalogNodes);
        WriteList(ref writer, plan.Groups, WriteGroup);
    }

    private static RecoveryPlan? ReadPlan(ref StrictReader reader) => reader.TryReadNil() ? null : new(
        reader.ReadInRange(0, MaxNumber), [.. ReadNodes(ref reader)], ReadNodes(ref reader),
        ReadList(ref reader, ReadGroup));

    private static void WriteGroup(ref StrictWriter writer, GroupPlan group)
    {
        writer.Write(group.Id.Value);
        writer.WriteText(group.Name);
        WriteNumbers(ref writer, group.Generation, group.Source.Value, group.WrittenAt.Value);
        WriteLogId(ref writer, group.Kept);
        WriteLogId(ref writer, group.Committed);
        writer.Write(MembershipCodec.Write(group.Target).AsSpan());
        writer.Write(group.Command.AsSpan());
    }

    private static GroupPlan ReadGroup(ref StrictReader reader) =>
        new(ReadGroupId(ref reader), ReadName(ref reader), ReadNumber(ref reader))
        {
            Source = ReadNode(ref reader),
            WrittenAt = new(reader.ReadInt64()),
            Kept = ReadLogId(ref reader),
            Committed = ReadLogId(ref reader),
            Target = ReadMembers(ref reader),
            Command = reader.ReadBytesArray(),
        };

    private static void WriteInventory(ref StrictWriter writer, NodeInventory? inventory)
    {
        if (inventory is null)
        {
            writer.WriteNil();
            return;
        }

        WriteProgress(ref writer, inventory.Progress);
        WriteList(ref writer, inventory.Replicas, WriteReplica);
        WriteGroupIds(ref writer, inventory.Freed);
        WriteGroupIds(ref writer, inventory.Dormant);
        writer.Write(inventory.AppliedChanges);
        writer.Write(CatalogCodec.WriteChanges(inventory.Changes).AsSpan());
        writer.Write(PlacementCodec.WriteState(inventory.Placement).AsSpan());
    }

    private static NodeInventory? ReadInventory(ref StrictReader reader) => reader.TryReadNil() ? null : new(
        ReadProgress(ref reader), ReadList(ref reader, ReadReplica), ReadList(ref reader, ReadGroupId),
        ReadList(ref reader, ReadGroupId), ReadCount(ref reader), CatalogCodec.ReadChanges(reader.ReadBytesMemory()),
        PlacementCodec.ReadState(reader.ReadBytesMemory()));

    private static void WriteReplica(ref StrictWriter writer, ReplicaFacts replica)
    {
        writer.Write(replica.Node.Value);
        WriteRecord(ref writer, replica.Record);
        writer.Write(replica.Term.Value);
        WriteLogId(ref writer, replica.Committed);
        WriteList(ref writer, replica.Tail, WriteLogId);
        writer.Write(replica.WrittenAt.Value);
        writer.Write(MembershipCodec.Write(replica.Members).AsSpan());
        writer.Write((byte)replica.Traits);
    }

    private static ReplicaFacts ReadReplica(ref StrictReader reader) => new(
        ReadNode(ref reader), ReadRecord(ref reader), ReadTerm(ref reader), ReadLogId(ref reader),
        ReadList(ref reader, ReadLogId), new(reader.ReadInt64()), ReadMembers(ref reader),
        (ReplicaTraits)reader.ReadByte());

    private static void WriteRecord(ref StrictWriter writer, GroupRecord record)
    {
        writer.Write(record.Id.Value);
        writer.WriteText(record.Name);
        WriteNumbers(ref writer, (long)record.Kind!.Value, record.Epoch, record.Generation, record.AbsentAt.Value);
        WriteLogId(ref writer, record.Freed.VoteFloor);
        writer.Write(record.IsCatalog);
        writer.Write(record.IsFromCatalog);
        writer.Write(record.IsPlaced);
        writer.Write(record.Origin is not null);
        if (record.Origin is { } origin)
        {
            writer.WriteText(origin.Store);
            writer.Write(origin.Backup);
            writer.Write(origin.ContentId);
        }
    }

    private static GroupRecord ReadRecord(ref StrictReader reader) =>
        new(ReadGroupId(ref reader), ReadName(ref reader), ReadKind(ref reader))
        {
            Epoch = ReadCount(ref reader),
            Generation = ReadNumber(ref reader),
            AbsentAt = new(ReadNumber(ref reader)),
            Freed = new() { VoteFloor = ReadLogId(ref reader) },
            IsCatalog = reader.ReadBoolean(),
            IsFromCatalog = reader.ReadBoolean(),
            IsPlaced = reader.ReadBoolean(),
            Origin = reader.ReadBoolean()
                ? new(ReadName(ref reader), ReadCount(ref reader), reader.ReadInt64())
                : null,
        };

    private static void WriteLogId(ref StrictWriter writer, LogId id) =>
        WriteNumbers(ref writer, id.Term.Value, id.Index.Value);

    private static Membership ReadMembers(ref StrictReader reader) => MembershipCodec.Read(reader.ReadBytesMemory());

    private static GroupKind ReadKind(ref StrictReader reader) =>
        (GroupKind)reader.ReadInRange(1, (long)GroupKind.StateMachine);

    private static int ReadCount(ref StrictReader reader) => (int)reader.ReadInRange(0, int.MaxValue);
}
