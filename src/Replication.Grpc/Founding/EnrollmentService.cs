using System.Runtime.CompilerServices;
using Grpc.Core;
using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Founding;

/// <summary>Serves <c>replication.v1.Enrollment</c> on a waiting or a running node.</summary>
internal sealed class EnrollmentService(
    NodeIdentity identity, DataDirectory? directory, WaitingNode? waiting,
    Func<ServerCallContext, (string? Refusal, NodeId Node)> authorize) : Enrollment.EnrollmentBase
{
    public override async Task<CandidateState> Describe(DescribeCandidateRequest request, ServerCallContext context)
    {
        Authorize(context);
        await LeaveSocketThread();
        Candidate node = waiting?.Describe() ?? new(identity, false, directory?.Self, directory?.KnownIds() ?? []);
        return new()
        {
            ClusterId = node.Identity.ClusterId.ToString(),
            NodeId = node.Identity.NodeId.Value,
            DirectoryId = node.Identity.DirectoryId.ToString(),
            Empty = node.IsEmpty,
            Self = node.Self is null ? null : MemberConversions.ToApi(node.Self),
            KnownIds = { node.KnownIds.Select(id => id.Value) },
        };
    }

    public override async Task<AssignIdResponse> Assign(AssignIdRequest request, ServerCallContext context)
    {
        Authorize(context);
        await LeaveSocketThread();
        if (waiting is not { Directory.IsEmpty: true } || request.DirectoryId != identity.DirectoryId.ToString())
        {
            throw new RpcException(new Status(StatusCode.Aborted, "The node has restarted, or is not empty."));
        }

        try
        {
            ClusterMember[] members = [.. request.Members.Select(MemberConversions.ToCluster)];
            waiting.CheckSettings(new(request.NodeId), members);
            if (!request.DryRun)
            {
                waiting.Enroll(new(request.NodeId), members);
            }

            return new();
        }
        catch (Exception e) when (e is ArgumentException or ReplicationException)
        {
            throw new RpcException(new Status(StatusCode.FailedPrecondition, e.Message));
        }
    }

    // Both calls may wait for the disk.
    private static ConfiguredTaskAwaitable LeaveSocketThread() =>
        Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

    // An empty node cannot know today's members, so any node of its cluster may call.
    private void Authorize(ServerCallContext context)
    {
        if (authorize(context).Refusal is { } refusal)
        {
            throw new RpcException(new Status(StatusCode.PermissionDenied, refusal));
        }
    }
}
