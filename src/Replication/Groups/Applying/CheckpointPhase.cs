using Replication.Raft.Primitives;

namespace Replication.Groups.Applying;

/// <summary>Keeps checkpoints apart that would otherwise be made at once.</summary>
/// <remarks>
/// All members of a group apply the same log: if each made a checkpoint after the same bytes of it, all their disks and
/// processors would be busy with that at the same moments, and no majority would be free for the group's writes.
/// </remarks>
internal static class CheckpointPhase
{
    // 2^64 divided by the golden ratio: the multiples of numbers that follow each other, taken modulo 2^64, lie apart.
    private const ulong Step = 0x9E3779B97F4A7C15;

    /// <summary>Computes by how much a group's first checkpoint on a node is brought forward; the later ones follow at
    /// the usual distance, and so stay apart from those of the other members.</summary>
    /// <param name="group">The group.</param>
    /// <param name="node">The node.</param>
    /// <param name="logBytes">The bytes of log from one checkpoint to the next.</param>
    /// <returns>Bytes of log, fewer than <paramref name="logBytes"/>.</returns>
    public static long HeadStart(GroupId group, NodeId node, long logBytes)
    {
        ulong phase = unchecked((ulong)group.Value + ((ulong)node.Value * Step));
        return (long)Math.BigMul(phase, (ulong)logBytes, out _);
    }
}
