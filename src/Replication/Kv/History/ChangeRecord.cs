using System.Buffers.Binary;
using Replication.Codecs;
using Replication.Primitives;
using Replication.Storage.Engine;

namespace Replication.Kv.History;

/// <summary>One change in the history stream.</summary>
/// <remarks>
/// The stream is a sequence of revisions, little-endian. A revision has a header (end offset, revision, timestamp, log
/// index; 8 bytes each) and its changes. A change has a header (the lengths of the key, the value and the previous
/// state, 4 bytes each, then the lease and its term, 8 each) and those three parts. A value length of -1 marks a
/// delete. The previous state is empty for a new key, and otherwise holds its revisions (32), version (8), lease term
/// (8) and value. A lease's term is its time to live, negated if it is the key's own lease.
/// </remarks>
internal readonly struct ChangeRecord
{
    public const int RevisionHeaderBytes = 32;
    public const int HeaderBytes = 28;
    public const int PreviousHeaderBytes = KeyRevisions.Bytes + (2 * sizeof(long));

    private readonly ReadOnlyMemory<byte> _bytes;
    private readonly int _keyBytes;
    private readonly int _valueBytes;

    /// <summary>Reads the change with which some bytes begin.</summary>
    public ChangeRecord(ReadOnlyMemory<byte> bytes)
    {
        ReadOnlySpan<byte> header = bytes.Span;
        _bytes = bytes;
        _keyBytes = BinaryPrimitives.ReadInt32LittleEndian(header);
        _valueBytes = BinaryPrimitives.ReadInt32LittleEndian(header[4..]);
        PreviousBytes = BinaryPrimitives.ReadInt32LittleEndian(header[8..]);
    }

    public ReadOnlyMemory<byte> Key => _bytes.Slice(HeaderBytes, _keyBytes);

    public int KeyEnd => HeaderBytes + _keyBytes;

    public int PreviousAt => KeyEnd + Math.Max(_valueBytes, 0);

    public int PreviousBytes { get; }

    public int Length => PreviousAt + PreviousBytes;

    public static int SizeOf(int keyBytes, int valueBytes, Row? previous) =>
        HeaderBytes + keyBytes + valueBytes + SizeOf(previous);

    public static void WriteHeader(Span<byte> header, in PendingChange change, long leaseTerm)
    {
        BinaryPrimitives.WriteInt32LittleEndian(header, change.Key.Length);
        BinaryPrimitives.WriteInt32LittleEndian(header[4..], change.IsDelete ? -1 : change.ValueBytes);
        BinaryPrimitives.WriteInt32LittleEndian(header[8..], SizeOf(change.Before));
        BinaryPrimitives.WriteInt64LittleEndian(header[12..], change.Lease);
        BinaryPrimitives.WriteInt64LittleEndian(header[20..], leaseTerm);
    }

    public static void WritePreviousHeader(Span<byte> header, Row previous, long leaseTerm)
    {
        previous.Revisions.Write(header);
        header = header[KeyRevisions.Bytes..];
        LittleEndian.Write(ref header, previous.Index.Value, leaseTerm);
    }

    /// <summary>Reads the end of a revision from its header.</summary>
    public static HistoryMark ReadMark(ReadOnlySpan<byte> header) =>
        new(LittleEndian.At(header, 1), new(LittleEndian.At(header, 2)), LittleEndian.At(header, 0));

    public static KeyValueItem ReadPrevious(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> state) => KeyValueItem.Of(
        key, state[PreviousHeaderBytes..], new LogIndex(LittleEndian.At(state.Span, 4)), KeyRevisions.Read(state.Span),
        LittleEndian.At(state.Span, 5));

    /// <summary>Gets how much of the record <see cref="ToChange"/> reads.</summary>
    public int NeededBytes(bool includePrevious) =>
        includePrevious ? Length : Math.Min(Length, PreviousAt + PreviousHeaderBytes);

    public KeyValueChange ToChange(in HistoryMark mark, LogIndex index, StoreHead head, bool includePrevious)
    {
        KeyValueItem? previous =
            PreviousBytes == 0 ? null : ReadPrevious(Key, _bytes[PreviousAt..NeededBytes(includePrevious)]);
        KeyRevisions revisions = new(
            previous?.CreateRevision ?? mark.Revision, mark.Revision, (previous?.ChangeCount ?? 0) + 1,
            BinaryPrimitives.ReadInt64LittleEndian(_bytes.Span[12..]));
        long term = BinaryPrimitives.ReadInt64LittleEndian(_bytes.Span[20..]);
        return new KeyValueChange
        {
            IsDelete = _valueBytes < 0,
            Item = _valueBytes < 0
                ? new KeyValueItem { Key = Key, ModRevision = mark.Revision }
                : KeyValueItem.Of(
                    Key, _bytes.Slice(KeyEnd, _valueBytes), head.VersionOf(index, mark.Revision), revisions, term),
            Previous = includePrevious && previous is { } item ? head.Versioned(item) : null,
            Timestamp = mark.Timestamp,
            Origin = head.OriginOf(mark.Revision),
        };
    }

    private static int SizeOf(Row? previous) => PreviousHeaderBytes + previous?.ValueBytes ?? 0;
}
