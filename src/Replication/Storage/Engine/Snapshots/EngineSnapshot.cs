using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>A captured moment. Holds the addresses, versions and nodes that it may need, until it is disposed and
/// no read is under way.</summary>
internal sealed class EngineSnapshot : IKeyValueSnapshot
{
    private readonly TreeNode _root;
    private readonly ValueReader _values;
    private readonly SnapshotGate _addressGate;
    private readonly SnapshotGate? _versionGate;
    private SnapshotUses _uses;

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

    public required (TreeNode System, TreeNode Staging) OtherRoots { private get; init; }

    public IEngineMetadata? Metadata { get; init; }

    /// <inheritdoc cref="PublishedState.Generation"/>
    public int Generation { get; init; }

    /// <summary>Gets whether values that are read from disk stay out of the cache.</summary>
    public bool IsReadOnce { get; init; }

    /// <summary>Finds a live key without reading its value. Keep the snapshot open while using the result.</summary>
    public KeyVersion? Find(KeySpace space, ReadOnlySpan<byte> key) =>
        Visible(VersionTree.Find(RootOf(space), key)) is { IsTombstone: false } version ? version : null;

    /// <summary>Lists the live keys of a range, as <see cref="Find"/> does.</summary>
    public IEnumerable<KeyVersion> Versions(
        KeySpace space, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before, bool reverse = false)
    {
        TreeCursor cursor = new(RootOf(space), reverse ? before.Span : from.Span, reverse);
        while (cursor.MoveNext() && (reverse
            ? cursor.Key.SequenceCompareTo(from.Span) >= 0
            : before.IsEmpty || cursor.Key.SequenceCompareTo(before.Span) < 0))
        {
            if (Visible(cursor.Current) is { IsTombstone: false } version)
            {
                yield return version;
            }
        }
    }

    /// <summary>Reads a key that this snapshot found, from disk if needed.</summary>
    public KeyValueRecord RecordOf(KeyVersion version)
    {
        bool isKept = _versionGate is not null && version.Space != KeySpace.System;
        _values.TryRead(version, out KeyValueRecord record, isKept);
        return record;
    }

    /// <inheritdoc/>
    public bool TryGet(ReadOnlySpan<byte> key, out KeyValueRecord record)
    {
        using Read read = new(this);
        return TryRead(VersionTree.Find(_root, key), out record);
    }

    /// <inheritdoc/>
    bool IKeyValueSnapshot.NeedsDisk(ReadOnlySpan<byte> key)
    {
        using Read read = new(this);
        return _values.NeedsDisk(Visible(VersionTree.Find(_root, key)));
    }

    /// <inheritdoc/>
    public IEnumerable<KeyValueRecord> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before)
    {
        TreeCursor cursor = CursorBefore(from.Span);
        while (TryReadNext(ref cursor, before.Span, out KeyValueRecord record))
        {
            yield return record;
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (_uses.Close())
        {
            LeaveGates();
        }
    }

    private TreeNode RootOf(KeySpace space) =>
        space == KeySpace.User ? _root : space == KeySpace.System ? OtherRoots.System : OtherRoots.Staging;

    private TreeCursor CursorBefore(ReadOnlySpan<byte> from)
    {
        using Read read = new(this);
        return new TreeCursor(_root, from);
    }

    private bool TryReadNext(ref TreeCursor cursor, ReadOnlySpan<byte> before, out KeyValueRecord record)
    {
        using Read read = new(this);
        while (cursor.MoveNext() && (before.IsEmpty || cursor.Key.SequenceCompareTo(before) < 0))
        {
            if (TryRead(cursor.Current, out record))
            {
                return true;
            }
        }

        record = default;
        return false;
    }

    // A lasting state is read once, to be sent away: it must not push out what others read again and again.
    private bool TryRead(KeyVersion? head, out KeyValueRecord record) =>
        _values.TryRead(Visible(head), out record, isKept: _versionGate is not null && !IsReadOnce);

    // A frozen root has the versions to see. Any other goes on with the owner, who puts newer ones before them.
    private KeyVersion? Visible(KeyVersion? head) => _versionGate is null ? head : head?.At(Timestamp);

    private void LeaveGates()
    {
        _addressGate.Leave();
        _versionGate?.Leave();
    }

    private readonly ref struct Read
    {
        private readonly EngineSnapshot _snapshot;

        public Read(EngineSnapshot snapshot)
        {
            ObjectDisposedException.ThrowIf(!snapshot._uses.TryBegin(), snapshot);
            _snapshot = snapshot;
        }

        public void Dispose()
        {
            if (_snapshot._uses.End())
            {
                _snapshot.LeaveGates();
            }
        }
    }
}
