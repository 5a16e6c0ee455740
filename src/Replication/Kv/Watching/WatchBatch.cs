using System.Collections;
using Replication.Raft.Primitives;

namespace Replication.Kv.Watching;

/// <summary>Consecutive whole revisions of one watch.</summary>
internal readonly struct WatchBatch(StoreWatch watch, SharedChange[] events, StorePosition position, bool hasMore)
{
    /// <summary>Gets the changes. Other watches share the array, so it must not be changed.</summary>
    public SharedChange[] Events => events;

    /// <inheritdoc cref="ChangeBatch.Position"/>
    public StorePosition Position => position;

    /// <inheritdoc cref="ChangeBatch.HasMore"/>
    public bool HasMore => hasMore;

    public NodeId Node => watch.Set.Dispatcher.Replica.Node;

    public WatchBatchKey Key => events is [var first, ..]
        ? new(watch.Keys, watch.IncludePrevious, first.Change.Revision, position, hasMore)
        : new(Keys: null, IncludePrevious: false, FirstRevision: 0, position, hasMore);

    public ChangeBatch ToChangeBatch() =>
        new() { Changes = new ChangeList(events), Position = position, HasMore = hasMore, Node = Node };

    // While a consumer holds this list, other watches find the same changes instead of copying them again.
    private sealed class ChangeList(SharedChange[] events) : IReadOnlyList<KeyValueChange>
    {
        public int Count => events.Length;

        public KeyValueChange this[int index] => events[index].Change;

        public IEnumerator<KeyValueChange> GetEnumerator() => events.Select(shared => shared.Change).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }
}

/// <summary>Identifies the contents of a batch, because the history never changes.</summary>
internal readonly record struct WatchBatchKey(
    WatchedKeys? Keys, bool IncludePrevious, long FirstRevision, StorePosition End, bool HasMore);
