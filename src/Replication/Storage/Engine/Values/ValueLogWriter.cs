using System.Buffers;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Records;

namespace Replication.Storage.Engine.Values;

/// <summary>Writes the value log; for the background worker, which alone owns the log.</summary>
internal sealed class ValueLogWriter(IRecordLog log, ValueReader reader)
{
    // Flushed in pieces: a flush of the write-ahead log waits for the one that the disk is at. They are larger where
    // much waits, so that a slow disk keeps up.
    private const int Pieces = 48;
    private const long PieceBytesMin = 256 << 10;
    private const long PieceBytesMax = 2 << 20;

    // The group has no writes of its own to delay while it installs a state.
    private const long InstallPieceBytes = 16 << 20;

    private byte[] _head = [];
    private long _pieceBytes;
    private long _unflushedBytes;

    /// <summary>Writes what was handed over, durably: copies first, then what was applied since they were
    /// selected.</summary>
    /// <param name="handOver">It; receives the addresses.</param>
    /// <param name="endBefore">The end of the checkpoint before.</param>
    /// <returns>The address above all of it, and that of the last record; 0 if there was none.</returns>
    public (long End, long Last) Write(ValueHandOver handOver, long endBefore)
    {
        _unflushedBytes = 0;
        _pieceBytes = Math.Clamp(handOver.Batch.RecordBytes / Pieces, PieceBytesMin, PieceBytesMax);
        long last = handOver.SkipsCopies ? 0 : CopyForward(handOver);
        RecordBatch batch = handOver.Batch;
        LandedChunkBuilder written = new(handOver.FirstPlace);
        for (int at = 0; at < batch.Count; at++)
        {
            if (batch[at] is { } version)
            {
                last = Append(version);
                version.Address = last;
                written.Add(version);
            }
        }

        batch.Release();
        MakeDurable();
        handOver.Written = written.Finish();
        handOver.TruncateTo = handOver.SkipsCopies ? handOver.Relocated[0].Address : handOver.FirstNeeded ?? endBefore;
        return (log.TailAddress, last);
    }

    /// <summary>Writes a whole new state, durably, behind everything that is there.</summary>
    /// <param name="records">The keys.</param>
    /// <param name="visitor">Receives the records as an opening of the log would give them.</param>
    /// <returns>The address of the first record, or of the end if there is none; the address above all of it; that of
    /// the last record, 0 if there is none.</returns>
    public (long First, long End, long Last) Write(IEnumerable<KeyValueRecord> records, IRecordVisitor visitor)
    {
        _unflushedBytes = 0;
        _pieceBytes = InstallPieceBytes;
        (long first, long last) = (0, 0);
        byte[] buffer = new byte[4096];
        foreach (KeyValueRecord record in records)
        {
            int bytes = ValueRecord.HeaderBytes + KeyRevisions.Bytes + record.Key.Length + record.Value.Length;
            buffer = buffer.Length >= bytes ? buffer : new byte[Math.Max(bytes, 2 * buffer.Length)];
            ReadOnlySpan<byte> payload = buffer.AsSpan(0, ValueRecord.Write(record, buffer));
            bool isFirst = last == 0;
            last = Append(payload, []);
            first = isFirst ? last : first;
            visitor.Visit(last, payload);
        }

        MakeDurable();
        return (last == 0 ? log.TailAddress : first, log.TailAddress, last);
    }

    /// <summary>Gives up the records below an address.</summary>
    public void TruncatePrefix(long address)
    {
        if (address > log.BeginAddress)
        {
            log.TruncatePrefix(address);
        }
    }

    private void MakeDurable()
    {
        log.Flush();

        // From here on damage to what the checkpoint needs is told apart from a torn tail.
        log.WriteHint();
    }

    private long CopyForward(ValueHandOver handOver)
    {
        long last = 0;
        KeyVersion[] versions = handOver.Relocated;
        for (int at = 0; at < versions.Length; at++)
        {
            handOver.RelocatedTo[at] = last = Append(versions[at]);
        }

        return last;
    }

    // Only a value that is in the log may have left the memory.
    private long Append(KeyVersion version)
    {
        if (!version.TryGetCached(out ReadOnlyMemory<byte> value) && !version.IsTombstone)
        {
            return AppendFromLog(version);
        }

        if (_head.Length < ValueRecord.HeaderBytes + KeyRevisions.Bytes + version.KeyBytes)
        {
            _head = new byte[ValueRecord.HeaderBytes + KeyRevisions.Bytes + version.KeyBytes];
        }

        return Append(_head.AsSpan(0, ValueRecord.WriteHead(version, _head)), value.Span);
    }

    private long AppendFromLog(KeyVersion version)
    {
        int bytes = ValueRecord.SizeOf(version);
        byte[] buffer = ArrayPool<byte>.Shared.Rent(bytes);
        Span<byte> payload = buffer.AsSpan(0, bytes);
        reader.ReadRecord(version, version.Address, payload);
        long address = Append(payload, []);
        ArrayPool<byte>.Shared.Return(buffer);
        return address;
    }

    private long Append(ReadOnlySpan<byte> head, ReadOnlySpan<byte> body)
    {
        long address = log.Append(head, body);
        _unflushedBytes += head.Length + body.Length;
        if (_unflushedBytes >= _pieceBytes)
        {
            log.Flush();
            _unflushedBytes = 0;
        }

        return address;
    }
}
