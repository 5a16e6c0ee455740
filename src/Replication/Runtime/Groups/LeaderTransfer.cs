using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Runtime;

/// <summary>Hands a group's leadership over for a caller, and waits for the result.</summary>
internal static class LeaderTransfer
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    /// <returns>The other node that leads; none if there is none after twice the longest election timeout.</returns>
    /// <exception cref="ArgumentException">The target is not a voter.</exception>
    public static async Task<NodeId> RunAsync(
        ReplicaHostDefinition definition, HostRuntime runtime, HostedGroup group, NodeId target,
        CancellationToken token)
    {
        Membership members = group.Client.Status.Raft.Membership;
        if (!target.IsNone && !members.IsVoter(target))
        {
            throw new ArgumentException(
                $"Node {target} is not a voter of group {group.Name}, whose members are {members}.", nameof(target));
        }

        runtime.TransferLeadership(group.Id, target);
        TimeProvider time = definition.TimeProvider;
        long start = time.GetTimestamp();
        while (true)
        {
            NodeId leader = group.Client.Status.Raft.Leader;
            if (!leader.IsNone && leader != definition.Options.NodeId)
            {
                return leader;
            }

            if (time.GetElapsedTime(start) > 2 * definition.Options.ElectionTimeoutMax || runtime.Fault is not null)
            {
                return NodeId.None;
            }

            await Task.Delay(PollInterval, time, token).ConfigureAwait(false);
        }
    }
}
