using Replication.Cluster.Placement.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Gives an empty node an id, and then adds it like any joining node. Thread-safe.</summary>
/// <remarks>The record binds an id to one directory before the node takes it, and a directory takes only one id.
/// Each step starts from what the two say, so calls may overlap and be repeated at any member.</remarks>
internal sealed class NodeEnrollment(ReplicaHostDefinition host, HostPlacement placement, ClusterCalls cluster)
    : INodeEnrollment
{
    private static readonly TimeSpan MaxStart = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private TimeProvider Time => host.TimeProvider;

    private IEnrollingTransport Network => host.Transport as IEnrollingTransport ?? throw new ClusterException(
        ClusterError.Refused,
        "This transport cannot reach an empty node. Use DataDirectory.InitializeToJoin, and add the node by its id.");

    public Task<NodeId> EnrollAsync(NewNode node, CancellationToken token) =>
        EnrollAsync(node, (_, _, _) => Task.CompletedTask, TimeSpan.MaxValue, token);

    /// <param name="request">The node.</param>
    /// <param name="approve">Is given each group that the node is to join, and may refuse by throwing.</param>
    /// <param name="patience">How long the caller can wait for the node to respond.</param>
    /// <param name="token">Stops the call between two steps.</param>
    public async Task<NodeId> EnrollAsync(
        NewNode request, Func<ClusterMember, string, Membership, Task> approve, TimeSpan patience,
        CancellationToken token)
    {
        long began = Time.GetTimestamp();
        using ICandidateChannel channel = Network.Dial(request.Address, NodeId.None);
        ClusterMember node = await StartAsync(request, channel, patience, token).ConfigureAwait(false);
        EnrollmentRules now = await ReadAsync(request, token).ConfigureAwait(false);
        now.CheckRivals(node.NodeId);
        await cluster.AddEnrolledAsync(
            node, now.IsReplacement(node.NodeId) ? request.Replaces : NodeId.None,
            (group, members) => approve(node, group, members), patience - Time.GetElapsedTime(began), token)
            .ConfigureAwait(false);
        return node.NodeId;
    }

    // Returns once the node runs under its new id.
    private async Task<ClusterMember> StartAsync(
        NewNode request, ICandidateChannel channel, TimeSpan patience, CancellationToken token)
    {
        long began = Time.GetTimestamp();
        EnrollmentRules rules = await ReadAsync(request, token).ConfigureAwait(false);
        rules.CheckReplaced();
        bool hasResponded = rules.IsUnderWay;
        for (long dialed = Time.GetTimestamp(); ;)
        {
            string problem = "";
            try
            {
                // In this order, the record includes the reservation of a node that has its id.
                Candidate found = await channel.DescribeAsync(token).ConfigureAwait(false);
                rules = await ReadAsync(request, token).ConfigureAwait(false);
                hasResponded = true;
                if (found.Identity.ClusterId != host.Options.ClusterId)
                {
                    throw rules.Refusal(
                        $"belongs to cluster {found.Identity.ClusterId}, not to {host.Options.ClusterId}. Check the "
                        + "address, and that node's ClusterName or --cluster-id.");
                }

                if (!found.IsEmpty)
                {
                    return rules.Resume(found);
                }

                await AssignAsync(found, rules, channel, token).ConfigureAwait(false);
            }
            catch (IOException e)
            {
                problem = $" {e.Message}";
            }

            bool isOverdue = Time.GetElapsedTime(dialed) >= (hasResponded ? MaxStart : host.Options.WriteTimeout);
            if (isOverdue || Time.GetElapsedTime(began) >= patience)
            {
                // A node that took its id in an earlier attempt does not listen while it starts.
                throw Silent(request.Address, hasResponded, mayBeStarting: !isOverdue && rules.HasUnusedId, problem);
            }

            await Task.Delay(Pause, Time, token).ConfigureAwait(false);
        }
    }

    private static ReplicationException Silent(Uri address, bool hasResponded, bool mayBeStarting, string problem)
    {
        string message = hasResponded
            ? $"The node at {address.Authority} has not started yet. Check its log, and repeat the call.{problem}"
            : $"No node responds at {address.Authority}. "
                + (mayBeStarting ? "If it is starting, repeat the call. Otherwise check" : "Check")
                + " the address, and start an empty node there: the application, or 'replication run "
                + $"--wait-for-bootstrap true'.{problem}";
        return hasResponded || mayBeStarting
            ? new QuorumUnavailableException(message, RejectReason.NoQuorum, NodeId.None)
            : new ClusterException(ClusterError.Refused, message);
    }

    private async Task AssignAsync(
        Candidate empty, EnrollmentRules rules, ICandidateChannel channel, CancellationToken token)
    {
        IReadOnlyList<NodeId>[] met =
            await Task.WhenAll(rules.Nodes.Select(member => KnownIdsOfAsync(member, token))).ConfigureAwait(false);

        // If another call has enrolled the node since, the rules would take it for a member that lost its data.
        if (!(await channel.DescribeAsync(token).ConfigureAwait(false)).IsEmpty)
        {
            return;
        }

        NodeReservation reservation = rules.Reserve(empty, met.SelectMany(ids => ids));
        ClusterMember node = rules.Describe(empty, reservation.Id);
        NodeIdentity identity = empty.Identity with { NodeId = node.NodeId };
        ClusterMember[] members = [node, .. rules.Nodes.Where(member => member.Address != node.Address)];

        // A node that lacks the certificate uses up no id, so the one in its error is still free afterwards.
        await channel.AssignAsync(identity, members, isDryRun: true, token).ConfigureAwait(false);
        await placement.ProposeAsync(reservation, token).ConfigureAwait(false);
        if (placement.View.Placement.Roster.Reserved.GetValueOrDefault(node.NodeId) == reservation)
        {
            await channel.AssignAsync(identity, members, isDryRun: false, token).ConfigureAwait(false);
        }
    }

    private async Task<IReadOnlyList<NodeId>> KnownIdsOfAsync(ClusterMember member, CancellationToken token)
    {
        if (member.NodeId == host.Options.NodeId)
        {
            return await Task.Run(host.Directory.KnownIds, token).ConfigureAwait(false);
        }

        if (!host.Transport.IsConnectedTo(member.NodeId))
        {
            return [];
        }

        try
        {
            using ICandidateChannel channel = Network.Dial(member.Address, member.NodeId);
            Candidate peer = await channel.DescribeAsync(token).ConfigureAwait(false);
            return peer.IsEmpty ? [] : peer.KnownIds;
        }
        catch (Exception e) when (e is IOException or ClusterException)
        {
            // A member that is down must not prevent a repair. It refuses an id that it knew with another directory.
            return [];
        }
    }

    private async Task<EnrollmentRules> ReadAsync(NewNode request, CancellationToken token)
    {
        ClusterView view = await placement.RequireRecordAsync([request.Replaces], token).ConfigureAwait(false);
        return new(request, view.Placement.Roster, view.Nodes);
    }
}
