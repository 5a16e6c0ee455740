using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;
using Replication.Runtime;
using PartitionName = Replication.Primitives.PartitionName;

namespace Replication.Grpc.Forwarding;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.Routing</c>.</summary>
internal sealed class RoutingService(PeerGroups peers, GroupCalls calls, ApiErrors errors) : Routing.RoutingBase
{
    public override Task<LocateResponse> Locate(LocateRequest request, ServerCallContext context) =>
        calls.RunCheckedAsync("", WriteOutcome.Unspecified, async () =>
        {
            HostedGroups.CheckName(request.Group, nameof(request));
            int? count = await (peers.Router ?? throw errors.Starting(request.Group, WriteOutcome.Unspecified))
                .GetPartitionCountAsync(request.Group, kind: null, context.WorkToken())
                .ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            if (!peers.Router!.Knows(request.Group))
            {
                // This node may not have joined the catalog yet, so the client asks others.
                throw errors.Of(request.Group, RejectReason.UnknownGroup, WriteOutcome.Unspecified,
                    $"Node {peers.Self} knows no store or log '{request.Group}'.");
            }

            string[] groups = count is null ? [request.Group] : PartitionName.GroupsOf(request.Group, count.Value);
            LocateResponse response = new()
            {
                Partitions = count ?? 0,
                Routes = { groups.Select(peers.Locate).OfType<GroupRoute>() },
            };
            if (peers.Router.KindOf(request.Group) is { } kind)
            {
                response.IsLog = kind == Replication.GroupKind.ReplicatedLog;
            }

            return response;
        });
}
