using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>Keeps a group that is not the primary of its link from taking clients' writes. Called on the leader.
/// </summary>
internal interface IWriteGuard
{
    bool MayAppend(ReadOnlyMemory<byte> payload, Instant now);

    bool MayAcknowledge(ReadOnlyMemory<byte> payload, Instant now);

    /// <summary>Gets the timestamp that an entry must exceed, however far ahead of the clock that is.</summary>
    HybridTimestamp FloorOf(ReadOnlyMemory<byte> payload);
}
