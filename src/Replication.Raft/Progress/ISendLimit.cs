using Replication.Raft.Primitives;

namespace Replication.Raft.Progress;

/// <summary>The driver's limit for the entries that all its groups have in flight.</summary>
internal interface ISendLimit
{
    /// <summary>Gets the payload bytes that a group may always have in flight to a peer.</summary>
    long FreeBytes { get; }

    /// <summary>Gets the payload bytes that the driver will send of a message that it may shorten.</summary>
    long SizeOf(LogIndex first, LogIndex last);

    /// <summary>Takes room for a message. After a refusal, the leader asks again when the peer responds or the driver
    /// resumes it.</summary>
    bool TryAdd(NodeId peer, long bytes);
}
