using Replication.Codecs;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <content>The messages of the core.</content>
internal static partial class PeerMessageForm
{
    private const int RaftHeadFields = HeadFields + 3;
    private const int RequestVoteFields = RaftHeadFields + 4;
    private const int RequestVoteReplyFields = RaftHeadFields + 2;
    private const int AppendEntriesFields = RaftHeadFields + 8;
    private const int AppendEntriesReplyFields = RaftHeadFields + 5;
    private const int HeartbeatFields = RaftHeadFields + 4;
    private const int HeartbeatReplyFields = RaftHeadFields + 1;
    private const int ReadIndexRequestFields = RaftHeadFields + 1;
    private const int ReadIndexReplyFields = RaftHeadFields + 3;

    private const int EntryFields = 4;

    /// <summary>Array header, term, kind, timestamp and an empty payload, each in its shortest form.</summary>
    private const int EntryBytesMin = 1 + 1 + 1 + 1 + 2;

    private static void WriteRaft(ref StrictWriter writer, RaftPeerMessage envelope)
    {
        if (envelope.Message is not AppendEntries && envelope.Entries.Count != 0)
        {
            throw new ArgumentException(
                $"A {envelope.Message.GetType().Name} carries no entries, but {envelope.Entries.Count} are beside it.");
        }

        GroupId group = envelope.Group;
        switch (envelope.Message)
        {
            case RequestVote m:
                WriteRaftHead(ref writer, PeerMessageKind.RequestVote, group, m, RequestVoteFields);
                WriteId(ref writer, m.LastLogId);
                writer.Write(m.IsPreVote);
                writer.Write(m.IsLeadershipTransfer);
                break;
            case RequestVoteReply m:
                WriteRaftHead(ref writer, PeerMessageKind.RequestVoteReply, group, m, RequestVoteReplyFields);
                writer.Write(m.Granted);
                writer.Write(m.IsPreVote);
                break;
            case AppendEntries m:
                WriteAppendEntries(ref writer, group, m, envelope.EntrySpan);
                break;
            case AppendEntriesReply m:
                WriteRaftHead(ref writer, PeerMessageKind.AppendEntriesReply, group, m, AppendEntriesReplyFields);
                writer.Write(m.Success);
                writer.Write(m.MatchIndex.Value);
                writer.Write(m.RejectedIndex.Value);
                WriteId(ref writer, m.Hint);
                break;
            case Heartbeat m:
                WriteRaftHead(ref writer, PeerMessageKind.Heartbeat, group, m, HeartbeatFields);
                writer.Write(m.CommitIndex.Value);
                writer.Write(m.Round);
                writer.Write(m.CompactionFloor.Value);
                writer.Write(m.Pause.Ticks);
                break;
            case HeartbeatReply m:
                WriteRaftHead(ref writer, PeerMessageKind.HeartbeatReply, group, m, HeartbeatReplyFields);
                writer.Write(m.Round);
                break;
            default:
                WriteReadOrTransfer(ref writer, group, envelope.Message);
                break;
        }
    }

    private static void WriteReadOrTransfer(ref StrictWriter writer, GroupId group, RaftMessage message)
    {
        switch (message)
        {
            case ReadIndexRequest m:
                WriteRaftHead(ref writer, PeerMessageKind.ReadIndexRequest, group, m, ReadIndexRequestFields);
                writer.Write(m.ReadId);
                break;
            case ReadIndexReply m:
                WriteRaftHead(ref writer, PeerMessageKind.ReadIndexReply, group, m, ReadIndexReplyFields);
                writer.Write(m.ReadId);
                writer.Write(m.Confirmed);
                writer.Write(m.Index.Value);
                break;
            case TimeoutNow m:
                WriteRaftHead(ref writer, PeerMessageKind.TimeoutNow, group, m, RaftHeadFields);
                break;
            default:
                throw new ArgumentException($"There is no wire form for {message.GetType().Name}.", nameof(message));
        }
    }

    private static void WriteRaftHead(
        ref StrictWriter writer, PeerMessageKind kind, GroupId group, RaftMessage message, int fields)
    {
        WriteHead(ref writer, kind, group, fields);
        writer.Write(message.From.Value);
        writer.Write(message.To.Value);
        writer.Write(message.Term.Value);
    }

    private static void WriteAppendEntries(
        ref StrictWriter writer, GroupId group, AppendEntries message, ReadOnlySpan<LogEntry> entries)
    {
        if (message.Entries.Length != entries.Length || entries.Length > message.LastIndex - message.PrevLogId.Index)
        {
            throw new ArgumentException(
                $"AppendEntries after {message.PrevLogId} to {message.LastIndex} " +
                $"names {message.Entries.Length} entries, but {entries.Length} are beside it.");
        }

        WriteRaftHead(ref writer, PeerMessageKind.AppendEntries, group, message, AppendEntriesFields);
        WriteId(ref writer, message.PrevLogId);
        writer.Write(message.LastIndex.Value);
        writer.Write(message.CommitIndex.Value);
        writer.Write(message.CompactionFloor.Value);
        writer.Write(message.MayShorten);
        writer.Write(message.Base is null ? [] : MembershipCodec.Write(message.Base));
        writer.WriteArrayHeader(entries.Length);
        ReadOnlySpan<EntryHeader> headers = message.Entries.Span;
        for (int i = 0; i < entries.Length; i++)
        {
            ref readonly LogEntry entry = ref entries[i];
            if (entry.Header != headers[i] || entry.Id.Index != message.FirstIndex + i)
            {
                throw new ArgumentException(
                    $"AppendEntries names {headers[i]} at {message.FirstIndex + i}, " +
                    $"but {entry.Header} at {entry.Id.Index} is beside it.");
            }

            writer.WriteArrayHeader(EntryFields);
            writer.Write(entry.Id.Term.Value);
            writer.Write((byte)entry.Kind);
            writer.Write(entry.Timestamp.Value);
            writer.WriteLent(entry.Payload);
        }
    }

    private static RaftPeerMessage ReadRaft(
        ref StrictReader reader, PeerMessageKind kind, GroupId group, int minPooledBytes = int.MaxValue)
    {
        NodeId from = ReadNode(ref reader);
        NodeId to = ReadNode(ref reader);
        Term term = ReadTerm(ref reader);
        if (kind == PeerMessageKind.AppendEntries)
        {
            return ReadAppendEntries(ref reader, group, from, to, term, minPooledBytes);
        }

        // Initializers run in the order written, which is the order of the fields.
        RaftMessage message = kind switch
        {
            PeerMessageKind.RequestVote => new RequestVote
            {
                From = from, To = to, Term = term,
                LastLogId = ReadId(ref reader),
                IsPreVote = reader.ReadBoolean(),
                IsLeadershipTransfer = reader.ReadBoolean(),
            },
            PeerMessageKind.RequestVoteReply => new RequestVoteReply
            {
                From = from, To = to, Term = term,
                Granted = reader.ReadBoolean(),
                IsPreVote = reader.ReadBoolean(),
            },
            PeerMessageKind.AppendEntriesReply => new AppendEntriesReply
            {
                From = from, To = to, Term = term,
                Success = reader.ReadBoolean(),
                MatchIndex = ReadIndex(ref reader),
                RejectedIndex = ReadIndex(ref reader),
                Hint = ReadId(ref reader),
            },
            PeerMessageKind.Heartbeat => new Heartbeat
            {
                From = from, To = to, Term = term,
                CommitIndex = ReadIndex(ref reader),
                Round = reader.ReadInt64(),
                CompactionFloor = ReadIndex(ref reader),
                Pause = ReadPause(ref reader),
            },
            PeerMessageKind.HeartbeatReply =>
                new HeartbeatReply { From = from, To = to, Term = term, Round = reader.ReadInt64() },
            PeerMessageKind.ReadIndexRequest =>
                new ReadIndexRequest { From = from, To = to, Term = term, ReadId = reader.ReadInt64() },
            PeerMessageKind.ReadIndexReply => new ReadIndexReply
            {
                From = from, To = to, Term = term,
                ReadId = reader.ReadInt64(),
                Confirmed = reader.ReadBoolean(),
                Index = ReadIndex(ref reader),
            },
            PeerMessageKind.TimeoutNow => new TimeoutNow { From = from, To = to, Term = term },
            _ => throw new MalformedMessageException($"Peer message kind {(byte)kind} is not a Raft message."),
        };
        return new RaftPeerMessage(group, message, []);
    }

    private static RaftPeerMessage ReadAppendEntries(
        ref StrictReader reader, GroupId group, NodeId from, NodeId to, Term term, int minPooledBytes)
    {
        LogId previous = ReadId(ref reader);
        LogIndex last = ReadIndex(ref reader);
        LogIndex commit = ReadIndex(ref reader);
        LogIndex floor = ReadIndex(ref reader);
        bool mayShorten = reader.ReadBoolean();
        byte[] membership = reader.ReadBytesArray();
        int count = reader.ReadArrayHeader();
        if (last < previous.Index || count > last - previous.Index)
        {
            throw new MalformedMessageException(
                $"AppendEntries after {previous} ends at {last}, but carries {count} entries.");
        }

        LogEntry[] entries = ReadEntries(ref reader, previous.Index, count, minPooledBytes);
        var headers = new EntryHeader[entries.Length];
        for (int i = 0; i < entries.Length; i++)
        {
            headers[i] = entries[i].Header;
        }

        var message = new AppendEntries
        {
            From = from, To = to, Term = term,
            PrevLogId = previous,
            LastIndex = last,
            CommitIndex = commit,
            CompactionFloor = floor,
            MayShorten = mayShorten,
            Base = membership.Length == 0 ? null : MembershipCodec.Read(membership),
            Entries = headers,
        };
        return new RaftPeerMessage(group, message, entries);
    }

    private static LogEntry[] ReadEntries(ref StrictReader reader, LogIndex previous, int count, int minPooledBytes)
    {
        if (count == 0)
        {
            return [];
        }

        // The reader knows that there is a byte per entry; an entry takes more, and the arrays below cost more than the
        // bytes.
        if (count > reader.Remaining / EntryBytesMin)
        {
            throw new MalformedMessageException(
                $"{count} entries are announced, but only {reader.Remaining} bytes are left.");
        }

        var entries = new LogEntry[count];
        for (int i = 0; i < count; i++)
        {
            int fields = reader.ReadArrayHeader();
            if (fields != EntryFields)
            {
                throw new MalformedMessageException($"An entry has {EntryFields} fields, this one has {fields}.");
            }

            Term term = ReadTerm(ref reader);
            var kind = (EntryKind)reader.ReadByte();
            if (kind is < EntryKind.NoOp or > EntryKind.CommandWithheld)
            {
                throw new MalformedMessageException($"Entry kind {(byte)kind} is unknown.");
            }

            HybridTimestamp timestamp = ReadTimestamp(ref reader);
            int pooledFrom = kind == EntryKind.Command ? minPooledBytes : int.MaxValue;
            Memory<byte> payload = reader.ReadBytesInto(AllocatePayload, pooledFrom);
            entries[i] = new LogEntry(new LogId(term, previous + (i + 1)), kind, timestamp, payload);
        }

        return entries;
    }

    // Each payload has memory of its own: a state machine may keep it, and what it keeps holds no other.
    private static Memory<byte> AllocatePayload(int length, int pooledFrom) =>
        length >= pooledFrom ? PooledBuffer.Rent(length) : GC.AllocateUninitializedArray<byte>(length);
}
