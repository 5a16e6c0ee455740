using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Calls;

/// <summary>The unary methods of the Membership stub, as values that the retry loop can call on any channel.</summary>
internal static class MembershipMethods
{
    public static readonly UnaryMethod<GetMembersRequest, GetMembersResponse> GetMembers =
        static (channel, request, options) => channel.Membership.GetMembersAsync(request, options);

    public static readonly UnaryMethod<ChangeMembersRequest, ChangeMembersResponse> ChangeMembers =
        static (channel, request, options) => channel.Membership.ChangeMembersAsync(request, options);

    public static readonly UnaryMethod<TransferLeadershipRequest, TransferLeadershipResponse> TransferLeadership =
        static (channel, request, options) => channel.Membership.TransferLeadershipAsync(request, options);
}
