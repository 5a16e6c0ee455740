using Replication.Geo.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;

namespace Replication.Grpc.Linking;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Lists another cluster's nodes with status calls.</summary>
internal static class NodeLookup
{
    /// <returns>Null if a call fails.</returns>
    public static async Task<NodeListing?> ListAsync(NodeChannel channel, string group, CallLimits limits)
    {
        try
        {
            GroupMembers? unplaced = await FindUnplacedAsync(channel, group, limits).ConfigureAwait(false);
            (IEnumerable<Member> members, bool isCurrent) = unplaced is null
                ? await ListClusterAsync(channel, limits).ConfigureAwait(false)
                : (unplaced.Members, unplaced.Leader is { NodeId: > 0 });
            StatusResponse status = await channel
                .UnaryAsync(KeyValueMethods.Status, new() { Group = unplaced is null ? "" : group }, limits)
                .ConfigureAwait(false);
            IEnumerable<(Uri, Uri)> nodes =
                from member in members
                let peer = Parse(member.Address)
                where peer is not null && member.Role != Member.Types.Role.Witness
                let hint = status.Members.FirstOrDefault(each => each.NodeId == member.NodeId)
                select (peer, Parse(hint?.Address) ?? peer);
            return new([.. nodes.Take(Geo.State.LinkArguments.MaxEndpoints)], isCurrent);
        }
        catch (CallException)
        {
            return null;
        }
    }

    private static Uri? Parse(string? address) => Uri.TryCreate(address, UriKind.Absolute, out Uri? uri) ? uri : null;

    private static async Task<GroupMembers?> FindUnplacedAsync(NodeChannel channel, string group, CallLimits limits)
    {
        try
        {
            GetMembersResponse response = await channel
                .UnaryAsync(MembershipMethods.GetMembers, new() { Group = group }, limits).ConfigureAwait(false);
            return response.Groups.FirstOrDefault(members => !members.Placed);
        }
        catch (CallException e) when (ErrorDetails.Find(e)?.Reason == RejectReason.UnknownGroup)
        {
            return null;
        }
    }

    // Any data node forwards to a placed group.
    private static async Task<(IEnumerable<Member>, bool)> ListClusterAsync(NodeChannel channel, CallLimits limits)
    {
        PlacementReport report = await channel.UnaryAsync<GetPlacementRequest, PlacementReport>(
            static (node, request, options) => node.Cluster.GetPlacementAsync(request, options),
            new() { Stale = true }, limits).ConfigureAwait(false);
        bool isCurrent = 2 * report.Nodes.Count(node => node.Reachable) > report.Nodes.Count;
        return (report.Nodes.Select(node => node.Member), isCurrent);
    }
}
