using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Shell;

/// <summary>The state of a store at a retained revision. A key that has changed since had the previous state of its
/// first later change; any other key had its current state.</summary>
internal sealed class PastState(EngineSnapshot current, HistoryReader history, HistoryMark at)
{
    public long Revision => at.Revision;

    public KeyValueItem? Get(ReadOnlyMemory<byte> key)
    {
        if (current.Find(KeySpace.User, key.Span) is { } version && version.Revisions.Mod <= at.Revision)
        {
            return KeyValueItem.Of(current.RecordOf(version));
        }

        KeyRange range = KeyRange.Key(key);
        foreach (ChangeIndex index in history.IndexesFrom(at.Offset, range))
        {
            if (index.Find(range) is var (first, end) && first < end)
            {
                return index[first].Length == 0 ? null : Load(index[first], withValue: true);
            }
        }

        return null;
    }

    public IEnumerable<KeyValueItem> Scan(RangeQuery query, CancellationToken cancellationToken) =>
        ItemCursor.List(current, query, this, cancellationToken);

    public ChangedKeys ChangesIn(RangeQuery query, CancellationToken cancellationToken) =>
        new(current, history, at.Offset, query, cancellationToken);

    // Copies, so that a page of small values does not keep a chunk in memory for each.
    public KeyValueItem Load(in PastKey key, bool withValue) => ChangeRecord.ReadPrevious(
        key.Key, history.Read(key.Offset, withValue ? key.Length : ChangeRecord.PreviousHeaderBytes).ToArray());
}
