using System.Buffers;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Geo.Merging;

/// <summary>Stores the state of each merged key, indexed by the sequence number of its last change.</summary>
/// <remarks>Peers read this index and not the history, which lacks changes that leave the value alone. The index is
/// never compacted, so following, seeding and resynchronizing differ only in where they start.</remarks>
internal sealed class MergeRows(IRevisionEngine engine)
{
    public const int MaxKeysPerEntry = 4096;

    private const int IndexBytesPerRow = 272 + SystemRows.PrefixBytes;

    public static byte[] StateKeyOf(ReadOnlySpan<byte> key) => SystemRows.KeyOf(SystemTable.MergeStates, 0, key);

    public static ReadOnlyMemory<byte> UserKeyOf(Row row) => row.Key[SystemRows.PrefixBytes..];

    /// <summary>Lists the rows of all merge tables.</summary>
    public static IEnumerable<Row> All(EngineSnapshot state) => state.Rows(
        KeySpace.System, StateKeyOf([]), SystemRows.KeyOf(SystemTable.MergeConflicts, long.MaxValue));

    /// <summary>Tells whether a batch has an unknown key. A full store must still accept the others, because their
    /// deletes and acknowledgements free memory.</summary>
    public static bool AddsKeys(IKeyValueEngine engine, ReadOnlyMemory<byte> payload)
    {
        using IKeyValueSnapshot snapshot = engine.CaptureSnapshot();
        return snapshot is EngineSnapshot state && ShippedState.Decode(payload) is { } keys
            && keys.Exists(key => state.TryFind(KeySpace.System, StateKeyOf(key.Key.Span), out _) == Lookup.Absent);
    }

    /// <summary>Reads the next batch for a peer.</summary>
    /// <exception cref="LinkException">It is no peer, or must be seeded again.</exception>
    public static (MergeBatch Batch, ReadOnlyMemory<byte> Payload) Read(
        EngineSnapshot state, GroupHead head, MergePull pull)
    {
        Mesh mesh = head.Geo.Mesh ?? throw MeshChecks.NotAMember();
        MergeProgress progress = MergeProgress.Of(head);
        PeerProgress peer = progress.Find(pull.Member) ?? throw MeshChecks.NotAMember();
        MeshChecks.RequireCurrent(head, pull.Member, pull.After);
        MeshChecks.RequireIntact(head, pull.After, pull.Proof);
        MergeBatch batch = new(
            mesh.Self.Id, pull, Math.Max(0, pull.After.In(progress.Origin)), new(progress.Origin, progress.Sequence),
            peer.Cursor, mesh.IsPaused)
        {
            EndProof = new(progress.Sequence, HistorySegments.IdAt(progress.Segments, progress.Sequence)),
            MergedProof = peer.Proof,
        };
        if (mesh.IsPaused || pull.MaxBytes <= 0 || batch.Through >= progress.Sequence)
        {
            return (batch, default);
        }

        ArrayBufferWriter<byte> payload = new();
        int visited = 0;
        foreach (Row change in state.Rows(SystemTable.MergeChanges, batch.Through + 1))
        {
            (long sequence, int before) = (SystemRows.NumberOf(change), payload.WrittenCount);
            (long author, long sender, _, _) = change.Revisions;
            if (author != pull.Origin && sender != pull.Origin)
            {
                ReadOnlyMemory<byte> key = UserKeyOf(change);
                Row row = state.Find(KeySpace.System, StateKeyOf(key.Span))!.Value;
                Row? value =
                    mesh.TypeOf(key.Span) == MergeType.Register ? state.Find(KeySpace.User, key.Span) : null;
                new ShippedState(
                    sequence, author, key, KeyState.Decode(state.RecordOf(row).Value.Span)!,
                    value is null ? default : state.RecordOf(value.Value).Value).WriteTo(payload);
            }

            if (++visited > MaxKeysPerEntry || (before > 0 && payload.WrittenCount > pull.MaxBytes))
            {
                return (batch with { Through = sequence - 1 }, payload.WrittenMemory[..before]);
            }
        }

        return (batch with { Through = progress.Sequence }, payload.WrittenMemory);
    }

    /// <summary>Gets a key's state and sequence number; empty and 0 for an unknown key.</summary>
    public (KeyState State, long Sequence) Find(ReadOnlySpan<byte> key) =>
        engine.Find(KeySpace.System, StateKeyOf(key)) is { } row
            ? (KeyState.Decode(engine.BorrowValue(row).Span)!, row.Revisions.Create)
            : (KeyState.Empty, 0);

    /// <summary>Replaces a key's state as the next change. Its author and sender already have it.</summary>
    public MergeProgress Put(
        MergeProgress progress, ReadOnlySpan<byte> key, MergeType type, KeyState state, long author, long sender)
    {
        byte[] stateKey = StateKeyOf(key);
        if (engine.Find(KeySpace.System, stateKey) is { } old)
        {
            progress = Unlist(progress, key, old.Revisions);
        }

        (long sequence, int tombstones) = (progress.Sequence + 1, state.Exists(type) ? 0 : 1);
        engine.PutRow(stateKey, new(sequence, tombstones, 0, 0), state.Encode());
        engine.PutRow(SystemRows.KeyOf(SystemTable.MergeChanges, sequence, key), new(author, sender, 0, 0));
        if (tombstones > 0)
        {
            engine.PutRow(
                SystemRows.KeyOf(SystemTable.MergeTombstones, sequence, key),
                new(engine.AppliedTimestamp.UnixMilliseconds, 0, 0, 0));
        }

        return progress with
        {
            Sequence = sequence,
            Clock = Math.Max(progress.Clock, state.Last.Timestamp),
            Tombstones = progress.Tombstones + tombstones,
            IndexBytes = progress.IndexBytes + BytesOf(key),
        };
    }

    public MergeProgress Delete(MergeProgress progress, ReadOnlySpan<byte> key)
    {
        byte[] stateKey = StateKeyOf(key);
        progress = Unlist(progress, key, engine.Find(KeySpace.System, stateKey)!.Value.Revisions);
        engine.DeleteRow(stateKey);
        return progress;
    }

    // A tombstone's third row is left out, so that deleting keys lets a full store merge again.
    private static long BytesOf(ReadOnlySpan<byte> key) => 2L * (key.Length + IndexBytesPerRow);

    private MergeProgress Unlist(MergeProgress progress, ReadOnlySpan<byte> key, KeyRevisions fields)
    {
        (long sequence, long tombstones, _, _) = fields;
        engine.DeleteRow(SystemRows.KeyOf(SystemTable.MergeChanges, sequence, key));
        if (tombstones > 0)
        {
            engine.DeleteRow(SystemRows.KeyOf(SystemTable.MergeTombstones, sequence, key));
        }

        return progress with
        {
            Tombstones = progress.Tombstones - tombstones,
            IndexBytes = progress.IndexBytes - BytesOf(key),
        };
    }
}
