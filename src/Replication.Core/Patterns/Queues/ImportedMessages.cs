namespace Replication.Patterns.Queues;

/// <summary>How the import of a divergence report writes messages. It replays only their own keys, and derives the
/// markers, because the target's handlers may have moved those.</summary>
/// <remarks>The import claims each message that it writes, as an owner whose key has a time to live. A handler would
/// otherwise run the message before the import reaches its lost completion, and change items whose lost writes are
/// still to come.</remarks>
internal static class ImportedMessages
{
    private const string Owner = "import";

    public static bool IsOwner(string name) => name.EndsWith(Owner, StringComparison.Ordinal);

    /// <summary>Gets the key that keeps the imported messages of a partition from their handlers.</summary>
    public static byte[] HoldOf(QueueKey message, string partition) =>
        new QueueKeys(message.Queue).Owner(QueueKeys.IdIn(partition, Owner));

    /// <summary>Tells whether a key is a marker or an owner, which are never imported.</summary>
    public static bool IsDerived(ReadOnlySpan<byte> key) => QueueKeys.Parse(key) is { Kind: not QueueKeyKind.Message };

    /// <summary>Tells whether a put only counted a failure of a message, or reset that count.</summary>
    public static bool IsRetry(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> value) =>
        QueueKeys.Parse(key) is not null && StoredMessage.TryDecode(value) is { Failures: not null };

    /// <summary>Finds the messages whose claims a revision has ended, given its keys in order.</summary>
    /// <remarks>The history lists keys in the order of their first change. A handler changes the marker before the
    /// message, and a sender or a cancellation after it.</remarks>
    public static HashSet<QueueKey> CompletedIn(IEnumerable<ReadOnlyMemory<byte>> keys)
    {
        HashSet<QueueKey> seen = [];
        HashSet<QueueKey> completed = [];
        foreach (QueueKey key in keys.Select(each => QueueKeys.Parse(each.Span)).OfType<QueueKey>())
        {
            if (!seen.Add(key with { Kind = QueueKeyKind.Message, Due = 0 }) && key.Kind == QueueKeyKind.Message)
            {
                completed.Add(key);
            }
        }

        return completed;
    }

    /// <summary>Adds the writes of its markers to the put or delete of a message.</summary>
    /// <param name="message">The message's key.</param>
    /// <param name="write">The put or delete.</param>
    /// <param name="replaced">Its value in the target; empty if it is absent.</param>
    /// <param name="isCompletion">Whether it ends an effect. Another failover may lose this write too.</param>
    public static TxnOperation[] WithMarkers(
        QueueKey message, TxnOperation write, ReadOnlyMemory<byte> replaced, bool isCompletion)
    {
        QueueKeys keys = new(message.Queue);
        TxnOperation[] markers = replaced.IsEmpty ? [] : keys.Unmark(message.Id, replaced);
        markers = write.Kind == TxnOperationKind.Put
            ? [.. markers, TxnOperation.Put(keys.Claim(message.Id), Owner)]
            : markers;
        return isCompletion ? [.. markers, write] : [write, .. markers];
    }
}
