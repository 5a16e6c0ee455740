using System.Buffers;
using MessagePack;
using Replication.Cluster.Levels;
using Replication.Cluster.Placement;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Primitives;
using Replication.Raft;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>The MessagePack form of the catalog's commands, snapshots and packets. Each starts with the format
/// version.</summary>
internal static class CatalogCodec
{
    private const byte FirstVersion = 1;
    private const byte UpgradedVersion = 3;
    private const byte StandbyVersion = 5;
    private const byte GuardedVersion = 6;
    private const int RecordFields = 13;
    private const int HistoryFields = 14;
    private const int RenameFields = 15;
    private const int RestoredFields = 16;
    private const byte SyncTag = 1;
    private const byte RequestTag = 2;
    private const byte ReplyTag = 3;
    private const byte QueryTag = 4;
    private const byte ReportTag = 5;
    private const byte RecordTag = 6;
    private const byte DeclaredQueryTag = 7;
    private const byte DeclaredReportTag = 8;
    private const byte StandbyTag = 9;

    /// <summary>Writes a command or a snapshot.</summary>
    /// <param name="changes">The creations, removals and floors.</param>
    /// <param name="placement">The placement commands or state, if any.</param>
    public static byte[] WriteChanges(IReadOnlyList<CatalogChange> changes, ReadOnlySpan<byte> placement = default)
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.Write(VersionOf(changes));
        Write(ref writer, changes);
        if (!placement.IsEmpty)
        {
            writer.Write(placement);
        }

        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <exception cref="NewerFormatException">A later release wrote the bytes.</exception>
    /// <exception cref="MessagePackSerializationException">The bytes are malformed.</exception>
    public static CatalogChange[] ReadChanges(ReadOnlyMemory<byte> bytes) => ReadChanges(bytes, out _);

    /// <inheritdoc cref="ReadChanges(ReadOnlyMemory{byte})"/>
    public static CatalogChange[] ReadChanges(ReadOnlyMemory<byte> bytes, out ReadOnlyMemory<byte> placement)
    {
        StrictReader reader = Open(bytes);
        CatalogChange[] changes = ReadChanges(ref reader);
        placement = reader.End ? default : reader.ReadBytesMemory();
        return reader.End ? changes : throw Malformed("trailing bytes");
    }

    public static byte[] WritePacket(CatalogPacket packet)
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.Write(VersionOf((packet as CatalogSync)?.Page ?? []));
        switch (packet)
        {
            case CatalogSync sync:
                writer.Write(SyncTag);
                WriteCatalog(ref writer, sync.Catalog);
                writer.Write(sync.Count);
                writer.Write(sync.From);
                Write(ref writer, sync.Page);
                break;
            case FoundingRequest request:
                writer.Write(RequestTag);
                writer.Write(request.Round);
                writer.Write(request.Ballot);
                WriteCatalog(ref writer, request.Proposal);
                break;
            case FoundingReply reply:
                writer.Write(ReplyTag);
                writer.Write(reply.Round);
                writer.Write(reply.Vote.Promised);
                writer.Write(reply.Vote.AcceptedBallot);
                WriteCatalog(ref writer, reply.Vote.Accepted);
                WriteCatalog(ref writer, reply.Catalog);
                NumberList.Write(ref writer, reply.Nodes);
                break;
            case RecordReport report:
                writer.Write(RecordTag);
                WriteReport(ref writer, report);
                break;
            case StandbyPacket standby:
                writer.Write(StandbyTag);
                writer.Write(standby.Round);
                writer.Write(standby.IsReply);
                writer.Write(standby.Message.Span);
                break;
            case StoreQuery query:
                writer.Write(query.AsksDeclared ? DeclaredQueryTag : QueryTag);
                writer.Write(query.Round);
                writer.WriteText(query.Store);
                break;
            case StoreReport report:
                writer.Write(report.IsDeclared ? DeclaredReportTag : ReportTag);
                writer.Write(report.Round);

                // Release 0.5 expects a flag that only held an upgrade to 0.3.
                writer.Write(false);
                writer.Write(report.IsDiskFull);
                WriteReplicas(ref writer, report.Replicas);
                break;
        }

        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <inheritdoc cref="ReadChanges(ReadOnlyMemory{byte})"/>
    public static CatalogPacket ReadPacket(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = Open(bytes);
        byte tag = reader.ReadByte();
        CatalogPacket packet = tag switch
        {
            SyncTag => new CatalogSync(
                ReadCatalog(ref reader) ?? throw Malformed("no catalog"), ReadCount(ref reader), ReadCount(ref reader),
                ReadChanges(ref reader)),
            RequestTag => new FoundingRequest(reader.ReadInt64(), ReadBallot(ref reader), ReadCatalog(ref reader)),
            ReplyTag => new FoundingReply(
                reader.ReadInt64(), new(ReadBallot(ref reader), ReadBallot(ref reader), ReadCatalog(ref reader)),
                ReadCatalog(ref reader), NumberList.Read(ref reader)),
            RecordTag => ReadReport(ref reader),
            StandbyTag => new StandbyPacket(reader.ReadInt64(), reader.ReadBoolean(), reader.ReadBytesMemory()),
            QueryTag or DeclaredQueryTag => new StoreQuery(reader.ReadInt64(), reader.ReadString() ?? "")
            {
                AsksDeclared = tag == DeclaredQueryTag,
            },
            ReportTag or DeclaredReportTag => ReadStoreReport(ref reader, isDeclared: tag == DeclaredReportTag),
            _ => throw Malformed("an unknown kind"),
        };
        return reader.End ? packet : throw Malformed("trailing bytes");
    }

    public static MessagePackSerializationException Malformed(string what) => new($"Catalog data has {what}.");

    private static byte VersionOf(IReadOnlyList<CatalogChange> changes) =>
        changes.Any(change => change is { Level: >= ClusterLevel.Guarded } or { History: not null }
            or { Source: GroupSource.Rename }) ? GuardedVersion : StandbyVersion;

    private static StrictReader Open(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = new(bytes);
        byte version = reader.ReadByte();
        return version is FirstVersion or (>= UpgradedVersion and <= GuardedVersion) ? reader
            : throw new NewerFormatException(
                $"Catalog data has format {version}; this release reads up to {GuardedVersion}. Upgrade this node.");
    }

    private static void Write(ref StrictWriter writer, IReadOnlyList<CatalogChange> changes)
    {
        writer.WriteArrayHeader(changes.Count);
        foreach (CatalogChange change in changes)
        {
            (GroupRecord group, int incarnation) = change;
            int fields = group.Origin is not null ? RestoredFields
                : change.Source == GroupSource.Rename ? RenameFields
                : change.History is not null ? HistoryFields
                : change.NeedsRecord ? RecordFields : change.Replicas > 0 ? 8 : group.Epoch > 0 ? 7 : 6;
            writer.WriteArrayHeader(fields);
            writer.Write(group.Id.Value);
            writer.WriteText(group.Name);
            writer.Write((byte)(group.Kind ?? 0));
            writer.Write(group.IsFromCatalog);
            WriteFounders(ref writer, group.Founders);
            writer.Write(incarnation);
            if (fields >= 7)
            {
                writer.Write(group.Epoch);
            }

            if (fields >= 8)
            {
                writer.Write(change.Replicas);
            }

            if (fields >= RecordFields)
            {
                writer.Write(group.IsSeeded);
                writer.Write((byte)change.Source);
                WriteFounders(ref writer, change.Seed);
                writer.Write((byte)change.Level);
                PlacementFields.WriteGroupIds(ref writer, change.Pinned);
            }

            if (group.Origin is { } origin)
            {
                writer.WriteText(origin.Store);
                writer.Write(origin.Backup);
                writer.Write(origin.ContentId);
            }
            else if (fields == RenameFields)
            {
                DeletionCodec.WriteRename(ref writer, change);
            }
            else if (change.History is DeletedHistory history)
            {
                DeletionCodec.WriteHistory(ref writer, history);
            }
        }
    }

    private static CatalogChange[] ReadChanges(ref StrictReader reader)
    {
        var changes = new CatalogChange[reader.ReadArrayHeader()];
        for (int at = 0; at < changes.Length; at++)
        {
            int fields = reader.ReadArrayHeader();
            if (fields is not (6 or 7 or 8 or (>= RecordFields and <= RestoredFields)))
            {
                throw Malformed("a change with the wrong number of fields");
            }

            GroupId id = new(reader.ReadInt64());
            string name = reader.ReadString() is { Length: > 0 and <= 128 } text ? text : throw Malformed("a bad name");
            GroupKind maxKind = fields == RecordFields ? GroupKind.StateMachine : GroupKind.ReplicatedLog;
            long kind = reader.ReadInRange(0, (long)maxKind);
            GroupRecord group = new(id, name, kind == 0 ? null : (GroupKind)kind)
            {
                IsFromCatalog = reader.ReadBoolean(),
                Founders = ReadFounders(ref reader),
            };
            int incarnation = ReadCount(ref reader);
            int epoch = fields >= 7 ? (int)reader.ReadInRange(fields == 7 ? 1 : 0, ushort.MaxValue) : 0;
            int replicas = fields >= 8 ? (int)reader.ReadInRange(fields == 8 ? 1 : 0, Membership.MembersMax) : 0;
            if (replicas > 0 && group is { Founders: null } or { IsRemoved: true })
            {
                throw Malformed("a placed group without nodes");
            }

            group = group with { Epoch = epoch, IsPlaced = replicas > 0 };
            CatalogChange change = new(group, incarnation) { Replicas = replicas };
            changes[at] = fields >= RecordFields ? ReadRecordFields(ref reader, change, fields) : change;
        }

        return changes;
    }

    private static CatalogChange ReadRecordFields(ref StrictReader reader, CatalogChange change, int fields)
    {
        change = change with
        {
            Group = change.Group with { IsSeeded = reader.ReadBoolean() },
            Source = (GroupSource)reader.ReadInRange(0, (long)GroupSource.Rename),
            Seed = ReadFounders(ref reader),
            Level = (ClusterLevel)reader.ReadInRange(0, (long)FormatLevels.Newest),
            Pinned = PlacementFields.ReadList(ref reader, PlacementFields.ReadGroupId) is [_, ..] ids ? ids : [],
        };
        if (fields == RestoredFields)
        {
            string store = reader.ReadString() ?? throw Malformed("a restored copy without an original");
            RestoreOrigin origin = new(store, ReadCount(ref reader), reader.ReadInt64());
            change = change with { Group = change.Group with { Origin = origin } };
        }

        change = fields == RenameFields ? DeletionCodec.ReadRename(ref reader, change)
            : fields == HistoryFields ? change with { History = DeletionCodec.ReadHistory(ref reader) }
            : change;
        return change switch
        {
            _ when (change.Source == GroupSource.Rename) != (fields == RenameFields) =>
                throw Malformed("a rename with the wrong number of fields"),
            { NeedsRecord: false } => throw Malformed("a creation with the fields of the record"),
            { Level: not ClusterLevel.None, Seed: null } => throw Malformed("a level without nodes"),
            _ => change,
        };
    }

    private static void WriteReport(ref StrictWriter writer, RecordReport report)
    {
        writer.Write((byte)report.Stage);
        writer.Write(report.IsFounding);
        PlacementFields.WriteNodes(ref writer, report.Nodes);
        PlacementFields.WriteList(ref writer, report.Groups, static (ref each, group) =>
        {
            Write(ref each, [new CatalogChange(group.Record, 0) { Source = group.Source }]);
            each.Write(group.IsFounded);
            each.Write(group.HasLog);
            PlacementFields.WriteNodes(ref each, group.Excluded);
        });
        PlacementFields.WriteGroupIds(ref writer, report.Pinned);
        writer.Write((byte)report.Allowed);
        writer.Write((byte)report.Promised);
    }

    private static RecordReport ReadReport(ref StrictReader reader)
    {
        RecordReport report = new(
            (GateStage)reader.ReadInRange(0, (long)GateStage.Reporting),
            reader.ReadBoolean(),
            PlacementFields.ReadNodes(ref reader),
            PlacementFields.ReadList(ref reader, ReadReportedGroup),
            PlacementFields.ReadList(ref reader, PlacementFields.ReadGroupId));
        return reader.End
            ? report
            : report with { Allowed = (ClusterLevel)reader.ReadByte(), Promised = (ClusterLevel)reader.ReadByte() };
    }

    private static ReportedGroup ReadReportedGroup(ref StrictReader reader) =>
        ReadChanges(ref reader) is [{ Group.IsRemoved: false, Source: GroupSource.Declared or GroupSource.PerNode }
            only]
            ? new ReportedGroup(only.Group, only.Source, reader.ReadBoolean(), reader.ReadBoolean())
            {
                Excluded = PlacementFields.ReadNodes(ref reader),
            }
            : throw Malformed("a bad group in a report");

    private static StoreReport ReadStoreReport(ref StrictReader reader, bool isDeclared)
    {
        long round = reader.ReadInt64();
        _ = reader.ReadBoolean();
        return new(round, reader.ReadBoolean(), ReadReplicas(ref reader)) { IsDeclared = isDeclared };
    }

    private static void WriteReplicas(ref StrictWriter writer, ReplicaReport[] replicas)
    {
        writer.WriteArrayHeader(replicas.Length);
        foreach (ReplicaReport replica in replicas)
        {
            writer.Write(replica.Group.Value);
            writer.Write(replica.Term);
            writer.Write(replica.Leads);
            writer.Write(replica.Epoch);
        }
    }

    private static ReplicaReport[] ReadReplicas(ref StrictReader reader)
    {
        var replicas = new ReplicaReport[reader.ReadArrayHeader()];
        for (int at = 0; at < replicas.Length; at++)
        {
            replicas[at] = new(
                new GroupId(reader.ReadInt64()), reader.ReadInt64(), reader.ReadBoolean(),
                (int)reader.ReadInRange(0, ushort.MaxValue));
        }

        return replicas;
    }

    private static void WriteCatalog(ref StrictWriter writer, GroupRecord? catalog)
    {
        WriteFounders(ref writer, catalog?.Founders);
        writer.Write(catalog?.Id.Value ?? 0);
    }

    private static GroupRecord? ReadCatalog(ref StrictReader reader)
    {
        Membership? founders = ReadFounders(ref reader);
        GroupId id = new(reader.ReadInt64());
        return founders is null ? null : GroupRecord.OfCatalog(id, founders);
    }

    private static void WriteFounders(ref StrictWriter writer, Membership? founders) =>
        writer.Write(founders is null ? [] : MembershipCodec.Write(founders).AsSpan());

    private static Membership? ReadFounders(ref StrictReader reader) =>
        reader.ReadBytesMemory() is { Length: > 0 } bytes ? MembershipCodec.Read(bytes) : null;

    private static int ReadCount(ref StrictReader reader) => (int)reader.ReadInRange(0, int.MaxValue);

    private static long ReadBallot(ref StrictReader reader) => reader.ReadInRange(0, long.MaxValue / 2);
}
