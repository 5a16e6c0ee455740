using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Snapshots;

namespace Replication.Storage.Engine.States;

/// <summary>Reads a state that <see cref="KeyValueStateForm"/> wrote, key by key.</summary>
internal sealed class KeyValueStateReader
{
    private readonly Stream _source;
    private readonly string _path;
    private readonly LogId _id;
    private readonly KeySpace[] _spaces;
    private long _offset;

    /// <summary>Reads the header.</summary>
    /// <param name="source">The state.</param>
    /// <param name="path">Its file, for errors.</param>
    /// <param name="kind">Whose state it must be.</param>
    /// <param name="id">The last entry that the state holds.</param>
    /// <exception cref="StorageCorruptedException">It is something else.</exception>
    /// <exception cref="NewerFormatException">A newer release wrote it.</exception>
    public KeyValueStateReader(Stream source, string path, KeyValueStateKind kind, LogId id)
    {
        _source = source;
        _path = path;
        _id = id;
        Span<byte> header = stackalloc byte[KeyValueStateForm.HeaderBytes];
        Fill(header);
        if (!header.StartsWith(KeyValueStateForm.Mark))
        {
            throw Foreign("it does not start with a store or log header");
        }

        int version = BinaryPrimitives.ReadInt32LittleEndian(header[8..]);
        if (version is < KeyValueStateForm.Version or > KeyValueStateForm.NewestVersion)
        {
            throw new NewerFormatException(
                $"{path} holds a state of format {version}; this release supports formats up to "
                + $"{KeyValueStateForm.NewestVersion}. Upgrade this node.");
        }

        var found = (KeyValueStateKind)BinaryPrimitives.ReadInt32LittleEndian(header[12..]);
        if (found != kind)
        {
            throw Foreign($"it is the state of a {found}, not of a {kind}");
        }

        Timestamp = new HybridTimestamp(BinaryPrimitives.ReadInt64LittleEndian(header[16..]));
        _spaces = KeyValueStateForm.SpacesOf(version);
        if (version > KeyValueStateForm.Version)
        {
            Fill(header[..sizeof(int)]);
            Metadata = BinaryPrimitives.ReadInt32LittleEndian(header) is > 0 and <= KeyValueStateForm.PartBytesMax
                and int length ? new byte[length] : throw Foreign("its metadata has an invalid length");
            Fill(Metadata);
        }
    }

    /// <summary>Gets the log time of the last entry that the engine had heard of.</summary>
    public HybridTimestamp Timestamp { get; }

    /// <summary>Gets the encoded metadata; null in format 1.</summary>
    public byte[]? Metadata { get; }

    /// <summary>Reads the keys, up to the end of the file; the bytes of each are valid until the next one.</summary>
    /// <exception cref="StorageCorruptedException">What is next can't be.</exception>
    public IEnumerable<KeyValueRecord> Records() => _spaces.SelectMany(space => Records(space, space == _spaces[^1]));

    private IEnumerable<KeyValueRecord> Records(KeySpace space, bool isLast)
    {
        byte[] head = new byte[KeyValueStateForm.RecordHeadBytes];
        byte[] revisions = new byte[KeyRevisions.Bytes];
        byte[] value = [];
        (byte[] Bytes, int Length) key = ([], 0);
        (byte[] Bytes, int Length) last = ([], 0);
        while (ReadHead(head, out int valueBytes, out KeyValueRecord record) is > 0 and int keyBytes)
        {
            if (Metadata is not null)
            {
                Fill(revisions);
                record = record with { Space = space, Revisions = KeyRevisions.Read(revisions) };
            }

            (key, last) = (last, key);
            key = (Resized(key.Bytes, keyBytes), keyBytes);
            value = Resized(value, valueBytes);
            Fill(key.Bytes.AsSpan(0, keyBytes));
            Fill(value.AsSpan(0, valueBytes));
            if (key.Bytes.AsSpan(0, keyBytes).SequenceCompareTo(last.Bytes.AsSpan(0, last.Length)) <= 0)
            {
                throw Foreign("its keys are not in order");
            }

            yield return record with { Key = key.Bytes.AsMemory(0, keyBytes), Value = value.AsMemory(0, valueBytes) };
        }

        if (isLast && _source.Read(head) > 0)
        {
            throw Foreign("it has trailing bytes");
        }
    }

    private static byte[] Resized(byte[] buffer, int length) =>
        buffer.Length >= length ? buffer : new byte[Math.Max(length, 2 * buffer.Length)];

    private int ReadHead(Span<byte> head, out int valueBytes, out KeyValueRecord record)
    {
        Fill(head);
        int keyBytes = BinaryPrimitives.ReadInt32LittleEndian(head);
        valueBytes = BinaryPrimitives.ReadInt32LittleEndian(head[4..]);
        record = new KeyValueRecord(
            default,
            default,
            new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(head[8..])),
            new HybridTimestamp(BinaryPrimitives.ReadInt64LittleEndian(head[16..])));
        bool canBe = keyBytes is >= 0 and <= KeyValueStateForm.PartBytesMax
            && valueBytes is >= 0 and <= KeyValueStateForm.PartBytesMax
            && record.Version <= _id.Index && record.Timestamp <= Timestamp;
        return canBe
            ? keyBytes
            : throw Foreign(
                $"a key of {keyBytes} bytes with a value of {valueBytes}, written by entry {record.Version}, is "
                + $"invalid in the state of entry {_id}");
    }

    private void Fill(Span<byte> destination)
    {
        int read = _source.ReadAtLeast(destination, destination.Length, throwOnEndOfStream: false);
        if (read < destination.Length)
        {
            throw Foreign("it is truncated");
        }

        _offset += read;
    }

    private StorageCorruptedException Foreign(string what) =>
        new(_path, _offset, $"(offset within the state) {what}. {SnapshotFileFormat.WhatToDo}");
}
