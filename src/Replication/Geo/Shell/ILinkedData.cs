using Replication.Geo.State;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>What links read from a store or a log on this node. Thread-safe; reads may touch the disk.</summary>
internal interface ILinkedData
{
    GroupKind Kind { get; }

    /// <summary>Tells whether the group has nothing that it may not lose by becoming a standby.</summary>
    bool IsEmpty(EngineSnapshot state);

    /// <summary>Reads about <paramref name="maxBytes"/> of whole revisions after one; null if they are gone.</summary>
    /// <returns>The changes, the last revision that was examined, and its timestamp.</returns>
    (List<ShippedChange> Changes, long Revision, HybridTimestamp Timestamp)? ReadChanges(
        EngineSnapshot state, long after, byte[] prefix, int maxBytes);

    /// <summary>Reads a page of the state at a revision; null if that is gone. The first page starts at empty bytes.
    /// </summary>
    (List<ShippedChange> Page, byte[]? Next)? ReadSnapshot(
        EngineSnapshot state, long revision, byte[] prefix, byte[] start, int maxBytes);

    /// <summary>Moves the start of a log's page forward to a position.</summary>
    byte[] SkipTo(byte[] start, long position) => start;

    /// <summary>Names the store whose outbox relay wrote a log's last record; null if none did.</summary>
    string? FindOutboxStore(EngineSnapshot state) => null;

    /// <summary>Lists the writes whose outbox events are among a log's shipped records; null for a store.</summary>
    List<OutboxWrite>? FindOutboxWrites(ReadOnlyMemory<byte> payload) => null;

    /// <summary>Lists the final state of what changed after a revision, for when the changes are gone. The staging key
    /// space holds the new primary's data.</summary>
    IEnumerable<ShippedChange> ReadDifferences(EngineSnapshot state, long after);

    /// <summary>Keeps the changes after a revision, as far as the group can; null releases them.</summary>
    ValueTask HoldAsync(long id, long? revision, CancellationToken cancellationToken);

    /// <summary>Tells whether the group is known to need a hold that it does not have.</summary>
    bool LacksHold(long id, long revision) => false;

    /// <summary>Advances log time past a timestamp.</summary>
    ValueTask TickAsync(HybridTimestamp after, CancellationToken cancellationToken);

    /// <summary>Acts as the arbiter of another group's link, and returns the owner; null if there is none.</summary>
    ValueTask<ArbiterClaim?> ArbitrateAsync(long link, ArbiterClaim claim, CancellationToken cancellationToken);
}
