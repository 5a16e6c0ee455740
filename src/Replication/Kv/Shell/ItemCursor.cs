using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Kv.Shell;

/// <summary>Walks the keys of a range in an open snapshot without copying them. May read the disk.</summary>
/// <remarks>For a past revision, it merges the current rows with the keys that have changed since.</remarks>
internal sealed class ItemCursor(EngineSnapshot state, RangeQuery query, PastState? past, CancellationToken token)
    : IDisposable
{
    private readonly Cursor _rows = state.OpenCursor(KeySpace.User, query.Range.From, query.Range.To, query.Reverse);
    private readonly ChangedKeys? _changes = past?.ChangesIn(query, token);
    private readonly StoreHead? _head = state.Metadata as StoreHead;
    private readonly byte[] _fields = new byte[Row.MaxFieldBytes + ValueAddress.Bytes];
    private Row _row;
    private KeyValueItem _earlier;
    private bool _isEarlier;
    private bool _isStarted;
    private bool _hasRow;
    private bool _isRowPassed = true;

    /// <summary>Gets the current key, valid until the cursor moves.</summary>
    public ReadOnlySpan<byte> Key => _isEarlier ? _earlier.Key.Span : _rows.Key;

    /// <summary>Gets what the current item counts against the size of a page.</summary>
    public int PageBytes => Key.Length + ValueBytes + KeyValuePage.ItemOverheadBytes;

    private int ValueBytes => !query.NeedsValues ? 0 : _isEarlier ? _earlier.Value.Length : _row.ValueBytes;

    private LogIndex Version => _head is { HasRevisionVersions: true } ? _head.VersionOf(Index, Revisions.Mod) : Index;

    private LogIndex Index => _isEarlier ? _earlier.Version : _row.Index;

    private KeyRevisions Revisions => _isEarlier
        ? new(_earlier.CreateRevision, _earlier.ModRevision, _earlier.ChangeCount, _earlier.LeaseId)
        : _row.Revisions.OrUpgradedFrom(_row.Index);

    /// <summary>Lists copies of the items of a range.</summary>
    public static IEnumerable<KeyValueItem> List(
        EngineSnapshot state, RangeQuery query, PastState? past, CancellationToken token)
    {
        using ItemCursor items = new(state, query, past, token);
        while (items.MoveNext())
        {
            yield return query.CountOnly ? default : items.Copy();
        }
    }

    /// <summary>Reads the current value, valid until the cursor moves. Empty unless the query needs values.</summary>
    public ReadOnlySpan<byte> ReadValue() => !query.NeedsValues ? default
        : _isEarlier ? _earlier.Value.Span
        : _row.HasAddress ? state.RecordOf(_row).Value.Span
        : _rows.Content[^_row.ValueBytes..];

    /// <summary>Moves to the first or the next item.</summary>
    public bool MoveNext()
    {
        while (true)
        {
            token.ThrowIfCancellationRequested();
            if (_isRowPassed)
            {
                _hasRow = _isStarted ? _rows.MoveNext() : _rows.Seek(default);
                (_isStarted, _isRowPassed) = (true, false);
            }

            PastKey change = default;
            bool hasChange = _changes is not null && _changes.TryTake(_hasRow ? _rows.Key : default, out change);
            if (!_hasRow && !hasChange)
            {
                return false;
            }

            if (_hasRow && (!hasChange || change.Key.Span.SequenceEqual(_rows.Key)))
            {
                ReadOnlySpan<byte> fields = Payload.WithoutValue(_rows.Content);
                fields.CopyTo(_fields);
                _row = new(KeySpace.User, default, _fields.AsMemory(0, fields.Length), isBorrowed: false);
                (_isRowPassed, _isEarlier) = (true, false);
                if (past is null || _row.Revisions.Mod <= past.Revision)
                {
                    return true;
                }
            }

            if (change.Length > 0)
            {
                (_earlier, _isEarlier) = (query.CountOnly ? default : past!.Load(change, query.NeedsValues), true);
                return true;
            }
        }
    }

    public void AddTo(EncodedItems items) => items.Add(Key, ReadValue(), Version, Revisions);

    public void Dispose() => _rows.Dispose();

    private KeyValueItem Copy()
    {
        if (_isEarlier)
        {
            return _earlier with { Version = Version };
        }

        if (_row.HasAddress || !query.NeedsValues)
        {
            return KeyValueItem.Of(
                Key.ToArray(), query.NeedsValues ? state.RecordOf(_row).Value : default, Version, Revisions);
        }

        ReadOnlySpan<byte> key = Key;
        byte[] both = [.. key, .. ReadValue()];
        return KeyValueItem.Of(both.AsMemory(0, key.Length), both.AsMemory(key.Length), Version, Revisions);
    }
}
