using Replication.Kv;
using Replication.Patterns.Collections;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Undo;

/// <summary>Decides what an undo does with the library's own keys.</summary>
internal static class UndoKeys
{
    /// <summary>Gets the key that every write of an undo also sets, so that the change feed tells it from an
    /// application's write of the same values. A finished run deletes it.</summary>
    public static string MarkOf(string store) => $"{LibraryKeys.Seeded}/!undo/{{{OutboxRows.TagOf(store)}}}";

    public static bool IsMark(KeyValueChange change) => change.Item.Key.Span.StartsWith("_seeded/!undo/"u8);

    public static bool IsEvent(KeyValueChange change) =>
        change.Item.Key.Span.StartsWith("_outbox/"u8) && !IsOutboxMark(change.Item.Key.Span);

    public static bool IsOfQueue(KeyValueChange change) => QueueKeys.Parse(change.Item.Key.Span) is not null;

    public static bool IsInboxRecord(ReadOnlySpan<byte> key) => InboxKeys.HashIn(key) is not null;

    /// <summary>Tells whether a change may be undone.</summary>
    /// <remarks>The holder of a deleted lock has lost it, and a deleted cache entry may be stale. The marks of the
    /// outbox and the positions of consumers are rebuilt. An event that was stored may be published already.</remarks>
    /// <param name="change">The change, with its previous value.</param>
    /// <param name="isRelay">Whether a relay may have made it, which deletes the events that it has sent.</param>
    /// <param name="isQueueWork">Whether a sender or handler may have made it. Undoing their steps one by one would
    /// give a message several markers, or run it again.</param>
    public static bool IsUndoable(KeyValueChange change, bool isRelay, bool isQueueWork)
    {
        ReadOnlySpan<byte> key = change.Item.Key.Span;
        if (QueueKeys.Parse(key) is { } ofQueue)
        {
            return !isQueueWork && ofQueue.Kind != QueueKeyKind.Owner;
        }

        if (KeyOwnership.IsLockKey(key) || IsOutboxMark(key) || InboxKeys.IsPosition(key) || IsMark(change))
        {
            return false;
        }

        return IsEvent(change) ? change.IsDelete && !isRelay
            : key.StartsWith("_seeded/"u8) ? change.IsDelete
            : !key.StartsWith("_cache/"u8) || !LibraryKeys.IsHidden(change.Previous ?? change.Item, "");
    }

    // The name of a log is escaped, so it never starts like this.
    private static bool IsOutboxMark(ReadOnlySpan<byte> key) => key.StartsWith("_outbox/!"u8);
}
