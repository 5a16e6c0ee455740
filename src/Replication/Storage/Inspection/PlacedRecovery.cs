using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Storage.Inspection;

/// <summary>Decides which placed replicas survive a quorum recovery.</summary>
internal static class PlacedRecovery
{
    /// <summary>A replica that never got an entry, or was joining or leaving, would come back empty or partly copied.
    /// </summary>
    public static bool Keeps(NodeId self, Membership membership, LogId last, LogIndex absentAt) =>
        last != LogId.Zero && last.Index >= absentAt && membership.IsVoter(self);
}
