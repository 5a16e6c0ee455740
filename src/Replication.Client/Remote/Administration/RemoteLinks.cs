using Replication.Errors;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

/// <summary>Sends an operator's link messages. All of them may be repeated.</summary>
internal sealed class RemoteLinks(string group, RemoteCaller caller, TimeSpan callTimeout)
{
    private static readonly TimeSpan MinOperationTimeout = TimeSpan.FromMinutes(1);

    private bool _hasSoughtLeader;

    public static IRemoteMethod<LinkRequest, LinkResponse> MethodOf(bool isStatus, TimeSpan callTimeout) =>
        new Exchange(isStatus ? null : callTimeout > MinOperationTimeout ? callTimeout : MinOperationTimeout);

    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(ReadOnlyMemory<byte> message, CancellationToken token)
    {
        LinkCall call = LinkMessage.Decode(message).Call;
        bool isStatus = call == LinkCall.Status;
        IRemoteMethod<LinkRequest, LinkResponse> method = MethodOf(isStatus, callTimeout);
        LinkRequest request = new() { Group = group, Message = ApiConversions.Wrap(message) };
        RemoteResult<LinkResponse> result =
            await caller.CallAsync(method, request, KindOf(call), token).ConfigureAwait(false);
        if (isStatus && result.Response?.Leader is { } leader && !Interlocked.Exchange(ref _hasSoughtLeader, true))
        {
            // Only the leader knows why copying fails. Later calls follow it in the background.
            caller.MoveTo(group, leader.Address);
            return await CallAsync(message, token).ConfigureAwait(false);
        }

        if (result is { MayHaveEntered: true, Response: { } response }
            && LinkMessage.Decode(response.Message.Memory) is { Error: not null } refusal)
        {
            return AfterLostReply(call, refusal).Encode();
        }

        return result.Response?.Message.Memory ?? throw (result.LackReason is { } reason
            ? new LinkException(LinkError.Incompatible, reason)
            : RemoteOutcomes.OfFailedRead(result, group, token));
    }

    private static CallKind KindOf(LinkCall call) =>
        call is LinkCall.Status or LinkCall.ReadReport or LinkCall.ReadConflicts or LinkCall.CheckCreate
            ? CallKind.Read
            : CallKind.RepeatableWrite;

    // An earlier attempt may have done the work, or stopped before it told the other cluster.
    private static LinkMessage AfterLostReply(LinkCall call, LinkMessage refusal) => (call, refusal.Error) switch
    {
        (LinkCall.Delete, LinkError.NotFound) => LinkMessage.Reply with
        {
            Warning = "A reply was lost. If the other cluster still lists the link, delete it there too.",
        },
        (LinkCall.DeleteReport or LinkCall.RemovePeer, LinkError.NotFound) => LinkMessage.Reply,
        _ => refusal with { ErrorText = $"{refusal.ErrorText} {RemoteOutcomes.MayHaveChanged}" },
    };

    private sealed class Exchange(TimeSpan? timeout) : IRemoteMethod<LinkRequest, LinkResponse>
    {
        public RemoteMethod Descriptor => LinkMethods.Exchange;

        public NodeHint? LeaderOf(LinkResponse response) => response.Leader;

        public ValueTask<LinkResponse> CallAsync(
            NodeConnection node, LinkRequest request, bool isPipelined, CallLimits options) =>
            new(node.Channel.UnaryAsync(
                LinkMethods.Exchange, request, options with { Timeout = timeout ?? options.Timeout }));
    }
}
