using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Calls;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Remote;

/// <summary>Asks one node for its status, without retries or failover.</summary>
internal static class RemoteStatus
{
    public static async Task<RemoteNodeStatus> GetAsync(Endpoint endpoint, CallLimits limits)
    {
        try
        {
            StatusResponse status = await endpoint.NextConnection(isPipelined: false).Channel
                .UnaryAsync(KeyValueMethods.Status, new StatusRequest(), limits).ConfigureAwait(false);
            return new RemoteNodeStatus
            {
                Node = new NodeId(status.NodeId),
                Fault = status.Fault.Length > 0 ? status.Fault : null,
                Uptime = TimeSpan.FromMilliseconds(status.UptimeMs),
                Members = status.Members.Where(member => member.Address.Length > 0)
                    .ToDictionary(member => new NodeId(member.NodeId), member => new Uri(member.Address)),
                Groups = [.. status.Groups.Select(Read)],
            };
        }
        catch (CallException e)
        {
            throw Denials.Find(e)
                ?? new ReplicationException($"No status from {endpoint.Address.Authority}: {e.Status.Detail}", e);
        }
    }

    /// <summary>Tells whether the endpoints are a gateway's, which has no node id. Any of them may respond.</summary>
    public static async Task<bool> IsGatewayAsync(RemoteCaller caller, string store, CancellationToken token)
    {
        var result = await caller.CallAsync(KeyValueMethods.Status, new StatusRequest { Group = store }, token)
            .ConfigureAwait(false);
        return result is { Response: null, Error: null }
            ? throw RemoteOutcomes.OfFailedRead(result, store, token)
            : result.Response is { NodeId: 0 };
    }

    public static RemoteGroupStatus Read(GroupStatus group) => new()
    {
        Group = group.Group,
        Role = group.Role switch
        {
            GroupStatus.Types.Role.Leader => RaftRole.Leader,
            GroupStatus.Types.Role.Follower => RaftRole.Follower,
            _ => RaftRole.Candidate,
        },
        Term = group.Term,
        Leader = new NodeId(group.Leader?.NodeId ?? 0),
        CommitIndex = group.CommitIndex,
        AppliedIndex = group.Applied?.Index ?? 0,
        LogBytes = group.LogBytes,
        Damage = group.Damage.Length > 0 ? group.Damage : null,
        RegionLosses = [.. group.RegionLosses.Select(LossOf)],
    };

    private static Hosting.RegionLoss LossOf(RegionLossStatus loss) => new(
        loss.Region, Enum.IsDefined(loss.Outcome) ? (Hosting.RegionLossOutcome)loss.Outcome : default,
        loss.MayLoseWrites);
}
