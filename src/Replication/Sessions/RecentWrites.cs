using MessagePack;
using Replication.Codecs;

namespace Replication.Sessions;

/// <summary>The records of a group's latest stamped entries, oldest first. Replicated state with one owner.</summary>
/// <remarks>There is no index, because only failures lead to a search. A first attempt can be a duplicate only if a
/// resent one has overtaken it, so the table also remembers whose resent attempts it has executed.</remarks>
internal sealed class RecentWrites(SessionLimits limits)
{
    private readonly List<Resender> _resenders = [];
    private byte[] _buffer = [];
    private int _start;
    private int _end;
    private long _history;
    private long _resendersEvictedThrough;
    private long _lastResentIndex;

    /// <summary>Gets the index of the newest entry whose record is gone.</summary>
    public long EvictedThrough { get; private set; }

    /// <summary>Gets the index of the last resent attempt that was executed. Thread-safe.</summary>
    public long LastResentIndex => Volatile.Read(ref _lastResentIndex);

    /// <summary>Gets whether no stamped entry was ever applied, so that checkpoints keep their older format.</summary>
    public bool IsUnused => _history == 0 && Bytes == 0 && EvictedThrough == 0;

    public int Bytes => _end - _start;

    /// <summary>Gets the memory beyond what an idle group keeps.</summary>
    public int ExcessBytes => Math.Max(0, _buffer.Length - (2 * limits.MinRecentBytes));

    private ReadOnlySpan<byte> Records => _buffer.AsSpan(_start, Bytes);

    /// <exception cref="MessagePackSerializationException">The bytes are not a table.</exception>
    public static RecentWrites Read(ref StrictReader reader, SessionLimits limits)
    {
        RecentWrites table = new(limits)
        {
            _history = reader.ReadInt64(),
            EvictedThrough = reader.ReadInt64(),
            _resendersEvictedThrough = reader.ReadInt64(),
        };
        for (long left = reader.ReadInRange(0, limits.MaxResenders); left > 0; left--)
        {
            table._resenders.Add(new(reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64()));
            table._lastResentIndex = table._resenders[^1].Index;
        }

        table._buffer = reader.ReadBytesSpan().ToArray();
        table._end = table._buffer.Length;
        for (ReadOnlySpan<byte> rest = table.Records; !rest.IsEmpty; rest = rest[WriteRecord.FirstOf(rest).Length..])
        {
            if (!WriteRecord.StartsWithOne(rest))
            {
                throw new MessagePackSerializationException(
                    $"The record of a recent write at offset {table.Bytes - rest.Length} is malformed.");
            }
        }

        return table;
    }

    /// <summary>Writes the table. Equal tables have equal bytes.</summary>
    public void Write(ref StrictWriter writer)
    {
        writer.Write(_history);
        writer.Write(EvictedThrough);
        writer.Write(_resendersEvictedThrough);
        writer.Write(_resenders.Count);
        foreach (Resender resender in _resenders)
        {
            writer.Write(resender.Writer);
            writer.Write(resender.HighestSequence);
            writer.Write(resender.Index);
        }

        writer.Write(Records);
    }

    /// <summary>Drops the records of any other history, whose writes a failback may have discarded.</summary>
    public void Enter(long history)
    {
        if (history != _history)
        {
            _history = history;
            Evict(long.MaxValue, keptBytes: 0);
        }
    }

    /// <summary>Makes space for the newest record, which the caller must fill.</summary>
    public Span<byte> Add(int length)
    {
        Evict(long.MaxValue, Math.Max(0, limits.MaxRecentBytes - length));
        if (_buffer.Length - _end < length)
        {
            int needed = Bytes + length;
            MoveTo(needed + (needed / 4) <= _buffer.Length ? _buffer : new byte[needed + (needed / 2)]);
        }

        _end += length;
        return _buffer.AsSpan(_end - length, length);
    }

    /// <summary>Drops the records up to an index, except for the few that an idle group keeps.</summary>
    public void Forget(long through)
    {
        Evict(through, limits.MinRecentBytes);
        if (_buffer.Length > 2 * Bytes)
        {
            MoveTo(new byte[Bytes + (Bytes / 2)]);
        }
    }

    /// <summary>Erases the results that can hold stored values. Their writes still count as executed.</summary>
    public void EraseResults()
    {
        byte[] buffer = new byte[_buffer.Length];
        int end = 0;
        for (ReadOnlySpan<byte> rest = Records; !rest.IsEmpty;)
        {
            WriteRecord record = WriteRecord.FirstOf(rest);
            (KeptResult kind, int keptBytes) =
                record.Kind == KeptResult.Hashed ? (KeptResult.Large, sizeof(long)) : (record.Kind, record.Kept.Length);
            Span<byte> copy = buffer.AsSpan(end, WriteRecord.OverheadBytes + record.Runs.Length + keptBytes);
            record.Kept[..keptBytes].CopyTo(WriteRecord.Write(copy, kind, record.Id, record.Timestamp, record.Runs));
            end += copy.Length;
            rest = rest[record.Length..];
        }

        (_buffer, _start, _end) = (buffer, 0, end);
    }

    /// <summary>Searches the entries after a position for any of some writes.</summary>
    public bool TryFind(StampRun run, long position, out WriteRecord record)
    {
        for (ReadOnlySpan<byte> rest = Records; !rest.IsEmpty; rest = rest[..^record.Length])
        {
            record = WriteRecord.LastOf(rest);
            if (record.Index <= position)
            {
                break;
            }

            if (record.Contains(run, out _, out _))
            {
                return true;
            }
        }

        record = default;
        return false;
    }

    /// <summary>Tells whether a resent attempt of any of some writes may have executed after a position.</summary>
    public bool MayBeOvertaken(in StampRun run, long position)
    {
        for (int i = _resenders.Count - 1; i >= 0 && _resenders[i].Index > position; i--)
        {
            if (_resenders[i].Writer == run.Writer && _resenders[i].HighestSequence >= run.First)
            {
                return true;
            }
        }

        return position < _resendersEvictedThrough;
    }

    /// <summary>Notes that an entry executes a resent attempt, whose first attempt may still arrive.</summary>
    public void NoteResent(long writer, long sequence, long index)
    {
        int known = _resenders.FindLastIndex(each => each.Writer == writer);
        if (known >= 0)
        {
            sequence = Math.Max(sequence, _resenders[known].HighestSequence);
            _resenders.RemoveAt(known);
        }
        else if (_resenders.Count == limits.MaxResenders)
        {
            _resendersEvictedThrough = _resenders[0].Index;
            _resenders.RemoveAt(0);
        }

        _resenders.Add(new(writer, sequence, index));
        Volatile.Write(ref _lastResentIndex, index);
    }

    private void Evict(long through, int keptBytes)
    {
        while (Bytes > keptBytes && WriteRecord.FirstOf(Records) is var oldest && oldest.Index <= through)
        {
            EvictedThrough = oldest.Index;
            _start += oldest.Length;
        }
    }

    private void MoveTo(byte[] buffer)
    {
        Records.CopyTo(buffer);
        (_buffer, _start, _end) = (buffer, 0, Bytes);
    }

    private readonly record struct Resender(long Writer, long HighestSequence, long Index);
}
