using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Raft.Primitives;
using static Replication.Grpc.Remote.MembershipMethods;

namespace Replication.Grpc.Remote;

/// <summary>Asks a cluster who belongs to its groups, and changes that. Callable from any thread.</summary>
internal sealed class RemoteMembership(RemoteCaller caller)
{
    public async Task<IReadOnlyList<string>> GetGroupsAsync(bool includesDormant, CancellationToken cancellationToken)
    {
        GetMembersResponse response =
            await CallAsync(GetMembers, new GetMembersRequest(), "all groups", cancellationToken).ConfigureAwait(false);
        IEnumerable<string> dormant = includesDormant ? response.DormantGroups : [];
        return [.. response.Groups.Select(members => members.Group), .. dormant];
    }

    /// <summary>Lists the members of all groups, as one node knows them.</summary>
    public async Task<GroupMembership[]> ListAsync(CancellationToken cancellationToken)
    {
        GetMembersResponse response =
            await CallAsync(GetMembers, new GetMembersRequest(), "all groups", cancellationToken).ConfigureAwait(false);
        return [.. response.Groups.Select(Read)];
    }

    public async Task<GroupMembership> GetMembersAsync(string group, CancellationToken cancellationToken)
    {
        GetMembersRequest request = new() { Group = group };
        GetMembersResponse response =
            await CallAsync(GetMembers, request, group, cancellationToken).ConfigureAwait(false);
        if (LeaderElsewhere(response.NodeId, response.Groups[0]) is { } leader)
        {
            // It is the one to be asked now, and knows best.
            caller.MoveTo(group, leader.Address);
            response = await CallAsync(GetMembers, request, group, cancellationToken).ConfigureAwait(false);
        }

        return Read(response.Groups[0]);
    }

    public async Task<GroupMembership> ChangeAsync(
        string group, MembershipChange change, CancellationToken cancellationToken)
    {
        ChangeMembersResponse response =
            await CallAsync(ChangeMembers, change.ToApi(group), group, cancellationToken).ConfigureAwait(false);
        return Read(response.Members);
    }

    public async Task TransferLeadershipAsync(string group, NodeId target, CancellationToken cancellationToken)
    {
        TransferLeadershipRequest request = new() { Group = group, NodeId = target.Value };
        RemoteResult<TransferLeadershipResponse> result =
            await caller.CallAsync(TransferLeadership, request, cancellationToken).ConfigureAwait(false);
        _ = result.Response ?? throw RemoteOutcomes.OfFailedRead(result, group, cancellationToken);
    }

    private static GroupMembership Read(GroupMembers members) => new()
    {
        Group = members.Group,
        Members = members.ToMembership(),
        IsChanging = members.Changing,
        IsPlaced = members.Placed,
        Leader = new NodeId(members.Leader?.NodeId ?? 0),
    };

    private async Task<TResponse> CallAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request, string group, CancellationToken cancellationToken)
        where TResponse : class
    {
        RemoteResult<TResponse> result =
            await caller.CallAsync(method, request, cancellationToken).ConfigureAwait(false);
        return result.Response ?? throw RemoteOutcomes.OfFailedRead(result, group, cancellationToken);
    }
}
