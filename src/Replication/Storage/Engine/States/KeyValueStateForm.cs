using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Storage.Engine.States;

/// <summary>Whose keys a state holds. Numbers are part of the format.</summary>
internal enum KeyValueStateKind
{
    /// <summary>A key-value store's.</summary>
    Store = 1,

    /// <summary>A replicated log's.</summary>
    Log = 2,
}

/// <summary>The state of an engine within a snapshot file, the same whichever engine wrote it: a header (mark, format
/// version, kind, timestamp), then the keys in order (lengths of key and value, version, timestamp, key, value), then a
/// length of zero.</summary>
/// <remarks>Numbers are little-endian. The snapshot file checks the bytes. Format 2 has the metadata (length,
/// bytes) after the header, revisions before each key, and the system rows as a second list of keys. Format 3 adds the
/// staged keys as a third.</remarks>
internal static class KeyValueStateForm
{
    public const int Version = 1;
    public const int NewestVersion = 7;
    public const int HeaderBytes = 24;
    public const int RecordHeadBytes = 24;

    /// <summary>The largest key or value: no record log holds larger records.</summary>
    public const int PartBytesMax = 1 << 24;

    /// <summary>Gets how every state begins, so that no other content passes for one.</summary>
    public static ReadOnlySpan<byte> Mark => "KeyValue"u8;

    /// <summary>Gets the key spaces that a format stores. Formats 2 and 3 add one each.</summary>
    public static KeySpace[] SpacesOf(int version) => [.. Enum.GetValues<KeySpace>().Take(Math.Min(version, 3))];

    /// <summary>Writes a state.</summary>
    /// <param name="destination">Where to.</param>
    /// <param name="kind">Whose it is.</param>
    /// <param name="state">The state; read front to back.</param>
    /// <param name="rows">Selects the rows of a state with metadata; null for all.</param>
    /// <param name="replacement">The metadata that fits those rows; null for the state's own.</param>
    public static void Write(
        Stream destination, KeyValueStateKind kind, IKeyValueSnapshot state,
        Func<KeySpace, IEnumerable<Row>>? rows = null, IEngineMetadata? replacement = null)
    {
        Span<byte> head = stackalloc byte[HeaderBytes];
        byte[]? metadata = (replacement ?? (state as EngineSnapshot)?.Metadata)?.Encode();
        int version = (state as EngineSnapshot)?.Metadata?.Format ?? Version;
        Mark.CopyTo(head);
        BinaryPrimitives.WriteInt32LittleEndian(head[8..], version);
        BinaryPrimitives.WriteInt32LittleEndian(head[12..], (int)kind);
        BinaryPrimitives.WriteInt64LittleEndian(head[16..], state.Timestamp.Value);
        destination.Write(head);
        if (metadata is null)
        {
            WriteRecords(destination, state.Scan(default, default), withRevisions: false);
            return;
        }

        BinaryPrimitives.WriteInt32LittleEndian(head, metadata.Length);
        destination.Write(head[..sizeof(int)]);
        destination.Write(metadata);
        var spaces = (EngineSnapshot)state;
        foreach (KeySpace space in SpacesOf(version))
        {
            IEnumerable<Row> selected = rows?.Invoke(space) ?? spaces.Rows(space, default, default);
            WriteRecords(destination, selected.Select(spaces.RecordOf), true);
        }
    }

    private static void WriteRecords(Stream destination, IEnumerable<KeyValueRecord> records, bool withRevisions)
    {
        Span<byte> head = stackalloc byte[RecordHeadBytes];
        Span<byte> revisions = stackalloc byte[KeyRevisions.Bytes];
        foreach (KeyValueRecord record in records)
        {
            BinaryPrimitives.WriteInt32LittleEndian(head, record.Key.Length);
            BinaryPrimitives.WriteInt32LittleEndian(head[4..], record.Value.Length);
            BinaryPrimitives.WriteInt64LittleEndian(head[8..], record.Version.Value);
            BinaryPrimitives.WriteInt64LittleEndian(head[16..], record.Timestamp.Value);
            destination.Write(head);
            if (withRevisions)
            {
                record.Revisions.Write(revisions);
                destination.Write(revisions);
            }

            destination.Write(record.Key.Span);
            destination.Write(record.Value.Span);
        }

        head.Clear();
        destination.Write(head);
    }
}
