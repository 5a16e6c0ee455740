using Replication.Groups.Persistence;
using Replication.Groups.Resources;
using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Groups;

/// <summary>Keeps the entries that a leader sends within the windows of its node.</summary>
internal sealed class AppendLimit(GroupContext group, GroupLog log, PeerClaims claims) : ISendLimit
{
    public long FreeBytes { get; } = group.Turn.Memory.Appends.FreeBytes;

    public long SizeOf(LogIndex first, LogIndex last)
    {
        // The entries that the current step appends are not in the log yet.
        int maxBytes = group.Raft.Config.AppendBytesMax;
        return last > log.LastIndex ? maxBytes : log.Measure(first, last, maxBytes).Bytes;
    }

    public bool TryAdd(NodeId peer, long bytes) => claims.TryAdd(peer, bytes);
}
