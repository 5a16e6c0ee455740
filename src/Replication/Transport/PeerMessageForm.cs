using Replication.Codecs;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>Which kind has which fields: forwarded proposals here, the core's messages and snapshots in the other
/// parts.</summary>
internal static partial class PeerMessageForm
{
    private const int HeadFields = 2;
    private const int ProposalFields = HeadFields + 4;
    private const int ProposalReplyFields = HeadFields + 9;
    private const int ResourceReportFields = HeadFields + 3;
    private const int FormatPollFields = HeadFields + 3;

    public static void Write(ref StrictWriter writer, PeerMessage message)
    {
        switch (message)
        {
            case RaftPeerMessage raft:
                WriteRaft(ref writer, raft);
                break;
            case ForwardedProposal proposal:
                WriteProposal(ref writer, proposal);
                break;
            case ClockReport clock:
                WriteClockReport(ref writer, clock);
                break;
            case ClockReading reading:
                WriteClockReading(ref writer, reading);
                break;
            case RepairReport repair:
                WriteRepairReport(ref writer, repair);
                break;
            case RepairEntries entries:
                WriteRepairEntries(ref writer, entries);
                break;
            case DropMessage drop:
                WriteDrop(ref writer, drop);
                break;
            case HealthReport health:
                WriteHealthReport(ref writer, health);
                break;
            case ForwardedProposalReply reply:
                WriteProposalReply(ref writer, reply);
                break;
            case CatalogMessage catalog:
                WriteHead(ref writer, PeerMessageKind.Catalog, catalog.Group, HeadFields + 1);
                writer.Write(catalog.Packet.AsSpan());
                break;
            case RecoveryMessage recovery:
                WriteHead(ref writer, PeerMessageKind.Recovery, recovery.Group, HeadFields + 1);
                writer.Write(recovery.Packet.AsSpan());
                break;
            case PlacementMessage placement:
                WriteHead(ref writer, PeerMessageKind.Placement, placement.Group, HeadFields + 1);
                writer.Write(placement.Packet.AsSpan());
                break;
            case ResourceReport report:
                WriteResourceReport(ref writer, report);
                break;
            default:
                WriteSnapshot(ref writer, message);
                break;
        }
    }

    public static PeerMessage Read(ref StrictReader reader, Func<GroupId, int>? minPooledBytes = null)
    {
        int fields = reader.ReadArrayHeader();
        var kind = (PeerMessageKind)reader.ReadByte();
        RequireFields(kind, fields);
        var group = new GroupId(reader.ReadInt64());
        switch (kind)
        {
            case PeerMessageKind.AppendEntries:
                return ReadRaft(ref reader, kind, group, minPooledBytes?.Invoke(group) ?? int.MaxValue);
            case PeerMessageKind.ForwardedProposal or PeerMessageKind.TracedProposal:
                long requestId = reader.ReadInt64();
                Term term = ReadTerm(ref reader);
                return new ForwardedProposal(group, requestId, term, reader.ReadBytesArray())
                {
                    Acknowledgement = ReadRule(ref reader),
                    TraceParent = kind == PeerMessageKind.TracedProposal ? reader.ReadString() : null,
                };
            case PeerMessageKind.ClockReport:
                return ReadClockReport(ref reader, group);
            case PeerMessageKind.ClockReading:
                return ReadClockReading(ref reader, group);
            case PeerMessageKind.RepairReport:
                return ReadRepairReport(ref reader, group);
            case PeerMessageKind.RepairEntries:
                return ReadRepairEntries(ref reader, group);
            case PeerMessageKind.Drop:
                return ReadDrop(ref reader, group);
            case PeerMessageKind.HealthReport:
                return ReadHealthReport(ref reader, group);
            case PeerMessageKind.ForwardedProposalReply:
                return ReadProposalReply(ref reader, group);
            case PeerMessageKind.FormatPoll:
                _ = (reader.ReadInt64(), reader.ReadByte(), NumberList.Read(ref reader));
                return new FormatPoll(group);
            case PeerMessageKind.Catalog:
                return new CatalogMessage(reader.ReadBytesArray());
            case PeerMessageKind.Recovery:
                return new RecoveryMessage(reader.ReadBytesArray());
            case PeerMessageKind.Placement:
                return new PlacementMessage(reader.ReadBytesArray());
            case PeerMessageKind.ResourceReport:
                return new ResourceReport(
                    group, ReadNotNegative(ref reader, "memory quota"), reader.ReadBoolean(), reader.ReadBoolean())
                {
                    IsDiskLow = fields > ResourceReportFields && reader.ReadBoolean(),
                };
            case >= PeerMessageKind.SnapshotOffer:
                return ReadSnapshot(ref reader, kind, group);
            default:
                return ReadRaft(ref reader, kind, group);
        }
    }

    private static void WriteHead(ref StrictWriter writer, PeerMessageKind kind, GroupId group, int fields)
    {
        writer.WriteArrayHeader(fields);
        writer.Write((byte)kind);
        writer.Write(group.Value);
    }

    private static void RequireFields(PeerMessageKind kind, int fields)
    {
        int expected = kind switch
        {
            PeerMessageKind.RequestVote => RequestVoteFields,
            PeerMessageKind.RequestVoteReply => RequestVoteReplyFields,
            PeerMessageKind.AppendEntries => AppendEntriesFields,
            PeerMessageKind.AppendEntriesReply => AppendEntriesReplyFields,
            PeerMessageKind.Heartbeat => HeartbeatFields,
            PeerMessageKind.HeartbeatReply => HeartbeatReplyFields,
            PeerMessageKind.ReadIndexRequest => ReadIndexRequestFields,
            PeerMessageKind.ReadIndexReply => ReadIndexReplyFields,
            PeerMessageKind.TimeoutNow => RaftHeadFields,
            PeerMessageKind.ForwardedProposal => ProposalFields,
            PeerMessageKind.TracedProposal => ProposalFields + 1,
            PeerMessageKind.ForwardedProposalReply => ProposalReplyFields,
            PeerMessageKind.RepairReport => RepairReportFields,
            PeerMessageKind.RepairEntries => RepairEntriesFields,
            PeerMessageKind.Drop => DropFields,
            PeerMessageKind.ClockReport => ClockReportFields,
            PeerMessageKind.ClockReading => ClockReadingFields,
            PeerMessageKind.HealthReport => HealthReportFields,
            PeerMessageKind.SnapshotOffer => SnapshotOfferFields,
            PeerMessageKind.ShipmentOffer => SnapshotOfferFields + 1,
            PeerMessageKind.SnapshotRequest => SnapshotRequestFields,
            PeerMessageKind.SnapshotChunk => SnapshotChunkFields,
            PeerMessageKind.SnapshotRefusal => SnapshotRefusalFields,
            PeerMessageKind.ResourceReport when fields == ResourceReportFields + 1 => fields,
            PeerMessageKind.ResourceReport => ResourceReportFields,
            PeerMessageKind.FormatPoll => FormatPollFields,
            PeerMessageKind.Catalog or PeerMessageKind.Placement or PeerMessageKind.Recovery => HeadFields + 1,
            _ => throw new MalformedMessageException(
                $"Peer message kind {(byte)kind} is unknown in protocol version {PeerMessageCodec.VersionMax}."),
        };
        if (fields != expected)
        {
            throw new MalformedMessageException($"A {kind} message has {expected} fields, this one has {fields}.");
        }
    }

    private static void WriteResourceReport(ref StrictWriter writer, ResourceReport report)
    {
        int fields = report.IsDiskLow ? ResourceReportFields + 1 : ResourceReportFields;
        WriteHead(ref writer, PeerMessageKind.ResourceReport, report.Group, fields);
        writer.Write(report.IndexBytesMax);
        writer.Write(report.IsDiskFull);
        writer.Write(report.WantsReply);
        if (report.IsDiskLow)
        {
            writer.Write(true);
        }
    }

    private static void WriteProposal(ref StrictWriter writer, ForwardedProposal proposal)
    {
        (PeerMessageKind kind, int fields) = proposal.TraceParent is null
            ? (PeerMessageKind.ForwardedProposal, ProposalFields)
            : (PeerMessageKind.TracedProposal, ProposalFields + 1);
        WriteHead(ref writer, kind, proposal.Group, fields);
        writer.Write(proposal.RequestId);
        writer.Write(proposal.Term.Value);
        writer.WriteLent(proposal.Command);
        WriteRule(ref writer, proposal.Acknowledgement);
        if (proposal.TraceParent is { } parent)
        {
            writer.WriteText(parent);
        }
    }

    private static void WriteProposalReply(ref StrictWriter writer, ForwardedProposalReply reply)
    {
        ProposalCompletion result = reply.Result;
        WriteHead(ref writer, PeerMessageKind.ForwardedProposalReply, reply.Group, ProposalReplyFields);
        writer.Write(reply.RequestId);
        writer.Write((byte)result.Outcome);
        writer.Write((byte)result.Reason);
        writer.Write(result.Leader.Value);
        WriteId(ref writer, result.Id);
        writer.Write(result.Timestamp.Value);
        writer.Write(result.DataCopies);
        writer.Write(result.Result.Span);
    }

    private static ForwardedProposalReply ReadProposalReply(ref StrictReader reader, GroupId group)
    {
        long requestId = reader.ReadInt64();
        var outcome = (WriteOutcome)reader.ReadByte();
        if (outcome is < WriteOutcome.Committed or > WriteOutcome.Indeterminate)
        {
            throw new MalformedMessageException($"A proposal's outcome is {(byte)outcome}; valid values are 1 to 4.");
        }

        // A reason that this release doesn't know still says "rejected": it is passed on as a number.
        var reason = (RejectReason)reader.ReadByte();
        var leader = new NodeId(checked((int)ReadNotNegative(ref reader, "node id", int.MaxValue)));
        var result = new ProposalCompletion
        {
            Outcome = outcome,
            Reason = reason,
            Leader = leader,
            Id = ReadId(ref reader),
            Timestamp = ReadTimestamp(ref reader),
            DataCopies = (int)ReadNotNegative(ref reader, "number of copies", int.MaxValue),
            Result = reader.ReadBytesArray(),
        };
        return new ForwardedProposalReply(group, requestId, result);
    }

    // No rule is an array without elements.
    private static void WriteRule(ref StrictWriter writer, CopyRule? rule)
    {
        writer.WriteArrayHeader(rule is null ? 0 : 2 + rule.Regions.Count);
        if (rule is not null)
        {
            writer.Write(rule.DataCopiesMin);
            writer.Write(rule.RegionsMin);
            foreach (string region in rule.Regions)
            {
                writer.WriteText(region);
            }
        }
    }

    private static CopyRule? ReadRule(ref StrictReader reader)
    {
        int fields = reader.ReadArrayHeader();
        if (fields == 0)
        {
            return null;
        }

        if (fields is < 2 or > 2 + Membership.MembersMax)
        {
            throw new MalformedMessageException($"A copy rule has {fields} fields.");
        }

        int copies = reader.ReadInt32();
        int regionsMin = reader.ReadInt32();
        string?[] regions = new string?[fields - 2];
        for (int at = 0; at < regions.Length; at++)
        {
            regions[at] = reader.ReadString();
        }

        try
        {
            return new CopyRule(copies, regionsMin, regions!);
        }
        catch (ArgumentException error)
        {
            throw new MalformedMessageException($"Invalid copy rule: {error.Message}");
        }
    }

    private static void WriteId(ref StrictWriter writer, LogId id)
    {
        writer.Write(id.Term.Value);
        writer.Write(id.Index.Value);
    }

    private static LogId ReadId(ref StrictReader reader)
    {
        Term term = ReadTerm(ref reader);
        return new LogId(term, ReadIndex(ref reader));
    }

    private static Term ReadTerm(ref StrictReader reader) => new(ReadNotNegative(ref reader, "term"));

    private static LogIndex ReadIndex(ref StrictReader reader) => new(ReadNotNegative(ref reader, "log index"));

    private static TimeSpan ReadPause(ref StrictReader reader) =>
        new(ReadNotNegative(ref reader, "pause", TimeSpan.TicksPerHour));

    private static HybridTimestamp ReadTimestamp(ref StrictReader reader) =>
        new(ReadNotNegative(ref reader, "timestamp"));

    private static NodeId ReadNode(ref StrictReader reader)
    {
        long value = ReadNotNegative(ref reader, "node id", int.MaxValue);
        return value != 0 ? new NodeId((int)value) : throw new MalformedMessageException("A node id is 0.");
    }

    private static long ReadNotNegative(ref StrictReader reader, string what, long max = long.MaxValue)
    {
        long value = reader.ReadInt64();
        return value >= 0 && value <= max
            ? value
            : throw new MalformedMessageException($"A {what} is {value}; it must be from 0 to {max}.");
    }
}
