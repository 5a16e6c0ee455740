using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>A captured moment. Holds, until disposed, the addresses and versions that it may need.</summary>
internal sealed class EngineSnapshot : IKeyValueSnapshot
{
    private readonly TreeNode _root;
    private readonly ValueReader _values;
    private readonly SnapshotGate _addressGate;
    private readonly SnapshotGate? _versionGate;
    private int _disposed;

    /// <summary>Creates a snapshot whose gates were entered.</summary>
    /// <param name="root">The tree.</param>
    /// <param name="id">The last entry it holds.</param>
    /// <param name="timestamp">Log time of that entry.</param>
    /// <param name="values">Reads values.</param>
    /// <param name="addressGate">Left on disposal.</param>
    /// <param name="versionGate">Left on disposal; null if the root is frozen at the moment.</param>
    public EngineSnapshot(
        TreeNode root, LogId id, HybridTimestamp timestamp, ValueReader values, SnapshotGate addressGate,
            SnapshotGate? versionGate)
    {
        _root = root;
        Id = id;
        Timestamp = timestamp;
        _values = values;
        _addressGate = addressGate;
        _versionGate = versionGate;
    }

    /// <inheritdoc/>
    public LogId Id { get; }

    /// <inheritdoc/>
    public HybridTimestamp Timestamp { get; }

    /// <inheritdoc/>
    public bool TryGet(ReadOnlySpan<byte> key, out KeyValueRecord record)
    {
        ObjectDisposedException.ThrowIf(_disposed != 0, this);
        return TryRead(VersionTree.Find(_root, key), out record);
    }

    /// <inheritdoc/>
    bool IKeyValueSnapshot.NeedsDisk(ReadOnlySpan<byte> key) =>
        Visible(VersionTree.Find(_root, key)) is { IsTombstone: false, IsCached: false };

    /// <inheritdoc/>
    public IEnumerable<KeyValueRecord> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before)
    {
        TreeCursor cursor = new(_root, from.Span);
        while (MoveNext(ref cursor, before.Span))
        {
            if (TryRead(cursor.Current, out KeyValueRecord record))
            {
                yield return record;
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (SnapshotGate.IsFirst(ref _disposed))
        {
            _addressGate.Leave();
            _versionGate?.Leave();
        }
    }

    private bool TryRead(KeyVersion? head, out KeyValueRecord record)
    {
        // A lasting state is read once, to be sent away: it must not push out what others read again and again.
        bool found = _values.TryRead(Visible(head), out record, isKept: _versionGate is not null);

        // Disposed meanwhile by another thread, it held back nothing: what was read may be of another version.
        Volatile.ReadBarrier();
        ObjectDisposedException.ThrowIf(_disposed != 0, this);
        return found;
    }

    private bool MoveNext(ref TreeCursor cursor, ReadOnlySpan<byte> before)
    {
        ObjectDisposedException.ThrowIf(_disposed != 0, this);
        return cursor.MoveNext()
            && (before.IsEmpty || cursor.Key.SequenceCompareTo(before) < 0);
    }

    // A frozen root has the versions to see. Any other goes on with the owner, who puts newer ones before them.
    private KeyVersion? Visible(KeyVersion? head) => _versionGate is null ? head : head?.At(Timestamp);
}
