using System.Buffers.Binary;
using MessagePack;
using Replication.Codecs;

namespace Replication.Sessions;

/// <summary>The form of a session table in checkpoints and snapshots: equal tables have equal bytes.</summary>
internal static class ClientSessionTableCodec
{
    private const int SessionFields = 5;
    private const int ResultFields = 6;
    private const int HashBytes = 16;

    /// <summary>Writes a table. With <paramref name="leftOut"/>, it flushes and calls that in place of writing the
    /// bytes of each large result.</summary>
    public static void Write(
        ref StrictWriter writer, ClientSessionTable table, Action<LargeResult>? leftOut = null)
    {
        IReadOnlyList<OpenSession> sessions = table.InOrder();
        writer.WriteArrayHeader(sessions.Count);
        foreach (OpenSession session in sessions)
        {
            writer.WriteArrayHeader(SessionFields);
            writer.Write(session.Id);
            writer.Write(session.TimeoutMilliseconds);
            writer.Write(session.LastWrite.Value);
            writer.Write(session.Floor);
            StoredResult[] results = [.. session.Results()];
            writer.WriteArrayHeader(results.Length);
            foreach (StoredResult result in results)
            {
                WriteResult(ref writer, result, leftOut);
            }
        }
    }

    /// <summary>Reads a table. With a store, whose whole attachment the reader covers, large results stay there.
    /// </summary>
    /// <exception cref="MessagePackSerializationException">The bytes are not a table.</exception>
    public static ClientSessionTable Read(ref StrictReader reader, SessionLimits limits, IAttachmentStore? store = null)
    {
        var table = new ClientSessionTable(limits);
        int sessions = reader.ReadArrayHeader();
        long previousId = 0;
        for (int i = 0; i < sessions; i++)
        {
            OpenSession session = ReadSession(ref reader, limits, store);
            Require(session.Id > previousId, "session ids rise");
            previousId = session.Id;
            table.Restore(session);
        }

        return table;
    }

    private static OpenSession ReadSession(ref StrictReader reader, SessionLimits limits, IAttachmentStore? store)
    {
        Require(reader.ReadArrayHeader() == SessionFields, "a session has its fields");
        long id = reader.ReadInt64();
        long timeout = reader.ReadInt64();
        long lastWrite = reader.ReadInt64();
        long floor = reader.ReadInt64();
        Require(timeout > 0 && timeout <= SessionLimits.TimeoutMax.TotalMilliseconds, "a timeout is within its bounds");
        Require(lastWrite >= 0 && floor >= 1, "time and floor are not negative");
        var session = new OpenSession(id, timeout, new HybridTimestamp(lastWrite), floor);
        int results = reader.ReadArrayHeader();
        for (int i = 0; i < results; i++)
        {
            StoredResult result = ReadResult(ref reader, store);
            Require(
                result.Sequence >= floor && result.Sequence - floor < limits.WindowSequences
                && !session.TryGet(result.Sequence, out _),
                "a result is in the window, once");
            session.Add(result);
        }

        return session;
    }

    private static void WriteResult(ref StrictWriter writer, in StoredResult result, Action<LargeResult>? leftOut)
    {
        writer.WriteArrayHeader(ResultFields);
        writer.Write(result.Sequence);
        writer.WriteBinHeader(HashBytes);
        BinaryPrimitives.WriteUInt128LittleEndian(writer.GetSpan(HashBytes), result.CommandHash);
        writer.Advance(HashBytes);
        writer.Write(result.Id.Term.Value);
        writer.Write(result.Id.Index.Value);
        writer.Write(result.Timestamp.Value);
        if (leftOut is null || result.Large is not { } large)
        {
            writer.Write(result.Read());
            return;
        }

        writer.WriteBinHeader(large.Length);
        writer.Flush();
        leftOut(large);
    }

    private static StoredResult ReadResult(ref StrictReader reader, IAttachmentStore? store)
    {
        Require(reader.ReadArrayHeader() == ResultFields, "a result has its fields");
        long sequence = reader.ReadInt64();
        ReadOnlySpan<byte> hash = reader.ReadBytesSpan();
        Require(hash.Length == HashBytes, "a command's hash has 16 bytes");
        UInt128 commandHash = BinaryPrimitives.ReadUInt128LittleEndian(hash);
        var id = new LogId(new Term(reader.ReadInt64()), new LogIndex(reader.ReadInt64()));
        var timestamp = new HybridTimestamp(reader.ReadInt64());
        ReadOnlySpan<byte> bytes = reader.ReadBytesSpan();
        StoredResult result = new(sequence, commandHash, id, timestamp, default);
        return store is null || bytes.Length < LargeResult.MinBytes
            ? result with { Result = bytes.ToArray() }
            : result with { Large = new(store, bytes.Length) { Offset = (int)reader.Consumed - bytes.Length } };
    }

    private static void Require(bool condition, string rule)
    {
        if (!condition)
        {
            throw new MessagePackSerializationException($"Invalid client session data. Failed check: {rule}.");
        }
    }
}
